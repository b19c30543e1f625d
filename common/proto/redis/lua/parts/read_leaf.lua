-- The packed entries of the list of keys by tag. A member of a sorted set costs as much as a small
-- key, so up to 48 entries share one: a *leaf*. Each entry has a *place* of 13 hex digits, from the
-- hashes of its group and of its key. A leaf has the entries up to its bound, and above the bound
-- of the leaf before it.
--
--   leaf   'p', its bound, and an array of entries in MessagePack
--   entry  6 bytes of its group's hash, and the key

-- Returns the next leaf, its bound and its entries. `from` is the minimum for ZRANGEBYLEX.
local function read_leaf(list, from)
	local leaf = redis.call('ZRANGEBYLEX', list, from, '(q', 'LIMIT', 0, 1)[1]
	if not leaf then
		return nil, 'fffffffffffff', {}
	end
	return leaf, leaf:sub(2, 14), cmsgpack.unpack(leaf:sub(15))
end
