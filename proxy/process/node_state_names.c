#include "proxy/process/node_state_names.h"

#include <strings.h>

const char *node_state_name(enum dynomite_state state)
{
	static const char *const names[NODE_STATE_MAX] = {
		[NODE_NORMAL] = "NORMAL",
		[NODE_STANDBY] = "STANDBY",
		[NODE_WRITES_ONLY] = "WRITES_ONLY",
		[NODE_RESUMING] = "RESUMING",
	};
	return names[state];
}

bool node_state_parse(const char *word, enum dynomite_state *state_out)
{
	for (enum dynomite_state state = NODE_NORMAL; state < NODE_STATE_MAX; state++) {
		if (strcasecmp(word, node_state_name(state)) != 0) continue;
		*state_out = state;
		return true;
	}
	return false;
}
