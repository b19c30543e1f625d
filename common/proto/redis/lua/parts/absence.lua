-- At the source, for a key of which find() has found nothing. Returns 'GIVEN'; or 'UNKNOWN' if the
-- key cannot return with a snapshot, so that the target needs no record of it; or false.
local function absence(move, given)
	if given == 1 then
		return 'GIVEN'
	end
	if move.store and move.has_saved == nil then
		move.has_saved = redis.call('GET', REDIS_SAVED_PREFIX .. move.id) == move.mark
	end
	return move.store and move.has_saved and 'UNKNOWN'
end
