#include "common/model/pool/ring_body.h"

#include <openssl/evp.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/base/hex.h"
#include "common/base/memory.h"
#include "common/model/pool/credentials.h"
#include "common/model/pool/replication.h"
#include "common/model/pool/topology.h"
#include "common/model/pool/topology_check.h"

/* Releases before 0.2.0 ignore keys that they do not know, and would connect without the password.
 * So a ring with pool_has_extended_auth() has this before its checksum, and they refuse it. */
#define FORMAT_2_MARK  "format-2-needs-0.2.0:"
/* The same for settings for replicas: they would take `host` for the primary. */
#define FORMAT_3_MARK  "format-3-needs-0.2.0:"
#define CHECKSUM_CHARS (sizeof(FORMAT_2_MARK) - 1 + 16)

bool ring_hex_is_valid(const char *hex)
{
	return strlen(hex) == RING_HEX_CHARS && strspn(hex, "0123456789abcdef") == RING_HEX_CHARS;
}

struct topology *ring_body_removed(const json_t *tombstone, const char *pool_name)
{
	struct topology *ring = NULL;
	const char *hex = json_string_value(json_object_get(tombstone, "ring"));
	const char *body = json_string_value(json_object_get(tombstone, "body"));
	if (hex && body) ring_body_parse(slice_of(body), hex, pool_name, &ring, NULL);
	return ring;
}

void ring_body_hash(struct slice body, char hex_out[RING_HEX_CHARS + 1])
{
	unsigned char digest[EVP_MAX_MD_SIZE];
	unsigned int n = 0;
	if (EVP_Digest(body.p, body.n, digest, &n, EVP_sha256(), NULL) != 1) abort();
	hex_encode(digest, RING_HEX_CHARS / 2, hex_out);
}

/* Without ejections: they belong to the state, not to the ring. */
static json_t *ring_body_pool_json(const struct pool_spec *pool)
{
	json_t *out = pool_spec_to_json(pool), *server;
	size_t i;
	json_array_foreach (json_object_get(out, "servers"), i, server) {
		json_object_del(server, "ejected");
		json_object_del(server, "held");
	}
	return out;
}

static const char *format_mark(const struct pool_spec *pool)
{
	if (pool_replication_setting(pool) != NULL) return FORMAT_3_MARK;
	return pool_has_extended_auth(pool) ? FORMAT_2_MARK : "";
}

enum err pool_ring_build_whole(const struct pool_spec *pool, struct ring **ring_out)
{
	struct pool_spec whole = *pool;
	whole.failover = FAILOVER_ERROR; /* so ejected servers keep their keys */
	return pool_ring_build(&whole, ring_out);
}

/* What a ring without ejections looks like. */
static enum err ring_body_measure(const struct pool_spec *pool, uint32_t *points_out,
				  char checksum_out[CHECKSUM_CHARS + 1])
{
	struct ring *ring;
	enum err e = pool_ring_build_whole(pool, &ring);
	if (e != ERR_NONE) return e;
	*points_out = ring_point_count(ring);
	snprintf(checksum_out, CHECKSUM_CHARS + 1, "%s%016llx", format_mark(pool),
		 (unsigned long long)ring_checksum(ring));
	ring_free(&ring);
	return ERR_NONE;
}

/* --- out ----------------------------------------------------------------------------------- */

static enum err ring_body_put(const json_t *body, struct scratch *out)
{
	size_t bytes = json_dumpb(body, NULL, 0, JSON_COMPACT | JSON_SORT_KEYS);
	if (bytes > RING_BODY_MAX) return ERR_INVALID;
	scratch_clear(out);
	json_dumpb(body, scratch_reserve(out, bytes), bytes, JSON_COMPACT | JSON_SORT_KEYS);
	out->n = bytes;
	return ERR_NONE;
}

enum err ring_body_print(const struct pool_spec *pool, struct scratch *out,
			 char hex_out[RING_HEX_CHARS + 1])
{
	uint32_t points;
	char checksum[CHECKSUM_CHARS + 1];
	enum err e = ring_body_measure(pool, &points, checksum);
	if (e != ERR_NONE) return e;
	json_t *body = json_pack("{s:o, s:I, s:s}", "pool", ring_body_pool_json(pool), "points",
				 (json_int_t)points, "checksum", checksum);
	e = ring_body_put(body, out);
	json_decref(body);
	if (e == ERR_NONE) ring_body_hash(scratch_slice(out), hex_out);
	return e;
}

/* --- in ------------------------------------------------------------------------------------ */

static json_t *ring_body_load(struct slice body, const char *hex, struct report *r)
{
	char actual[RING_HEX_CHARS + 1];
	json_error_t e;
	if (body.n > RING_BODY_MAX) {
		report_error(r, NULL, AT_VALUE, "a ring may have %u KiB at most",
			     RING_BODY_MAX >> 10);
		return NULL;
	}
	ring_body_hash(body, actual);
	if (strcmp(actual, hex) != 0) {
		report_error(r, NULL, AT_VALUE, "the content is not what its name says: %.64s",
			     actual);
		return NULL;
	}
	json_t *doc = json_loadb(body.p, body.n, JSON_REJECT_DUPLICATES, &e);
	if (doc == NULL) report_error(r, NULL, AT_VALUE, "column %d: %s", e.column, e.text);
	return doc;
}

/* The ring we build must be the one that its writer built. */
static void ring_body_check(const struct pool_spec *pool, const struct node *doc, struct report *r)
{
	uint32_t points;
	char checksum[CHECKSUM_CHARS + 1], number[16];
	const struct node *want_points = node_get(doc, "points");
	const struct node *want_checksum = node_get(doc, "checksum");
	if (want_points == NULL || want_checksum == NULL) {
		report_error(r, doc, AT_VALUE, "'points' and 'checksum' must be there");
		return;
	}
	if (!settings_expect(want_points, NODE_INT, "points", r) ||
	    !settings_expect(want_checksum, NODE_STRING, "checksum", r) || r->error_count > 0)
		return;
	if (ring_body_measure(pool, &points, checksum) != ERR_NONE) {
		report_error(r, doc, AT_VALUE, "no ring can be built of this");
		return;
	}
	snprintf(number, sizeof(number), "%u", points);
	if (strcmp(want_points->text, number) != 0)
		report_error(r, want_points, AT_VALUE, "the ring has %s points here, not %.40s",
			     number, want_points->text);
	if (strcmp(want_checksum->text, checksum) != 0)
		report_error(r, want_checksum, AT_VALUE,
			     "the ring's checksum is %s here, not %.40s", checksum,
			     want_checksum->text);
}

static void ring_body_read(struct topology *t, const char *pool_name, const struct node *doc,
			   struct report *r)
{
	if (!settings_expect(doc, NODE_MAP, "the ring", r)) return;
	const struct node *pool = node_get(doc, "pool");
	if (pool == NULL) {
		report_error(r, doc, AT_VALUE, "'pool' is missing");
		return;
	}
	if (!topology_reserve(t, 1, doc, r)) return;
	struct pool_spec *p = &t->pools[0];
	pool_read_native(p, pool_name, pool, NULL, r);
	for (uint32_t i = 0; i < p->server_count; i++) {
		if (!p->servers[i].ejected) continue;
		report_error(r, pool, AT_VALUE, "a ring knows no ejections, yet server %u is", i);
		break;
	}
	pool_check_password_names(p, pool, r);
	ring_body_check(p, doc, r);
}

enum err ring_body_parse(struct slice body, const char *hex, const char *pool_name,
			 struct topology **topology_out, struct err_at *where_out)
{
	struct report r = { .unknown_keys = UNKNOWN_IGNORED };
	json_t *doc = ring_body_load(body, hex, &r);
	struct node *root = doc != NULL ? node_from_json(doc, &r) : NULL;
	struct topology *t = topology_new();
	if (root != NULL) ring_body_read(t, pool_name, root, &r);
	node_free(&root);
	json_decref(doc);

	if (where_out != NULL) *where_out = (struct err_at){ "$", "" };
	enum err e = report_outcome(&r, where_out);
	report_fini(&r);
	if (e != ERR_NONE) topology_free(&t);
	*topology_out = t;
	return e;
}

bool pool_server_is_off_ring(const struct pool_spec *pool, const struct server_spec *s)
{
	return s->ejected && !s->held && pool->failover == FAILOVER_RING;
}

/* The caller frees the list. */
static struct ring_server *ring_servers_of(const struct pool_spec *pool)
{
	struct ring_server *servers = xcalloc(pool->server_count + 1, sizeof(*servers));
	for (uint32_t i = 0; i < pool->server_count; i++) {
		const struct server_spec *s = &pool->servers[i];
		servers[i] = (struct ring_server){ .name = s->name,
						   .host = s->endpoint.host,
						   .port = s->endpoint.port,
						   .weight = s->weight,
						   .token = s->token.value };
		if (!pool_server_is_off_ring(pool, s)) continue;
		/* auto_eject_hosts promises twemproxy's ring, which computes all points anew.
		 * Otherwise keys of healthy servers must stay where they are: with every further
		 * ejection some would come back to a server that still has their old values. */
		servers[i].ejected = pool->auto_eject_hosts;
		servers[i].bypassed = !pool->auto_eject_hosts;
	}
	return servers;
}

static bool ring_server_equal(const struct ring_server *a, const struct ring_server *b)
{
	const bool same_name =
	    a->name && b->name ? strcmp(a->name, b->name) == 0 : a->name == b->name;
	return same_name && strcmp(a->host, b->host) == 0 && a->port == b->port &&
	       a->weight == b->weight && a->token == b->token && a->ejected == b->ejected &&
	       a->bypassed == b->bypassed;
}

bool pool_ring_equal(const struct pool_spec *a, const struct pool_spec *b)
{
	bool equal = a->distribution == b->distribution && a->hash == b->hash &&
		     memcmp(&a->cut, &b->cut, sizeof(a->cut)) == 0 &&
		     a->server_count == b->server_count;
	if (!equal) return false;
	struct ring_server *x = ring_servers_of(a), *y = ring_servers_of(b);
	for (uint32_t i = 0; equal && i < a->server_count; i++)
		equal = ring_server_equal(&x[i], &y[i]);
	free(x);
	free(y);
	return equal;
}

enum err pool_ring_build(const struct pool_spec *pool, struct ring **ring_out)
{
	return pool_ring_build_slots(pool, NULL, ring_out);
}

enum err pool_ring_build_slots(const struct pool_spec *pool, const uint16_t *slot_owners,
			       struct ring **ring_out)
{
	struct ring_server *servers = ring_servers_of(pool);
	struct ring_spec spec = { .kind = pool->distribution,
				  .hash = pool->hash,
				  .cut = pool->cut,
				  .servers = servers,
				  .server_count = pool->server_count,
				  .slot_owners = slot_owners };
	enum err e = ring_build(&spec, ring_out);
	free(servers);
	return e;
}

/* --- can a change go back? ----------------------------------------------------------------- */

struct move_question {
	const struct transition_rules *rules;
	const struct pool_spec *ring;
	const char *target;
};

/* Does a key move for which `counts` is true? It is asked with the old and the new server of sample
 * keys. */
static bool a_key_moves(const struct move_question *q, const struct pool_spec *next,
			bool (*counts)(const struct move_question *q,
				       const struct server_spec *from,
				       const struct server_spec *to))
{
	struct ring *old = NULL, *new = NULL;
	uint64_t rng = 1;
	bool found = false;
	const bool good =
	    pool_ring_build(q->ring, &old) == ERR_NONE && pool_ring_build(next, &new) == ERR_NONE;
	for (uint32_t i = 0; good && i < RING_SAMPLES && !found; i++) {
		const struct slice key = { (const char *)&i, sizeof(i) };
		const uint32_t a = ring_lookup(old, key, &rng), b = ring_lookup(new, key, &rng);
		if (a == RING_NONE || b == RING_NONE) continue;
		const struct server_spec *from = &q->ring->servers[a], *to = &next->servers[b];
		found = strcmp(from->ring_name, to->ring_name) != 0 && counts(q, from, to);
	}
	ring_free(&old);
	ring_free(&new);
	return found;
}

static bool leaves_lost_server(const struct move_question *q, const struct server_spec *from,
			       const struct server_spec *to)
{
	return transition_is_lost(q->rules, from->ring_name) &&
	       !transition_is_lost_box(q->rules, q->ring, to);
}

static bool comes_to_target(const struct move_question *q, const struct server_spec *from,
			    const struct server_spec *to)
{
	(void)from;
	return strcmp(to->ring_name, q->target) == 0;
}

bool pool_server_gets_keys(const struct pool_spec *ring, const struct pool_spec *next,
			   const char *server)
{
	const struct move_question q = { .ring = ring, .target = server };
	return a_key_moves(&q, next, comes_to_target);
}

bool pool_change_is_one_way(const struct transition_rules *t, const struct pool_spec *ring,
			    const struct pool_spec *next)
{
	if (!t->storage || t->lost_count == 0) return false;
	for (uint32_t i = 0; i < t->lost_count; i++) {
		const struct server_spec *was = pool_spec_server(ring, t->lost[i]),
					 *is = pool_spec_server(next, t->lost[i]);
		if (was && is && !server_spec_same(was, is)) return true;
	}
	const struct move_question q = { .rules = t, .ring = ring };
	return a_key_moves(&q, next, leaves_lost_server);
}
