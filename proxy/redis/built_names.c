#include "proxy/redis/built_names.h"

#include <string.h>

#include "common/proto/redis/resp_commands.h"
#include "proxy/session/replies.h"

void built_names_count(struct client_conn *c, const struct command *cmd)
{
	const uint16_t id = cmd->info->id;
	const bool loads = id == RESP_SCRIPT_LOAD || id == RESP_FUNCTION_LOAD;
	if (cmd->argc < 2 || (!loads && id != RESP_EVAL && id != RESP_EVAL_RO)) return;
	const struct slice text = cmd->argv[loads ? cmd->argc - 1 : 1];
	if (memmem(text.p, text.n, "..", 2) != NULL) client_count(c, POOL_concatenating_scripts, 1);
}
