-- For each type, the command that tells the length of a value.
local length_command = {
	string = 'STRLEN',
	list = 'LLEN',
	set = 'SCARD',
	zset = 'ZCARD',
	hash = 'HLEN',
	stream = 'XLEN',
}
