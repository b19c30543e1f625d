#include "agent/health/suspects.h"

#include <stdlib.h>
#include <unistd.h>

#include "agent/store/chain.h"
#include "agent/store/ephemeral.h"
#include "common/base/clock.h"
#include "common/base/memory.h"
#include "common/base/scratch.h"

enum { SUSPECT_AFTER_US = 2000000, FORGET_AFTER_US = 10000000 };

/* One server as one proxy sees it, while it is marked down there. */
struct suspicion {
	struct suspicion *next;
	char *proxy, *pool, *server;
	char *address; /* "": an older proxy does not say it */
	uint64_t since_us, heard_us;
	uint64_t since_ms; /* Unix time */
	bool told;
};

static void suspicion_path(const struct suspects *all, const struct suspicion *s,
			   char path[STORE_PATH_MAX])
{
	char node[NODE_NAME_MAX];
	node_name(node, s->server);
	pool_path(path, s->pool, "suspects/%.150s/%.100s", node, all->agent_id);
}

static struct suspicion *suspicion_find(struct suspects *all, const char *proxy, const char *pool,
					const char *server)
{
	for (struct suspicion *s = all->first; s; s = s->next)
		if (strcmp(s->server, server) == 0 && strcmp(s->pool, pool) == 0 &&
		    strcmp(s->proxy, proxy) == 0)
			return s;
	return NULL;
}

static void suspicion_add(struct suspects *all, const char *proxy, const char *pool,
			  const char *server, const char *address)
{
	struct suspicion *s = xcalloc(1, sizeof(*s));
	s->proxy = xstrdup(proxy);
	s->pool = xstrdup(pool);
	s->server = xstrdup(server);
	s->address = xstrdup(address);
	s->since_ms = clock_wall_us() / 1000;
	s->since_us = s->heard_us = clock_now_us();
	s->next = all->first;
	all->first = s;
}

static void suspicion_free(struct suspicion *s)
{
	free(s->proxy);
	free(s->pool);
	free(s->server);
	free(s->address);
	free(s);
}

/* Another proxy of this host may still suspect the same server. */
static bool suspicion_is_shared(const struct suspects *all, const struct suspicion *gone)
{
	for (const struct suspicion *s = all->first; s; s = s->next)
		if (s != gone && s->told && strcmp(s->server, gone->server) == 0 &&
		    strcmp(s->pool, gone->pool) == 0)
			return true;
	return false;
}

static void suspicion_end(struct suspects *all, struct suspicion *s)
{
	char path[STORE_PATH_MAX];
	struct suspicion **at = &all->first;
	while (*at != s) at = &(*at)->next;
	*at = s->next;
	suspicion_path(all, s, path);
	if (s->told && !suspicion_is_shared(all, s)) keeper_unset(all->keeper, path);
	suspicion_free(s);
}

/* An event with "troubled" leaves out the servers that are up. */
static void suspects_end_unlisted(struct suspects *all, const char *proxy, const json_t *pools)
{
	for (struct suspicion *s = all->first, *next; s; s = next) {
		next = s->next;
		if (strcmp(s->proxy, proxy) == 0 &&
		    !json_object_get(json_object_get(pools, s->pool), s->server))
			suspicion_end(all, s);
	}
}

void suspects_record(struct suspects *all, const char *proxy, const json_t *event)
{
	const char *pool, *server;
	json_t *servers, *figures;
	json_int_t threads = json_integer_value(json_object_get(event, "threads"));
	if (json_is_true(json_object_get(event, "troubled")))
		suspects_end_unlisted(all, proxy, json_object_get(event, "pools"));
	json_object_foreach (json_object_get(event, "pools"), pool, servers) {
		json_object_foreach (servers, server, figures) {
			bool down =
			    json_integer_value(json_object_get(figures, "tko_workers")) >= threads;
			struct suspicion *s = suspicion_find(all, proxy, pool, server);
			const char *address =
			    json_string_value(json_object_get(figures, "address"));
			if (!address) address = "";
			/* A server with a new address begins anew. */
			if (s && down && strcmp(s->address, address) == 0)
				s->heard_us = clock_now_us();
			else if (s) suspicion_end(all, s);
			else if (down && threads > 0)
				suspicion_add(all, proxy, pool, server, address);
		}
	}
}

static void suspicion_tell(struct suspects *all, struct suspicion *s)
{
	char path[STORE_PATH_MAX];
	char *text = json_text_take(
	    json_pack("{s:s, s:I}", "address", s->address, "since", (json_int_t)s->since_ms),
	    JSON_COMPACT);
	s->told = true;
	suspicion_path(all, s, path);
	keeper_set(all->keeper, path, slice_of(text), true);
	free(text);
}

void suspects_check(struct suspects *all)
{
	uint64_t now = clock_now_us();
	struct suspicion *s = all->first, *next;
	for (; s; s = next) {
		next = s->next;
		if (now - s->heard_us > FORGET_AFTER_US) {
			suspicion_end(all, s); /* its proxy is gone */
		} else if (!s->told && now - s->since_us >= SUSPECT_AFTER_US) {
			suspicion_tell(all, s);
		}
	}
}

void suspects_fini(struct suspects *all)
{
	while (all->first) {
		struct suspicion *s = all->first;
		all->first = s->next;
		suspicion_free(s);
	}
}
