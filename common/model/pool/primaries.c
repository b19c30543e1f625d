#include "common/model/pool/primaries.h"

#include <stdio.h>

#include "common/base/memory.h"

/* False: `text` is NULL, empty or too long. */
static bool take_text(const char *text, char *out, size_t size)
{
	if (!text || !text[0] || strlen(text) >= size) return false;
	memcpy(out, text, strlen(text) + 1);
	return true;
}

static bool take_process(const char *address, const json_t *process, struct instance_process *out)
{
	return take_text(address, out->address, sizeof(out->address)) &&
	       take_text(json_string_value(process), out->process, sizeof(out->process));
}

/* Returns 0 unless the value is a positive integer. */
static uint64_t number_of(const json_t *value)
{
	const json_int_t n = json_integer_value(value);
	return n > 0 ? (uint64_t)n : 0;
}

static uint64_t number_at(const json_t *array, size_t index)
{
	return number_of(json_array_get(array, index));
}

static const char *const follower_lists[] = { [FOLLOWER_JOINING] = "joining",
					      [FOLLOWER_HELD] = "held",
					      [FOLLOWER_DISCONNECTED] = "disconnected" };
static const char *const eviction_names[] = { [EVICTS_NOTHING] = "nothing",
					      [EVICTS_EXPIRING_KEYS] = "volatile",
					      [EVICTS_ANY_KEY] = "allkeys" };

static bool is_text(const json_t *value, const char *text)
{
	return json_is_string(value) && strcmp(json_string_value(value), text) == 0;
}

static enum follower_state parse_state(const json_t *doc, const char *address)
{
	for (int state = FOLLOWER_DISCONNECTED; state > FOLLOWER_ACTIVE; state--) {
		const json_t *list = json_object_get(doc, follower_lists[state]);
		for (size_t i = 0; i < json_array_size(list); i++)
			if (is_text(json_array_get(list, i), address))
				return (enum follower_state)state;
	}
	return FOLLOWER_ACTIVE;
}

static void parse_traits(const json_t *doc, struct instance_traits *out)
{
	const uint64_t version = number_of(json_object_get(doc, "version"));
	if (version == 0 || version > UINT32_MAX) return;
	out->version = (uint32_t)version;
	out->is_valkey = json_is_true(json_object_get(doc, "valkey"));
	out->persists = json_is_true(json_object_get(doc, "persists"));
	out->maxmemory_bytes = number_of(json_object_get(doc, "maxmemory"));
	out->database_count = number_of(json_object_get(doc, "databases"));
	for (int i = EVICTS_NOTHING; i <= EVICTS_ANY_KEY; i++)
		if (is_text(json_object_get(doc, "evicts"), eviction_names[i]))
			out->eviction = (enum eviction)i;
}

/* Parse the optional members. */
static void parse_proof(const json_t *doc, struct primary_record *out)
{
	const json_t *cutoff = json_object_get(doc, "cutoff"), *value;
	char address[INSTANCE_ADDRESS_SIZE];
	size_t i;
	out->primary_since = number_of(json_object_get(doc, "primary_since"));
	if (take_text(json_string_value(json_object_get(doc, "heir_of")), out->heir_of,
		      sizeof(out->heir_of)))
		out->heir_since = number_of(json_object_get(doc, "heir_since"));
	take_text(json_string_value(json_object_get(doc, "replid")), out->history,
		  sizeof(out->history));
	parse_traits(json_object_get(doc, "traits"), &out->traits);
	if (number_at(cutoff, 0) > 0)
		out->cutoff = (struct data_position){ number_at(cutoff, 0), number_at(cutoff, 1) };
	out->has_uncounted_writes = !json_is_true(json_object_get(doc, "counted"));
	json_array_foreach (json_object_get(doc, "gaps"), i, value)
		primary_record_add_gap(
		    out, (struct data_gap){ { number_at(value, 0), number_at(value, 1) },
					    number_at(value, 2) });
	json_array_foreach (json_object_get(doc, "damaged"), i, value)
		if (take_text(json_string_value(value), address, sizeof(address)))
			primary_record_add_damaged(out, address);
}

/* Returns NULL, or what is wrong. */
static const char *parse_record(const char *server, const json_t *doc, struct primary_record *out)
{
	json_t *followers = json_object_get(doc, "followers");
	const json_t *alone = json_object_get(doc, "alone");
	const json_int_t term = json_integer_value(json_object_get(doc, "term"));
	*out = (struct primary_record){ .term = (uint64_t)term, .alone = json_is_true(alone) };
	if (!take_text(server, out->server, sizeof(out->server))) return "is not a server's name";
	if (term < 1) return "`term` must be a number from 1";
	const json_int_t intact_since = json_integer_value(json_object_get(doc, "intact_since"));
	if (intact_since < 0 || intact_since > term) return "`intact_since` must be a past term";
	out->intact_since = (uint64_t)intact_since;
	out->is_unverified = json_is_true(json_object_get(doc, "doubted"));
	if (!take_process(json_string_value(json_object_get(doc, "primary")),
			  json_object_get(doc, "process"), &out->primary))
		return "`primary` must be an address, and `process` a run_id";
	if (!json_is_boolean(alone)) return "`alone` must be true or false";
	if (!json_is_object(followers)) return "`followers` must be an object";
	if (json_object_size(followers) > PRIMARIES_FOLLOWERS_MAX) return "has too many followers";
	const char *address;
	const json_t *process;
	json_object_foreach (followers, address, process) {
		struct instance_process instance = { 0 };
		if (!take_process(address, process, &instance))
			return "`followers` must map addresses to run_ids";
		primary_record_set_follower(out, &instance, parse_state(doc, address));
		if (strcmp(address, out->primary.address) == 0)
			return "the primary is among the followers";
	}
	parse_proof(doc, out);
	return NULL;
}

static bool parse_document(const json_t *doc, struct primaries *out, struct err_at *at)
{
	json_t *servers = json_object_get(doc, "servers");
	const json_int_t format = json_integer_value(json_object_get(doc, "format"));
	const json_int_t serial = json_integer_value(json_object_get(doc, "serial"));
	if (format < 1 || format > INT32_MAX || serial < 1 || !json_is_object(servers)) {
		snprintf(at->why, sizeof(at->why),
			 "must be a JSON object with `format`, `serial` and `servers`");
		return false;
	}
	out->format = (uint32_t)format;
	out->serial = (uint64_t)serial;
	const json_int_t forgotten = json_integer_value(json_object_get(doc, "forgotten_term"));
	out->forgotten_term = forgotten > 0 && forgotten < INT32_MAX ? (uint64_t)forgotten : 0;
	take_text(json_string_value(json_object_get(doc, "coordinator")), out->coordinator,
		  sizeof(out->coordinator));
	const char *server;
	const json_t *value;
	json_object_foreach (servers, server, value) {
		struct primary_record record;
		const char *why = parse_record(server, value, &record);
		if (why) {
			snprintf(at->where, sizeof(at->where), "servers.%.60s", server);
			text_make_valid(at->where);
			snprintf(at->why, sizeof(at->why), "%s", why);
			return false;
		}
		primaries_put(out, &record);
	}
	return true;
}

enum err primaries_parse(struct slice text, struct primaries *out, struct err_at *where_out)
{
	struct err_at at = { 0 };
	*out = (struct primaries){ 0 };
	json_t *doc = json_loadb(text.p, text.n, JSON_REJECT_DUPLICATES, NULL);
	const bool good = parse_document(doc, out, &at);
	json_decref(doc);
	if (good) return ERR_NONE;
	primaries_fini(out);
	if (where_out) *where_out = at;
	return ERR_INVALID;
}

/* Takes over the reference to `value`. */
static void append_to(json_t *doc, const char *list, json_t *value)
{
	if (!json_object_get(doc, list)) json_object_set_new(doc, list, json_array());
	json_array_append_new(json_object_get(doc, list), value);
}

static json_t *traits_to_json(const struct instance_traits *t)
{
	return json_pack("{s:I, s:b, s:b, s:s, s:I, s:I}", "version", (json_int_t)t->version,
			 "valkey", t->is_valkey, "persists", t->persists, "evicts",
			 eviction_names[t->eviction], "maxmemory", (json_int_t)t->maxmemory_bytes,
			 "databases", (json_int_t)t->database_count);
}

static void print_proof(const struct primary_record *r, json_t *doc)
{
	if (r->primary_since > 0)
		json_object_set_new(doc, "primary_since",
				    json_integer((json_int_t)r->primary_since));
	if (r->heir_of[0]) {
		json_object_set_new(doc, "heir_of", json_string(r->heir_of));
		json_object_set_new(doc, "heir_since", json_integer((json_int_t)r->heir_since));
	}
	if (r->history[0]) json_object_set_new(doc, "replid", json_string(r->history));
	if (r->traits.version > 0) json_object_set_new(doc, "traits", traits_to_json(&r->traits));
	if (r->cutoff.term > 0)
		json_object_set_new(doc, "cutoff",
				    json_pack("[I, I]", (json_int_t)r->cutoff.term,
					      (json_int_t)r->cutoff.progress));
	if (!r->has_uncounted_writes) json_object_set_new(doc, "counted", json_true());
	for (const struct follower_entry *f = r->followers; f < r->followers + r->follower_count;
	     f++)
		if (f->state != FOLLOWER_ACTIVE)
			append_to(doc, follower_lists[f->state], json_string(f->address));
	for (const struct data_gap *g = r->gaps; g < r->gaps + r->gap_count; g++)
		append_to(doc, "gaps",
			  json_pack("[I, I, I]", (json_int_t)g->from.term,
				    (json_int_t)g->from.progress, (json_int_t)g->until_term));
	for (uint32_t i = 0; i < r->damaged_count; i++)
		append_to(doc, "damaged", json_string(r->damaged[i]));
}

static json_t *record_to_json(const struct primary_record *r)
{
	json_t *followers = json_object();
	for (uint32_t i = 0; i < r->follower_count; i++)
		json_object_set_new(followers, r->followers[i].address,
				    json_string(r->followers[i].process));
	json_t *doc =
	    json_pack("{s:I, s:s, s:s, s:o, s:b, s:I}", "term", (json_int_t)r->term, "primary",
		      r->primary.address, "process", r->primary.process, "followers", followers,
		      "alone", r->alone, "intact_since", (json_int_t)r->intact_since);
	if (r->is_unverified) json_object_set_new(doc, "doubted", json_true());
	print_proof(r, doc);
	return doc;
}

void primaries_print(const struct primaries *p, struct scratch *out)
{
	json_t *servers = json_object();
	for (uint32_t i = 0; i < p->count; i++)
		json_object_set_new(servers, p->records[i].server, record_to_json(&p->records[i]));
	json_t *doc =
	    json_pack("{s:i, s:I, s:s, s:o}", "format", PRIMARIES_FORMAT, "serial",
		      (json_int_t)p->serial, "coordinator", p->coordinator, "servers", servers);
	if (p->forgotten_term > 0)
		json_object_set_new(doc, "forgotten_term",
				    json_integer((json_int_t)p->forgotten_term));
	scratch_clear(out);
	json_text_write(doc, JSON_COMPACT, out);
	json_decref(doc);
}

/* Returns p->count if the server has no record. */
static uint32_t index_of(const struct primaries *p, const char *server)
{
	uint32_t i = 0;
	while (i < p->count && strcmp(p->records[i].server, server) != 0) i++;
	return i;
}

const struct primary_record *primaries_find(const struct primaries *p, const char *server)
{
	const uint32_t i = index_of(p, server);
	return i < p->count ? &p->records[i] : NULL;
}

void primaries_put(struct primaries *p, const struct primary_record *record)
{
	const uint32_t i = index_of(p, record->server);
	if (i == p->count) p->records = xreallocarray(p->records, ++p->count, sizeof(*record));
	p->records[i] = *record;
}

void primaries_remove(struct primaries *p, const char *server)
{
	const uint32_t i = index_of(p, server);
	if (i == p->count) return;
	if (p->records[i].term > p->forgotten_term) p->forgotten_term = p->records[i].term;
	p->count--;
	memmove(&p->records[i], &p->records[i + 1], (p->count - i) * sizeof(*p->records));
}

void primaries_copy(struct primaries *to, const struct primaries *from)
{
	*to = *from;
	to->records = xcalloc(from->count + 1, sizeof(*to->records));
	for (uint32_t i = 0; i < from->count; i++) to->records[i] = from->records[i];
}

void primaries_fini(struct primaries *p)
{
	free(p->records);
	*p = (struct primaries){ 0 };
}

const struct follower_entry *primary_record_follower(const struct primary_record *r,
						     const char *address)
{
	for (uint32_t i = 0; i < r->follower_count; i++)
		if (strcmp(r->followers[i].address, address) == 0) return &r->followers[i];
	return NULL;
}

void primary_record_set_follower(struct primary_record *r, const struct instance_process *instance,
				 enum follower_state state)
{
	const struct follower_entry *known = primary_record_follower(r, instance->address);
	struct follower_entry *f =
	    &r->followers[known ? known - r->followers : r->follower_count++];
	memcpy(f->address, instance->address, sizeof(f->address));
	memcpy(f->process, instance->process, sizeof(f->process));
	f->state = state;
}

bool primary_record_is_damaged(const struct primary_record *r, const char *address)
{
	for (uint32_t i = 0; i < r->damaged_count; i++)
		if (strcmp(r->damaged[i], address) == 0) return true;
	return false;
}

void primary_record_add_damaged(struct primary_record *r, const char *address)
{
	if (primary_record_is_damaged(r, address)) return;
	if (r->damaged_count == sizeof(r->damaged) / sizeof(*r->damaged))
		memmove(r->damaged, r->damaged + 1, --r->damaged_count * sizeof(*r->damaged));
	snprintf(r->damaged[r->damaged_count++], sizeof(*r->damaged), "%s", address);
}

void primary_record_remove_damaged(struct primary_record *r, const char *address)
{
	uint32_t kept = 0;
	for (uint32_t i = 0; i < r->damaged_count; i++)
		if (strcmp(r->damaged[i], address) != 0)
			memmove(r->damaged[kept++], r->damaged[i], sizeof(*r->damaged));
	r->damaged_count = kept;
}

void primary_record_add_gap(struct primary_record *r, struct data_gap gap)
{
	if (r->gap_count == PRIMARIES_GAPS_MAX) {
		if (data_position_compare(r->gaps[0].from, r->gaps[1].from) < 0)
			r->gaps[1].from = r->gaps[0].from;
		memmove(r->gaps, r->gaps + 1, --r->gap_count * sizeof(*r->gaps));
	}
	r->gaps[r->gap_count++] = gap;
}

int data_position_compare(struct data_position a, struct data_position b)
{
	if (a.term != b.term) return a.term < b.term ? -1 : 1;
	return a.progress < b.progress ? -1 : a.progress > b.progress;
}
