#include "common/model/pool/topology.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/un.h>

#include "common/base/clock.h"
#include "common/base/memory.h"
#include "common/base/scratch.h"

const char *protocol_name(enum protocol p)
{
	static const char *const names[PROTOCOL_MAX] = {
		[PROTOCOL_MEMCACHED] = "memcached",
		[PROTOCOL_REDIS] = "redis",
	};
	return names[p];
}

const struct pool_spec *topology_pool(const struct topology *t, struct slice name)
{
	for (uint32_t i = 0; i < t->pool_count; i++) {
		const struct pool_spec *p = &t->pools[i];
		if (p->name != NULL && slice_eq(slice_of(p->name), name)) return p;
	}
	return NULL;
}

enum err topology_from_json(const json_t *doc, struct topology **topology_out,
			    struct err_at *where_out)
{
	struct report r = { 0 };
	enum err e = topology_read_json(doc, topology_out, &r);
	if (where_out != NULL) *where_out = (struct err_at){ "$", "" };
	report_outcome(&r, where_out);
	report_fini(&r);
	return e;
}

/* --- to JSON ------------------------------------------------------------------------------- */

json_t *pool_spec_to_json(const struct pool_spec *p)
{
	json_t *servers = json_array();
	for (uint32_t i = 0; i < p->server_count; i++) {
		json_array_append_new(servers, settings_to_json(&server_settings, &p->servers[i]));
		give_way_each(64, i);
	}
	json_t *out = settings_to_json(&pool_settings, p);
	json_object_set_new(out, "servers", servers);
	return out;
}

static json_t *transition_to_json(const struct transition *t)
{
	json_t *out = settings_to_json(&transition_rules_settings, &t->rules);
	json_object_set_new(out, "lease_ms", json_integer(t->lease_ms));
	json_object_set_new(out, "next", pool_spec_to_json(t->next));
	return out;
}

json_t *topology_to_json(const struct topology *t)
{
	json_t *pools = json_object(), *transitions = json_object();
	for (uint32_t i = 0; i < t->pool_count; i++) {
		const struct pool_spec *p = &t->pools[i];
		json_object_set_new(pools, p->name, pool_spec_to_json(p));
		if (p->transition)
			json_object_set_new(transitions, p->name,
					    transition_to_json(p->transition));
	}
	json_t *out = settings_to_json(&topology_settings, t);
	json_object_set_new(out, "pools", pools);
	if (json_object_size(transitions) > 0) json_object_set_new(out, "transitions", transitions);
	else json_decref(transitions);
	if (t->routes != NULL) json_object_set_new(out, "routes", json_deep_copy(t->routes));
	return out;
}

/* --- copies -------------------------------------------------------------------------------- */

const struct server_spec *pool_spec_server(const struct pool_spec *p, const char *name)
{
	/* A pool that was refused may have servers without a name. */
	for (uint32_t i = 0; i < p->server_count; i++)
		if (p->servers[i].ring_name != NULL && strcmp(p->servers[i].ring_name, name) == 0)
			return &p->servers[i];
	return NULL;
}

bool server_spec_same(const struct server_spec *a, const struct server_spec *b)
{
	return a->endpoint.port == b->endpoint.port && strcmp(a->ring_name, b->ring_name) == 0 &&
	       strcmp(a->endpoint.host, b->endpoint.host) == 0;
}

const char *lost_entry(const struct pool_spec *ring, const struct server_spec *s,
		       char room[LOST_ENTRY_MAX])
{
	const struct server_spec *was = pool_spec_server(ring, s->ring_name);
	if (was == NULL || server_spec_same(was, s)) return s->ring_name;
	snprintf(room, LOST_ENTRY_MAX, "%s (new address)", s->ring_name);
	return room;
}

bool transition_is_lost_box(const struct transition_rules *t, const struct pool_spec *ring,
			    const struct server_spec *s)
{
	char room[LOST_ENTRY_MAX];
	/* Proxies ask for each request: most servers begin no entry. */
	for (uint32_t i = 0; i < t->lost_count; i++)
		if (slice_begins(slice_of(t->lost[i]), slice_of(s->ring_name)))
			return transition_is_lost(t, lost_entry(ring, s, room));
	return false;
}

static void pool_fini(struct pool_spec *p);

static void transition_free(struct transition **t)
{
	if (*t == NULL) return;
	settings_fini(&transition_rules_settings, &(*t)->rules);
	if ((*t)->next != NULL) pool_fini((*t)->next);
	free((*t)->next);
	free(*t);
	*t = NULL;
}

static void pool_fini(struct pool_spec *p)
{
	transition_free(&p->transition);
	for (uint32_t i = 0; i < p->server_count; i++) {
		server_fini(&p->servers[i]);
		give_way_each(256, i);
	}
	free(p->servers);
	free(p->name);
	settings_fini(&pool_settings, p);
}

static void server_copy(struct server_spec *to, const struct server_spec *from)
{
	*to = *from;
	settings_copy(&server_settings, to, from);
	to->ring_name = xstrdup(from->ring_name);
}

static struct transition *transition_copy(const struct transition *from);

static void pool_copy(struct pool_spec *to, const struct pool_spec *from)
{
	*to = *from;
	settings_copy(&pool_settings, to, from);
	to->name = xstrdup(from->name);
	to->transition = from->transition != NULL ? transition_copy(from->transition) : NULL;
	to->servers = xcalloc(from->server_count, sizeof(*to->servers));
	for (uint32_t i = 0; i < from->server_count; i++) {
		server_copy(&to->servers[i], &from->servers[i]);
		give_way_each(256, i);
	}
}

static struct transition *transition_copy(const struct transition *from)
{
	struct transition *to = xmalloc(sizeof(*to));
	*to = *from;
	settings_copy(&transition_rules_settings, &to->rules, &from->rules);
	to->next = xcalloc(1, sizeof(*to->next));
	pool_copy(to->next, from->next);
	return to;
}

struct topology *topology_copy(const struct topology *t)
{
	struct topology *copy = xmalloc(sizeof(*copy));
	*copy = *t;
	settings_copy(&topology_settings, copy, t);
	copy->pools = xcalloc(t->pool_count, sizeof(*copy->pools));
	copy->routes = t->routes != NULL ? json_deep_copy(t->routes) : NULL;
	for (uint32_t i = 0; i < t->pool_count; i++) pool_copy(&copy->pools[i], &t->pools[i]);
	return copy;
}

struct topology *topology_copy_rings(const struct pool_spec *from, const struct pool_spec *to)
{
	struct pool_spec pools[2] = { *from, *to }; /* their texts are borrowed */
	for (int i = 0; i < 2; i++) {
		pools[i].transition = NULL;
		pools[i].failover_pool = NULL;
		if (pools[i].failover == FAILOVER_POOL) pools[i].failover = FAILOVER_ERROR;
	}
	struct topology both = { .lineage = (char *)"", .pools = pools, .pool_count = 2 };
	return topology_copy(&both);
}

void topology_free(struct topology **t)
{
	if (*t == NULL) return;
	for (uint32_t i = 0; i < (*t)->pool_count; i++) pool_fini(&(*t)->pools[i]);
	free((*t)->pools);
	json_decref((*t)->routes);
	settings_fini(&topology_settings, *t);
	free(*t);
	*t = NULL;
}

/* Enums are stored through an unsigned by settings.c. */
_Static_assert(sizeof(enum protocol) == sizeof(unsigned), "enum size");
_Static_assert(sizeof(enum ring_kind) == sizeof(unsigned), "enum size");
_Static_assert(sizeof(enum hash_kind) == sizeof(unsigned), "enum size");
_Static_assert(sizeof(enum on_server_error) == sizeof(unsigned), "enum size");

static const char *protocol_word(unsigned value)
{
	return value < PROTOCOL_MAX ? protocol_name((enum protocol)value) : NULL;
}

static const char *distribution_word(unsigned value)
{
	return ring_kind_name((enum ring_kind)value);
}

static const char *hash_word(unsigned value)
{
	return hash_kind_name((enum hash_kind)value);
}

static const char *on_error_word(unsigned value)
{
	static const char *const words[] = { [ON_ERROR_ERROR] = "error", [ON_ERROR_MISS] = "miss" };
	return value < sizeof(words) / sizeof(words[0]) ? words[value] : NULL;
}

static const char *tko_word(unsigned value)
{
	static const char *const words[] = {
		[TKO_PER_WORKER] = "per_worker", [TKO_MCROUTER] = "mcrouter", [TKO_NEVER] = "never"
	};
	return value < sizeof(words) / sizeof(words[0]) ? words[value] : NULL;
}

static bool hash_tag_set(void *field, const struct node *value, char *why, size_t cap)
{
	bool text = value->kind == NODE_STRING || (!value->from_json && value->kind == NODE_INT);
	if (!text || strlen(value->text) != 2) {
		snprintf(why, cap, "must be a string of exactly two bytes, such as \"{}\"");
		return false;
	}
	memcpy(field, value->text, 2);
	return true;
}

static json_t *hash_tag_to_json(const void *field)
{
	const char *tag = field;
	return tag[0] != '\0' ? json_stringn(tag, 2) : NULL;
}

static bool hash_stop_set(void *field, const struct node *value, char *why, size_t cap)
{
	size_t n = value->kind == NODE_STRING ? strlen(value->text) : 0;
	if (n == 0 || n > HASH_STOP_MAX) {
		snprintf(why, cap, "must be a text of 1 to %d bytes, such as \"|#|\"",
			 HASH_STOP_MAX);
		return false;
	}
	memcpy(field, value->text, n + 1);
	return true;
}

static json_t *hash_stop_to_json(const void *field)
{
	const char *stop = field;
	return stop[0] != '\0' ? json_string(stop) : NULL;
}

static const struct setting_ops hash_stop_ops = { .set = hash_stop_set,
						  .to_json = hash_stop_to_json };
static const struct setting_ops hash_tag_ops = { .set = hash_tag_set, .to_json = hash_tag_to_json };

/* --- failover: two fields, written as one text --------------------------------------------- */

#define FAILOVER_POOL_PREFIX "pool:"

static const char *const failover_words[] = {
	[FAILOVER_RING] = "ring",
	[FAILOVER_ERROR] = "error",
	[FAILOVER_POOL] = FAILOVER_POOL_PREFIX,
};

static struct pool_spec *failover_owner(void *field)
{
	return (struct pool_spec *)(void *)((char *)field - offsetof(struct pool_spec, failover));
}

static const struct pool_spec *failover_owner_const(const void *field)
{
	return (const struct pool_spec *)(const void *)((const char *)field -
							offsetof(struct pool_spec, failover));
}

static bool failover_set(void *field, const struct node *value, char *why, size_t cap)
{
	struct pool_spec *p = failover_owner(field);
	const char *text = value->kind == NODE_STRING ? value->text : "";
	size_t prefix = strlen(FAILOVER_POOL_PREFIX), n = strlen(text);
	if (strncmp(text, FAILOVER_POOL_PREFIX, prefix) == 0 && n > prefix &&
	    n - prefix <= NAME_BYTES_MAX) {
		free(p->failover_pool);
		p->failover_pool = xstrdup(text + prefix);
		p->failover = FAILOVER_POOL;
		return true;
	}
	for (unsigned i = FAILOVER_RING; i <= FAILOVER_ERROR; i++) {
		if (strcmp(text, failover_words[i]) != 0) continue;
		p->failover = (enum failover)i;
		free(p->failover_pool);
		p->failover_pool = NULL;
		return true;
	}
	snprintf(why, cap, "must be ring, error or pool:NAME, not %s%.60s%s",
		 n > 0 ? "'" : node_kind_name(value), text, n > 0 ? "'" : "");
	return false;
}

static json_t *failover_to_json(const void *field)
{
	const struct pool_spec *p = failover_owner_const(field);
	if (p->failover != FAILOVER_POOL) return json_string(failover_words[p->failover]);
	return json_sprintf(FAILOVER_POOL_PREFIX "%s", p->failover_pool);
}

static void failover_fini(void *field)
{
	struct pool_spec *p = failover_owner(field);
	free(p->failover_pool);
	p->failover_pool = NULL;
}

static void failover_copy(void *field, const void *from)
{
	failover_owner(field)->failover_pool = xstrdup(failover_owner_const(from)->failover_pool);
}

static const struct setting_ops failover_ops = { .set = failover_set,
						 .to_json = failover_to_json,
						 .fini = failover_fini,
						 .copy = failover_copy };

/* --- the ring's epoch: left out where there is none, as in ring bodies and specs ----------- */

static bool ring_count_set(void *field, const struct node *value, char *why, size_t cap)
{
	char *end = NULL;
	if (value->kind == NODE_INT) *(uint64_t *)field = strtoull(value->text, &end, 10);
	if (end != NULL && *end == '\0' && value->text[0] != '-') return true;
	snprintf(why, cap, "must be a number that is not negative");
	return false;
}

static json_t *ring_count_to_json(const void *field)
{
	uint64_t count = *(const uint64_t *)field;
	return count > 0 ? json_integer((json_int_t)count) : NULL;
}

static const struct setting_ops ring_count_ops = { .set = ring_count_set,
						   .to_json = ring_count_to_json };

/* --- transactions: atomic or per_server ---------------------------------------------------- */

static bool transactions_set(void *field, const struct node *value, char *why, size_t cap)
{
	bool text = value->kind == NODE_STRING,
	     parts = text && strcmp(value->text, "per_server") == 0;
	if (parts || (text && strcmp(value->text, "atomic") == 0)) {
		*(enum transactions *)field = parts ? TRANSACTIONS_PER_SERVER : TRANSACTIONS_ATOMIC;
		return true;
	}
	snprintf(why, cap, "must be atomic or per_server");
	return false;
}

/* Left out when nothing was said: older programs do not know this option. */
static json_t *transactions_to_json(const void *field)
{
	enum transactions t = *(const enum transactions *)field;
	if (t == TRANSACTIONS_UNSAID) return NULL;
	return json_string(t == TRANSACTIONS_PER_SERVER ? "per_server" : "atomic");
}

static const struct setting_ops transactions_ops = { .set = transactions_set,
						     .to_json = transactions_to_json };

/* --- databases: {1: POOL, 2: {prefix: "two:"}} --------------------------------------------- */

static struct pool_spec *databases_owner(const void *field)
{
	return (struct pool_spec *)(uintptr_t)((const char *)field -
					       offsetof(struct pool_spec, databases));
}

static void databases_fini(void *field)
{
	struct pool_spec *p = databases_owner(field);
	while (p->database_count > 0) {
		struct database_spec *d = &p->databases[--p->database_count];
		free(d->pool);
		free(d->prefix);
	}
	free(p->databases);
	p->databases = NULL;
}

static const char *database_prefix(const struct node *n)
{
	const struct node *prefix = n->kind == NODE_MAP ? node_get(n, "prefix") : NULL;
	return prefix && n->count == 1 && prefix->kind == NODE_STRING ? prefix->text : NULL;
}

static void databases_add(struct pool_spec *p, const struct node *n)
{
	const char *prefix = database_prefix(n);
	p->databases = xreallocarray(p->databases, p->database_count + 1, sizeof(*p->databases));
	p->databases[p->database_count++] =
	    (struct database_spec){ .number = (uint32_t)strtoul(n->key, NULL, 10),
				    .pool = prefix ? NULL : xstrdup(n->text),
				    .prefix = prefix ? xstrdup(prefix) : NULL };
}

/* Does one of them begin with the other? */
static bool overlap(const char *a, const char *b)
{
	size_t n = strlen(a), m = strlen(b);
	return strncmp(a, b, n < m ? n : m) == 0;
}

/* NULL: it is good. */
static const char *prefix_is_wrong(const struct node *all, const struct node *database)
{
	const char *prefix = database_prefix(database);
	if (!prefix[0] || strlen(prefix) > DATABASE_PREFIX_MAX) return "must have 1 to 64 bytes";
	if (strchr(prefix, '*')) return "must not have a '*', which SORT would replace";
	if (overlap(prefix, "twinring:")) return "must not begin as the proxy's own keys do";
	NODE_FOREACH (n, all) {
		const char *other = n == database ? NULL : database_prefix(n);
		if (other && overlap(prefix, other))
			return "must not begin with that of another database, which would see its "
			       "keys";
	}
	return NULL;
}

static bool databases_set(void *field, const struct node *value, char *why, size_t cap)
{
	bool good = value->kind == NODE_MAP;
	uint64_t number;
	for (const struct node *n = good ? value->first : NULL; n && good; n = n->next) {
		good =
		    slice_number(slice_of(n->key), &number) && number > 0 && number <= NUMBER_MAX &&
		    (database_prefix(n) ||
		     (n->kind == NODE_STRING && n->text[0] && strlen(n->text) <= NAME_BYTES_MAX));
		const char *wrong = good && database_prefix(n) ? prefix_is_wrong(value, n) : NULL;
		if (!wrong) continue;
		snprintf(why, cap, "the prefix of database %s %s", n->key, wrong);
		return false;
	}
	if (!good) {
		snprintf(why, cap,
			 "must be a mapping of numbers from 1 on to pools or prefixes: "
			 "{1: sessions, 2: {prefix: \"two:\"}}");
		return false;
	}
	databases_fini(field);
	NODE_FOREACH (n, value) databases_add(databases_owner(field), n);
	return true;
}

/* Left out when there are none: older programs do not know this option. */
static json_t *databases_to_json(const void *field)
{
	const struct pool_spec *p = databases_owner(field);
	json_t *out = p->database_count > 0 ? json_object() : NULL;
	for (uint32_t i = 0; i < p->database_count; i++) {
		const struct database_spec *d = &p->databases[i];
		char number[16];
		snprintf(number, sizeof(number), "%u", d->number);
		json_object_set_new(out, number,
				    d->prefix ? json_pack("{s:s}", "prefix", d->prefix)
					      : json_string(d->pool));
	}
	return out;
}

static void databases_copy(void *field, const void *from)
{
	struct pool_spec *p = databases_owner(field);
	const struct database_spec *had = databases_owner(from)->databases;
	p->databases = xcalloc(p->database_count + 1, sizeof(*had));
	for (uint32_t i = 0; i < p->database_count; i++)
		p->databases[i] =
		    (struct database_spec){ .number = had[i].number,
					    .pool = had[i].pool ? xstrdup(had[i].pool) : NULL,
					    .prefix =
						had[i].prefix ? xstrdup(had[i].prefix) : NULL };
}

static const struct setting_ops databases_ops = { .set = databases_set,
						  .to_json = databases_to_json,
						  .fini = databases_fini,
						  .copy = databases_copy };

/* --- meta_commands: true, false or auto ---------------------------------------------------- */

static bool meta_commands_set(void *field, const struct node *value, char *why, size_t cap)
{
	static const char *const words[] = {
		[META_REFUSED] = "false", [META_ALLOWED] = "true", [META_AUTO] = "auto"
	};
	bool text = value->kind == NODE_STRING || value->kind == NODE_BOOL;
	for (unsigned i = 0; text && i < sizeof(words) / sizeof(words[0]); i++) {
		if (strcmp(value->text, words[i]) != 0) continue;
		*(enum meta_commands *)field = (enum meta_commands)i;
		return true;
	}
	snprintf(why, cap, "must be true, false or auto");
	return false;
}

static json_t *meta_commands_to_json(const void *field)
{
	enum meta_commands m = *(const enum meta_commands *)field;
	/* Left out when automatic: older programs know only true and false. */
	return m == META_AUTO ? NULL : json_boolean(m == META_ALLOWED);
}

static const struct setting_ops meta_commands_ops = { .set = meta_commands_set,
						      .to_json = meta_commands_to_json };

/* clang-format off */
#define COUNT(a) (sizeof(a) / sizeof((a)[0]))

#define FIELD(name) .offset = offsetof(struct pool_spec, name)

static const struct setting auth_items[] = {
	{ .key = "user", .type = SETTING_SECRET, FIELD(auth_user), .min = 1, .max = 4096,
	  .help = "ACL user (Redis 6 and later); without it the server's default user. memcached "
		  "needs one" },
	{ .key = "password", .type = SETTING_SECRET, FIELD(auth_password), .min = 1, .max = 4096,
	  .alias = "redis_auth",
	  .help = "sent to every server. Redis: also demanded of clients; for memcached see "
		  "`sasl_users`" },
};

const struct settings pool_auth_settings = {
	.title = "pool auth",
	.intro = "`auth` of a pool. A memcached server has to run with the option `-Y` for it.",
	.items = auth_items, .count = COUNT(auth_items),
};

static const struct setting tls_items[] = {
	{ .key = "ca", .type = SETTING_NAME, FIELD(tls.ca), .min = 1, .max = 4096,
	  .help = "TLS to all servers of the pool, whose certificates must come from these "
		  "authorities: a file with their certificates, or `system` for those that the host "
		  "trusts" },
	{ .key = "insecure", .type = SETTING_BOOL, FIELD(tls.insecure), .def = "false", .late = true,
	  .help = "in place of `ca`: TLS with whoever answers. Somebody on the way can read and "
		  "change everything; `status` shows it" },
	{ .key = "server_name", .type = SETTING_NAME, FIELD(tls.server_name), .min = 1, .max = 253,
	  .help = "the name that the certificates of all servers have; without it each must have the "
		  "server's `host`" },
	{ .key = "certificate", .type = SETTING_NAME, FIELD(tls.certificate), .min = 1, .max = 4096,
	  .help = "file with our own certificate, for servers that want one" },
	{ .key = "key", .type = SETTING_NAME, FIELD(tls.key), .min = 1, .max = 4096,
	  .help = "file with its key" },
	{ .key = "min_version", .type = SETTING_ENUM, FIELD(tls.min_version),
	  .words = tls_version_word, .def = "TLSv1.2", .late = true,
	  .help = "the oldest version that servers may speak" },
};

const struct settings pool_tls_settings = {
	.title = "pool tls",
	.intro = "`tls` of a pool. Proxies and agents read the files on their own hosts, again "
		 "when the configuration is read or changes. Connections that exist stay as they are.",
	.items = tls_items, .count = COUNT(tls_items),
};

#define SETTING(type, name, ...) { FIELD(name), __VA_ARGS__ },
#define COMPOUND(...) { __VA_ARGS__ },
static const struct setting pool_items[] = {
#include "common/model/pool/pool_settings.def"
};
#undef SETTING
#undef COMPOUND
#undef FIELD

const struct settings pool_settings = {
	.title = "pool",
	.intro = "Each entry of `pools`, by name: servers that share one ring.",
	.items = pool_items, .count = COUNT(pool_items),
};

#define FIELD(name) .offset = offsetof(struct server_spec, name)

static const struct setting server_items[] = {
	{ .key = "host", .type = SETTING_NAME, FIELD(endpoint.host), .min = 1,
	  .max = NAME_BYTES_MAX,
	  .help = "name, IPv4 or IPv6 address (no brackets), or a unix socket's path" },
	{ .key = "port", .type = SETTING_U16, FIELD(endpoint.port), .max = PORT_MAX,
	  .help = "TCP port; leave it out for a unix socket" },
	{ .key = "weight", .type = SETTING_U32, FIELD(weight), .min = 1, .max = NUMBER_MAX,
	  .def = "1", .help = "share of the keys, relative to the other servers" },
	{ .key = "name", .type = SETTING_NAME, FIELD(name), .max = NAME_BYTES_MAX,
	  .def = "(`host` on port 11211, else `host:port`)",
	  .help = "its name in the ring. Names place the keys, so that the address of a server may "
		  "change" },
	{ .key = "ejected", .type = SETTING_BOOL, FIELD(ejected), .def = "false",
	  .help = "keep the server out of the ring" },
	{ .key = "held", .type = SETTING_BOOL, FIELD(held), .def = "false",
	  .help = "no other server may take the keys of this ejected server yet, whatever `failover` "
		  "says, because some proxies may still use it" },
};
#undef FIELD

const struct settings server_settings = {
	.title = "server",
	.intro = "A server of a pool written as a mapping.",
	.items = server_items, .count = COUNT(server_items),
};

#define FIELD(name) .offset = offsetof(struct topology, name)

static const struct setting topology_items[] = {
	{ .key = "lineage", .type = SETTING_NAME, FIELD(lineage), .max = NAME_BYTES_MAX, .def = "(empty)",
	  .help = "which tree the numbers below belong to" },
	{ .key = "epoch", .type = SETTING_U64, FIELD(epoch), .max = INT64_MAX, .def = "0",
	  .help = "the latest transition" },
	{ .key = "step", .type = SETTING_U32, FIELD(step), .max = UINT32_MAX, .def = "0",
	  .help = "of that transition" },
	{ .key = "version", .type = SETTING_U64, FIELD(version), .max = INT64_MAX, .def = "0",
	  .help = "grows with every change" },
	{ .key = "lease_ms", .type = SETTING_READER, .unit = "milliseconds",
	  .help = "how long the proxy may serve pools in a transition" },
	{ .key = "lease_until_us", .type = SETTING_READER, .unit = "microseconds since boot",
	  .help = "when that lease ends at the latest, even if the message was slow" },
	{ .key = "pools", .type = SETTING_READER, .unit = "mapping of pools",
	  .help = "see *pool*" },
	{ .key = "transitions", .type = SETTING_READER, .unit = "mapping of transitions, by pool",
	  .help = "pools that are getting another ring" },
	{ .key = "routes", .type = SETTING_READER, .unit = "mapping of routes", .help = "see *routes*" },
};
#undef FIELD

const struct settings topology_settings = {
	.title = "topology message",
	.intro = "What the agent sends to a proxy: a whole snapshot, as JSON.",
	.items = topology_items, .count = COUNT(topology_items),
};
/* clang-format on */

/* The parts of a server's text; p == NULL: the part is missing. */
struct server_parts {
	struct slice host, port, weight, name;
	bool bracketed;
};

bool nutcracker_number(const char *text, size_t n, uint32_t *number_out, bool *wrapped_out)
{
	uint32_t value = 0;
	*wrapped_out = false;
	if (n == 0) return false;
	for (size_t i = 0; i < n; i++) {
		if (text[i] < '0' || text[i] > '9') return false;
		uint64_t next = (uint64_t)value * 10 + (uint64_t)(text[i] - '0');
		if (next > INT32_MAX) *wrapped_out = true;
		value = (uint32_t)next;
	}
	*number_out = value;
	return value <= INT32_MAX;
}

void server_fini(struct server_spec *s)
{
	settings_fini(&server_settings, s);
	free(s->ring_name);
	s->ring_name = NULL;
}

/* --- taking the text apart ----------------------------------------------------------------- */

/* Cut `text` at its last `delimiter`: the tail into *tail_out. False when there is none. */
static bool server_cut(struct slice *text, char delimiter, struct slice *tail_out)
{
	const char *cut = text->n > 0 ? memrchr(text->p, delimiter, text->n) : NULL;
	if (cut == NULL) return false;
	*tail_out = (struct slice){ cut + 1, text->n - (size_t)(cut + 1 - text->p) };
	text->n = (size_t)(cut - text->p);
	return true;
}

/* From the right: " name", then ":weight", then ":port" unless it is a path. */
static bool server_split(const char *text, struct server_parts *p)
{
	*p = (struct server_parts){ .host = slice_of(text) };
	server_cut(&p->host, ' ', &p->name);
	if (!server_cut(&p->host, ':', &p->weight)) return false;
	/* a path with a colon is more likely a mistaken port; a mapping can say it */
	if (text[0] == '/') return memchr(p->host.p, ':', p->host.n) == NULL;
	return server_cut(&p->host, ':', &p->port);
}

/* "host:port", "[v6]:port" and "/path": there the weight is 1. More than one colon outside brackets
 * is either a weight or an IPv6 address, and then all parts must be there. */
static bool server_split_short(const char *text, struct server_parts *p)
{
	*p = (struct server_parts){ .host = slice_of(text), .weight = SLICE("1") };
	server_cut(&p->host, ' ', &p->name);
	const char *end = text[0] == '[' ? memchr(text, ']', p->host.n) : text;
	if (end == NULL) return false;
	const char *colon = memchr(end, ':', p->host.n - (size_t)(end - text));
	if (text[0] == '/') return colon == NULL;
	if (colon == NULL || memrchr(text, ':', p->host.n) != colon) return false;
	return server_cut(&p->host, ':', &p->port);
}

static void server_strip_brackets(struct server_parts *p)
{
	if (p->host.n < 3 || p->host.p[0] != '[' || p->host.p[p->host.n - 1] != ']') return;
	p->bracketed = true;
	p->host.p++;
	p->host.n -= 2;
}

/* --- building ------------------------------------------------------------------------------ */

/* Checks that do not depend on the spelling. */
static bool server_check(const struct node *n, const struct server_spec *s, struct report *r)
{
	bool path = s->endpoint.host[0] == '/';
	size_t path_max = sizeof(((struct sockaddr_un *)0)->sun_path) - 1;
	uint32_t errors = r->error_count;
	if (path && s->endpoint.port != 0)
		report_error(r, n, AT_VALUE, "a unix socket has no port");
	if (path && strlen(s->endpoint.host) > path_max)
		report_error(r, n, AT_VALUE, "a unix socket's path may have %zu bytes at most",
			     path_max);
	if (!path && s->endpoint.port == 0)
		report_error(r, n, AT_VALUE, "the port is missing: write host:port:weight");
	if (strlen(s->endpoint.host) > NAME_BYTES_MAX)
		report_error(r, n, AT_VALUE, "the host is longer than %d bytes", NAME_BYTES_MAX);
	if (s->name != NULL && strlen(s->name) > NAME_BYTES_MAX)
		report_error(r, n, AT_VALUE, "the name is longer than %d bytes", NAME_BYTES_MAX);
	if (s->name != NULL && s->name[0] == '\0')
		report_warning(r, n, AT_VALUE, "the server's name is empty");
	for (const char *p = n->text; p != NULL && *p != '\0'; p++) {
		if ((unsigned char)*p >= 0x20 && *p != 0x7f) continue;
		report_error(r, n, AT_VALUE, "the server holds a control character");
		break;
	}
	return errors == r->error_count;
}

/* The label without an explicit name. */
static void server_derive_ring_name(struct server_spec *s)
{
	struct ring_server as = { .name = s->name,
				  .host = s->endpoint.host,
				  .port = s->endpoint.port };
	size_t n = ring_server_name(&as, NULL, 0);
	s->ring_name = xmalloc(n + 1);
	ring_server_name(&as, s->ring_name, n + 1);
}

static bool server_read_number(const struct node *n, const char *what, struct slice text,
			       uint32_t max, uint32_t *number_out, struct report *r)
{
	bool wrapped;
	if (nutcracker_number(text.p, text.n, number_out, &wrapped) && *number_out >= 1 &&
	    *number_out <= max) {
		if (wrapped)
			report_warning(r, n, AT_VALUE,
				       "the %s %.*s does not fit: nutcracker takes it as %u", what,
				       (int)(text.n < 40 ? text.n : 40), text.p, *number_out);
		return true;
	}
	report_error(r, n, AT_VALUE, "the %s must be a whole number from 1 to %u, not '%.*s'", what,
		     max, (int)(text.n < 40 ? text.n : 40), text.p);
	return false;
}

/* True when every part was good. */
static bool server_from_parts(const struct node *n, const struct server_parts *p,
			      struct server_spec *out, struct report *r)
{
	uint32_t port = 0;
	bool good = true;
	if (p->port.p != NULL) good = server_read_number(n, "port", p->port, PORT_MAX, &port, r);
	if (!server_read_number(n, "weight", p->weight, NUMBER_MAX, &out->weight, r)) good = false;
	if (!good) return false;
	out->endpoint.port = (uint16_t)port;
	out->endpoint.host = xstrndup(p->host.p, p->host.n);
	out->name = p->name.p != NULL ? xstrndup(p->name.p, p->name.n) : NULL;
	return true;
}

static bool server_is_text(const struct node *n, struct report *r)
{
	if (n->kind == NODE_BAD) return false;
	if (n->kind == NODE_STRING && n->text[0] != '\0') return true;
	report_error(r, n, AT_VALUE, "a server must be text, host:port:weight name, not %s",
		     n->kind == NODE_STRING ? "empty" : node_kind_name(n));
	return false;
}

/* --- native -------------------------------------------------------------------------------- */

static bool server_read_map(const struct node *n, struct server_spec *out, struct report *r)
{
	uint32_t errors = r->error_count;
	settings_defaults(&server_settings, out, SETTING_NATIVE);
	settings_read(&server_settings, out, n, r);
	if (out->endpoint.host == NULL && node_get(n, "host") == NULL)
		report_error(r, n, AT_VALUE, "the server has no 'host'");
	return out->endpoint.host != NULL && errors == r->error_count;
}

static bool server_read_text(const struct node *n, struct server_spec *out, struct report *r)
{
	struct server_parts parts;
	if (!server_is_text(n, r)) return false;
	bool good = server_split_short(n->text, &parts) || server_split(n->text, &parts);
	server_strip_brackets(&parts);
	if (good && !parts.bracketed && memchr(parts.host.p, ':', parts.host.n) != NULL) {
		/* ::1:11211 could be read in two ways, and the wrong one would go unnoticed */
		report_error(r, n, AT_VALUE, "write an IPv6 address in brackets: [::1]:11211:1");
		return false;
	}
	if (good && parts.host.n > 0 && (parts.name.p == NULL || parts.name.n > 0))
		return server_from_parts(n, &parts, out, r);
	report_error(r, n, AT_VALUE, "'%.80s' is not host:port:weight name or /socket:weight name",
		     n->text);
	return false;
}

void server_read_native(const struct node *n, struct server_spec *out, struct report *r)
{
	bool read = n->kind == NODE_MAP ? server_read_map(n, out, r) : server_read_text(n, out, r);
	if (read && server_check(n, out, r)) server_derive_ring_name(out);
}

/* --- nutcracker.yml ------------------------------------------------------------------------ */

/* Nutcracker hashes the text as typed, so that 011211 and [::1] are part of the label. A label that
 * we would not derive ourselves becomes an explicit name. */
static void server_keep_typed_name(const struct server_parts *p, const char *text,
				   struct server_spec *out)
{
	server_derive_ring_name(out);
	if (out->name != NULL) return;

	struct slice typed = { text, (size_t)(p->host.p + p->host.n - text) };
	if (p->bracketed) typed.n++;
	if (out->endpoint.port != 11211) typed.n += 1 + p->port.n;
	if (slice_eq(typed, slice_of(out->ring_name))) return;
	out->name = xstrndup(typed.p, typed.n);
	free(out->ring_name);
	out->ring_name = xstrdup(out->name);
}

/* getaddrinfo() gives nutcracker the wildcard address for an empty host: it connects to itself. */
static void server_on_this_machine(const struct node *n, struct server_spec *out, struct report *r)
{
	report_warning(r, n, AT_VALUE, "the host is empty: taken as 127.0.0.1");
	free(out->endpoint.host);
	out->endpoint.host = xstrdup("127.0.0.1");
}

void server_read_nutcracker(const struct node *n, struct server_spec *out, struct report *r)
{
	struct server_parts parts;
	if (n->text == NULL || *n->text == '\0' || !server_split(n->text, &parts)) {
		if (n->kind != NODE_BAD)
			report_error(
			    r, n, AT_VALUE,
			    "'%.80s' is not host:port:weight [name] or /socket:weight [name]",
			    n->text != NULL ? n->text : "");
		return;
	}
	server_strip_brackets(&parts);
	if (!server_from_parts(n, &parts, out, r)) return;
	if (out->endpoint.host[0] == '\0') server_on_this_machine(n, out, r);
	server_keep_typed_name(&parts, n->text, out);
	if (server_check(n, out, r)) return;
	free(out->ring_name);
	out->ring_name = NULL;
}
