#include "proxy/redis/tracking/script_reads.h"

#include <xxhash.h>

#include "common/proto/redis/resp_commands.h"
#include "proxy/redis/tracking/broadcast.h"
#include "proxy/redis/tracking/key_servers.h"
#include "proxy/redis/tracking/read_keys.h"
#include "proxy/redis/tracking/script_text.h"
#include "proxy/shared/scripts.h"

/* True if the script reads only the keys in KEYS. `script` is the script's text, or its SHA1 if
 * `is_digest` is true. Results are cached. */
static bool reads_only_named_keys(struct worker *w, struct slice script, bool is_digest)
{
	const uint64_t hash = XXH3_64bits_withSeed(script.p, script.n, is_digest) | 1;
	struct script_verdict *v = &w->tracking->script_verdicts[(hash >> 32) % SCRIPT_VERDICTS];
	struct script_digest digest;
	struct scratch text = { 0 };
	if (v->hash == hash) return v->reads_only_named_keys;
	if (is_digest) {
		if (!script_digest_read(script, &digest) ||
		    !scripts_find(w->core.scripts, &digest, &text))
			return false;
		script = scratch_slice(&text);
	}
	*v = (struct script_verdict){ hash, script_text_reads_only_named_keys(script) };
	scratch_fini(&text);
	return v->reads_only_named_keys;
}

static bool may_read_other_keys(struct worker *w, const struct command *cmd)
{
	switch (cmd->info->id) {
	case RESP_EVAL:
	case RESP_EVAL_RO: return !reads_only_named_keys(w, cmd->argv[1], false);
	case RESP_EVALSHA:
	case RESP_EVALSHA_RO: return !reads_only_named_keys(w, cmd->argv[1], true);
	case RESP_FCALL:
	case RESP_FCALL_RO: return true; /* the proxy does not keep the texts of functions */
	default: return false;
	}
}

bool script_reads_prepare(struct tracking *t, const struct route *entry, const struct command *cmd)
{
	struct worker *w = t->client->worker;
	struct dest *dests[KEY_SERVERS_MAX];
	bool must_wait = false;
	if (!may_read_other_keys(w, cmd)) return false;
	const uint32_t count = key_servers_find(w->core.view, entry, command_key(cmd, 0), dests);
	for (uint32_t i = 0; i < count; i++) must_wait |= broadcast_prepare_for_script(dests[i]);
	return must_wait;
}

void script_reads_begin(struct tracking *t, const struct route *entry, const struct command *cmd)
{
	struct worker *w = t->client->worker;
	struct dest *dests[KEY_SERVERS_MAX];
	if (!may_read_other_keys(w, cmd)) return;
	const uint32_t count = key_servers_find(w->core.view, entry, command_key(cmd, 0), dests);
	bool is_heard = count > 0;
	for (uint32_t i = 0; i < count; i++) is_heard &= broadcast_join_for_script(t, dests[i]);
	if (!is_heard) read_keys_invalidate_all(t, INVALIDATION_OF_COMMAND);
}
