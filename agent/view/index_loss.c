#include "agent/view/index_loss.h"

#include "agent/view/key_moves.h"
#include "common/model/pool/advice.h"
#include "common/model/pool/ring_body.h"

enum { NAMES_TOLD_MAX = 4 };

/* An index belongs to one database, but FT._LIST may list the indexes of all databases. So after a
 * change of `redis_db`, the index counts as missing even if a new server lists it. */
static bool all_new_servers_have(const struct index_question *q, const char *name)
{
	if (q->from->redis_db != q->to->redis_db) return false;
	for (uint32_t i = 0; i < q->to->server_count; i++) {
		if (q->to->servers[i].ejected) continue;
		const struct search_indexes *indexes = q->indexes_of(q->ctx, &q->to->servers[i]);
		if (indexes == NULL || json_object_get(indexes->names, name) == NULL) return false;
	}
	return true;
}

static bool any_old_server_has_indexes(const struct index_question *q)
{
	for (uint32_t i = 0; i < q->from->server_count; i++) {
		const struct search_indexes *indexes = q->indexes_of(q->ctx, &q->from->servers[i]);
		if (indexes != NULL && search_indexes_exist(indexes)) return true;
	}
	return false;
}

/* Adds to `names` the indexes that are left behind at `source`, a server that gives keys away. */
static void add_left_behind(const struct index_question *q, const struct server_spec *source,
			    json_t *names, struct index_loss *out)
{
	const struct search_indexes *indexes = q->indexes_of(q->ctx, source);
	const char *name = NULL;
	const json_t *value = NULL;
	if (indexes == NULL) return;
	const size_t count_before = json_object_size(names);
	json_object_foreach (indexes->names, name, value)
		if (out->ends_searches || !all_new_servers_have(q, name))
			json_object_set_new(names, name, json_true());
	const bool has_first_name = count_before == 0 && json_object_size(names) > 0;
	if (has_first_name || (out->server == NULL && indexes->may_have_unnamed))
		out->server = source->ring_name;
}

void index_loss_find(const struct index_question *q, struct index_loss *out)
{
	struct key_moves moves;
	const char *name = NULL;
	const json_t *value = NULL;
	*out = (struct index_loss){ 0 };
	if (!any_old_server_has_indexes(q) || !compare_moves(q->from, q->to, NULL, &moves)) return;
	const bool has_several = q->to->server_count > 1;
	/* compare_moves() uses sample keys without hash tags, so it misses the keys that move
	 * because of a changed hash tag setting. */
	const bool moves_tags = has_several && !hash_cut_equal(&q->from->cut, &q->to->cut);
	json_t *names = json_object();
	out->ends_searches = q->from->server_count == 1 && (has_several || pool_is_cluster(q->to));
	for (uint32_t i = 0; i < q->from->server_count; i++)
		if (moves.left[i] > 0 || moves_tags || out->ends_searches)
			add_left_behind(q, &q->from->servers[i], names, out);
	out->names = json_array();
	json_object_foreach (names, name, value)
		json_array_append_new(out->names, json_string(name));
	json_decref(names);
	key_moves_fini(&moves);
}

void index_loss_fini(struct index_loss *loss)
{
	json_decref(loss->names);
	*loss = (struct index_loss){ 0 };
}

static void put_names(const json_t *names, struct scratch *out)
{
	const size_t count = json_array_size(names);
	scratch_printf(out, "the search index%s", count > 1 ? "es" : "");
	for (size_t i = 0; i < count && i < NAMES_TOLD_MAX; i++)
		scratch_printf(out, "%s \"%.60s\"", i > 0 ? "," : "",
			       json_string_value(json_array_get(names, i)));
	if (count > NAMES_TOLD_MAX) scratch_printf(out, " and %zu more", count - NAMES_TOLD_MAX);
}

void index_loss_text(const struct index_loss *loss, struct scratch *out)
{
	const bool has_names = json_array_size(loss->names) > 0;
	scratch_printf(out, "the keys that move will leave ");
	if (has_names) put_names(loss->names, out);
	else scratch_printf(out, "any search index");
	scratch_printf(out, " behind");
	if (!has_names)
		scratch_printf(out, " (%.60s may have one, but refuses FT._LIST)", loss->server);
	if (loss->ends_searches)
		scratch_printf(
		    out, ", and all searches will fail, as they need a pool of exactly one server");
}

void index_loss_advise(const char *pool, const char *server, json_t *out)
{
	json_array_append_new(out, json_string(ADVISE(KEEP_INDEX, .pool = pool)));
	json_array_append_new(out, json_string(ADVISE(RESTORE_SPEC, .pool = pool)));
	json_array_append_new(out, json_string(ADVISE(COPY_INDEX, .pool = pool, .server = server)));
	json_array_append_new(out,
			      json_string(ADVISE(PROMOTE_INDEX, .pool = pool, .server = server)));
	json_array_append_new(out, json_string(ADVISE(LOSE_INDEX, .pool = pool)));
}
