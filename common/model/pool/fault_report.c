#include "common/model/pool/fault_report.h"

#include <time.h>

#include "common/base/clock.h"

/* clang-format off */
#define SELF struct pool_fault
const struct schema pool_fault_schema = SCHEMA(
	MEMBER(since_ms, .key = "since", .if_empty = AS_NULL),
	MEMBER(server, .if_empty = OMITTED),
	MEMBER(address, .if_empty = OMITTED),
	MEMBER(primary, .if_empty = OMITTED),
	MEMBER(error),
	MEMBER(is_new_address, .if_empty = OMITTED),
	MEMBER(detail, ONLY_IF(is_silent)),
	MEMBER(stays_because, .if_empty = OMITTED),
	MEMBER(seen_in_pod, .if_empty = OMITTED),
	MEMBER(instance, .key = "copy", .if_empty = OMITTED),
	MEMBER(slow_replicas, .if_empty = OMITTED),
	MEMBER(help, .if_empty = OMITTED));
#undef SELF

#define SELF struct rack_gaps
static const struct schema rack_gaps_schema = SCHEMA(
	MEMBER(lacking_keys, .if_empty = OMITTED),
	MEMBER(uncompared_servers, .if_empty = OMITTED),
	MEMBER(differing_keys, .if_empty = OMITTED),
	MEMBER(flagged_servers, .if_empty = OMITTED),
	MEMBER(repair, .if_empty = OMITTED));
#undef SELF

#define SELF struct hit_collapse
static const struct schema hit_collapse_schema = SCHEMA(
	MEMBER(since_ms, .key = "since"),
	MEMBER(usual_percent),
	MEMBER(percent),
	MEMBER(hosts, .if_empty = OMITTED));
#undef SELF

#define SELF struct slow_confirmation
static const struct schema slow_confirmation_schema = SCHEMA(
	MEMBER(server),
	MEMBER(why),
	MEMBER(since_ms, .key = "since"),
	MEMBER(hosts, .if_empty = OMITTED));
#undef SELF

#define SELF struct pool_symptoms
const struct schema pool_symptoms_schema = SCHEMA(
	MEMBER_OF(rack, rack_gaps, .key = WHOLE_VALUE),
	MEMBER_OF(hit_collapse, hit_collapse, .if_empty = OMITTED),
	MEMBER_OF(slow_confirmation, slow_confirmation, .if_empty = OMITTED));
#undef SELF

#define SELF struct fault_report
const struct schema fault_report_schema = SCHEMA(
	MEMBER(failed_percent),
	MEMBER_LIST_OF(faults, pool_fault),
	MEMBER_OF(symptoms, pool_symptoms, .key = WHOLE_VALUE));
#undef SELF
/* clang-format on */

/* --- adding up ----------------------------------------------------------------------------- */

struct pool_fault *pool_faults_merge(struct arena *a, struct pool_faults *list,
				     const struct pool_fault *fault)
{
	const int64_t since_ms = fault->since_ms > 0 ? fault->since_ms : 0;
	array_each (known, *list) {
		if (!text_eq(known->server, fault->server) ||
		    !text_eq(known->address, fault->address) ||
		    !text_eq(known->error, fault->error))
			continue;
		if (since_ms > 0 && (known->since_ms == 0 || since_ms < known->since_ms))
			known->since_ms = since_ms;
		return known;
	}
	struct pool_fault *entry = array_add(a, list);
	*entry = (struct pool_fault){ .server = arena_text(a, fault->server),
				      .address = arena_text(a, fault->address),
				      .primary = arena_text(a, fault->primary),
				      .error = arena_text(a, fault->error),
				      .since_ms = since_ms };
	return entry;
}

struct pool_fault *pool_faults_find(struct pool_faults list, const char *server)
{
	array_each (fault, list)
		if (text_eq(fault->server, server) && !fault->is_new_address) return fault;
	return NULL;
}

static void raise_to(int64_t *figure, int64_t n)
{
	if (n > *figure) *figure = n;
}

void pool_symptoms_add(struct arena *a, struct pool_symptoms *sum, const struct pool_symptoms *more,
		       const char *host)
{
	raise_to(&sum->rack.lacking_keys, more->rack.lacking_keys);
	raise_to(&sum->rack.uncompared_servers, more->rack.uncompared_servers);
	raise_to(&sum->rack.differing_keys, more->rack.differing_keys);
	raise_to(&sum->rack.flagged_servers, more->rack.flagged_servers);
	sum->rack.repair = text_or(sum->rack.repair, more->rack.repair);
	if (sum->hit_collapse == NULL) sum->hit_collapse = more->hit_collapse;
	if (sum->slow_confirmation == NULL) sum->slow_confirmation = more->slow_confirmation;
	if (host == NULL) return;
	if (more->hit_collapse != NULL) texts_add(a, &sum->hit_collapse->hosts, host);
	if (more->slow_confirmation != NULL) texts_add(a, &sum->slow_confirmation->hosts, host);
}

void fault_report_add(struct arena *a, struct fault_report *sum, const struct fault_report *more,
		      size_t most)
{
	raise_to(&sum->failed_percent, more->failed_percent);
	pool_symptoms_add(a, &sum->symptoms, &more->symptoms, NULL);
	array_each (fault, more->faults)
		if (sum->faults.count < most) pool_faults_merge(a, &sum->faults, fault);
}

void fault_reports_add(json_t *sum, const json_t *reports, size_t most)
{
	struct arena a = { 0 };
	const char *pool = NULL;
	const json_t *report = NULL;
	json_object_foreach ((json_t *)reports, pool, report) {
		struct fault_report known = { 0 }, more = { 0 };
		READ_AS(fault_report, &a, json_object_get(sum, pool), &known);
		READ_AS(fault_report, &a, report, &more);
		fault_report_add(&a, &known, &more, most);
		json_object_set_new(sum, pool, JSON_OF(fault_report, &known));
	}
	arena_fini(&a);
}

/* --- sentences ----------------------------------------------------------------------------- */

const char *moment_text(struct arena *a, int64_t ms)
{
	const time_t at = (time_t)(ms / 1000), now = (time_t)(clock_wall_us() / 1000000);
	struct tm then, today;
	char text[32];
	if (ms <= 0 || !localtime_r(&at, &then) || !localtime_r(&now, &today)) return "-";
	const bool is_today = then.tm_year == today.tm_year && then.tm_yday == today.tm_yday;
	const size_t n =
	    strftime(text, sizeof(text), is_today ? "%H:%M:%S" : "%Y-%m-%d %H:%M:%S", &then);
	return n > 0 ? arena_text(a, text) : "-";
}

const char *since_text(struct arena *a, int64_t since_ms)
{
	return since_ms > 0 ? arena_printf(a, ", since %s", moment_text(a, since_ms)) : "";
}

const char *pool_fault_sentence(struct arena *a, const struct pool_fault *fault)
{
	const enum fault f = fault_by_name(fault->error);
	struct scratch text = { 0 };
	if (text_is_set(fault->server)) scratch_printf(&text, "%s ", fault->server);
	else if (!fault_is_proxys(f))
		scratch_printf(&text, f == FAULT_NONE ? "a proxy " : "a server ");
	if (text_is_set(fault->instance) && f != FAULT_UNCONFIRMED)
		scratch_printf(&text, "at %s ", fault->instance);
	else if (fault->is_new_address)
		scratch_printf(&text, "at its new address %s ", fault->address);
	scratch_printf(&text, "%s", fault_description(f));
	if (fault->slow_replicas.count > 0)
		scratch_printf(&text, " (too slow: %s)",
			       texts_join(a, fault->slow_replicas, ", ", SIZE_MAX));
	if (text_is_set(fault->detail)) scratch_printf(&text, " (%s)", fault->detail);
	scratch_printf(&text, "%s", since_text(a, fault->since_ms));
	return arena_take(a, &text);
}

const char *rack_repair_sentence(struct arena *a, const struct rack_gaps *rack)
{
	const long long keys = rack->differing_keys, flags = rack->flagged_servers;
	struct scratch text = { 0 };
	if (keys <= 0 && flags <= 0) return NULL;
	if (keys > 0)
		scratch_printf(&text, "%lld key%s in this rack, and healing cannot repair %s; ",
			       keys, keys == 1 ? " differs" : "s differ",
			       keys == 1 ? "it" : "them");
	if (flags > 0)
		scratch_printf(&text,
			       "this rack needs a repair, as %lld server%s could not store more "
			       "hints for it; ",
			       flags, flags == 1 ? "" : "s");
	scratch_printf(&text, "%s", text_or(rack->repair, ""));
	return arena_take(a, &text);
}

const char *hit_collapse_sentence(struct arena *a, const struct hit_collapse *collapse)
{
	return arena_printf(a, "hits are low (they fell from %lld %% to %lld %%)%s",
			    (long long)collapse->usual_percent, (long long)collapse->percent,
			    since_text(a, collapse->since_ms));
}
