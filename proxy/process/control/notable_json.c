#include "proxy/process/control/notable_json.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/base/clock.h"
#include "common/base/memory.h"
#include "common/model/usage/hot_key_help.h"

json_t *notable_key_json(const struct noted_key *key)
{
	struct scratch raw = { 0 }, text = { 0 };
	noted_key_put(key, &raw);
	scratch_put_printable(&text, scratch_slice(&raw), raw.n * 4);
	json_t *out = json_stringn(text.p ? text.p : "", text.n);
	scratch_fini(&raw);
	scratch_fini(&text);
	return out;
}

json_t *notable_name_json(const char *name)
{
	char text[NOTABLE_NAME_BYTES];
	strlcpy(text, name, sizeof(text));
	text_make_valid(text);
	return json_string(text);
}

json_t *notable_client_json(const struct notable_client *c, enum client_kind kind)
{
	char address[NET_NAME_MAX], name[sizeof(c->name) + sizeof(", user ") + sizeof(c->user)];
	net_addr_name(&c->address, address);
	char *port = net_addr_port(&c->address) > 0 ? strrchr(address, ':') : NULL;
	if (c->address.ss.ss_family == AF_UNIX) strlcpy(address, "unix", sizeof(address));
	if (kind != CLIENT_ONE_CONNECTION && port != NULL) *port = '\0';
	if (kind == CLIENT_ONE_CONNECTION && c->pid > 0)
		snprintf(address, sizeof(address), "pid %d", c->pid);
	if (kind == CLIENT_REST) return json_sprintf("%s (many connections)", address);
	if (c->user[0] == '\0') strlcpy(name, c->name, sizeof(name));
	else snprintf(name, sizeof(name), "%s%suser %s", c->name, *c->name ? ", " : "", c->user);
	text_make_printable(name);
	return *name != '\0' ? json_sprintf("%s (%s)", address, name) : json_string(address);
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

json_t *slow_request_json(const char *pool, const struct slow_request *r)
{
	char client[NET_NAME_MAX], script[sizeof(r->script)];
	net_addr_name(&r->client.address, client);
	memcpy(script, r->script, sizeof(script));
	text_make_printable(script);
	return json_pack("{s:I, s:s, s:s, s:o, s:i, s:o, s:I, s:I, s:s, s:s?, s:o, s:s*, s:o*}",
			 "at_ms", (json_int_t)r->at_ms, "pool", pool, "command", r->info->name,
			 "key", notable_key_json(&r->key), "keys", (int)r->key_count, "server",
			 notable_name_json(r->server), "took_us", (json_int_t)r->took_us,
			 "server_us", (json_int_t)r->server_us, "client", client, "error",
			 r->err ? err_text(r->err) : NULL, "client_text",
			 notable_client_json(&r->client, CLIENT_ONE_CONNECTION), "script",
			 *script ? script : NULL, "user",
			 *r->client.user ? notable_name_json(r->client.user) : NULL);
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
		json_array_append_new(out, slow_request_json(all[i].pool, &all[i].request));
	free(list);
	free(all);
	return out;
}

static json_t *hot_key_json(const struct pool_spec *pool, enum diagnosis_source source,
			    const struct hot_share *hot)
{
	const bool is_cut = hot->key.bytes > sizeof(hot->key.text);
	const struct slice key = { hot->key.text, is_cut ? sizeof(hot->key.text) : hot->key.bytes };
	json_t *out = json_pack("{s:s, s:o, s:f, s:o, s:f, s:i}", "pool", pool->name, "key",
				notable_key_json(&hot->key), "percent", hot->percent, "server",
				notable_name_json(hot->server), "per_s", hot->per_s, "samples",
				(int)hot->samples);
	if (hot->is_mostly_read)
		hot_key_help_add_facts(&(struct hot_read){ pool, source, key, is_cut }, out);
	return out;
}

json_t *hot_json(const struct proxy *proxy)
{
	const struct snapshot *s = proxy->snapshot;
	const enum diagnosis_source file =
	    proxy->config->dialect.hides_options ? DIAGNOSIS_OF_DYNOMITE : DIAGNOSIS_IN_FILE;
	const enum diagnosis_source source = proxy->pushed ? DIAGNOSIS_IN_TREE : file;
	struct hot_share list[NOTABLE_HOT];
	json_t *out = json_array();
	for (uint32_t p = 0; s && p < s->topology->pool_count; p++) {
		uint32_t n = notable_hot(s->pools[p]->stats->notable, clock_now_us(), list);
		for (uint32_t i = 0; i < n; i++)
			json_array_append_new(out,
					      hot_key_json(s->pools[p]->spec, source, &list[i]));
	}
	return out;
}
