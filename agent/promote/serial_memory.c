#include "agent/promote/serial_memory.h"

#include "agent/store/chain.h"
#include "agent/store/mirror.h"
#include "common/base/disk.h"
#include "common/base/log.h"
#include "common/base/memory.h"
#include "common/model/pool/primaries.h"
#include "common/model/pool/replication.h"

struct serial_memory {
	struct mirror *mirror;
	char *file;
	json_t *watched; /* the names of the watched pools */
	json_t *serials; /* {FLEET ID: {POOL: SERIAL}} */
	json_t *terms, *primaries;
	bool is_refreshing;
	void (*on_terms)(void *ctx);
	void *ctx;
};

uint64_t serial_memory_highest(const struct serial_memory *m, const char *cluster, const char *pool)
{
	if (!m) return 0;
	const json_int_t serial =
	    json_integer_value(json_object_get(json_object_get(m->serials, cluster), pool));
	return serial > 0 ? (uint64_t)serial : 0;
}

json_t *serial_memory_terms(const struct serial_memory *m)
{
	return m ? m->terms : NULL;
}

json_t *serial_memory_primaries(const struct serial_memory *m)
{
	return m ? m->primaries : NULL;
}

bool serial_memory_is_refreshing(const struct serial_memory *m)
{
	return m && m->is_refreshing;
}

static void save(const struct serial_memory *m)
{
	struct scratch text = { 0 };
	struct err_at at = { 0 };
	json_t *doc = json_pack("{s:i, s:O}", "format", 1, "serials", m->serials);
	json_text_write(doc, JSON_COMPACT, &text);
	if (saved_write(m->file, scratch_slice(&text), &at) != ERR_NONE)
		log_warn("%s: %s", at.where, at.why);
	json_decref(doc);
	scratch_fini(&text);
}

static json_t *load(const char *file)
{
	json_t *serials = NULL;
	for (int g = SAVED_NEWEST; !serials && g < SAVED_GENERATIONS; g++) {
		struct scratch text = { 0 };
		struct err_at at = { 0 };
		const enum err e = saved_read(file, (enum saved_generation)g, &text, NULL, &at);
		if (e != ERR_NONE && e != ERR_UNKNOWN_NAME) log_warn("%s: %s", at.where, at.why);
		json_t *doc = e == ERR_NONE ? json_loadb(text.p, text.n, 0, NULL) : NULL;
		if (json_is_object(json_object_get(doc, "serials")))
			serials = json_incref(json_object_get(doc, "serials"));
		json_decref(doc);
		scratch_fini(&text);
	}
	return serials ? serials : json_object();
}

/* `is_behind`: the node has a lower serial than this agent has seen. */
static void remember_primaries(struct serial_memory *m, const char *pool, const struct primaries *p,
			       bool is_behind)
{
	json_t *terms = json_object(), *primaries = json_object();
	for (uint32_t i = 0; i < p->count; i++) {
		const struct primary_record *r = &p->records[i];
		json_object_set_new(terms, r->server, json_integer((json_int_t)r->primary_since));
		json_object_set_new(primaries, r->server,
				    json_pack("{s:s, s:b}", "process", r->primary.process,
					      "unverified", is_behind || r->is_unverified));
	}
	json_object_set_new(m->terms, pool, terms);
	json_object_set_new(m->primaries, pool, primaries);
}

/* Read the pool's serial and primaries. Returns true if the serial is higher than any before. */
static bool remember_pool(struct serial_memory *m, const char *cluster, const char *pool)
{
	char path[STORE_PATH_MAX];
	struct primaries p;
	pool_path(path, pool, "primaries");
	const struct mirror_node *node = mirror_data(m->mirror, path);
	if (!cluster || node->state != MIRROR_OK ||
	    primaries_parse(node->data, &p, NULL) != ERR_NONE)
		return false;
	const uint64_t serial = p.serial, highest = serial_memory_highest(m, cluster, pool);
	remember_primaries(m, pool, &p, serial < highest);
	primaries_fini(&p);
	if (serial <= highest) return false;
	if (!json_is_object(json_object_get(m->serials, cluster)))
		json_object_set_new(m->serials, cluster, json_object());
	json_object_set_new(json_object_get(m->serials, cluster), pool,
			    json_integer((json_int_t)serial));
	return true;
}

static void watched_path(const struct serial_memory *m, size_t index, char path[STORE_PATH_MAX])
{
	pool_path(path, json_string_value(json_array_get(m->watched, index)), "primaries");
}

static bool has_pending(const struct serial_memory *m)
{
	char path[STORE_PATH_MAX];
	for (size_t i = 0; i < json_array_size(m->watched); i++) {
		watched_path(m, i, path);
		if (mirror_data(m->mirror, path)->state == MIRROR_PENDING) return true;
	}
	return false;
}

static void on_change(void *ctx)
{
	struct serial_memory *m = ctx;
	bool is_higher = false;
	mirror_mark(m->mirror);
	json_object_clear(m->terms);
	json_object_clear(m->primaries);
	if (json_array_size(m->watched) > 0) {
		const struct mirror_node *node = mirror_data(m->mirror, "cluster");
		json_t *doc = node->state == MIRROR_OK
				  ? json_loadb(node->data.p, node->data.n, 0, NULL)
				  : NULL;
		const char *cluster = json_string_value(json_object_get(doc, "lineage"));
		for (size_t i = 0; i < json_array_size(m->watched); i++)
			is_higher |= remember_pool(
			    m, cluster, json_string_value(json_array_get(m->watched, i)));
		json_decref(doc);
	}
	m->is_refreshing = m->is_refreshing && has_pending(m);
	mirror_sweep(m->mirror);
	m->on_terms(m->ctx);
	if (is_higher) save(m);
}

void serial_memory_follow(struct serial_memory *m, const struct topology *t)
{
	json_array_clear(m->watched);
	for (uint32_t i = 0; i < t->pool_count; i++) {
		const struct pool_spec *pool = &t->pools[i];
		/* Also watch a pool in transition, because its new ring may have servers with
		 * replicas even if the old ring has none. */
		if (pool->protocol == PROTOCOL_REDIS && pool_is_coordinated(pool) &&
		    (pool_is_replicated(pool) || pool->transition))
			json_array_append_new(m->watched, json_string(pool->name));
	}
	on_change(m);
}

void serial_memory_changed(struct serial_memory *m, const char *path)
{
	mirror_changed(m->mirror, path);
}

void serial_memory_refresh(struct serial_memory *m)
{
	char path[STORE_PATH_MAX];
	for (size_t i = 0; i < json_array_size(m->watched); i++) {
		watched_path(m, i, path);
		mirror_refresh(m->mirror, path);
	}
	m->is_refreshing = has_pending(m);
}

struct serial_memory *serial_memory_new(struct io_loop *loop, struct store *store,
					const char *state_dir, void (*on_terms)(void *ctx),
					void *ctx)
{
	struct serial_memory *m = xcalloc(1, sizeof(*m));
	m->on_terms = on_terms;
	m->ctx = ctx;
	m->terms = json_object();
	m->primaries = json_object();
	m->mirror = mirror_new(loop, store, on_change, m);
	m->file = xasprintf("%s/serials.json", state_dir);
	m->watched = json_array();
	m->serials = load(m->file);
	return m;
}

void serial_memory_free(struct serial_memory **memory)
{
	struct serial_memory *m = *memory;
	if (!m) return;
	mirror_free(&m->mirror);
	json_decref(m->watched);
	json_decref(m->serials);
	json_decref(m->terms);
	json_decref(m->primaries);
	free(m->file);
	free(m);
	*memory = NULL;
}
