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

static bool take_process(const char *address, const json_t *process, struct copy_process *out)
{
	return take_text(address, out->address, sizeof(out->address)) &&
	       take_text(json_string_value(process), out->process, sizeof(out->process));
}

/* Returns NULL, or what is wrong. */
static const char *parse_record(const char *server, const json_t *doc, struct primary_record *out)
{
	json_t *followers = json_object_get(doc, "followers");
	const json_t *alone = json_object_get(doc, "alone");
	const json_int_t term = json_integer_value(json_object_get(doc, "term"));
	*out = (struct primary_record){ .term = (uint64_t)term, .alone = json_is_true(alone) };
	if (!take_text(server, out->server, sizeof(out->server))) return "is no name of a server";
	if (term < 1) return "`term` must be a number from 1";
	const json_int_t intact_since = json_integer_value(json_object_get(doc, "intact_since"));
	if (intact_since < 0 || intact_since > term) return "`intact_since` must be a past term";
	out->intact_since = (uint64_t)intact_since;
	out->is_doubted = json_is_true(json_object_get(doc, "doubted"));
	if (!take_process(json_string_value(json_object_get(doc, "primary")),
			  json_object_get(doc, "process"), &out->primary))
		return "`primary` must be an address, and `process` a run_id";
	if (!json_is_boolean(alone)) return "`alone` must be true or false";
	if (!json_is_object(followers)) return "`followers` must be an object";
	if (json_object_size(followers) > PRIMARIES_FOLLOWERS_MAX) return "has too many followers";
	const char *address;
	const json_t *process;
	json_object_foreach (followers, address, process) {
		if (!take_process(address, process, &out->followers[out->follower_count++]))
			return "`followers` must map addresses to run_ids";
		if (strcmp(address, out->primary.address) == 0)
			return "the primary is among the followers";
	}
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
	if (r->is_doubted) json_object_set_new(doc, "doubted", json_true());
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
	scratch_clear(out);
	json_text_write(doc, JSON_COMPACT, out);
	json_decref(doc);
}

/* p->count: the server has no record. */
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

const struct copy_process *primary_record_follower(const struct primary_record *r,
						   const char *address)
{
	for (uint32_t i = 0; i < r->follower_count; i++)
		if (strcmp(r->followers[i].address, address) == 0) return &r->followers[i];
	return NULL;
}
