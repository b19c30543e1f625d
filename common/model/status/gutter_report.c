#include "common/model/status/gutter_report.h"

#include "common/model/pool/fault_report.h"
#include "common/model/usage/figure.h"

/* clang-format off */
#define SELF struct gutter_status
const struct schema gutter_status_schema = SCHEMA(
	MEMBER(is_away),
	MEMBER(since_ms, .key = "since", .if_empty = AS_NULL),
	MEMBER(hosts),
	MEMBER(host_count),
	MEMBER(waiting_deletes),
	MEMBER(has_lost_deletes),
	MEMBER(lost_hosts),
	MEMBER(requests_fail, .if_empty = OMITTED),
	MEMBER(cut_off_hosts, .if_empty = OMITTED));
#undef SELF
/* clang-format on */

/* --- adding up ----------------------------------------------------------------------------- */

void gutter_report_add(struct arena *a, struct gutter_statuses *sum, const struct gutter_news *news)
{
	if (!news->is_away && !news->has_lost_deletes && news->waiting_deletes == 0) return;
	struct gutter_status *s = array_find(*sum, news->server);
	if (s == NULL) {
		s = array_add(a, sum);
		s->server = arena_text(a, news->server);
		s->host_count = news->host_count;
	}
	s->waiting_deletes += news->waiting_deletes;
	if (news->since_ms > 0 && (s->since_ms == 0 || news->since_ms < s->since_ms))
		s->since_ms = news->since_ms;
	s->is_away |= news->is_away;
	s->has_lost_deletes |= news->has_lost_deletes;
	s->requests_fail |= news->requests_fail;
	if (news->host == NULL) return;
	if (news->is_away) texts_add(a, &s->hosts, news->host);
	if (news->is_away && news->is_cut_off) texts_add(a, &s->cut_off_hosts, news->host);
	if (news->has_lost_deletes) texts_add(a, &s->lost_hosts, news->host);
}

bool gutter_report_is_away(struct gutter_statuses sum, const char *server)
{
	const struct gutter_status *s = array_find(sum, server);
	return s != NULL && s->is_away;
}

bool gutter_report_serves(const struct gutter_status *s)
{
	return s->is_away &&
	       (s->cut_off_hosts.count == 0 || s->cut_off_hosts.count < s->hosts.count);
}

/* --- sentences ----------------------------------------------------------------------------- */

static const char *waiting_text(struct arena *a, const struct gutter_status *s)
{
	if (s->waiting_deletes == 0) return "no delete waits";
	return arena_printf(a, "%lld %s", (long long)s->waiting_deletes,
			    s->waiting_deletes == 1 ? "delete waits" : "deletes wait");
}

static void say_served(struct arena *a, const struct gutter_status *s, struct texts *lines)
{
	const size_t count = s->hosts.count, all = (size_t)s->host_count;
	const bool is_split = count > 0 && count < all;
	const char *where = "";
	if (is_split) where = arena_printf(a, " on %zu of %zu hosts", count, all);
	else if (count > 1) where = arena_printf(a, " on all %zu hosts", count);
	else if (count == 1) where = arena_printf(a, " on %s", s->hosts.items[0]);
	texts_printf(a, lines, "the keys of %s are at the gutter%s%s; %s", s->server, where,
		     since_text(a, s->since_ms), waiting_text(a, s));
	if (is_split)
		texts_printf(a, lines, "%s cannot reach %s; other hosts may read stale values",
			     figure_names(a, s->hosts), s->server);
}

void gutter_report_say_away(struct arena *a, const struct gutter_status *s, struct texts *lines)
{
	if (gutter_report_serves(s)) say_served(a, s, lines);
	if (s->cut_off_hosts.count > 0)
		texts_printf(a, lines,
			     "%s cannot reach %s%s; other hosts can, so requests fail instead of "
			     "using the gutter",
			     figure_names(a, s->cut_off_hosts), s->server,
			     since_text(a, s->since_ms));
}

void gutter_report_say_stale(struct arena *a, const struct gutter_status *s, struct texts *lines)
{
	if (s->has_lost_deletes)
		texts_printf(
		    a, lines,
		    "deletes for %s are lost or refused%s%s; it keeps stale values until it "
		    "is flushed",
		    s->server, s->lost_hosts.count > 0 ? " on " : "",
		    figure_names(a, s->lost_hosts));
	if (!s->is_away && s->waiting_deletes > 0)
		texts_printf(a, lines, "%s for %s; clients may read stale values meanwhile",
			     waiting_text(a, s), s->server);
}
