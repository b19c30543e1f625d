/* file.c - the keys of dyn_o_mite.yml. One table says what each key does.
 *
 * As in Dynomite, every value is read as text, quoted or not. A list with one element counts as
 * that element.
 */
#include "common/import/dynomite/file.h"

#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "common/base/memory.h"
#include "common/import/dynomite/seeds.h"
#include "common/model/pool/server_text.h"
#include "common/model/pool/shared_key.h"
#include "common/model/pool/topology_check.h"

#define DEFAULT_STATS	 "0.0.0.0:22222"
#define DEFAULT_KEY_FILE "conf/dynomite.pem"

enum { DEFAULT_TIMEOUT_MS = 5000, DEFAULT_BACKLOG = 512, RETRY_MAX_MS = 2000 };
/* For requests to other nodes, the importer adds some seconds to `timeout`. This limit keeps the
 * sum in range. */
enum { TIMEOUT_MAX_MS = 2000000000 };

struct key_reader {
	struct dynomite_file *file;
	const struct node *pool;
	struct report *report;
	const struct node *encrypts; /* NULL if `secure_server_option` is unset or "none" */
	const struct node *key_file;
};

struct key;
/* Reads the value of one key. `value` is always a non-empty scalar. */
typedef void key_read_fn(struct key_reader *rd, const struct key *key, const struct node *value);

struct key {
	const char *name;
	key_read_fn *read; /* NULL: any text is valid */
	size_t offset; /* of the field in struct dynomite_file; 0: the value is not stored there */
	uint32_t min, max;
	const char *no_effect; /* if set, the key has no effect, and a warning gives this reason */
	const char *refused;   /* if set, the value `true` is an error, with this reason */
};

static void *field_of(const struct key_reader *rd, const struct key *key)
{
	return (char *)rd->file + key->offset;
}

/* --- values -------------------------------------------------------------------------------- */

/* As in Dynomite, the value 0 means that the key is not set. */
static void read_number(struct key_reader *rd, const struct key *key, const struct node *value)
{
	uint64_t number = 0;
	if (!slice_number(slice_of(value->text), &number) || number > key->max ||
	    (number != 0 && number < key->min)) {
		report_error(rd->report, value, AT_VALUE,
			     "'%s' must be a whole number from %u to %u, not '%.40s'", key->name,
			     key->min, key->max, value->text);
		return;
	}
	if (number != 0 && key->offset != 0) *(uint32_t *)field_of(rd, key) = (uint32_t)number;
}

static void read_retry(struct key_reader *rd, const struct key *key, const struct node *value)
{
	read_number(rd, key, value);
	if (rd->file->retry_ms <= RETRY_MAX_MS) return;
	rd->file->retry_ms = RETRY_MAX_MS;
	report_warning(rd->report, value, AT_VALUE,
		       "'%s' is lowered to %d, because a failed replica misses writes until the "
		       "proxy retries it",
		       key->name, RETRY_MAX_MS);
}

static bool parse_truth(const struct key_reader *rd, const struct key *key,
			const struct node *value, bool *truth_out)
{
	const struct node plain = { .kind = node_kind_of_plain(value->text), .text = value->text };
	if (node_truth(&plain, truth_out)) return true;
	report_error(rd->report, value, AT_VALUE, "'%s' must be true or false, not '%.40s'",
		     key->name, value->text);
	return false;
}

static void read_flag(struct key_reader *rd, const struct key *key, const struct node *value)
{
	bool truth = false;
	if (!parse_truth(rd, key, value, &truth)) return;
	if (key->offset != 0) *(bool *)field_of(rd, key) = truth;
	if (truth && key->refused != NULL)
		report_error(rd->report, value, AT_VALUE, "'%s: true' is not supported: %s",
			     key->name, key->refused);
}

static void read_address(struct key_reader *rd, const struct key *key, const struct node *value)
{
	const char *why = "";
	struct listen_spec *address = field_of(rd, key);
	listen_spec_fini(address);
	if (!listen_spec_parse(value->text, address, &why))
		report_error(rd->report, value, AT_VALUE, "'%s' %s: '%.80s'", key->name, why,
			     value->text);
	else if (address->port_any && address == &rd->file->dyn_listen)
		report_error(rd->report, value, AT_VALUE,
			     "'dyn_listen' needs a port from 1 to 65535, which other nodes know");
}

static void read_store(struct key_reader *rd, const struct key *key, const struct node *value)
{
	(void)key;
	struct server_spec server = { 0 };
	server_read_dynomite(value, &server, rd->report);
	if (server.ring_name != NULL) {
		const struct endpoint *at = &server.endpoint;
		rd->file->store = endpoint_copy(at);
		if (server.name != NULL) rd->file->store_name = xstrdup(server.name);
		else if (at->port == 0) rd->file->store_name = xstrdup(at->host);
		else rd->file->store_name = xasprintf("%s:%u", at->host, at->port);
	}
	server_fini(&server);
}

static void read_data_store(struct key_reader *rd, const struct key *key, const struct node *value)
{
	if (strcmp(value->text, "0") == 0) rd->file->protocol = PROTOCOL_REDIS;
	else if (strcmp(value->text, "1") == 0) rd->file->protocol = PROTOCOL_MEMCACHED;
	else
		report_error(rd->report, value, AT_VALUE,
			     "'%s' must be 0 (Redis) or 1 (memcached), not '%.40s'", key->name,
			     value->text);
}

/* The first versions of Dynomite used twemproxy's key `redis`. */
static void read_redis(struct key_reader *rd, const struct key *key, const struct node *value)
{
	bool is_redis = false;
	if (node_get(rd->pool, "data_store") != NULL)
		report_error(rd->report, value, AT_KEY,
			     "'redis' is the old form of 'data_store': give only one of them");
	else if (parse_truth(rd, key, value, &is_redis))
		rd->file->protocol = is_redis ? PROTOCOL_REDIS : PROTOCOL_MEMCACHED;
}

static void read_password(struct key_reader *rd, const struct key *key, const struct node *value)
{
	if (strlen(value->text) > PASSWORD_BYTES_MAX || strcmp(value->text, SECRET_MASK) == 0)
		report_error(rd->report, value, AT_VALUE,
			     "'%s' must be a password of up to %d bytes", key->name,
			     PASSWORD_BYTES_MAX);
	else rd->file->password = xstrdup(value->text);
}

static void read_hash(struct key_reader *rd, const struct key *key, const struct node *value)
{
	enum hash_kind *hash = &rd->file->hash;
	if (strcmp(value->text, "murmur3") == 0)
		report_error(
		    rd->report, value, AT_VALUE,
		    "'hash: murmur3' is not supported: in Dynomite it puts all keys on one "
		    "node of each rack");
	else if (!hash_kind_parse(slice_of(value->text), hash))
		report_error(rd->report, value, AT_VALUE,
			     "'%s' must be murmur, one_at_a_time, md5, crc16, crc32, crc32a, "
			     "fnv1_64, fnv1a_64, fnv1_32, fnv1a_32, hsieh or jenkins, not '%.40s'",
			     key->name, value->text);
	else if (*hash == HASH_CRC16 || *hash == HASH_CRC32)
		report_warning(rd->report, value, AT_VALUE,
			       "hash %s spreads keys badly over tokens: some nodes get nearly none",
			       value->text);
}

static void read_hash_tag(struct key_reader *rd, const struct key *key, const struct node *value)
{
	if (strlen(value->text) == 2) memcpy(rd->file->hash_tag, value->text, 2);
	else
		report_error(rd->report, value, AT_VALUE,
			     "'%s' must be exactly two bytes, such as \"{}\"", key->name);
}

bool dynomite_level_parse(const char *text, enum consistency *level_out)
{
	for (enum consistency level = CONSISTENCY_ONE; level <= CONSISTENCY_EACH_SAFE_QUORUM;
	     level++) {
		if (strcasecmp(text, consistency_name(level)) != 0) continue;
		*level_out = level;
		return true;
	}
	return false;
}

static void read_level(struct key_reader *rd, const struct key *key, const struct node *value)
{
	if (dynomite_level_parse(value->text, field_of(rd, key))) return;
	report_error(rd->report, value, AT_VALUE,
		     "'%s' must be DC_ONE, DC_QUORUM, DC_SAFE_QUORUM or DC_EACH_SAFE_QUORUM, not "
		     "'%.40s'",
		     key->name, value->text);
}

static void read_place(struct key_reader *rd, const struct key *key, const struct node *value)
{
	struct dynomite_node *self = &rd->file->nodes[0];
	char **name = strcmp(key->name, "rack") == 0 ? &self->rack : &self->site;
	if (!dynomite_name_check(slice_of(value->text), key->name, value, rd->report)) return;
	free(*name);
	*name = xstrdup(value->text);
}

static void read_token(struct key_reader *rd, const struct key *key, const struct node *value)
{
	(void)key;
	struct dynomite_node *self = &rd->file->nodes[0];
	dynomite_token_read(slice_of(value->text), value, &self->token, rd->report);
	self->line = value->line;
}

static void read_provider(struct key_reader *rd, const struct key *key, const struct node *value)
{
	if (strcmp(value->text, "simple_provider") == 0) return;
	const struct node *seeds = node_get(rd->pool, "dyn_seeds");
	const bool is_known = strcmp(value->text, "florida_provider") == 0 ||
			      strcmp(value->text, "dns_provider") == 0;
	if (is_known && seeds != NULL && (seeds->count > 0 || seeds->kind == NODE_STRING))
		report_warning(rd->report, value, AT_VALUE,
			       "'%s: %s' is not queried: 'dyn_seeds' must list all other nodes; "
			       "send SIGHUP when they change",
			       key->name, value->text);
	else if (is_known)
		report_error(rd->report, value, AT_VALUE,
			     "'%s: %s' is not queried: list the other nodes in 'dyn_seeds', and "
			     "send SIGHUP when they change",
			     key->name, value->text);
	else
		report_error(rd->report, value, AT_VALUE,
			     "'%s' must be simple_provider, not '%.40s'", key->name, value->text);
}

static void read_security(struct key_reader *rd, const struct key *key, const struct node *value)
{
	const char *text = value->text;
	if (strcmp(text, "rack") == 0 || strcmp(text, "datacenter") == 0 ||
	    strcmp(text, "all") == 0)
		rd->encrypts = value;
	else if (strcmp(text, "none") != 0)
		report_error(rd->report, value, AT_VALUE,
			     "'%s' must be none, rack, datacenter or all, not '%.40s'", key->name,
			     text);
}

static void read_key_file(struct key_reader *rd, const struct key *key, const struct node *value)
{
	(void)key;
	rd->key_file = value;
}

/* --- the keys ------------------------------------------------------------------------------ */

#define AT(field)	    .offset = offsetof(struct dynomite_file, field)
#define NUMBER(least, most) read_number, .min = (least), .max = (most)
#define ANY_NUMBER	    NUMBER(0, NUMBER_MAX)
#define IGNORED		    "Dynomite ignores it, too"
#define NO_BUFFERS	    "buffers take the memory that they need, within one limit for all"
#define NO_GOSSIP	    "the nodes are those of 'dyn_seeds', and each node probes the others"

static const struct key keys[] = {
	{ "listen", read_address, AT(listen) },
	{ "dyn_listen", read_address, AT(dyn_listen) },
	{ "stats_listen", read_address, AT(stats_listen) },
	{ "servers", .read = read_store },
	{ "data_store", .read = read_data_store },
	{ "redis", .read = read_redis },
	{ "redis_requirepass", .read = read_password },
	{ "datacenter", .read = read_place },
	{ "rack", .read = read_place },
	{ "tokens", .read = read_token },
	{ .name = "dyn_seeds" }, /* read_seeds() reads it after this node's own keys */
	{ "dyn_seed_provider", .read = read_provider },
	{ "hash", .read = read_hash },
	{ "hash_tag", .read = read_hash_tag },
	{ "read_consistency", read_level, AT(read) },
	{ "write_consistency", read_level, AT(write) },
	{ "secure_server_option", .read = read_security },
	{ "pem_key_file", .read = read_key_file },
	{ "timeout", NUMBER(1, TIMEOUT_MAX_MS), AT(timeout_ms) },
	{ "server_retry_timeout", read_retry, AT(retry_ms), .min = 1, .max = NUMBER_MAX },
	{ "server_failure_limit", NUMBER(1, NUMBER_MAX), AT(failure_limit) },
	{ "backlog", NUMBER(1, NUMBER_MAX), AT(backlog) },
	{ "datastore_connections", NUMBER(1, UINT8_MAX), AT(store_connections) },
	{ "local_peer_connections", NUMBER(1, UINT8_MAX), AT(local_connections) },
	{ "remote_peer_connections", NUMBER(1, UINT8_MAX), AT(remote_connections) },
	{ "preconnect", read_flag, AT(preconnect) },

	{ "enable_gossip", read_flag, .refused = NO_GOSSIP },
	{ "read_repairs_enabled", read_flag,
	  .refused = "it loses TTLs and ignores NX; use 'twinringctl copies repair'" },

	{ "env", .no_effect = "no cloud provider is queried" },
	{ "gos_interval", ANY_NUMBER, .no_effect = "there is no gossip" },
	{ "stats_interval", ANY_NUMBER, .no_effect = "statistics are always current" },
	{ "mbuf_size", NUMBER(512, 512000), .no_effect = NO_BUFFERS },
	{ "max_msgs", NUMBER(100000, 1000000), .no_effect = NO_BUFFERS },
	{ "conn_msg_rate", ANY_NUMBER,
	  .no_effect = "writes go to other datacenters as fast as those take them" },
	{ "auto_eject_hosts", read_flag, .no_effect = "a node keeps its keys while it is down" },
	{ "distribution", .no_effect = "tokens place the keys" },
	{ "server_connections", ANY_NUMBER, .no_effect = "use 'datastore_connections'" },
	{ "client_connections", ANY_NUMBER, .no_effect = IGNORED },
	{ "dyn_read_timeout", ANY_NUMBER, .no_effect = IGNORED },
	{ "dyn_write_timeout", ANY_NUMBER, .no_effect = IGNORED },
	{ "dyn_connections", ANY_NUMBER, .no_effect = IGNORED },
	{ "dyn_port", ANY_NUMBER, .no_effect = IGNORED },
	{ "recon_key_file", .no_effect = IGNORED },
	{ "recon_iv_file", .no_effect = IGNORED },
};
enum { KEY_COUNT = sizeof(keys) / sizeof(keys[0]) };

static const struct key *key_find(const char *name)
{
	for (const struct key *key = keys; key < keys + KEY_COUNT; key++)
		if (strcmp(key->name, name) == 0) return key;
	return NULL;
}

static void report_unknown_key(const struct node *n, struct report *r)
{
	const char *nearest = NULL;
	unsigned least = UINT_MAX;
	for (const struct key *key = keys; key < keys + KEY_COUNT; key++) {
		const unsigned distance = settings_distance(n->key, key->name);
		if (distance >= least) continue;
		least = distance;
		nearest = key->name;
	}
	if (nearest == NULL) report_error(r, n, AT_KEY, "unknown key '%.80s'", n->key);
	else
		report_error(r, n, AT_KEY, "unknown key '%.80s' (did you mean '%s'?)", n->key,
			     nearest);
}

/* Returns the value of a key or a seed. If that value is not a single scalar, reports an error and
 * returns NULL. */
static const struct node *one_text(const struct node *n, const char *what, struct report *r)
{
	if (n->kind == NODE_LIST && n->count > 1) {
		report_error(r, n->first->next, AT_VALUE, "'%s' must have one value, not %u%s",
			     what, n->count,
			     strcmp(what, "servers") == 0 ? ": each node has one data store" : "");
		return NULL;
	}
	if (n->kind == NODE_LIST && n->count == 1) n = n->first;
	if (n->kind == NODE_BAD) return NULL;
	if (!node_is_scalar(n))
		report_error(r, n, AT_VALUE, "'%s' must be a plain value, not %s%s", what,
			     node_kind_name(n), n->count == 0 ? ": put it in quotes" : "");
	else if (n->text == NULL || n->text[0] == '\0')
		report_error(r, n, n->key != NULL ? AT_KEY : AT_VALUE, "'%s' has no value", what);
	else return n;
	return NULL;
}

static void read_key(struct key_reader *rd, const struct node *n)
{
	const struct key *key = key_find(n->key);
	if (key == NULL) {
		report_unknown_key(n, rd->report);
		return;
	}
	/* A duplicate key has already been reported. */
	if (strcmp(key->name, "dyn_seeds") == 0 || node_get(rd->pool, n->key) != n) return;
	const uint32_t errors = rd->report->error_count;
	const struct node *value = one_text(n, key->name, rd->report);
	if (value != NULL && key->read != NULL) key->read(rd, key, value);
	if (key->no_effect != NULL && errors == rd->report->error_count)
		report_warning(rd->report, n, AT_KEY, "'%s' has no effect: %s", key->name,
			       key->no_effect);
}

/* --- the file as a whole ------------------------------------------------------------------- */

static bool is_wildcard(const char *host)
{
	return host[0] == '\0' || strcmp(host, "0.0.0.0") == 0 || strcmp(host, "::") == 0;
}

static struct endpoint endpoint_of(const struct listen_spec *address)
{
	const char *host = address->host != NULL ? address->host : "";
	if (is_wildcard(host)) host = host[0] == ':' ? "::1" : "127.0.0.1";
	return (struct endpoint){ .host = xstrdup(host), .port = address->port };
}

static void read_seeds(const struct key_reader *rd)
{
	struct dynomite_file *f = rd->file;
	const struct node *list = node_get(rd->pool, "dyn_seeds");
	f->nodes[0].endpoint = endpoint_of(&f->dyn_listen);
	if (list == NULL || list->kind == NODE_NULL) return;
	if (list->count >= DYNOMITE_NODES_MAX) {
		report_error(rd->report, list, AT_KEY, "there may be %d nodes, not %u",
			     DYNOMITE_NODES_MAX, list->count + 1);
		return;
	}
	f->nodes = xreallocarray(f->nodes, list->count + 2, sizeof(*f->nodes));
	struct dynomite_seeds seeds = { .nodes = f->nodes, .count = 1 };
	seeds.listens_everywhere = f->dyn_listen.host == NULL || is_wildcard(f->dyn_listen.host);
	const bool is_list = list->kind == NODE_LIST;
	for (const struct node *n = is_list ? list->first : list; n != NULL;
	     n = is_list ? n->next : NULL) {
		const struct node *seed = one_text(n, "dyn_seeds", rd->report);
		if (seed != NULL) dynomite_seeds_add(&seeds, seed, rd->report);
	}
	f->node_count = seeds.count;
}

static void read_tls(const struct key_reader *rd, struct report *unservable)
{
	char why[SHARED_KEY_WHY_MAX];
	if (rd->encrypts == NULL) {
		if (rd->key_file != NULL)
			report_warning(rd->report, rd->key_file, AT_VALUE,
				       "'pem_key_file' has no effect: 'secure_server_option' asks "
				       "for no encryption");
		return;
	}
	const struct node *at = rd->key_file != NULL ? rd->key_file : rd->encrypts;
	const char *path = rd->key_file != NULL ? rd->key_file->text : DEFAULT_KEY_FILE;
	const enum shared_key_grade grade = shared_key_check(path, why);
	if (grade == SHARED_KEY_UNUSABLE)
		report_error(unservable, at, AT_VALUE, "pem_key_file '%.100s': %s", path, why);
	if (grade == SHARED_KEY_WEAK)
		report_warning(rd->report, at, AT_VALUE, "pem_key_file '%.100s': %s", path, why);
	rd->file->tls = (struct tls_spec){ .key = xstrdup(path),
					   .is_key_shared = true,
					   .min_version = TLS_VERSION_1_3 };
}

/* Would a connection to `to` reach the listener? Only the texts are compared, without DNS. */
static bool reaches(const struct endpoint *to, const struct listen_spec *listener)
{
	if (to->host == NULL || listener->text == NULL || listener->port_any) return false;
	const bool is_loopback = strncmp(to->host, "127.", 4) == 0 || is_wildcard(to->host) ||
				 strcmp(to->host, "localhost") == 0;
	return to->port == listener->port && (strcmp(to->host, listener->host) == 0 ||
					      (is_loopback && is_wildcard(listener->host)));
}

static bool collide(const struct listen_spec *a, const struct listen_spec *b)
{
	if (a->text == NULL || b->text == NULL || a->port != b->port) return false;
	return strcmp(a->host, b->host) == 0 ||
	       (a->port != 0 && (is_wildcard(a->host) || is_wildcard(b->host)));
}

static void check_addresses(const struct key_reader *rd)
{
	const struct dynomite_file *f = rd->file;
	static const char *const names[] = { "stats_listen", "listen", "dyn_listen" };
	const struct listen_spec *own[] = { &f->stats_listen, &f->listen, &f->dyn_listen };
	for (size_t i = 1; i < sizeof(own) / sizeof(own[0]); i++) {
		for (size_t k = 0; k < i; k++)
			if (collide(own[i], own[k]) && !own[i]->port_any)
				report_error(rd->report, node_get(rd->pool, names[i]), AT_VALUE,
					     "'%s' and '%s' have the same address", names[i],
					     names[k]);
		if (reaches(&f->store, own[i]))
			report_error(rd->report, node_get(rd->pool, "servers"), AT_VALUE,
				     "'servers' has the address of '%s': it must be this node's "
				     "Redis or memcached",
				     names[i]);
	}
	for (const struct dynomite_node *n = f->nodes + 1; n < f->nodes + f->node_count; n++)
		if (reaches(&n->endpoint, &f->listen))
			report_error_line(rd->report, n->line, 1,
					  "this seed has the address of 'listen': it must be the "
					  "'dyn_listen' of another node");
}

static void check_required(const struct key_reader *rd)
{
	static const char *const required[] = { "listen", "dyn_listen", "servers" };
	const struct dynomite_file *f = rd->file;
	for (size_t i = 0; i < sizeof(required) / sizeof(required[0]); i++)
		if (node_get(rd->pool, required[i]) == NULL)
			report_error(rd->report, rd->pool, AT_KEY, "'%s' is missing", required[i]);
	if (f->password != NULL && f->protocol != PROTOCOL_REDIS)
		report_error(rd->report, node_get(rd->pool, "redis_requirepass"), AT_KEY,
			     "'redis_requirepass' is for Redis only");
	if (node_get(rd->pool, "tokens") != NULL) return;
	if (f->node_count > 1)
		report_error(
		    rd->report, rd->pool, AT_KEY,
		    "'tokens' is missing: give the token that the other nodes have for this "
		    "node in their 'dyn_seeds'");
	else
		report_warning(rd->report, rd->pool, AT_KEY,
			       "'tokens' is missing: this node is alone, and gets the token 0");
}

static void set_defaults(struct dynomite_file *f)
{
	const char *why = NULL;
	*f = (struct dynomite_file){ .protocol = PROTOCOL_REDIS,
				     .hash = HASH_MURMUR,
				     .read = CONSISTENCY_ONE,
				     .write = CONSISTENCY_ONE,
				     .nodes = xcalloc(1, sizeof(*f->nodes)),
				     .node_count = 1,
				     .timeout_ms = DEFAULT_TIMEOUT_MS,
				     .backlog = DEFAULT_BACKLOG,
				     .store_connections = 1,
				     .local_connections = 1,
				     .remote_connections = 1,
				     .preconnect = true };
	f->nodes[0].rack = xstrdup("localrack");
	f->nodes[0].site = xstrdup("localdc");
	listen_spec_parse(DEFAULT_STATS, &f->stats_listen, &why);
}

/* Returns the mapping below the file's only top-level key. If the file has another shape, reports
 * an error and returns NULL. */
static const struct node *find_pool(const struct node *doc, struct report *r)
{
	if (doc->kind == NODE_BAD) return NULL;
	if (doc->kind != NODE_MAP || doc->count == 0) {
		report_error(r, doc, AT_VALUE,
			     "the file must have one key, such as 'dyn_o_mite', with the settings "
			     "below it");
		return NULL;
	}
	NODE_FOREACH (n, doc) {
		if (n == doc->first && n->kind == NODE_MAP) continue;
		if (n->kind != NODE_MAP && key_find(n->key) != NULL)
			report_error(r, n, AT_KEY,
				     "'%s' must be indented below one key, such as 'dyn_o_mite'",
				     n->key);
		else if (n != doc->first)
			report_error(r, n, AT_KEY,
				     "'%.60s' is a second key at the top: Dynomite has one pool",
				     n->key);
		else if (n->kind != NODE_BAD)
			report_error(r, n, AT_KEY, "'%.60s' has no settings indented below it",
				     n->key);
		return NULL;
	}
	return doc->first;
}

void dynomite_file_read(const struct node *doc, struct dynomite_file *out, struct report *r,
			struct report *unservable)
{
	struct key_reader rd = { .file = out, .pool = find_pool(doc, r), .report = r };
	set_defaults(out);
	if (rd.pool == NULL) return;
	topology_check_name(rd.pool, AT_KEY, rd.pool->key, "pool", r);
	out->name = xstrdup(rd.pool->key);
	out->nodes[0].line = rd.pool->key_line;
	report_duplicate_keys(r, rd.pool, NULL);
	NODE_FOREACH (n, rd.pool) read_key(&rd, n);
	read_seeds(&rd);
	read_tls(&rd, unservable);
	check_addresses(&rd);
	check_required(&rd);
}

static bool has_value(const struct node *map, const char *key)
{
	const struct node *value = node_get(map, key);
	return value != NULL && value->kind != NODE_MAP;
}

/* Look for keys that are typical of Dynomite. Do not look inside sections of other formats, such as
 * `routes`. The keys in those sections are names that users choose, so a route called `tokens`
 * could be mistaken for Dynomite's key. */
bool dynomite_file_is(const struct node *doc)
{
	if (doc->kind != NODE_MAP) return false;
	NODE_FOREACH (n, doc) {
		if (node_key_is_among(n, " routes named_handles macros consts ")) continue;
		if (has_value(n, "dyn_listen") || has_value(n, "dyn_seeds") ||
		    (has_value(n, "listen") &&
		     (has_value(n, "tokens") || has_value(n, "data_store"))))
			return true;
	}
	return false;
}

void dynomite_file_fini(struct dynomite_file *f)
{
	for (uint32_t i = 0; i < f->node_count; i++) dynomite_node_fini(&f->nodes[i]);
	free(f->nodes);
	free(f->name);
	listen_spec_fini(&f->listen);
	listen_spec_fini(&f->dyn_listen);
	listen_spec_fini(&f->stats_listen);
	endpoint_fini(&f->store);
	free(f->store_name);
	free(f->password);
	free(f->tls.key);
	*f = (struct dynomite_file){ 0 };
}
