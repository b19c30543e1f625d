#include "agent/move/servers/import.h"

#include "agent/move/servers/nodes.h"
#include "agent/move/servers/outcome.h"
#include "agent/move/servers/script.h"
#include "common/proto/redis/redis_tags.h"

struct redis_import mover_import(const struct mover_job *m)
{
	return (struct redis_import){ .mark = m->mark,
				      .back = m->back,
				      .keep = m->storage && m->kind == MOVER_MOVE };
}

void mover_mark_gone(struct mover_node *n)
{
	mover_fail_by(n->m,
		      failure_of(FAILURE_MARK_GONE, n->name,
				 "mark %s is not in force there: it was restarted, or another "
				 "transition has begun",
				 n->m->mark));
}

void mover_ask_about(struct mover_node *n, const char *command, const char *prefix, bool back,
		     server_answer_fn fn, void *ctx)
{
	struct scratch name = { 0 };
	redis_import_put_name(&name, prefix,
			      &(struct redis_import){ .mark = n->m->mark, .back = back });
	server_conn_ask_words(n->conn, fn, ctx,
			      RESP_WORDS(slice_of(command), scratch_slice(&name)));
	scratch_fini(&name);
}

static void on_unlisted(void *ctx, const struct server_answer *a)
{
	(void)ctx, (void)a;
}

void mover_unlist_keys(struct mover_node *n, struct redis_texts keys)
{
	const struct mover_job *m = n->m;
	const struct redis_import im = mover_import(m);
	const struct pool_spec *old = &m->pools->pools[m->back];
	const struct hash_cut *cut = redis_tags_cut(old, &m->pools->pools[!m->back]);
	struct scratch entries = { 0 }, request = { 0 };
	uint64_t count = 0;
	while (cut && keys.bytes.n > 0) {
		const struct slice key = resp_text(resp_next_value(&keys.bytes));
		struct mover_node *src, *dst;
		struct redis_tag tag;
		if (!mover_key_moves(m, key, &src, &dst) ||
		    !redis_tag_of(key, cut, old, src->spec, &tag))
			continue;
		redis_tags_put_entry(&entries, &tag, key);
		count++;
	}
	if (count == 0) return;
	redis_tags_put_remove(&request, &im,
			      &(struct redis_texts){ scratch_slice(&entries), count });
	if (server_conn_up(n->sink)) mover_script_ask(n, n->sink, &request, on_unlisted, NULL);
	scratch_fini(&entries);
	scratch_fini(&request);
}
