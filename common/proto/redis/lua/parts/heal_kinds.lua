-- The letters of a note in the store with the run id `run`, as heal_hint_kinds() reads them.
local function kinds_of(note, run)
	local kinds, of_run = string.match(note, '^%d+:(%l+)%-(%x+)%-')
	if not kinds then
		return 'o'
	elseif of_run == string.sub(run, 1, 8) then
		return kinds
	end
	return (string.find(kinds, '[mon]') and 'o' or '') .. (string.find(kinds, '[cf]') and 'c' or '')
end
