#include "common/model/pool/pool_state.h"

#include <stdio.h>
#include <stdlib.h>
#include <xxhash.h>

#include "common/base/memory.h"
#include "common/model/pool/label.h"
#include "common/model/pool/ring_body.h"
#include "common/model/document/settings.h"
#include "common/model/pool/topology.h"
#define SERVER_NAME_MAX (LOST_ENTRY_MAX - 1)

enum { DOUBT_CHARS = 8 };
#define DOUBT_ALL "*"

/* --- tables -------------------------------------------------------------------------------- */

static bool ring_set(void *field, const struct node *value, char *why, size_t cap)
{
	if (value->kind == NODE_STRING && ring_hex_is_valid(value->text)) {
		memcpy(field, value->text, RING_HEX_CHARS + 1);
		return true;
	}
	snprintf(why, cap, "must be a ring's name, %d hexadecimal digits", RING_HEX_CHARS);
	return false;
}

static json_t *ring_to_json(const void *field)
{
	return json_string(field);
}

static const struct setting_ops ring_ops = { .set = ring_set, .to_json = ring_to_json };

/* Names that may be missing are left out when they are empty. */
static json_t *name_to_json(const void *field)
{
	return *(const char *)field ? json_string(field) : NULL;
}

static bool sum_set(void *field, const struct node *value, char *why, size_t cap)
{
	if (value->kind == NODE_STRING && strlen(value->text) == LABEL_RING_CHARS) {
		memcpy(field, value->text, LABEL_RING_CHARS + 1);
		return true;
	}
	snprintf(why, cap, "must have %d hexadecimal digits", LABEL_RING_CHARS);
	return false;
}

static bool text_set(void *field, size_t max, const struct node *value, char *why, size_t cap)
{
	if (value->kind == NODE_STRING && strlen(value->text) <= max) {
		memcpy(field, value->text, strlen(value->text) + 1);
		return true;
	}
	snprintf(why, cap, "must be a text of at most %zu characters", max);
	return false;
}

static bool stale_set(void *field, const struct node *value, char *why, size_t cap)
{
	return text_set(field, STALE_DATA_MAX, value, why, cap);
}

static bool unswept_set(void *field, const struct node *value, char *why, size_t cap)
{
	return text_set(field, UNSWEPT_MAX, value, why, cap);
}

static const struct setting_ops stale_ops = { .set = stale_set, .to_json = name_to_json };
static const struct setting_ops unswept_ops = { .set = unswept_set, .to_json = name_to_json };
static const struct setting_ops policy_ops = { .set = ring_set, .to_json = name_to_json };
static const struct setting_ops sum_ops = { .set = sum_set, .to_json = name_to_json };

/* clang-format off */
#define COUNT(a) (sizeof(a) / sizeof((a)[0]))

#define FIELD(name) .offset = offsetof(struct pool_state, name)

static const struct setting state_items[] = {
	{ .key = "lineage", .type = SETTING_NAME, FIELD(lineage), .min = 1, .max = NAME_BYTES_MAX },
	{ .key = "epoch", .type = SETTING_U64, FIELD(epoch), .max = INT64_MAX },
	{ .key = "step", .type = SETTING_U32, FIELD(step), .max = UINT32_MAX },
	{ .key = "ring", .type = SETTING_CUSTOM, FIELD(ring), .ops = &ring_ops },
	{ .key = "ejected", .type = SETTING_READER },
	{ .key = "spec_version", .type = SETTING_U64, FIELD(spec_version), .max = INT64_MAX },
	{ .key = "lease_ms", .type = SETTING_U32, FIELD(lease_ms), .max = NUMBER_MAX },
};
#undef FIELD

static const struct settings state_settings = {
	.title = "state", .items = state_items, .count = COUNT(state_items),
};

#define FIELD(name) .offset = offsetof(struct pool_state, name)

static const struct setting memory_items[] = {
	{ .key = "format", .type = SETTING_U32, FIELD(format), .max = NUMBER_MAX, .def = "1" },
	{ .key = "ring_epoch", .type = SETTING_U64, FIELD(ring_epoch), .max = INT64_MAX },
	{ .key = "policy", .type = SETTING_CUSTOM, FIELD(policy), .ops = &policy_ops },
	{ .key = "undone", .type = SETTING_CUSTOM, FIELD(undone), .ops = &sum_ops },
	{ .key = "spec_sum", .type = SETTING_CUSTOM, FIELD(spec_sum), .ops = &sum_ops },
	{ .key = "stale_data", .type = SETTING_CUSTOM, FIELD(stale_data), .ops = &stale_ops },
	{ .key = "labelled", .type = SETTING_BOOL, FIELD(labelled), .def = "false", .late = true },
	{ .key = "unswept", .type = SETTING_CUSTOM, FIELD(unswept), .ops = &unswept_ops },
	{ .key = "unswept_by_returns", .type = SETTING_BOOL, FIELD(unswept_by_returns), .def = "false",
	  .late = true },
	{ .key = "replicas", .type = SETTING_BOOL, FIELD(replicas), .def = "false", .late = true },
	{ .key = "fenced_database", .type = SETTING_U32, FIELD(fenced_database), .max = NUMBER_MAX,
	  .def = "0", .late = true },
};
#undef FIELD

/* What states of format 1 do not have. */
static const struct settings memory_settings = {
	.title = "state, since format 2", .items = memory_items, .count = COUNT(memory_items),
};

#define FIELD(name) .offset = offsetof(struct ejection, name)

static const struct setting ejection_items[] = {
	{ .key = "server", .type = SETTING_NAME, FIELD(server), .min = 1, .max = SERVER_NAME_MAX },
	{ .key = "since", .type = SETTING_U64, FIELD(since_ms), .max = INT64_MAX },
	{ .key = "held", .type = SETTING_BOOL, FIELD(held) },
	{ .key = "returning", .type = SETTING_BOOL, FIELD(returning) },
	{ .key = "why", .type = SETTING_SECRET, FIELD(why), .max = POOL_STATE_BYTES_MAX },
};
#undef FIELD

#define FIELD(name) .offset = offsetof(struct state_transition, name)

static const struct setting transition_items[] = {
	{ .key = "next", .type = SETTING_CUSTOM, FIELD(next), .ops = &ring_ops },
	{ .key = "dirty", .type = SETTING_BOOL, FIELD(dirty) },
	{ .key = "back", .type = SETTING_BOOL, FIELD(back) },
	{ .key = "paused", .type = SETTING_BOOL, FIELD(paused) },
};
#undef FIELD

static const struct settings transition_settings = {
	.title = "transition", .items = transition_items, .count = COUNT(transition_items),
};

static const struct settings ejection_settings = {
	.title = "ejection", .items = ejection_items, .count = COUNT(ejection_items),
};
/* clang-format on */

/* --- in ------------------------------------------------------------------------------------ */

static void ejection_read(struct pool_state *s, const struct node *n, struct report *r)
{
	if (!settings_expect(n, NODE_MAP, "ejection", r)) return;
	struct ejection *e = &s->ejected[s->ejected_count++];
	settings_read(&ejection_settings, e, n, r);
	if (node_get(n, "server") == NULL) report_error(r, n, AT_VALUE, "'server' is missing");
	for (uint32_t i = 0; e->server != NULL && i + 1 < s->ejected_count; i++)
		if (s->ejected[i].server != NULL && strcmp(s->ejected[i].server, e->server) == 0)
			report_error(r, n, AT_VALUE, "'%.80s' is ejected twice", e->server);
}

static void state_read_ejected(struct pool_state *s, const struct node *doc, struct report *r)
{
	const struct node *list = node_get(doc, "ejected");
	if (list == NULL || !settings_expect(list, NODE_LIST, "ejected", r)) return;
	s->ejected = xcalloc(list->count + 1, sizeof(*s->ejected));
	NODE_FOREACH (child, list) ejection_read(s, child, r);
}

static struct state_transition *transition_new(void)
{
	struct state_transition *t = xcalloc(1, sizeof(*t));
	settings_defaults(&transition_rules_settings, &t->rules, SETTING_NATIVE);
	return t;
}

static void state_read_transition(struct pool_state *s, const struct node *doc, struct report *r)
{
	const struct node *n = node_get(doc, "transition");
	if (n == NULL || n->kind == NODE_NULL) return;
	if (!settings_expect(n, NODE_MAP, "transition", r)) return;
	struct state_transition *t = s->transition = transition_new();
	if (node_get(n, "next") == NULL) report_error(r, n, AT_VALUE, "'next' is missing");
	settings_read_beside(&transition_rules_settings, &t->rules, n, &transition_settings, r);
	settings_read_beside(&transition_settings, t, n, &transition_rules_settings, r);
	if (strcmp(t->next, s->ring) == 0 && !pool_state_is_returning(s))
		report_error(r, n, AT_VALUE, "'next' is the ring that is in force already");
}

static void state_read(struct pool_state *s, const struct node *doc, struct report *r)
{
	if (!settings_expect(doc, NODE_MAP, "state", r)) return;
	for (size_t i = 0; i < state_settings.count; i++)
		if (node_get(doc, state_items[i].key) == NULL)
			report_error(r, doc, AT_VALUE, "'%s' is missing", state_items[i].key);
	settings_read(&state_settings, s, doc, r);
	settings_read(&memory_settings, s, doc, r);
	if (node_get(doc, "format") == NULL) s->format = 1;
	if (node_get(doc, "ring_epoch") == NULL) s->ring_epoch = s->epoch;
	state_read_ejected(s, doc, r);
	state_read_transition(s, doc, r);
}

static json_t *state_load(struct slice text, struct report *r)
{
	json_error_t e;
	if (text.n == 0 || text.n > POOL_STATE_BYTES_MAX) {
		report_error(r, NULL, AT_VALUE, "a state has 1 to %d bytes, not %zu",
			     POOL_STATE_BYTES_MAX, text.n);
		return NULL;
	}
	json_t *doc = json_loadb(text.p, text.n, JSON_REJECT_DUPLICATES | JSON_DECODE_ANY, &e);
	if (doc == NULL)
		report_error(r, NULL, AT_VALUE, "line %d, column %d: %s", e.line, e.column, e.text);
	return doc;
}

enum err pool_state_parse(struct slice text, struct pool_state *out, struct err_at *where_out)
{
	struct report r = { .unknown_keys = UNKNOWN_IGNORED };
	*out = (struct pool_state){ 0 };
	json_t *doc = state_load(text, &r);
	struct node *root = doc != NULL ? node_from_json(doc, &r) : NULL;
	if (root != NULL) state_read(out, root, &r);
	node_free(&root);
	json_decref(doc);

	if (where_out != NULL) *where_out = (struct err_at){ "$", "" };
	enum err e = report_outcome(&r, where_out);
	report_fini(&r);
	if (e != ERR_NONE) pool_state_fini(out);
	return e;
}

/* --- out ----------------------------------------------------------------------------------- */

enum detail { DETAIL_ALL, DETAIL_SINCE, DETAIL_NAMES, DETAIL_LEAST, DETAIL_MAX };

static json_t *ejection_to_json(const struct ejection *e, enum detail detail)
{
	json_t *out = json_pack("{s:s}", "server", e->server);
	if (e->held) json_object_set_new(out, "held", json_true());
	if (e->returning) json_object_set_new(out, "returning", json_true());
	if (detail <= DETAIL_SINCE && e->since_ms > 0)
		json_object_set_new(out, "since", json_integer((json_int_t)e->since_ms));
	/* without a reason when it is no UTF-8 */
	if (detail <= DETAIL_ALL && e->why != NULL)
		json_object_set_new(out, "why", json_string(e->why));
	return out;
}

static json_t *transition_to_json(const struct state_transition *t)
{
	json_t *out = settings_to_json(&transition_settings, t);
	json_t *rules = transition_rules_to_json(&t->rules);
	json_object_update(out, rules);
	json_decref(rules);
	return out;
}

/* NULL: a text is not UTF-8. */
static json_t *state_to_json(const struct pool_state *s, enum detail detail)
{
	json_t *ejected = json_array(), *out = settings_to_json(&state_settings, s);
	json_t *memory = settings_to_json(&memory_settings, s);
	int failed = json_object_update(out, memory);
	json_decref(memory);
	if (s->format <= POOL_STATE_FORMAT)
		failed |= json_object_set_new(out, "format", json_integer(POOL_STATE_FORMAT));
	if (detail == DETAIL_LEAST && s->unswept[0])
		failed |= json_object_set_new(out, "unswept", json_string(DOUBT_ALL));
	for (uint32_t i = 0; i < s->ejected_count; i++)
		failed |= json_array_append_new(ejected, ejection_to_json(&s->ejected[i], detail));
	failed |= json_object_set_new(out, "ejected", ejected);
	if (s->transition != NULL)
		failed |= json_object_set_new(out, "transition", transition_to_json(s->transition));
	if (!failed) return out;
	json_decref(out);
	return NULL;
}

enum err pool_state_print(const struct pool_state *s, struct scratch *out)
{
	scratch_clear(out);
	for (unsigned detail = DETAIL_ALL; detail < DETAIL_MAX; detail++) {
		json_t *doc = state_to_json(s, (enum detail)detail);
		if (doc == NULL) return ERR_INVALID;
		char *to = scratch_reserve(out, POOL_STATE_BYTES_MAX);
		size_t n = json_dumpb(doc, to, POOL_STATE_BYTES_MAX, JSON_COMPACT);
		json_decref(doc);
		if (n > POOL_STATE_BYTES_MAX) continue;
		out->n = n;
		return ERR_NONE;
	}
	return ERR_INVALID;
}

size_t pool_state_room(const struct pool_state *s)
{
	json_t *doc = state_to_json(s, DETAIL_LEAST);
	const size_t n = json_dumpb(doc, NULL, 0, JSON_COMPACT);
	json_decref(doc);
	return n < POOL_STATE_BYTES_MAX ? POOL_STATE_BYTES_MAX - n : 0;
}

/* --- order --------------------------------------------------------------------------------- */

enum pool_state_order pool_state_compare(const struct pool_state *a, const struct pool_state *b)
{
	if (a->lineage == NULL || b->lineage == NULL || strcmp(a->lineage, b->lineage) != 0)
		return POOL_STATE_FOREIGN;
	if (a->epoch != b->epoch) return a->epoch < b->epoch ? POOL_STATE_LOWER : POOL_STATE_HIGHER;
	if (a->step != b->step) return a->step < b->step ? POOL_STATE_LOWER : POOL_STATE_HIGHER;
	return POOL_STATE_EQUAL;
}

uint32_t pool_state_ring_step(const struct pool_state *s)
{
	return s->epoch > s->ring_epoch ? UINT32_MAX : s->step;
}

/* --- building ------------------------------------------------------------------------------ */

const struct ejection *pool_state_ejection(const struct pool_state *s, const char *server)
{
	for (uint32_t i = 0; i < s->ejected_count; i++)
		if (strcmp(s->ejected[i].server, server) == 0) return &s->ejected[i];
	return NULL;
}

bool pool_state_is_returning(const struct pool_state *s)
{
	for (uint32_t i = 0; i < s->ejected_count; i++)
		if (s->ejected[i].returning) return true;
	return false;
}

bool pool_state_serves(const struct pool_state *s, const char *server)
{
	const struct ejection *e = pool_state_ejection(s, server);
	return e == NULL || e->returning;
}

bool pool_state_holds_keys(const struct pool_state *s)
{
	for (uint32_t i = 0; i < s->ejected_count; i++)
		if (s->ejected[i].held) return true;
	return false;
}

void pool_state_set_lineage(struct pool_state *s, const char *lineage)
{
	free(s->lineage);
	s->lineage = xstrdup(lineage);
}

void pool_state_eject(struct pool_state *s, const char *server, uint64_t since_ms, const char *why)
{
	if (pool_state_ejection(s, server) != NULL) return;
	s->ejected = xreallocarray(s->ejected, s->ejected_count + 1, sizeof(*s->ejected));
	s->ejected[s->ejected_count++] = (struct ejection){ .server = xstrdup(server),
							    .since_ms = since_ms,
							    .why = xstrdup(why) };
}

void pool_state_restore(struct pool_state *s, const char *server)
{
	const struct ejection *found = pool_state_ejection(s, server);
	if (found == NULL) return;
	uint32_t i = (uint32_t)(found - s->ejected);
	settings_fini(&ejection_settings, &s->ejected[i]);
	memmove(&s->ejected[i], &s->ejected[i + 1], (--s->ejected_count - i) * sizeof(*s->ejected));
}

void pool_state_begin_transition(struct pool_state *s, const char *next, enum phase phase)
{
	pool_state_end_transition(s);
	s->transition = transition_new();
	snprintf(s->transition->next, sizeof(s->transition->next), "%s", next);
	transition_set_phase(&s->transition->rules, phase);
}

void pool_state_end_transition(struct pool_state *s)
{
	if (s->transition == NULL) return;
	settings_fini(&transition_rules_settings, &s->transition->rules);
	free(s->transition);
	s->transition = NULL;
}

/* --- data that may be outdated: eight digits for each box; DOUBT_ALL when they do not fit --- */

static void doubt_print(const char *name, const struct server_spec *box, char out[DOUBT_CHARS + 1])
{
	struct scratch text = { 0 };
	scratch_printf(&text, "%s %s %u", name, box->endpoint.host, box->endpoint.port);
	snprintf(out, DOUBT_CHARS + 1, "%08x", (uint32_t)XXH3_64bits(text.p, text.n));
	scratch_fini(&text);
}

static bool doubts_have(const char *list, const char *name, const struct server_spec *box)
{
	char digits[DOUBT_CHARS + 1];
	if (strcmp(list, DOUBT_ALL) == 0) return true;
	doubt_print(name, box, digits);
	for (const char *p = list; strlen(p) >= DOUBT_CHARS; p += DOUBT_CHARS)
		if (memcmp(p, digits, DOUBT_CHARS) == 0) return true;
	return false;
}

static void doubts_add(char *list, size_t max, const char *name, const struct server_spec *box)
{
	size_t n = strlen(list);
	if (doubts_have(list, name, box)) return;
	if (n + DOUBT_CHARS <= max) doubt_print(name, box, list + n);
	else snprintf(list, max + 1, DOUBT_ALL);
}

bool pool_state_doubts(const struct pool_state *s, const struct server_spec *box)
{
	return doubts_have(s->stale_data, box->ring_name, box);
}

void pool_state_doubt(struct pool_state *s, const struct server_spec *box)
{
	doubts_add(s->stale_data, STALE_DATA_MAX, box->ring_name, box);
}

/* Without the name: a server that is renamed keeps its old copies. */
bool pool_state_is_unswept(const struct pool_state *s, const struct server_spec *server)
{
	return s->unswept[0] && doubts_have(s->unswept, "", server);
}

void pool_state_add_unswept(struct pool_state *s, const struct server_spec *server)
{
	doubts_add(s->unswept, UNSWEPT_MAX, "", server);
}

void pool_state_copy(struct pool_state *to, const struct pool_state *from)
{
	*to = *from;
	settings_copy(&state_settings, to, from);
	if (from->transition != NULL) {
		to->transition = xmalloc(sizeof(*to->transition));
		*to->transition = *from->transition;
		settings_copy(&transition_rules_settings, &to->transition->rules,
			      &from->transition->rules);
	}
	to->ejected = xcalloc(from->ejected_count, sizeof(*to->ejected));
	for (uint32_t i = 0; i < from->ejected_count; i++) {
		to->ejected[i] = from->ejected[i];
		settings_copy(&ejection_settings, &to->ejected[i], &from->ejected[i]);
	}
}

void pool_state_fini(struct pool_state *s)
{
	settings_fini(&state_settings, s);
	for (uint32_t i = 0; i < s->ejected_count; i++)
		settings_fini(&ejection_settings, &s->ejected[i]);
	free(s->ejected);
	pool_state_end_transition(s);
	*s = (struct pool_state){ 0 };
}

const struct ejection *tree_server_ejection(const struct pool_state *state,
					    const struct pool_spec *ring,
					    const struct server_spec *s, bool in_next)
{
	char room[LOST_ENTRY_MAX];
	/* Most servers begin no entry, and need no search in the ring. */
	for (uint32_t i = 0; i < state->ejected_count; i++) {
		if (!slice_begins(slice_of(state->ejected[i].server), slice_of(s->ring_name)))
			continue;
		const struct ejection *e = pool_state_ejection(state, lost_entry(ring, s, room));
		return e != NULL && e->returning && in_next ? NULL : e;
	}
	return NULL;
}

struct topology *tree_ring_copy(const struct pool_state *state, const struct pool_spec *ring,
				const struct pool_spec *pool, bool in_next)
{
	const struct topology of = { .pools = (struct pool_spec *)(uintptr_t)pool,
				     .pool_count = 1 };
	struct topology *copy = topology_copy(&of);
	if (!copy) abort();
	for (uint32_t i = 0; i < pool->server_count; i++) {
		struct server_spec *s = &copy->pools[0].servers[i];
		const struct ejection *e = tree_server_ejection(state, ring, s, in_next);
		s->ejected = e != NULL;
		s->held = e && e->held;
	}
	return copy;
}

void pool_state_spec_sum(struct slice text, char sum_out[SPEC_SUM_SIZE])
{
	snprintf(sum_out, SPEC_SUM_SIZE, "%016llx",
		 (unsigned long long)XXH3_64bits(text.p, text.n));
}
