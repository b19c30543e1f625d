#include "agent/view/pool_gutter.h"

#include "agent/view/pool_faults.h"

/* clang-format off */
#define SELF struct gutter_news
static const struct schema gutter_news_schema = SCHEMA(
	MEMBER(server),
	MEMBER(host, .key = "agent"),
	MEMBER(since_ms, .key = "since", .is_figure = true),
	MEMBER(waiting_deletes, .key = "notes", .is_figure = true),
	MEMBER(is_away, .key = "away"),
	MEMBER(has_lost_deletes, .key = "lost"),
	MEMBER(is_cut_off, .key = "cut_off"),
	MEMBER(requests_fail));
#undef SELF
/* clang-format on */

/* True if the server owns its keys. While an ejection is `held`, no other server may take over the
 * ejected server's keys, so the ejected server still owns them. */
static bool has_keys(const struct pool_view *v, const struct server_spec *s)
{
	const struct ejection *e = pool_state_ejection(&v->state, s->ring_name);
	return e == NULL || e->held;
}

void pool_gutter_add(const struct pool_view *v, struct server_votes reports, struct fleet_status *f,
		     struct pool_status *p)
{
	const uint32_t host_count = reports.count > 0 ? hosts_count_users(f->hosts, v->name) : 0;
	array_each (report, reports) {
		struct gutter_news news = { .host_count = host_count };
		READ_AS(gutter_news, &f->arena, report->document, &news);
		const struct host_status *host = array_find(f->hosts, news.host);
		/* `s` is NULL if the server has left the ring. Deletes may still be pending for
		 * such a server. */
		const struct server_spec *s = pool_server_of_node(view_pool(v), news.server);
		if (s != NULL) news.server = s->ring_name;
		news.is_away &= s != NULL && has_keys(v, s) && host != NULL && host->live;
		gutter_report_add(&f->arena, &p->gutter, &news);
	}
}
