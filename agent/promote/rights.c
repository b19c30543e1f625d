#include "agent/promote/rights.h"

#include <stdio.h>

#include "common/model/pool/replication.h"
#include "common/proto/redis/codec_resp.h"

static const struct {
	const char *name, *words[4];
} needed[] = {
	{ "EVAL", { "EVAL", "", "1", REDIS_LABEL_KEY } },
	{ "SET", { "SET", REDIS_LABEL_KEY, "" } },
	{ "WAIT", { "WAIT", "1", "1" } },
	{ "PUBLISH", { "PUBLISH", REDIS_COPIES_CHANNEL, "" } },
	{ "REPLICAOF", { "REPLICAOF", "NO", "ONE" } },
	{ "CONFIG SET", { "CONFIG", "SET", "min-replicas-to-write", "0" } },
};

void rights_ask(const char *user, struct batch *out)
{
	for (size_t i = 0; i < sizeof(needed) / sizeof(*needed); i++) {
		const char *const *w = needed[i].words;
		batch_add(out, "ACL", "DRYRUN", user, w[0], w[1], w[2], w[3]);
	}
}

static bool is_listed(const char *list, const char *name)
{
	char all[INSTANCE_WHY_SIZE + 3], one[INSTANCE_WHY_SIZE];
	snprintf(all, sizeof(all), ", %s,", list);
	snprintf(one, sizeof(one), ", %s,", name);
	return strstr(all, one) != NULL;
}

bool rights_read(uint32_t row, struct slice reply, char denied[INSTANCE_WHY_SIZE])
{
	/* The reply "-ERR Command 'NAME' not found" means that ACL DRYRUN works, but the tested
	 * command does not exist. The setting rename-command may have hidden that command. */
	const bool is_unknown_command = slice_begins(reply, SLICE("-ERR Command '"));
	if (resp_is_error(reply) && !is_unknown_command) return false;
	const size_t n = strlen(denied);
	if (!slice_begins(reply, SLICE("+OK")) && !is_listed(denied, needed[row].name))
		snprintf(denied + n, INSTANCE_WHY_SIZE - n, "%s%s", n > 0 ? ", " : "",
			 needed[row].name);
	return true;
}
