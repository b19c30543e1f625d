-- The commands for the TTLs of a hash's fields (Redis 7.4), and of a set's members (Redis 8.12).
-- `step` is the number of texts for an element in the reply of a scan.
local element_ttls = {
	hash = { read = 'HPTTL', write = 'HPEXPIREAT', word = 'FIELDS', step = 2 },
	set = { read = 'SPTTL', write = 'SPEXPIREAT', word = 'MEMBERS', step = 1 },
}
