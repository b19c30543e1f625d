#include "agent/view/server_text.h"

#include "agent/view/out.h"

const char *server_address_in_use(const struct server_status *s)
{
	return s->has_primary ? text_or(s->shard.primary, "") : s->address;
}

/* --- servers ------------------------------------------------------------------------------- */

static void put_share(struct table *t, const struct server_status *s)
{
	const struct maybe_real now = s->share_percent, next = s->next_share_percent;
	if (!now.is_known) table_text(t, NULL);
	else if (!next.is_known) table_printf(t, "%.1f %%", now.value);
	else table_printf(t, "%.1f -> %.1f %%", now.value, next.value);
}

static void put_state(struct table *t, const struct server_status *s)
{
	char since[32];
	out_time((uint64_t)s->since_ms, since);
	if (s->since_ms <= 0) table_text(t, server_standing_words[s->state]);
	else
		table_printf(t, "%s since %s%s%s", server_standing_words[s->state], since,
			     text_is_set(s->why) ? ": " : "", text_or(s->why, ""));
}

static void put_ms(struct table *t, struct maybe_integer us)
{
	if (us.is_known) table_printf(t, "%.2f", (double)us.value / 1000);
	else table_text(t, NULL);
}

static void put_server(struct table *t, const char *pool, const struct server_status *s)
{
	static const struct server_traffic none = { 0 };
	const struct server_traffic *traffic = s->traffic != NULL ? s->traffic : &none;
	table_text(t, pool);
	table_text(t, s->server);
	if (text_is_set(s->pod)) table_printf(t, "%s (%s)", server_address_in_use(s), s->pod);
	else table_text(t, server_address_in_use(s));
	table_integer(t, KNOWN(s->weight));
	put_share(t, s);
	if (t->columns == TABLE_COLUMNS_MAX) {
		table_integer(t, traffic->rates.requests_per_s);
		table_integer(t, traffic->rates.errors_per_s);
		put_ms(t, traffic->rates.recent_p50_us);
		put_ms(t, traffic->rates.recent_p99_us);
		table_integer(t, traffic->connections);
	}
	put_state(t, s);
}

static void print_servers(struct server_lists lists, enum server_columns columns)
{
	static const char *const all[] = { "POOL",  "SERVER", "ADDRESS", "WEIGHT", "SHARE", "REQ/S",
					   "ERR/S", "P50 MS", "P99 MS",	 "CONNS",  "STATE" };
	static const char *const few[] = {
		"POOL", "SERVER", "ADDRESS", "WEIGHT", "SHARE", "STATE"
	};
	struct table t;
	if (columns == SERVERS_WITH_TRAFFIC) table_begin(&t, all, TABLE_COLUMNS_MAX);
	else table_begin(&t, few, sizeof(few) / sizeof(few[0]));
	array_each (list, lists)
		array_each (s, list->servers) put_server(&t, list->pool, s);
	table_print(&t, "no servers are in force");
}

/* --- replicas and slots -------------------------------------------------------------------- */

static void print_below(struct table *t)
{
	if (t->columns == 0) return;
	out_line("%s", "");
	table_print(t, "");
}

static void put_instances(struct table *t, const char *pool, const struct server_status *s)
{
	static const char *const headings[] = { "POOL", "SERVER",    "COPY",
						"RACK", "ROLE",	     "LAG BYTES",
						"TERM", "PROTECTED", "PROBLEM" };
	if (t->columns == 0) table_begin(t, headings, sizeof(headings) / sizeof(headings[0]));
	array_each (i, s->shard.instances) {
		table_text(t, pool);
		table_text(t, s->server);
		table_text(t, i->address);
		table_text(t, text_or(i->rack, NULL));
		table_text(t, i->role);
		table_integer(t, i->lag_bytes);
		table_integer(t, (struct maybe_integer){ !s->has_slots, s->shard.term });
		table_text(t, s->shard.is_protected ? "yes" : "no");
		table_text(t, text_or(i->problem, NULL));
	}
}

/* The table of servers already shows everything about a server without replicas. */
static void print_instances(struct server_lists lists)
{
	struct table t = { 0 };
	array_each (list, lists)
		array_each (s, list->servers)
			if (s->has_shard &&
			    (s->shard.instances.count > 1 || !text_is_set(s->shard.primary)))
				put_instances(&t, list->pool, s);
	print_below(&t);
}

static void print_slots(struct server_lists lists)
{
	static const char *const headings[] = { "POOL", "SHARD", "SLOTS", "RANGES" };
	struct table t = { 0 };
	array_each (list, lists) {
		array_each (s, list->servers) {
			if (!s->has_slots) continue;
			if (t.columns == 0)
				table_begin(&t, headings, sizeof(headings) / sizeof(headings[0]));
			table_text(&t, list->pool);
			table_text(&t, s->server);
			table_integer(&t, KNOWN(s->slots));
			table_text(&t, s->slot_text);
		}
	}
	print_below(&t);
}

/* --- all of it ----------------------------------------------------------------------------- */

static void print_verdict(const struct pool_status *p)
{
	const struct status_verdict *v = &p->verdict;
	if (v->word != WORD_OK) {
		out_part(COLOR_NONE, "%s: ", p->pool);
		out_part(verdict_word_color(v->word), "%s", verdict_word_text(v->word));
		out_line(": %s", v->lines.items[0]);
	}
	for (size_t i = 1; i < v->lines.count; i++) out_line("%s: %s", p->pool, v->lines.items[i]);
	if (p->cluster != NULL && p->cluster->shards.count == 0)
		out_line("%s: no proxy has reported the Cluster's shards yet", p->pool);
}

void servers_print(struct server_lists lists, enum server_columns columns)
{
	print_servers(lists, columns);
	print_instances(lists);
	print_slots(lists);
	array_each (list, lists) {
		print_verdict(list->status);
		if (list->traffic.hit_percent.is_known)
			out_line("%s: %lld %% of reads were hits", list->pool,
				 (long long)list->traffic.hit_percent.value);
	}
}
