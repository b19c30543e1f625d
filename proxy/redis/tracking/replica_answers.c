#include "proxy/redis/tracking/replica_answers.h"

#include "common/proto/redis/codec_resp.h"
#include "proxy/redis/clients/select.h"
#include "proxy/redis/tracking/read_keys.h"
#include "proxy/retry/replica_readers.h"

static void invalidate_in_database(const struct client_conn *c, const struct route *entry,
				   struct slice prefix, void *ctx)
{
	const struct command *cmd = ctx;
	(void)entry;
	for (uint32_t i = 0; i < cmd->key_count; i++) {
		const struct slice key = command_key(cmd, i);
		if (slice_begins(key, prefix))
			invalidate_key(tracking_of(c), key_behind(key, prefix.n),
				       INVALIDATION_REPORTED);
	}
}

/* Called when a replica has answered the read `command`. Invalidates the command's keys in all
 * databases, because the client may have selected another database since the read began. */
static void on_answer(struct core *core, uint32_t client, const struct server_pool *pool,
		      struct slice command)
{
	struct worker *w = worker_of(core);
	struct tracking *t = tracking_find(w, client);
	struct command cmd;
	if (!t || !t->mode.is_on) return;
	if (resp_next_command(&w->tracking->parser, &pool->limits, &command, &cmd) &&
	    cmd.key_count > 0)
		client_each_database(t->client, invalidate_in_database, &cmd);
	else read_keys_invalidate_all(t, INVALIDATION_REPORTED);
}

void replica_answers_watch(const struct tracking *t)
{
	replica_readers_record_tracking(&t->client->worker->core, t->id, on_answer);
}

void replica_answers_ignore(const struct tracking *t)
{
	replica_readers_record_tracking(&t->client->worker->core, t->id, NULL);
}
