/* cmd_top.c - twinringctl top: what servers and keys do now, drawn again every second. For this
 * host it needs nothing but a proxy's control socket.
 */
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/ioctl.h>

#include "agent/ctl/args.h"
#include "agent/ctl/commands/commands.h"
#include "agent/ctl/ctl.h"
#include "agent/ctl/fleet_query.h"
#include "agent/ctl/keyboard.h"
#include "agent/store/store_client.h"
#include "agent/view/local_proxies.h"
#include "agent/view/local_report.h"
#include "agent/view/local_usage.h"
#include "agent/view/out.h"
#include "agent/view/server_text.h"
#include "agent/view/tree_status.h"
#include "common/base/clock.h"
#include "common/base/memory.h"
#include "common/model/usage/figure.h"
#include "common/net/ctlmsg.h"

/* --- what proxies say ---------------------------------------------------------------------- */

enum { TOP_MS = 1000, TOP_LINES = 10, TOP_LINES_LIVE = 5 };

struct top {
	struct ctl *ctl;
	const char *pool;	   /* only this one; NULL: all */
	struct client_names paths; /* of the proxies           */
	json_t *before;		   /* their statistics ...     */
	uint64_t before_us;	   /* ... of that time         */
	bool of_fleet;
	struct fleet_usage fleet;
	struct share_cache shares;
};

/* What one picture shows. */
struct top_frame {
	struct fleet_status status;
	struct server_lists pools; /* the worst first: the screen may not have room for all */
	json_t *doc;		   /* the rest */
};

static bool top_shows(const struct top *t, const char *pool)
{
	return t->pool == NULL || strcmp(t->pool, pool) == 0;
}

static json_t *top_ask(const struct top *t, const char *method, struct err_at *why_out)
{
	return proxies_ask(&t->paths, method, t->ctl->timeout_ms, why_out);
}

static void top_set_pools(struct top_frame *f, struct server_lists lists)
{
	array_each (pool, f->status.verdict.pools)
		*array_add(&f->status.arena, &f->pools) =
		    lists.items[*pool - f->status.pools.items];
}

struct top_entry {
	json_t *value;
	double rank;
};

static int top_entry_cmp(const void *a, const void *b)
{
	const struct top_entry *x = a, *y = b;
	return (y->rank > x->rank) - (y->rank < x->rank);
}

/* All proxies' answers to `method`, which are {"METHOD": [...]}, in one list, by the number `rank`,
 * the highest first. */
static json_t *top_list(const struct top *t, const char *method, const char *rank)
{
	struct err_at why;
	const char *path;
	size_t i, count = 0;
	json_t *answer, *e, *out = json_array();
	json_t *answers = top_ask(t, method, &why);
	struct top_entry *all = NULL;
	json_object_foreach (answers, path, answer) {
		json_t *list = json_object_get(answer, method);
		all = xreallocarray(all, count + json_array_size(list) + 1, sizeof(*all));
		json_array_foreach (list, i, e)
			if (top_shows(t, out_string(e, "pool")))
				all[count++] = (struct top_entry){
					e, json_number_value(json_object_get(e, rank))
				};
	}
	if (count > 0) qsort(all, count, sizeof(*all), top_entry_cmp);
	for (i = 0; i < count; i++) json_array_append(out, all[i].value);
	free(all);
	json_decref(answers);
	return out;
}

/* Several proxies may have the same hot key: the highest share counts. */
static json_t *top_hot(const struct top *t)
{
	size_t i, k;
	const json_t *e, *before;
	json_t *all = top_list(t, "hot", "percent"), *out = json_array();
	json_array_foreach (all, i, e) {
		bool known = false;
		json_array_foreach (out, k, before)
			known |= strcmp(out_string(before, "key"), out_string(e, "key")) == 0 &&
				 strcmp(out_string(before, "pool"), out_string(e, "pool")) == 0;
		if (!known) json_array_append(out, json_array_get(all, i));
	}
	json_decref(all);
	return out;
}

static void top_add_usage(json_t *doc, const json_t *usage)
{
	static const char *const lists[] = { "large", "clients", "users", "commands" };
	for (size_t i = 0; i < sizeof(lists) / sizeof(lists[0]); i++)
		json_object_set(doc, lists[i], json_object_get(usage, lists[i]));
}

/* What has happened since the last call. CTL_AWAY: no proxy answers, which is said. */
static enum ctl_exit top_read(struct top *t, struct top_frame *out)
{
	struct err_at why = { 0 };
	json_t *now = top_ask(t, "stats.show", &why);
	uint64_t now_us = clock_now_us();
	if (t->paths.count == 0) ctl_say("%s: there is no proxy", t->ctl->run_dir);
	else if (json_object_size(now) == 0) ctl_say("%s: %s", why.where, why.why);
	else {
		json_t *traffic = traffic_between(t->before, now, now_us - t->before_us);
		const struct local_question q = { &t->paths, t->pool, traffic, t->ctl->timeout_ms,
						  NULL };
		json_t *usage =
		    local_usage_read(&(struct usage_question){ &t->paths, t->pool, USAGE_KEYS_ALL,
							       t->ctl->timeout_ms },
				     &why);
		top_set_pools(out, local_report(&q, &out->status));
		out->doc =
		    json_pack("{s:I, s:i, s:o, s:o}", "time", (json_int_t)(clock_wall_us() / 1000),
			      "proxies", (int)json_object_size(now), "hot", top_hot(t), "slow",
			      top_list(t, "slow", "at_ms"));
		top_add_usage(out->doc, usage);
		json_decref(usage);
		json_decref(traffic);
	}
	json_decref(t->before);
	t->before = now;
	t->before_us = now_us;
	return out->doc != NULL ? CTL_OK : CTL_AWAY;
}

/* --- what the fleet says ------------------------------------------------------------------- */

static enum ctl_exit fleet_read(struct top *t, struct top_frame *out)
{
	json_t *told = NULL;
	struct pool_views views = { 0 };
	enum ctl_exit e = fleet_query(t->ctl, &t->fleet, &told);
	const json_t *traffic = json_object_get(told, "traffic"),
		     *usage = json_object_get(told, "usage");
	if (e == CTL_OK) e = views_read(t->ctl, t->pool, REPORT_PARTS, &views);
	if (e == CTL_OK)
		e = ctl_exit_of(tree_status_of(t->ctl->client, &views, &out->status), "agents");
	if (e == CTL_OK) {
		top_set_pools(out, tree_status_servers(&out->status, &views, traffic, &t->shares));
		out->doc = json_pack(
		    "{s:I, s:i, s:O, s:O, s:O}", "time", (json_int_t)(clock_wall_us() / 1000),
		    "proxies", (int)json_array_size(json_object_get(usage, "proxies")), "hosts",
		    json_object_get(told, "hosts"), "hot", json_object_get(usage, "hot"), "slow",
		    json_object_get(usage, "slow"));
		top_add_usage(out->doc, usage);
	}
	views_fini(&views);
	json_decref(told);
	return e;
}

/* --- the picture --------------------------------------------------------------------------- */

/* Lines that do not fit are not drawn, or the terminal would scroll. */
struct picture {
	unsigned columns, rows; /* rows 0: any number */
	unsigned drawn;
	bool live;
};

static struct picture picture_begin(bool live)
{
	struct winsize size = { 0 };
	struct picture p = { .columns = 80, .live = live };
	if (out_is_terminal() && ioctl(1, TIOCGWINSZ, &size) == 0 && size.ws_col > 0) {
		p.columns = size.ws_col;
		p.rows = live ? size.ws_row : 0;
	}
	if (live) fputs("\033[H", stdout);
	return p;
}

static void picture_end(const struct picture *p)
{
	if (p->live) fputs("\033[J", stdout);
	fflush(stdout);
}

static void draw(struct picture *p, enum verdict_color color, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

static void draw(struct picture *p, enum verdict_color color, const char *format, ...)
{
	char *text = NULL;
	unsigned width = 0;
	va_list ap;
	if (p->rows > 0 && ++p->drawn >= p->rows) return;
	va_start(ap, format);
	if (vasprintf(&text, format, ap) < 0) abort();
	va_end(ap);
	for (char *c = text; *c != '\0'; c++) {
		if (((unsigned char)*c & 0xc0) != 0x80 && ++width > p->columns) *c = '\0';
		if (*c == '\0') break;
	}
	out_part(color, "%s", text);
	fputs(p->live ? "\033[K\n" : "\n", stdout);
	free(text);
}

/* "0.35", or "-". */
static const char *ms_text(struct maybe_integer us, char out[16])
{
	if (us.is_known) snprintf(out, 16, "%.2f", (double)us.value / 1000);
	else snprintf(out, 16, "-");
	return out;
}

/* "out 5 min": since when, as far as that is known. */
static const char *state_text(const struct server_status *server, char out[32])
{
	const char *state = server_standing_words[server->state];
	json_int_t since_ms = server->since_ms;
	long long s = ((json_int_t)(clock_wall_us() / 1000) - since_ms) / 1000;
	if (since_ms == 0 || server->state != STANDING_OUT) snprintf(out, 32, "%.20s", state);
	else if (s < 120) snprintf(out, 32, "%.10s %lld s", state, s);
	else if (s < 7200) snprintf(out, 32, "%.10s %lld min", state, s / 60);
	else snprintf(out, 32, "%.10s %lld h", state, s / 3600);
	return out;
}

enum { NAME_WIDTH_MAX = 12, ADDRESS_WIDTH_MAX = 21, SHARD_WIDTH_MAX = 26 };

/* The widths of a pool's table. */
struct layout {
	int name, address;
	bool has_slots; /* in place of addresses, which are the names of a Cluster's shards */
	/* These are left out if the state would have no room. */
	bool has_p99, has_weight, has_bytes;
};

static const char *address_in_use(const struct server_status *s)
{
	return text_or(server_address_in_use(s), s->address);
}

/* A server with a pod is named by its address, which has a column already. The end of a pod's name
 * has its number, so a long name loses its beginning. */
static const char *name_in(int width, const struct server_status *server)
{
	const char *pod = text_or(server->pod, "");
	const size_t n = strlen(pod);
	if (n == 0) return server->server;
	return n > (size_t)width ? pod + n - (size_t)width : pod;
}

static struct layout layout_of(const struct picture *p, const struct server_list *pool)
{
	/* With blanks. The other columns include a state of ten characters. */
	enum { OTHER_COLUMNS = 47, P99_COLUMNS = 7, WEIGHT_COLUMNS = 7, BYTES_COLUMNS = 14 };
	struct layout l = { .name = (int)strlen("SERVER"), .address = (int)strlen("ADDRESS") };
	int pod = 0;
	array_each (s, pool->servers) {
		l.has_slots = s->has_slots;
		const int name =
		    (int)strnlen(s->server, l.has_slots ? SHARD_WIDTH_MAX : NAME_WIDTH_MAX);
		const int address =
		    l.has_slots ? 0 : (int)strnlen(address_in_use(s), ADDRESS_WIDTH_MAX);
		if (name > l.name) l.name = name;
		if (address > l.address) l.address = address;
		if (s->pod != NULL && (int)strlen(s->pod) > pod) pod = (int)strlen(s->pod);
	}
	const int pod_room = (int)p->columns - l.address - OTHER_COLUMNS;
	if (pod > pod_room) pod = pod_room;
	if (pod > l.name) l.name = pod;
	const int room = (int)p->columns - l.name - l.address - OTHER_COLUMNS;
	l.has_p99 = room >= P99_COLUMNS;
	l.has_weight = room >= P99_COLUMNS + WEIGHT_COLUMNS;
	l.has_bytes = room >= P99_COLUMNS + WEIGHT_COLUMNS + BYTES_COLUMNS;
	return l;
}

static struct figure_words bytes_text(struct maybe_integer bytes)
{
	return figure_bytes((double)bytes.value);
}

static void draw_server(struct picture *p, const struct layout *l, const struct server_status *s)
{
	static const struct server_traffic none = { 0 };
	const struct server_traffic *traffic = s->traffic != NULL ? s->traffic : &none;
	const struct traffic_rates *r = &traffic->rates;
	char ms[16], percent[16] = "-", state[32], weight[24] = "";
	char p99[24] = "", bytes[24] = "", slots[24];
	snprintf(slots, sizeof(slots), "%lld", (long long)s->slots);
	if (l->has_p99) snprintf(p99, sizeof(p99), " %6s", ms_text(r->recent_p99_us, ms));
	if (l->has_bytes)
		snprintf(bytes, sizeof(bytes), " %6.6s %6.6s",
			 bytes_text(r->request_bytes_per_s).text,
			 bytes_text(r->response_bytes_per_s).text);
	if (s->share_percent.is_known)
		snprintf(percent, sizeof(percent), "%.1f", s->share_percent.value);
	if (l->has_weight) snprintf(weight, sizeof(weight), " %6lld", (long long)s->weight);
	draw(p, s->state == STANDING_UP ? COLOR_NONE : COLOR_RED,
	     "%-*.*s %-*.*s%s %6s %7lld %6lld %6s%s%s %5lld %s", l->name, l->name,
	     name_in(l->name, s), l->address, l->address, l->has_slots ? slots : address_in_use(s),
	     weight, percent, (long long)r->requests_per_s.value, (long long)r->errors_per_s.value,
	     ms_text(r->latency_us, ms), p99, bytes, (long long)traffic->connections.value,
	     state_text(s, state));
}

/* A long text goes on in the next line, as it may end in a command. */
static void draw_wrapped(struct picture *p, enum verdict_color color, const char *word,
			 const char *text)
{
	enum { INDENT = 10, ROOM_MIN = 20 };
	const size_t room = p->columns > INDENT + ROOM_MIN ? p->columns - INDENT : ROOM_MIN;
	for (; *text != '\0'; word = "") {
		size_t n = strlen(text);
		const char *blank = n > room ? memrchr(text, ' ', room + 1) : NULL;
		if (blank != NULL) n = (size_t)(blank - text);
		draw(p, color, "%-*s%.*s", INDENT, word, (int)n, text);
		text += n + (blank != NULL);
	}
}

enum { LINES_MAX = 8 }; /* of a pool's verdict */

/* The first line of a pool that is OK only counts its servers, so it is left out. */
static size_t verdict_rows(const struct status_verdict *v)
{
	const size_t count = v->lines.count - (v->word == WORD_OK);
	return count < LINES_MAX ? count : LINES_MAX;
}

static void draw_verdict(struct picture *p, const struct status_verdict *v)
{
	const bool is_ok = v->word == WORD_OK;
	for (size_t i = 0; i < verdict_rows(v); i++)
		draw_wrapped(p, is_ok ? COLOR_YELLOW : verdict_word_color(v->word),
			     i == 0 && !is_ok ? verdict_word_text(v->word) : "",
			     v->lines.items[i + is_ok]);
}

static void draw_local_cache(struct picture *p, const struct local_cache_traffic *cache)
{
	char hits[32] = "no reads";
	if (cache == NULL) return;
	if (cache->hit_percent.is_known)
		snprintf(hits, sizeof(hits), "%lld %% hits", (long long)cache->hit_percent.value);
	draw(p, COLOR_NONE, "local cache: %s, saves %.0f reads/s and %s/s, uses %s of %s", hits,
	     cache->hits_per_s, figure_bytes(cache->saved_bytes_per_s).text,
	     figure_bytes(cache->bytes).text, figure_bytes(cache->limit_bytes).text);
}

static void draw_cluster(struct picture *p, const struct cluster_report *cluster)
{
	struct arena a = { 0 };
	if (cluster != NULL) draw(p, COLOR_NONE, "%s", cluster_summary(&a, cluster));
	arena_fini(&a);
}

static void draw_pool(struct picture *p, const struct server_list *pool)
{
	const struct pool_traffic *t = &pool->traffic;
	char ms[16], p99[16], found[32] = "no reads";
	if (t->hit_percent.is_known)
		snprintf(found, sizeof(found), "%lld %% hits", (long long)t->hit_percent.value);
	draw(p, COLOR_NONE, "%s", "");
	draw(p, COLOR_NONE, "%.20s: %lld requests/s, %s, %s ms, %lld errors/s, %lld client%s",
	     pool->pool, (long long)t->rates.requests_per_s.value, found,
	     ms_text(t->rates.latency_us, ms), (long long)t->rates.errors_per_s.value,
	     (long long)t->clients.value, t->clients.value == 1 ? "" : "s");
	draw(p, COLOR_NONE, "%s/s in, %s/s out; in the last minute P50 %s ms, P99 %s ms",
	     bytes_text(t->rates.request_bytes_per_s).text,
	     bytes_text(t->rates.response_bytes_per_s).text, ms_text(t->rates.recent_p50_us, ms),
	     ms_text(t->rates.recent_p99_us, p99));
	draw_local_cache(p, t->local_cache);
	draw_cluster(p, pool->status->cluster);
	draw_verdict(p, &pool->status->verdict);
	const struct layout l = layout_of(p, pool);
	draw(p, COLOR_NONE, "%-*s %-*s%s %6s %7s %6s %6s%s%s %5s %s", l.name, "SERVER", l.address,
	     l.has_slots ? "SLOTS" : "ADDRESS", l.has_weight ? " WEIGHT" : "", "KEYS %", "REQ/S",
	     "ERR/S", "MS", l.has_p99 ? "    P99" : "", l.has_bytes ? "   IN/S  OUT/S" : "",
	     "CONNS", "STATE");
	array_each (s, pool->servers) draw_server(p, &l, s);
}

static const char *member_ms(const json_t *e, const char *key, char out[16])
{
	const json_t *us = json_object_get(e, key);
	return ms_text((struct maybe_integer){ json_is_integer(us), json_integer_value(us) }, out);
}

/* "POOL SERVER", or only the pool. */
static const char *place_text(const json_t *e, char out[64])
{
	snprintf(out, 64, "%.30s %.30s", out_string(e, "pool"), out_string(e, "server"));
	return out;
}

/* "web1: " or "web1+2: " for an entry of the fleet; else "". */
static const char *host_text(const json_t *e, char out[64])
{
	const json_t *hosts = json_object_get(e, "hosts");
	const char *first = json_string_value(json_array_get(hosts, 0));
	if (first == NULL) out[0] = '\0';
	else if (json_array_size(hosts) == 1) snprintf(out, 64, "%.30s: ", first);
	else snprintf(out, 64, "%.30s+%zu: ", first, json_array_size(hosts) - 1);
	return out;
}

static const char *more_keys_text(const json_t *e, char out[40])
{
	const json_int_t keys = out_integer(e, "keys");
	out[0] = '\0';
	if (keys > 1) snprintf(out, 40, " and %lld more keys", (long long)keys - 1);
	return out;
}

static void draw_hot(struct picture *p, const json_t *e)
{
	char place[64], host[64];
	draw(p, COLOR_NONE, "%-16.16s %6.1f  %s%s", place_text(e, place), figure_of(e, "percent"),
	     host_text(e, host), out_string(e, "key"));
}

static void draw_large(struct picture *p, const json_t *e)
{
	char place[64], host[64], more[40];
	draw(p, COLOR_NONE, "%-16.16s %6s  %s%s: %s %s%s", place_text(e, place),
	     figure_bytes(figure_of(e, "bytes")).text, host_text(e, host), out_string(e, "client"),
	     out_string(e, "command"), out_string(e, "key"), more_keys_text(e, more));
}

static void draw_client(struct picture *p, const json_t *e)
{
	char host[64];
	draw(p, COLOR_NONE, "%-16.16s %6.1f %8s  %s%s", out_string(e, "pool"),
	     figure_of(e, "percent"), figure_rate(figure_of(e, "per_s")).text, host_text(e, host),
	     out_string(e, "client"));
}

static void draw_user(struct picture *p, const json_t *e)
{
	draw(p, COLOR_NONE, "%-16.16s %8s %7s %6s %6s %8s  %s", out_string(e, "pool"),
	     figure_rate(figure_of(e, "per_s")).text,
	     figure_rate(figure_of(e, "errors_per_s")).text,
	     figure_bytes(figure_of(e, "request_bytes_per_s")).text,
	     figure_bytes(figure_of(e, "response_bytes_per_s")).text,
	     figure_rate(figure_of(e, "delays_per_s")).text, out_string(e, "user"));
}

static void draw_command(struct picture *p, const json_t *e)
{
	char mean[16];
	draw(p, COLOR_NONE, "%-16.16s %8s %8s %8.1f  %s", out_string(e, "pool"),
	     figure_rate(figure_of(e, "per_s")).text, member_ms(e, "mean_us", mean),
	     figure_of(e, "time_us_per_s") / 1000, out_string(e, "command"));
}

static void draw_slow(struct picture *p, const json_t *e)
{
	char at[32], took[16], server[16], place[64], host[64], more[40];
	out_time((uint64_t)out_integer(e, "at_ms"), at);
	draw(p, COLOR_NONE, "%-8s %8s %8s  %-16.16s %s%s %s%s%s%s", strlen(at) > 11 ? at + 11 : at,
	     member_ms(e, "took_us", took), member_ms(e, "server_us", server), place_text(e, place),
	     host_text(e, host), out_string(e, "command"), out_string(e, "key"),
	     more_keys_text(e, more), *out_string(e, "error") != '\0' ? ": " : "",
	     out_string(e, "error"));
}

/* The tables below the pools. */
static const struct top_table {
	const char *list, *heading;
	void (*draw_row)(struct picture *p, const json_t *e);
} tables[] = {
	{ "hot", "POOL, SERVER          %  HOT KEY", draw_hot },
	{ "large", "POOL, SERVER       SIZE  CLIENT: LARGE REQUEST OR REPLY", draw_large },
	{ "clients", "POOL                  %    REQ/S  BUSY CLIENT", draw_client },
	{ "users", "POOL                REQ/S   ERR/S   IN/S  OUT/S DELAYS/S  USER", draw_user },
	{ "commands", "POOL              CALLS/S  MEAN MS     MS/S  COMMAND", draw_command },
	{ "slow", "TIME           MS SERVER'S  POOL, SERVER     SLOW REQUEST", draw_slow },
};
enum { TABLES = sizeof(tables) / sizeof(tables[0]) };

/* On a short screen no blank line parts the tables. */
static bool has_gaps(size_t most)
{
	return most >= TOP_LINES_LIVE;
}

static void draw_table(struct picture *p, const struct top_table *table, const json_t *doc,
		       size_t most)
{
	const json_t *list = json_object_get(doc, table->list);
	if (json_array_size(list) == 0) return;
	if (has_gaps(most)) draw(p, COLOR_NONE, "%s", "");
	draw(p, COLOR_NONE, "%s", table->heading);
	for (size_t i = 0; i < json_array_size(list) && i < most; i++)
		table->draw_row(p, json_array_get(list, i));
}

static bool shows_hidden_key(const json_t *doc, size_t most)
{
	for (size_t i = 0; i < TABLES; i++) {
		const json_t *list = json_object_get(doc, tables[i].list);
		for (size_t row = 0; row < json_array_size(list) && row < most; row++)
			if (json_is_true(json_object_get(json_array_get(list, row), "is_hidden")))
				return true;
	}
	return false;
}

static unsigned rows_below(const json_t *doc, size_t most)
{
	unsigned rows = shows_hidden_key(doc, most);
	for (size_t i = 0; i < TABLES; i++) {
		const size_t n = json_array_size(json_object_get(doc, tables[i].list));
		if (n > 0) rows += 1 + has_gaps(most) + (unsigned)(n < most ? n : most);
	}
	return rows;
}

static void draw_title(struct picture *p, const json_t *doc)
{
	const json_t *hosts = json_object_get(doc, "hosts");
	json_t *scope = hosts != NULL ? fleet_usage_scope(hosts) : json_string("this host");
	const json_int_t proxies = out_integer(doc, "proxies");
	char now[32];
	out_time((uint64_t)out_integer(doc, "time"), now);
	draw(p, COLOR_NONE, "%s  %lld %s on %s%s", now, (long long)proxies,
	     proxies == 1 ? "proxy" : "proxies", json_string_value(scope),
	     p->live ? "  (q ends)" : "");
	json_decref(scope);
}

/* The tables come last, but many servers must not push them off the screen. They get up to half of
 * it, or what the pools leave. */
static void top_draw(const struct top_frame *f, bool live)
{
	enum { POOL_ROWS = 4 }; /* beside those of its servers */
	struct picture p = picture_begin(live);
	const json_t *doc = f->doc;
	const unsigned rows = p.rows;
	size_t i, most = live ? TOP_LINES_LIVE : TOP_LINES, above = 2;
	array_each (pool, f->pools)
		above += POOL_ROWS + pool->servers.count + (pool->traffic.local_cache != NULL) +
			 (pool->status->cluster != NULL) + verdict_rows(&pool->status->verdict);
	if (above > rows / 2) above = rows / 2;
	while (rows > 0 && most > 1 && above + rows_below(doc, most) > rows) most--;
	const unsigned below = rows_below(doc, most);
	draw_title(&p, doc);
	if (rows > below + POOL_ROWS + 2) p.rows = rows - below;
	array_each (pool, f->pools) draw_pool(&p, pool);
	if (p.rows > 0 && p.drawn >= p.rows) p.drawn = p.rows - 1;
	p.rows = rows;
	for (i = 0; i < TABLES; i++) draw_table(&p, &tables[i], doc, most);
	if (shows_hidden_key(doc, most))
		draw(&p, COLOR_NONE,
		     "to see a hidden key's name, run `twinringctl top` on its host");
	picture_end(&p);
}

/* --- top: the command ------------------------------------------------------------------------ */

static enum ctl_exit top_show(struct top *t, bool live, bool once)
{
	struct top_frame f = { 0 };
	enum ctl_exit e = t->of_fleet ? fleet_read(t, &f) : top_read(t, &f);
	if (e == CTL_OK && t->pool != NULL && f.pools.count == 0) {
		ctl_say("no proxy here has a pool '%s'", t->pool);
		e = CTL_REFUSED;
	}
	if (e == CTL_OK && t->ctl->json) {
		json_object_set_new(f.doc, "pools", server_lists_json(f.pools));
		(once ? out_json : out_json_line)(json_incref(f.doc));
	} else if (e == CTL_OK) {
		top_draw(&f, live);
	}
	json_decref(f.doc);
	fleet_status_fini(&f.status);
	return e;
}

static enum ctl_exit top_run(struct ctl *c, const struct args *a)
{
	struct top t = { .ctl = c, .pool = a->count > 0 ? a->operands[0] : NULL };
	struct err_at why = { 0 };
	const char *socket = args_option(a, "socket");
	bool once = args_option(a, "once") != NULL || (!c->json && !out_is_terminal());
	bool live = !once && !c->json;
	enum ctl_exit e = CTL_OK;
	t.fleet = (struct fleet_usage){ .host = args_option(a, "host"), .pool = t.pool };
	t.of_fleet = args_option(a, "fleet") != NULL || t.fleet.host != NULL;
	if (t.of_fleet && socket != NULL) {
		ctl_say("--fleet and --host ask agents, and --socket asks a proxy: give only one");
		return CTL_USAGE;
	}
	follow_begin();
	if (!t.of_fleet) fleet_query_paths(c, socket, &t.paths);
	t.before = top_ask(&t, "stats.show", &why);
	t.before_us = clock_now_us();
	if (!t.of_fleet && json_object_size(t.before) == 0)
		e = top_show(&t, false, true); /* says why */
	else if (live) fputs("\033[2J", stdout);
	struct keyboard keys = { .fd = -1 };
	if (live && e == CTL_OK) keyboard_open(&keys);
	/* A signal may come while it draws, or while it waits. */
	while (e == CTL_OK && !follow_is_stopped() && keyboard_wait(&keys, TOP_MS) &&
	       !follow_is_stopped()) {
		e = top_show(&t, live, once);
		if (once) break;
	}
	keyboard_close(&keys);
	fleet_usage_end(&t.fleet, c->client);
	share_cache_fini(&t.shares);
	json_decref(t.before);
	client_names_fini(&t.paths);
	return e;
}

static const struct ctl_option top_options[] = {
	{ "fleet", 0, NULL, "add up the hosts of the fleet, at most 100; needs a source" },
	{ "host", 0, "AGENT", "show this host of the fleet; needs a source" },
	{ "once", '1', NULL, "measure for one second, print once and exit" },
	{ "socket", 0, "PATH", "ask only the proxy with this control socket" },
	{ NULL, 0, NULL, NULL },
};

const struct ctl_command cmd_top = {
	.name = "top",
	.operands = "[POOL]",
	.help = "show requests, servers, keys, clients and commands, refreshed every second",
	.more =
	    "Asks the proxies of this host (--run-dir), or one (--socket). That needs no "
	    "source, so\n"
	    "it also works for a proxy with a configuration file of its own. For pools and "
	    "servers,\n"
	    "rates and MS cover the last second. P50, P99 and the other tables cover the last "
	    "minute.\n"
	    "ERR/S: failed requests, excluding client errors. For a server, this includes "
	    "requests\n"
	    "that the gutter then served.\n"
	    "IN/S, OUT/S: bytes of requests and replies, also per server on a wide terminal.\n"
	    "local cache: reads answered from the proxies' own cache, and the cache's memory.\n"
	    "HOT KEY, BUSY CLIENT: the sampled share of the pool's keys or requests.\n"
	    "USER: ERR/S includes the user's own mistakes. DELAYS/S: waits for the user's rate.\n"
	    "COMMAND: MS/S is the total time of the command's calls, in ms per second.\n"
	    "SLOW REQUEST: a request that took at least the proxy's slow_ms. SERVER'S is the "
	    "part\n"
	    "of that time after the request was sent to the server.\n"
	    "--json prints one object per line. Press q to quit.\n",
	.most = 1,
	.first = OPERAND_POOL,
	.options = top_options,
	.run = top_run,
};
