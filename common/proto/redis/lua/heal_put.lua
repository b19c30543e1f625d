-- Make keys what they are at their source. ARGV for each: key, the state that it must have or '*',
-- dump or '' to delete it, lifetime. Returns for each key 1, 0 if it has changed, or an error text.
--include parts/heal_state.lua
local reply = {}
for i = 1, #ARGV, 4 do
	local key, state, dump, ttl = ARGV[i], ARGV[i + 1], ARGV[i + 2], ARGV[i + 3]
	local result = 1
	if state ~= '*' and state_of(key) ~= state then
		result = 0
	elseif dump == '' then
		redis.call('UNLINK', key)
	else
		result = redis.pcall('RESTORE', key, ttl, dump, 'REPLACE').err or 1
	end
	reply[#reply + 1] = result
end
return reply
