-- The coordinator raises a primary's progress counter, or starts it.
local counter = KEYS[1]
local start = ARGV[1]

--include parts/write_even_if_full.lua
--include parts/raise_progress.lua

write_even_if_full()
raise_progress(counter, start)
return 1
