#include "common/model/pool/replica_report.h"

#include <stdio.h>

#include "common/base/memory.h"

const char *replica_role_name(enum replica_role role)
{
	static const char *const names[] = { [REPLICA_ROLE_PRIMARY] = "primary",
					     [REPLICA_ROLE_REPLICA] = "replica",
					     [REPLICA_ROLE_SYNCING] = "syncing",
					     [REPLICA_ROLE_AWAY] = "away" };
	return names[role];
}

void foreign_report_add_host(struct foreign_report *r, struct slice host)
{
	char text[FOREIGN_HOST_SIZE];
	snprintf(text, sizeof(text), "%.*s", (int)host.n, host.n > 0 ? host.p : "");
	text_make_printable(text);
	for (uint32_t i = 0; i < r->host_count; i++)
		if (strcmp(r->hosts[i], text) == 0) return;
	if (r->host_count == FOREIGN_HOSTS_MAX) r->has_more_hosts = true;
	else memcpy(r->hosts[r->host_count++], text, sizeof(text));
}

void foreign_report_add(struct foreign_report *sum, const struct foreign_report *more)
{
	sum->count += more->count;
	sum->has_more_hosts |= more->has_more_hosts;
	for (uint32_t i = 0; i < more->host_count; i++)
		foreign_report_add_host(sum, slice_of(more->hosts[i]));
}

static json_t *foreign_to_json(const struct foreign_report *r)
{
	if (r->count == 0) return NULL;
	json_t *hosts = json_array();
	for (uint32_t i = 0; i < r->host_count; i++)
		json_array_append_new(hosts, json_string(r->hosts[i]));
	return json_pack("{s:I, s:o, s:o*}", "count", (json_int_t)r->count, "hosts", hosts, "more",
			 r->has_more_hosts ? json_true() : NULL);
}

/* Convert a text to JSON; "" becomes null. Invalid UTF-8 is repaired, because the text may have
 * been truncated in the middle of a character. */
static json_t *text_or_null(const char *text)
{
	if (!text[0]) return json_null();
	char *valid = xstrdup(text);
	text_make_valid(valid);
	json_t *value = json_string(valid);
	free(valid);
	return value;
}

static json_t *number_or_null(bool is_known, uint64_t n)
{
	return is_known ? json_integer((json_int_t)n) : json_null();
}

static json_t *data_to_json(const struct replica_data *d)
{
	return json_pack("{s:b, s:o, s:o, s:o, s:b, s:b}", "loading", d->is_loading, "keys",
			 number_or_null(d->is_known, d->key_count), "term",
			 number_or_null(d->is_known, d->position.term), "progress",
			 number_or_null(d->position.progress != 0, d->position.progress),
			 "has_every_write", d->has_proof, "may_have_more", d->may_have_more);
}

static json_t *instance_to_json(const struct replica_report *c)
{
	return json_pack(
	    "{s:o, s:o, s:s, s:o, s:o, s:o*, s:o*}", "address", text_or_null(c->address), "rack",
	    text_or_null(c->rack), "role", replica_role_name(c->role), "lag_bytes",
	    number_or_null(c->lag_bytes >= 0, (uint64_t)c->lag_bytes), "problem",
	    text_or_null(c->problem), "data", c->data.is_reported ? data_to_json(&c->data) : NULL,
	    "failing_since",
	    c->failing_since_ms > 0 ? json_integer((json_int_t)c->failing_since_ms) : NULL);
}

json_t *replica_set_report_to_json(const struct replica_set_report *r)
{
	json_t *instances = json_array();
	for (uint32_t i = 0; i < r->instance_count; i++)
		json_array_append_new(instances, instance_to_json(&r->instances[i]));
	return json_pack(
	    "{s:o, s:I, s:b, s:o, s:b, s:o, s:o*, s:o*}", "primary", text_or_null(r->primary),
	    "term", (json_int_t)r->term, "protected", r->is_protected, "why", text_or_null(r->why),
	    "needs_operator", r->needs_operator, "copies", instances, "newest",
	    r->newest[0] ? text_or_null(r->newest) : NULL, "foreign", foreign_to_json(&r->foreign));
}
