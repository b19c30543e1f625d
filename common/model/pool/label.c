#include "common/model/pool/label.h"

#include <stdio.h>
#include <xxhash.h>

#include "common/model/pool/ring_body.h"

void label_ring(const struct pool_spec *pool, const struct ring *ring,
		char out[LABEL_RING_CHARS + 1])
{
	/* Seeds place no key, so a Redis Cluster stays the same ring whichever seeds it has. */
	if (pool_is_cluster(pool)) {
		snprintf(out, LABEL_RING_CHARS + 1, "%016x", 0U);
		return;
	}
	/* The order of the servers does not matter: sum up one hash for each. */
	uint64_t sum = ring_checksum(ring);
	struct scratch text = { 0 };
	for (uint32_t i = 0; i < pool->server_count; i++) {
		const struct server_spec *s = &pool->servers[i];
		scratch_clear(&text);
		const bool by_name = s->replicas.count > 0;
		scratch_printf(&text, "%s\n%s\n%u\n%u\n%.2s", s->ring_name,
			       by_name ? "" : s->endpoint.host, by_name ? 0 : s->endpoint.port,
			       pool->redis_db, pool->cut.tag);
		sum += XXH3_64bits(text.p, text.n);
	}
	/* A proxy that does not know that a database has left would still use the server's. */
	for (uint32_t i = 0; pool_is_single(pool) && i < pool->database_count; i++) {
		scratch_clear(&text);
		scratch_printf(&text, "%u\n%s", pool->databases[i].number, pool->databases[i].pool);
		sum += XXH3_64bits(text.p, text.n);
	}
	scratch_fini(&text);
	snprintf(out, LABEL_RING_CHARS + 1, "%016llx", (unsigned long long)sum);
}

void pool_label_ring(const struct pool_spec *pool, char out[LABEL_RING_CHARS + 1])
{
	struct ring *ring = NULL;
	out[0] = 0;
	if (pool_ring_build(pool, &ring) == ERR_NONE) label_ring(pool, ring, out);
	ring_free(&ring);
}

static bool text_take(const json_t *doc, const char *key, char *out, size_t size)
{
	const char *text = json_string_value(json_object_get(doc, key));
	if (!text || strlen(text) >= size) return false;
	memcpy(out, text, strlen(text) + 1);
	return true;
}

bool label_parse(struct slice text, struct label *out)
{
	*out = (struct label){ 0 };
	json_t *doc = json_loadb(text.p, text.n, 0, NULL);
	const json_t *epoch = json_object_get(doc, "epoch"), *step = json_object_get(doc, "step");
	bool good = text_take(doc, "cluster", out->cluster, sizeof(out->cluster)) &&
		    text_take(doc, "pool", out->pool, sizeof(out->pool)) &&
		    text_take(doc, "server", out->server, sizeof(out->server)) &&
		    text_take(doc, "ring", out->ring, sizeof(out->ring)) &&
		    json_is_integer(epoch) && json_integer_value(epoch) >= 0 &&
		    json_is_integer(step) && json_integer_value(step) >= 0;
	if (good) out->epoch = (uint64_t)json_integer_value(epoch);
	if (good) out->step = (uint32_t)json_integer_value(step);
	const json_int_t term = json_integer_value(json_object_get(doc, "term"));
	if (good && term > 0) out->term = (uint64_t)term;
	const json_int_t since = json_integer_value(json_object_get(doc, "intact_since"));
	if (good && since > 0) out->intact_since = (uint64_t)since;
	if (good) text_take(doc, "process", out->process, sizeof(out->process));
	const json_int_t heir_since = json_integer_value(json_object_get(doc, "heir_since"));
	if (good && heir_since > 0 && text_take(doc, "heir_of", out->heir_of, sizeof(out->heir_of)))
		out->heir_since = (uint64_t)heir_since;
	json_decref(doc);
	return good;
}

void label_print(const struct label *l, struct scratch *out)
{
	json_t *doc = json_pack("{s:s, s:s, s:s, s:I, s:I, s:s}", "cluster", l->cluster, "pool",
				l->pool, "server", l->server, "epoch", (json_int_t)l->epoch, "step",
				(json_int_t)l->step, "ring", l->ring);
	if (l->term > 0) json_object_set_new(doc, "term", json_integer((json_int_t)l->term));
	if (l->intact_since > 0)
		json_object_set_new(doc, "intact_since", json_integer((json_int_t)l->intact_since));
	if (l->process[0]) json_object_set_new(doc, "process", json_string(l->process));
	if (l->heir_of[0]) {
		json_object_set_new(doc, "heir_of", json_string(l->heir_of));
		json_object_set_new(doc, "heir_since", json_integer((json_int_t)l->heir_since));
	}
	scratch_clear(out);
	json_text_write(doc, JSON_COMPACT, out);
	json_decref(doc);
}

int label_compare(const struct label *l, uint64_t epoch, uint32_t step)
{
	if (l->epoch != epoch) return l->epoch < epoch ? -1 : 1;
	return l->step < step ? -1 : l->step > step;
}

bool label_allows(const struct label *l, const char *cluster, const struct pool_spec *pool,
		  const char *ring)
{
	if (strcmp(l->pool, pool->name) != 0) return true; /* two pools share the server */
	/* In a transition a proxy has no ring of its own to compare. */
	if (!pool->transition && l->ring[0] && strcmp(l->ring, ring) == 0) return true;
	return strcmp(l->cluster, cluster) == 0 &&
	       label_compare(l, pool->ring_epoch, pool->ring_step) <= 0;
}

/* --- what a pool's servers have said ------------------------------------------------------- */

static bool label_same(const struct label *a, const struct label *b)
{
	return strcmp(a->cluster, b->cluster) == 0 && strcmp(a->pool, b->pool) == 0 &&
	       label_compare(a, b->epoch, b->step) == 0 && strcmp(a->ring, b->ring) == 0;
}

bool labels_take(struct told_labels *l, struct told_label *t)
{
	struct told_label *old;
	bool same = false;
	LIST_FOREACH (old, &l->list, list) {
		if (strcmp(old->pool, t->pool) != 0 || strcmp(old->server, t->server) != 0)
			continue;
		same = label_same(&old->label, &t->label);
		LIST_REMOVE(old, list);
		free(old);
		break;
	}
	LIST_INSERT_HEAD(&l->list, t, list);
	return !same;
}

bool labels_allow(const struct told_labels *l, const char *cluster, const struct pool_spec *pool,
		  const char *ring)
{
	const struct told_label *t;
	LIST_FOREACH (t, &l->list, list) {
		if (strcmp(t->pool, pool->name) == 0 &&
		    !label_allows(&t->label, cluster, pool, ring))
			return false;
	}
	return true;
}

void labels_clear(struct told_labels *l)
{
	while (!LIST_EMPTY(&l->list)) {
		struct told_label *t = LIST_FIRST(&l->list);
		LIST_REMOVE(t, list);
		free(t);
	}
}
