#include "proxy/process/control/notable_json.h"

#include <stdlib.h>

#include "common/base/clock.h"
#include "common/base/memory.h"
#include "proxy/stats/notable.h"

/* Printable, as keys may have any bytes. */
static json_t *noted_key_json(const struct noted_key *key)
{
	struct scratch raw = { 0 }, text = { 0 };
	noted_key_put(key, &raw);
	scratch_put_printable(&text, scratch_slice(&raw), raw.n * 4);
	json_t *out = json_stringn(text.p ? text.p : "", text.n);
	scratch_fini(&raw);
	scratch_fini(&text);
	return out;
}

struct pool_slow {
	const char *pool;
	struct slow_request request;
};

static int pool_slow_cmp(const void *a, const void *b)
{
	const struct slow_request *x = &((const struct pool_slow *)a)->request;
	const struct slow_request *y = &((const struct pool_slow *)b)->request;
	if (x->at_ms != y->at_ms) return x->at_ms < y->at_ms ? 1 : -1;
	return (x->id < y->id) - (x->id > y->id);
}

static json_t *pool_slow_json(const struct pool_slow *s)
{
	const struct slow_request *r = &s->request;
	char client[NET_NAME_MAX], server[sizeof(r->server)];
	net_addr_name(&r->client, client);
	memcpy(server, r->server, sizeof(server));
	text_make_valid(server);
	return json_pack("{s:I, s:s, s:s, s:o, s:i, s:s, s:I, s:I, s:s, s:s?}", "at_ms",
			 (json_int_t)r->at_ms, "pool", s->pool, "command", r->info->name, "key",
			 noted_key_json(&r->key), "keys", (int)r->key_count, "server", server,
			 "took_us", (json_int_t)r->took_us, "server_us", (json_int_t)r->server_us,
			 "client", client, "error", r->err ? err_text(r->err) : NULL);
}

json_t *slow_json(const struct snapshot *s)
{
	uint32_t pools = s ? s->topology->pool_count : 0, count = 0;
	struct pool_slow *all = NULL;
	struct slow_request *list = xcalloc(NOTABLE_SLOW, sizeof(*list));
	for (uint32_t p = 0; p < pools; p++) {
		uint32_t n = notable_slow(s->pools[p]->stats->notable, list);
		all = xreallocarray(all, count + n + 1, sizeof(*all));
		for (uint32_t i = 0; i < n; i++)
			all[count++] = (struct pool_slow){ s->pools[p]->spec->name, list[i] };
	}
	if (count > 0) qsort(all, count, sizeof(*all), pool_slow_cmp);
	json_t *out = json_array();
	for (uint32_t i = 0; i < count && i < NOTABLE_SLOW; i++)
		json_array_append_new(out, pool_slow_json(&all[i]));
	free(list);
	free(all);
	return out;
}

json_t *hot_json(const struct snapshot *s)
{
	struct hot_share list[NOTABLE_HOT];
	json_t *out = json_array();
	for (uint32_t p = 0; s && p < s->topology->pool_count; p++) {
		uint32_t n = notable_hot(s->pools[p]->stats->notable, clock_now_us(), list);
		for (uint32_t i = 0; i < n; i++)
			json_array_append_new(out, json_pack("{s:s, s:o, s:f}", "pool",
							     s->pools[p]->spec->name, "key",
							     noted_key_json(&list[i].key),
							     "percent", list[i].percent));
	}
	return out;
}
