#include "agent/move/chores/mark_check.h"

#include "common/proto/redis/redis_replies.h"
#include "common/proto/redis/redis_tags.h"

static void forget_on_answer(void *ctx, const struct server_answer *a)
{
	struct mover_node *n = ctx;
	if (!server_conn_will_ask_again(n->conn, a) &&
	    redis_import_read(IMPORT_UNLINK, a->bytes, NULL) == IMPORT_REFUSED)
		mover_mark_gone(n);
}

/* Before a transition moves its first key, delete what servers have under its marks: a tree from a
 * backup uses the same epochs again. */
static void forget_moved(struct mover_node *n)
{
	/* Not the list of tags for the way forward: it is being made right now, from empty. */
	static const struct {
		const char *prefix;
		bool back;
	} names[] = { { REDIS_MOVED_PREFIX, false }, { REDIS_MOVED_PREFIX, true },
		      { REDIS_KEPT_PREFIX, false },  { REDIS_KEPT_PREFIX, true },
		      { REDIS_PARTS_PREFIX, false }, { REDIS_PARTS_PREFIX, true },
		      { REDIS_ROOM_PREFIX, false },  { REDIS_TAGS_PREFIX, true },
		      { REDIS_SAVED_PREFIX, false }, { REDIS_SAVED_PREFIX, true } };
	struct redis_import im = mover_import(n->m);
	for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
		struct scratch name = { 0 }, request = { 0 };
		im.back = names[i].back;
		redis_import_put_name(&name, names[i].prefix, &im);
		im.back = false;
		redis_import_put_unlink(&request, scratch_slice(&name), &im);
		server_conn_ask(n->conn, SERVER_RESP, scratch_slice(&request), forget_on_answer, n);
		scratch_fini(&name);
		scratch_fini(&request);
	}
}

static void mark_on_answer(void *ctx, const struct server_answer *a)
{
	struct mover_node *n = ctx;
	if (n->m->over || server_conn_will_ask_again(n->conn, a)) return;
	if (!slice_eq(resp_text(a->bytes), slice_of(n->m->mark))) mover_mark_gone(n);
}

void mover_mark_check(struct mover_node *n)
{
	if (n->m->kind == MOVER_SCRUB_TARGETS && n->m->mark[0]) forget_moved(n);
	/* A source that came back without its data must not look as if all its keys had moved. */
	if (n->m->kind == MOVER_MOVE && n->m->storage && mover_node_is_listed(n))
		server_conn_command(n->conn, mark_on_answer, n, "GET", REDIS_EPOCH_KEY);
}
