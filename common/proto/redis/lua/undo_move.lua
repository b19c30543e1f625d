-- Undoes an LMOVE or RPOPLPUSH, unless another client has taken the element from the destination.
local source = KEYS[1]
local destination = KEYS[2]
local element = ARGV[1]
local from_which_end = ARGV[2] -- the count of LREM
local push_command = ARGV[3]

if redis.call('LREM', destination, from_which_end, element) == 0 then
	return 0
end
return redis.call(push_command, source, element)
