#include "agent/ctl/backup/calls.h"

#include "common/client/foreign_client.h"
#include "common/model/pool/replication.h"
#include "common/proto/redis/redis_replies.h"

enum { PRINTED_MAX = 200 };

struct awaited {
	struct store_link *link;
	struct slice reply;
};

static struct calls *calls_of(const struct store_link *l)
{
	static_assert(offsetof(struct calls, links) == 0);
	return (struct calls *)l->set;
}

void calls_init(struct calls *c)
{
	*c = (struct calls){ 0 };
	links_init(&c->links);
}

enum ctl_exit calls_fini(struct calls *c, const char *subject, enum ctl_exit failure)
{
	const bool has_failed = calls_failed(c);
	if (has_failed) ctl_say("%s: %s", subject, c->links.why);
	links_fini(&c->links);
	arena_fini(&c->arena);
	return has_failed ? failure : CTL_OK;
}

struct store_link *calls_open(struct calls *c, const struct pool_spec *pool,
			      const struct server_spec *server, const char *address)
{
	struct replica_spec instance = { 0 };
	const bool is_given = address != NULL && replica_spec_parse(address, &instance) == NULL;
	const struct server_peer peer = { .endpoint =
					      is_given ? instance.endpoint : server->endpoint,
					  .protocol = PROTOCOL_REDIS,
					  .login = server_login_of(pool, server),
					  .client_name = foreign_client_own_name(server) };
	const char *name = arena_printf(&c->arena, "%s at %s", server->ring_name,
					instance_address(&c->arena, &peer.endpoint));
	struct store_link *l = link_open(&c->links, name, &peer, NULL);
	if (!l->is_open) links_fail(&c->links, "%s: %s", name, l->why);
	if (is_given) replica_spec_fini(&instance);
	return l;
}

struct store_link *calls_open_primary(struct calls *c, const struct pool_spec *pool,
				      const struct server_spec *server,
				      const struct shard_status *shard)
{
	if (shard != NULL && !text_is_set(shard->primary))
		links_fail(&c->links, "%s has no primary: %s", server->ring_name,
			   text_or(shard->why, ""));
	struct store_link *l = calls_open(c, pool, server, shard != NULL ? shard->primary : NULL);
	const struct slice info = call_info(l);
	if (!redis_info_is(info, "role", "master") || redis_info_is(info, "loading", "1"))
		links_fail(&c->links, "%s is no primary, or is loading its data", l->name);
	return l;
}

static void on_reply(void *ctx, const struct server_answer *a)
{
	struct awaited *w = ctx;
	if (!link_got(w->link, a)) return;
	char *copy = arena_alloc(&calls_of(w->link)->arena, a->bytes.n + 1);
	w->reply = (struct slice){ memcpy(copy, a->bytes.p, a->bytes.n), a->bytes.n };
}

struct slice try_words(struct store_link *l, const struct slice *words, size_t count)
{
	/* After a failure, the request may stay open until its link is closed. */
	struct awaited *w = arena_alloc(&calls_of(l)->arena, sizeof(*w));
	*w = (struct awaited){ l, SLICE("") };
	link_ask_redis(l, words, count, on_reply, w);
	return links_wait(l->set) ? w->reply : SLICE("");
}

struct slice call_words(struct store_link *l, const struct slice *words, size_t count)
{
	const struct slice reply = try_words(l, words, count);
	if (!resp_is_error(reply)) return reply;
	link_refused(l, printable_text(&calls_of(l)->arena, words[0]), reply);
	return SLICE("");
}

void call_select(struct store_link *l, uint64_t database)
{
	const char *number =
	    arena_printf(&calls_of(l)->arena, "%llu", (unsigned long long)database);
	call_command(l, SLICE("SELECT"), slice_of(number));
}

struct slice call_info(struct store_link *l)
{
	return resp_text(call_command(l, SLICE("INFO")));
}

struct texts call_modules(struct store_link *l)
{
	struct arena *a = &calls_of(l)->arena;
	struct texts names = { 0 };
	for (struct slice rest = resp_elements(try_command(l, SLICE("MODULE"), SLICE("LIST")));
	     rest.n > 0;) {
		const struct slice name = resp_member(resp_next_value(&rest), SLICE("name"));
		texts_add(a, &names, printable_text(a, resp_text(name)));
	}
	return names;
}

const char *printable_text(struct arena *a, struct slice bytes)
{
	struct scratch text = { 0 };
	scratch_put_printable(&text, bytes, PRINTED_MAX);
	return arena_take(a, &text);
}
