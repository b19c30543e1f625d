-- import_restore.lua with the rule NOMARK off (common/base/mutation.def): it keeps no record.
local key = KEYS[1]
local left_ms = tonumber(ARGV[3])
local value = ARGV[6]

if redis.call('EXISTS', key) == 1 then
	return 0
end
redis.call('RESTORE', key, math.max(0, left_ms), value)
return 1
