#include "common/model/usage/gutter_report.h"

#include "common/base/scratch.h"
#include "common/model/pool/fault.h"
#include "common/model/usage/figure.h"

/* --- adding up ----------------------------------------------------------------------------- */

static json_t *entry_of(json_t *pool, const struct gutter_news *news)
{
	if (json_object_get(pool, "gutter") == NULL)
		json_object_set_new(pool, "gutter", json_object());
	json_t *servers = json_object_get(pool, "gutter");
	if (json_object_get(servers, news->server) == NULL)
		json_object_set_new(servers, news->server,
				    json_pack("{s:b, s:n, s:[], s:I, s:i, s:b, s:[]}", "is_away",
					      false, "since", "hosts", "host_count",
					      (json_int_t)news->host_count, "waiting_deletes", 0,
					      "has_lost_deletes", false, "lost_hosts"));
	return json_object_get(servers, news->server);
}

void gutter_report_add(json_t *pool, const struct gutter_news *news)
{
	if (!news->is_away && !news->has_lost_deletes && news->waiting_deletes == 0) return;
	json_t *entry = entry_of(pool, news);
	const uint64_t since_ms = (uint64_t)figure_of(entry, "since");
	const uint64_t waiting =
	    (uint64_t)figure_of(entry, "waiting_deletes") + news->waiting_deletes;
	json_object_set_new(entry, "waiting_deletes", json_integer((json_int_t)waiting));
	if (news->since_ms > 0 && (since_ms == 0 || news->since_ms < since_ms))
		json_object_set_new(entry, "since", json_integer((json_int_t)news->since_ms));
	if (news->is_away) json_object_set_new(entry, "is_away", json_true());
	if (news->has_lost_deletes) json_object_set_new(entry, "has_lost_deletes", json_true());
	if (news->requests_fail) json_object_set_new(entry, "requests_fail", json_true());
	if (news->host == NULL) return;
	if (news->is_away) figure_add_host(entry, news->host);
	if (news->is_away && news->is_cut_off) {
		if (json_object_get(entry, "cut_off_hosts") == NULL)
			json_object_set_new(entry, "cut_off_hosts", json_array());
		json_array_append_new(json_object_get(entry, "cut_off_hosts"),
				      json_string(news->host));
	}
	if (news->has_lost_deletes)
		json_array_append_new(json_object_get(entry, "lost_hosts"),
				      json_string(news->host));
}

static bool is_away(const json_t *entry)
{
	return json_is_true(json_object_get(entry, "is_away"));
}

bool gutter_report_is_away(const json_t *pool, const char *server)
{
	return is_away(json_object_get(json_object_get(pool, "gutter"), server));
}

bool gutter_report_serves(const json_t *entry)
{
	const size_t cut_off = json_array_size(json_object_get(entry, "cut_off_hosts"));
	return is_away(entry) &&
	       (cut_off == 0 || cut_off < json_array_size(json_object_get(entry, "hosts")));
}

/* --- words --------------------------------------------------------------------------------- */

static void put_waiting(const json_t *entry, struct scratch *out)
{
	const double count = figure_of(entry, "waiting_deletes");
	if (count == 0) scratch_printf(out, "no delete waits");
	else scratch_printf(out, "%.0f %s", count, count == 1 ? "delete waits" : "deletes wait");
}

static void add_away(const char *server, const json_t *entry, json_t *lines)
{
	const json_t *hosts = json_object_get(entry, "hosts");
	const size_t count = json_array_size(hosts), all = (size_t)figure_of(entry, "host_count");
	const bool is_split = count > 0 && count < all;
	json_t *names = figure_names(hosts);
	struct scratch text = { 0 };
	scratch_printf(&text, "the keys of %s are at the gutter", server);
	if (is_split) scratch_printf(&text, " on %zu of %zu hosts", count, all);
	else if (count > 1) scratch_printf(&text, " on all %zu hosts", count);
	else if (count == 1) scratch_printf(&text, " on %s", json_string_value(names));
	fault_put_since((json_int_t)figure_of(entry, "since"), &text);
	scratch_printf(&text, "; ");
	put_waiting(entry, &text);
	json_array_append_new(lines, json_stringn(text.p, text.n));
	if (is_split)
		json_array_append_new(
		    lines, json_sprintf("%s cannot reach %s; other hosts may read stale values",
					json_string_value(names), server));
	scratch_fini(&text);
	json_decref(names);
}

static void add_cut_off(const char *server, const json_t *entry, json_t *lines)
{
	json_t *names = figure_names(json_object_get(entry, "cut_off_hosts"));
	struct scratch text = { 0 };
	scratch_printf(&text, "%s cannot reach %s", json_string_value(names), server);
	fault_put_since((json_int_t)figure_of(entry, "since"), &text);
	scratch_printf(&text, "; other hosts can, so requests fail instead of using the gutter");
	json_array_append_new(lines, json_stringn(text.p, text.n));
	scratch_fini(&text);
	json_decref(names);
}

static void add_at_risk(const char *server, const json_t *entry, json_t *lines)
{
	const json_t *lost = json_object_get(entry, "lost_hosts");
	json_t *names = figure_names(lost);
	struct scratch text = { 0 };
	if (json_is_true(json_object_get(entry, "has_lost_deletes")))
		json_array_append_new(lines,
				      json_sprintf("deletes for %s are lost or refused%s%s; it "
						   "keeps stale values until it is flushed",
						   server, json_array_size(lost) > 0 ? " on " : "",
						   json_string_value(names)));
	if (!is_away(entry) && figure_of(entry, "waiting_deletes") > 0) {
		put_waiting(entry, &text);
		scratch_printf(&text, " for %s; clients may read stale values meanwhile", server);
		json_array_append_new(lines, json_stringn(text.p, text.n));
	}
	scratch_fini(&text);
	json_decref(names);
}

json_t *gutter_report_lines(const json_t *pool, enum gutter_condition kind)
{
	json_t *lines = json_array();
	const json_t *entry = NULL;
	const char *server = NULL;
	const double lost = figure_of(pool, "lost_deletes");
	json_object_foreach (json_object_get(pool, "gutter"), server, entry) {
		if (kind == GUTTER_AWAY && gutter_report_serves(entry))
			add_away(server, entry, lines);
		if (kind == GUTTER_AWAY && json_object_get(entry, "cut_off_hosts") != NULL)
			add_cut_off(server, entry, lines);
		if (kind == GUTTER_AT_RISK) add_at_risk(server, entry, lines);
	}
	if (kind == GUTTER_WARNING && lost > 0)
		json_array_append_new(lines,
				      json_sprintf("warning: the proxy has lost %.0f delete%s "
						   "since its start; servers may have stale values",
						   lost, lost == 1 ? "" : "s"));
	return lines;
}
