#include "proxy/redis/read_only.h"

#include "common/proto/redis/resp_commands.h"

#define READONLY "-READONLY You can't write against a read only replica."

const char *read_only_refusal(const struct session *s, const struct op_info *info)
{
	if (!s->is_read_only) return NULL;
	switch (info->id) {
	/* A replica runs a script until it writes. Here the primary would run all of it. */
	case RESP_EVAL:
	case RESP_EVALSHA:
	case RESP_FCALL: return READONLY " Use EVAL_RO, EVALSHA_RO or FCALL_RO.\r\n";
	/* The table lists all blocking commands as writes. */
	case RESP_XREAD_BLOCK: return NULL;
	/* These would act on the primary, and on its clients. */
	case RESP_CLIENT_PAUSE:
	case RESP_CONFIG_SET:
	case RESP_SCRIPT_FLUSH: return READONLY "\r\n";
	default: return info->access == OP_WRITE ? READONLY "\r\n" : NULL;
	}
}
