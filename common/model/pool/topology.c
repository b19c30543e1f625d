#include "common/model/pool/topology.h"

#include <stdio.h>
#include <stdlib.h>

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

struct topology *topology_new(void)
{
	struct topology *t = xcalloc(1, sizeof(*t));
	t->lineage = xstrdup("");
	return t;
}

const struct pool_spec *topology_failover(const struct topology *t, const struct pool_spec *p)
{
	return p->failover == FAILOVER_POOL ? topology_pool(t, slice_of(p->failover_pool)) : NULL;
}

/* --- to JSON ------------------------------------------------------------------------------- */

/* A password that was read from a file or the environment is never written out. */
static json_t *without_read_password(json_t *object)
{
	json_t *const groups[] = { json_object_get(object, "auth"),
				   json_object_get(object, "sentinel_auth") };
	for (size_t i = 0; i < sizeof(groups) / sizeof(groups[0]); i++)
		if (json_object_get(groups[i], "password_file") ||
		    json_object_get(groups[i], "password_env"))
			json_object_del(groups[i], "password");
	return object;
}

json_t *pool_spec_to_json(const struct pool_spec *p)
{
	json_t *servers = json_array();
	for (uint32_t i = 0; i < p->server_count; i++) {
		json_array_append_new(servers, without_read_password(settings_to_json(
						   &server_settings, &p->servers[i])));
		give_way_each(64, i);
	}
	json_t *out = without_read_password(settings_to_json(&pool_settings, p));
	json_object_set_new(out, "servers", servers);
	return out;
}

static json_t *transition_to_json(const struct transition *t)
{
	json_t *out = transition_rules_to_json(&t->rules);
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
	/* Callers walk one ring and look each name up in another, which has nearly the same order.
	 * So a search in a long list begins where the last one ended, and the walk is linear. */
	enum { LONG_LIST = 64 };
	static _Thread_local uint32_t last;
	uint32_t i = p->server_count >= LONG_LIST && last < p->server_count ? last : 0;
	for (uint32_t n = 0; n < p->server_count; n++, i = i + 1 < p->server_count ? i + 1 : 0) {
		/* A pool that was refused may have servers without a name. */
		if (p->servers[i].ring_name == NULL || strcmp(p->servers[i].ring_name, name) != 0)
			continue;
		if (p->server_count >= LONG_LIST) last = i;
		return &p->servers[i];
	}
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

static void transition_free(struct transition **t)
{
	if (*t == NULL) return;
	settings_fini(&transition_rules_settings, &(*t)->rules);
	if ((*t)->next != NULL) pool_spec_fini((*t)->next);
	free((*t)->next);
	free(*t);
	*t = NULL;
}

void pool_spec_fini(struct pool_spec *p)
{
	if (p->owners != NULL && --*p->owners > 0) return;
	free(p->owners);
	transition_free(&p->transition);
	for (uint32_t i = 0; i < p->server_count; i++) {
		server_fini(&p->servers[i]);
		give_way_each(256, i);
	}
	free(p->servers);
	free(p->name);
	settings_fini(&pool_settings, p);
}

void server_fini(struct server_spec *s)
{
	settings_fini(&server_settings, s);
	free(s->ring_name);
	s->ring_name = NULL;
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
	to->owners = NULL;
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

void pool_spec_share(struct pool_spec *to, const struct pool_spec *from)
{
	/* The count is no part of the pool's value, so a constant pool may get one. */
	struct pool_spec *first = (struct pool_spec *)from;
	if (first->owners == NULL) {
		first->owners = xmalloc(sizeof(*first->owners));
		*first->owners = 1;
	}
	++*first->owners;
	*to = *from;
}

void pool_spec_unshare(struct pool_spec *p)
{
	if (!p->owners) return; /* it was never shared */
	struct pool_spec shared = *p;
	pool_copy(p, &shared);
	pool_spec_fini(&shared);
}

struct topology *topology_share(const struct topology *t)
{
	struct topology *copy = xmalloc(sizeof(*copy));
	*copy = *t;
	settings_copy(&topology_settings, copy, t);
	copy->pools = xcalloc(t->pool_count, sizeof(*copy->pools));
	json_incref(copy->routes);
	for (uint32_t i = 0; i < t->pool_count; i++) pool_spec_share(&copy->pools[i], &t->pools[i]);
	return copy;
}

const struct pool_spec *topology_same_pool(const struct topology *t, const struct pool_spec *p,
					   uint32_t *place)
{
	for (uint32_t n = 0; t != NULL && pool_spec_is_shared(p) && n < t->pool_count; n++) {
		const uint32_t i = (*place + n) % t->pool_count;
		if (!pool_spec_is_same(&t->pools[i], p)) continue;
		*place = i + 1;
		return &t->pools[i];
	}
	return NULL;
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
	for (uint32_t i = 0; i < (*t)->pool_count; i++) pool_spec_fini(&(*t)->pools[i]);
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
	static const char *const words[] = {
		[ON_ERROR_ERROR] = "error", [ON_ERROR_MISS] = "miss", [ON_ERROR_CLOSE] = "close"
	};
	return value < sizeof(words) / sizeof(words[0]) ? words[value] : NULL;
}

static const char *keys_together_word(unsigned value)
{
	static const char *const words[] = {
		[KEYS_TOGETHER_SERVER] = "server", [KEYS_TOGETHER_TAG] = "tag"
	};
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

/* --- a server's token: left out where there is none, so that stored rings keep their names -- */

static bool token_set(void *field, const struct node *value, char *why, size_t cap)
{
	uint64_t number;
	/* Dynomite's own files have tokens in quotes. */
	if ((value->kind != NODE_INT && value->kind != NODE_STRING) ||
	    !slice_number(slice_of(value->text), &number) || number > UINT32_MAX) {
		snprintf(why, cap, "must be a whole number from 0 to %u", UINT32_MAX);
		return false;
	}
	*(struct server_token *)field = (struct server_token){ true, (uint32_t)number };
	return true;
}

static json_t *token_to_json(const void *field)
{
	const struct server_token *token = field;
	return token->is_set ? json_integer(token->value) : NULL;
}

static const struct setting_ops token_ops = { .set = token_set, .to_json = token_to_json };

/* --- transactions -------------------------------------------------------------------------- */

static const char *const transactions_words[] = {
	[TRANSACTIONS_ATOMIC] = "atomic",
	[TRANSACTIONS_PER_SERVER] = "per_server",
	[TRANSACTIONS_SPLIT_UNWATCHED] = "split_unwatched",
};

const char *transactions_name(enum transactions t)
{
	return transactions_words[t];
}

static bool transactions_set(void *field, const struct node *value, char *why, size_t cap)
{
	for (unsigned t = TRANSACTIONS_ATOMIC; t <= TRANSACTIONS_SPLIT_UNWATCHED; t++) {
		if (value->kind != NODE_STRING || strcmp(value->text, transactions_words[t]) != 0)
			continue;
		*(enum transactions *)field = (enum transactions)t;
		return true;
	}
	snprintf(why, cap, "must be atomic, split_unwatched or per_server");
	return false;
}

/* Left out when nothing was said: older programs do not know this option. */
static json_t *transactions_to_json(const void *field)
{
	enum transactions t = *(const enum transactions *)field;
	if (t == TRANSACTIONS_UNSAID) return NULL;
	return json_string(transactions_words[t]);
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
static const char *prefix_is_wrong(const struct node *overlapping, const struct node *database)
{
	const char *prefix = database_prefix(database);
	if (!prefix[0] || strlen(prefix) > DATABASE_PREFIX_MAX) return "must have 1 to 64 bytes";
	if (strchr(prefix, '*')) return "must not have a '*', which SORT would replace";
	if (overlap(prefix, "twinring:")) return "must not begin as the proxy's own keys do";
	if (database != overlapping) return NULL;
	return "must not begin with that of another database, which would see its keys";
}

static int database_prefix_cmp(const void *a, const void *b)
{
	return strcmp(database_prefix(*(const struct node *const *)a),
		      database_prefix(*(const struct node *const *)b));
}

/* The first database whose prefix overlaps that of its neighbour in sorted order; or NULL. */
static const struct node *databases_find_overlap(const struct node *all)
{
	const struct node **sorted = xcalloc(all->count + 1, sizeof(*sorted)), *found = NULL;
	uint32_t count = 0;
	NODE_FOREACH (n, all)
		if (database_prefix(n)) sorted[count++] = n;
	qsort(sorted, count, sizeof(*sorted), database_prefix_cmp);
	for (uint32_t i = 1; i < count; i++) {
		const struct node *a = sorted[i - 1], *b = sorted[i];
		const struct node *first = a->index < b->index ? a : b;
		if (overlap(database_prefix(a), database_prefix(b)) &&
		    (!found || first->index < found->index))
			found = first;
	}
	free(sorted);
	return found;
}

static bool databases_set(void *field, const struct node *value, char *why, size_t cap)
{
	bool good = value->kind == NODE_MAP;
	uint64_t number;
	if (good && value->count > DATABASES_MAX) {
		snprintf(why, cap, "may have %d entries at most, not %u", DATABASES_MAX,
			 value->count);
		return false;
	}
	const struct node *overlapping = good ? databases_find_overlap(value) : NULL;
	for (const struct node *n = good ? value->first : NULL; n && good; n = n->next) {
		good =
		    slice_number(slice_of(n->key), &number) && number > 0 && number <= NUMBER_MAX &&
		    (database_prefix(n) ||
		     (n->kind == NODE_STRING && n->text[0] && strlen(n->text) <= NAME_BYTES_MAX));
		const char *wrong =
		    good && database_prefix(n) ? prefix_is_wrong(overlapping, n) : NULL;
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
	if (value->kind == NODE_STRING && strcmp(value->text, "auto") == 0) {
		*(enum meta_commands *)field = META_AUTO;
		return true;
	}
	/* Also in quotes: `pool set` writes the value as text. */
	bool allowed;
	const struct node plain = { .kind =
					value->text ? node_kind_of_plain(value->text) : NODE_NULL,
				    .text = value->text };
	if (node_truth(&plain, &allowed)) {
		*(enum meta_commands *)field = allowed ? META_ALLOWED : META_REFUSED;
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

void pool_json_add_auto(json_t *pool)
{
	if (json_is_object(pool) && json_object_get(pool, "meta_commands") == NULL)
		json_object_set_new(pool, "meta_commands", json_string("auto"));
}

static const struct setting_ops meta_commands_ops = { .set = meta_commands_set,
						      .to_json = meta_commands_to_json };

/* clang-format off */
#define COUNT(a) (sizeof(a) / sizeof((a)[0]))

#define FIELD(name) .offset = offsetof(struct pool_spec, name)

static const struct setting auth_items[] = {
	{ .key = "user", .type = SETTING_SECRET, FIELD(auth_user), .min = 1, .max = 4096,
	  .help = "the ACL user (Redis 6 and later). Without it, Redis uses its default user. "
		  "Required for memcached" },
	{ .key = "password", .type = SETTING_SECRET, FIELD(auth_password), .min = 1, .max = 4096,
	  .alias = "redis_auth",
	  .help = "the password for all servers without their own `auth`. Redis clients must send "
		  "it too. For memcached clients, use `sasl_users`" },
	{ .key = "password_file", .type = SETTING_NAME, FIELD(auth_password_file), .min = 1,
	  .max = 4095, .alias = "redis_auth_file",
	  .help = "the absolute path of a one-line file with the password. Proxies, agents and "
		"`twinringctl` each read it on their own host. A proxy notices a change within a "
		"second. In a spec, the path must end in `.password`" },
	{ .key = "password_env", .type = SETTING_NAME, FIELD(auth_password_env), .min = 1,
	  .max = NAME_BYTES_MAX, .alias = "redis_auth_env",
	  .help = "an environment variable with the password. Set it for proxies, agents and "
		  "`twinringctl`. In a spec, its name must begin with `TWINRING_PASSWORD`" },
};

const struct settings pool_auth_settings = {
	.title = "pool auth",
	.intro = "`auth` of a pool. memcached servers must run with `-Y`.",
	.items = auth_items, .count = COUNT(auth_items),
};

static const struct setting local_cache_items[] = {
	{ .key = "memory", .type = SETTING_BYTES64, FIELD(local_cache.memory_bytes),
	  .min = 65536, .max = INT64_C(1) << 36, .def = "(64m)", .unit = "bytes", .late = true,
	  .help = "the size of this pool's cache in each proxy, for all threads together" },
	{ .key = "max_age_ms", .type = SETTING_U32, FIELD(local_cache.max_age_ms),
	  .min = 1, .max = 86400000, .def = "10000", .unit = "ms", .late = true,
	  .help = "how long a reply is cached. With memcached, a write from another host can stay "
		  "unseen for this long, because memcached sends no invalidations" },
	{ .key = "prefixes", .type = SETTING_CUSTOM, FIELD(local_cache.prefixes),
	  .ops = &key_prefixes_ops, .def = "(all keys)", .unit = "list of texts",
	  .help = "cache only keys with one of these prefixes" },
};

const struct settings local_cache_settings = {
	.title = "pool local_cache",
	.intro = "`local_cache` of a pool. `local_cache: {}` switches it on with these defaults.",
	.items = local_cache_items, .count = COUNT(local_cache_items),
};

static const struct setting tls_items[] = {
	{ .key = "ca", .type = SETTING_NAME, FIELD(tls.ca), .min = 1, .max = 4096,
	  .help = "enables TLS. The value is a file with the trusted CA certificates, or `system` "
		  "for the host's trust store" },
	{ .key = "insecure", .type = SETTING_BOOL, FIELD(tls.insecure), .def = "false", .late = true,
	  .help = "enables TLS without verifying certificates, instead of `ca`. A network attacker "
		"can then read and change all traffic. `twinringctl status` shows this setting" },
	{ .key = "server_name", .type = SETTING_NAME, FIELD(tls.server_name), .min = 1, .max = 253,
	  .help = "the name to expect in every server's certificate, instead of the server's "
		  "`host`" },
	{ .key = "certificate", .type = SETTING_NAME, FIELD(tls.certificate), .min = 1, .max = 4096,
	  .help = "the client certificate file, for servers that require one" },
	{ .key = "key", .type = SETTING_NAME, FIELD(tls.key), .min = 1, .max = 4096,
	  .help = "the certificate's private key file" },
	{ .key = "min_version", .type = SETTING_ENUM, FIELD(tls.min_version),
	  .words = tls_version_word, .def = "TLSv1.2", .late = true,
	  .help = "the oldest accepted TLS version" },
};

const struct settings pool_tls_settings = {
	.title = "pool tls",
	.intro = "`tls` of a pool. Proxies and agents read the files on their own hosts, and "
		 "reload them when they change. Existing connections stay open.",
	.items = tls_items, .count = COUNT(tls_items),
};

static const struct setting sentinel_auth_items[] = {
	{ .key = "user", .type = SETTING_SECRET, FIELD(sentinel_user), .min = 1, .max = 4096,
	  .help = "the ACL user for the Sentinels. Without it, they use their default user" },
	{ .key = "password", .type = SETTING_SECRET, FIELD(sentinel_password), .min = 1, .max = 4096,
	  .help = "sent to every Sentinel" },
	{ .key = "password_file", .type = SETTING_NAME, FIELD(sentinel_password_file), .min = 1,
	  .max = 4095, .help = "a file with the password, as in [pool auth](#pool-auth)" },
	{ .key = "password_env", .type = SETTING_NAME, FIELD(sentinel_password_env), .min = 1,
	  .max = NAME_BYTES_MAX, .help = "an environment variable with the password, as in [pool "
		"auth](#pool-auth)" },
};

const struct settings sentinel_auth_settings = {
	.title = "sentinel auth",
	.intro = "`sentinel_auth` of a pool. The servers still get the pool's `auth`.",
	.items = sentinel_auth_items, .count = COUNT(sentinel_auth_items),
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
	.intro = "An entry of `pools`. Its servers share one hash ring.",
	.items = pool_items, .count = COUNT(pool_items),
};

#define FIELD(name) .offset = offsetof(struct server_spec, name)

static const struct setting server_auth_items[] = {
	{ .key = "user", .type = SETTING_SECRET, FIELD(auth_user), .min = 1, .max = 4096,
	  .def = "(the pool's)", .help = "the user for this server" },
	{ .key = "password", .type = SETTING_SECRET, FIELD(auth_password), .min = 1,
	  .max = PASSWORD_BYTES_MAX, .help = "the password of this server" },
	{ .key = "password_file", .type = SETTING_NAME, FIELD(auth_password_file), .min = 1,
	  .max = 4095, .help = "a file with the password, as in [pool auth](#pool-auth)" },
	{ .key = "password_env", .type = SETTING_NAME, FIELD(auth_password_env), .min = 1,
	  .max = NAME_BYTES_MAX, .help = "an environment variable with the password, as in [pool "
		"auth](#pool-auth)" },
};

const struct settings server_auth_settings = {
	.title = "server auth",
	.intro = "`auth` of a server. Clients still log in with the password of the pool.",
	.items = server_auth_items, .count = COUNT(server_auth_items),
};

static const struct setting server_items[] = {
	{ .key = "host", .type = SETTING_NAME, FIELD(endpoint.host), .min = 1,
	  .max = NAME_BYTES_MAX,
	  .help = "a host name, an IP address without brackets, or a Unix socket's path" },
	{ .key = "port", .type = SETTING_U16, FIELD(endpoint.port), .max = PORT_MAX,
	  .help = "the TCP port. Omit it for a Unix socket" },
	{ .key = "weight", .type = SETTING_U32, FIELD(weight), .min = 1, .max = NUMBER_MAX,
	  .def = "1", .help = "share of the keys, relative to the other servers" },
	{ .key = "token", .type = SETTING_CUSTOM, FIELD(token), .ops = &token_ops,
	  .unit = "0 to 4294967295",
	  .help = "with `distribution: dynomite`, the highest hash that this server owns. Its "
		  "range starts just above the next lower token. Hashes above all tokens go to the "
		  "server with the lowest token" },
	{ .key = "name", .type = SETTING_NAME, FIELD(name), .max = NAME_BYTES_MAX,
	  .def = "(`host:port`, or `host` if the port is 11211)",
	  .help = "the server's name in the ring. Keys are assigned by name, so the address can "
		  "change" },
	{ .key = "auth", .type = SETTING_GROUP, .group = &server_auth_settings,
	  .help = "credentials for this server, in place of the pool's" },
	{ .key = "ejected", .type = SETTING_BOOL, FIELD(ejected), .def = "false",
	  .help = "keep the server out of the ring" },
	{ .key = "held", .use = SETTING_BY_PROGRAM, .type = SETTING_BOOL, FIELD(held), .def = "false",
	  .help = "the agent sets this during an ejection, until all proxies have stopped using "
		  "the server. Meanwhile, its requests fail or go to the gutter" },
	{ .key = "rack", .type = SETTING_CUSTOM, FIELD(rack), .ops = &rack_ops, .unit = "name",
	  .help = "the rack or zone of `host`, for `reads: near` and `primary_racks`. Redis only" },
	{ .key = "replicas", .type = SETTING_CUSTOM, FIELD(replicas), .ops = &replicas_ops,
	  .unit = "list of up to 15 addresses",
	  .help = "the server's other instances, each as `host:port` or `host:port rack`. After a "
		"promotion, the option `host` still names the initial primary. Redis only" },
};
#undef FIELD

const struct settings server_settings = {
	.title = "server",
	.intro = "An entry of `servers`, written as a mapping.",
	.items = server_items, .count = COUNT(server_items),
};

#define FIELD(name) .offset = offsetof(struct topology, name)

static const struct setting topology_items[] = {
	{ .key = "lineage", .type = SETTING_NAME, FIELD(lineage), .max = NAME_BYTES_MAX, .def = "(empty)",
	  .help = "the id of the tree that this topology comes from" },
	{ .key = "epoch", .type = SETTING_U64, FIELD(epoch), .max = INT64_MAX, .def = "0",
	  .help = "the number of the latest transition" },
	{ .key = "step", .type = SETTING_U32, FIELD(step), .max = UINT32_MAX, .def = "0",
	  .help = "the step within that transition" },
	{ .key = "version", .type = SETTING_U64, FIELD(version), .max = INT64_MAX, .def = "0",
	  .help = "grows with every change" },
	{ .key = "lease_ms", .type = SETTING_READER, .unit = "milliseconds",
	  .help = "the *lease*: how long the proxy may serve pools that are in a transition" },
	{ .key = "lease_until_us", .type = SETTING_READER, .unit = "microseconds since boot",
	  .help = "the lease ends by this time, even if the message arrives late" },
	{ .key = "pools", .type = SETTING_READER, .unit = "mapping of pools",
	  .help = "see [pool](pool-options.md#pool)" },
	{ .key = "transitions", .type = SETTING_READER, .unit = "mapping of transitions, by pool",
	  .help = "the pools whose ring is changing" },
	{ .key = "routes", .type = SETTING_READER, .unit = "mapping of routes", .help = "see "
		"[route types](route-types.md)" },
};
#undef FIELD

const struct settings topology_settings = {
	.title = "topology message",
	.intro = "The JSON message in which an agent sends its proxy the *topology*: all pools and "
		"routes.",
	.items = topology_items, .count = COUNT(topology_items),
};
/* clang-format on */
