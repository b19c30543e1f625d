#include "proxy/process/control/dynomite_pages.h"

#include <string.h>
#include <unistd.h>

#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/import/dynomite/describe.h"
#include "proxy/process/node_state.h"
#include "proxy/process/publish.h"
#include "proxy/stats/dynomite_info.h"

enum { ADOPTION_WAIT_US = 500000, ADOPTION_POLL_US = 200 };

struct visit {
	struct proxy *proxy;
	const struct dynomite_file *file;
	const char *rest; /* the rest of the requested path, after the matching prefix in `rows` */
	const char *host; /* the host name in the HTTP request, or NULL */
	struct http_page *page;
};

static void fail(struct http_page *page, int code, const char *reason, const char *text)
{
	page->code = code;
	page->reason = reason;
	scratch_printf(&page->body, "%s\n", text);
}

static void bad_value(const struct visit *v, const char *text)
{
	fail(v->page, 400, "Bad Request", text);
}

static void not_built(struct http_page *page, const char *text)
{
	fail(page, 501, "Not Implemented", text);
}

static void page_ok(const struct visit *v)
{
	scratch_puts(&v->page->body, SLICE("OK\n"));
}

/* Takes ownership of `doc`. */
static void put_json(const struct visit *v, json_t *doc)
{
	v->page->type = HTTP_JSON;
	json_text_write(doc, JSON_COMPACT, &v->page->body);
	scratch_puts(&v->page->body, SLICE("\n"));
	json_decref(doc);
}

/* --- pages that only report ---------------------------------------------------------------- */

static void page_info(const struct visit *v)
{
	put_json(v, dynomite_info(v->proxy->stats, &v->proxy->process, v->file));
}

static void page_cluster(const struct visit *v)
{
	put_json(v, dynomite_cluster_json(v->file));
}

static void page_token_map(const struct visit *v)
{
	put_json(v, dynomite_token_map_json(v->file, v->host));
}

static void page_consistency(const struct visit *v)
{
	scratch_printf(&v->page->body, "Read Consistency: %s\r\nWrite Consistency: %s\r\n",
		       consistency_name(v->file->read), consistency_name(v->file->write));
}

static void page_state(const struct visit *v)
{
	scratch_printf(&v->page->body, "State: %s\n", node_state_name(v->proxy->node_state));
}

static void page_timeout_factor(const struct visit *v)
{
	scratch_puts(&v->page->body, SLICE("Timeout factor: 1\n"));
}

/* --- pages that change the node ------------------------------------------------------------ */

static void report_change(const struct visit *v, enum err e, const struct err_at *at)
{
	if (e != ERR_NONE) {
		fail(v->page, 503, "Service Unavailable", at->why);
		return;
	}
	const uint64_t until_us = clock_now_us() + ADOPTION_WAIT_US;
	while (!proxy_all_adopted(v->proxy) && clock_now_us() < until_us) usleep(ADOPTION_POLL_US);
	page_ok(v);
}

static void set_state(const struct visit *v)
{
	struct err_at at = { 0 };
	enum dynomite_state state = NODE_NORMAL;
	if (node_state_parse(v->rest, &state))
		report_change(v, proxy_set_node_state(v->proxy, state, &at), &at);
	else bad_value(v, "the state must be standby, writes_only, resuming or normal");
}

static void set_consistency(const struct visit *v)
{
	struct err_at at = { 0 };
	enum consistency read = v->file->read, write = v->file->write;
	const char *slash = strchr(v->rest, '/');
	const bool is_read = slice_begins(slice_of(v->rest), SLICE("read/"));
	const bool is_write = slice_begins(slice_of(v->rest), SLICE("write/"));
	if ((is_read || is_write) && dynomite_level_parse(slash + 1, is_read ? &read : &write))
		report_change(v, proxy_set_consistency(v->proxy, read, write, &at), &at);
	else
		bad_value(v,
			  "the path must end in read/LEVEL or write/LEVEL; the levels are dc_one, "
			  "dc_quorum, dc_safe_quorum and dc_each_safe_quorum");
}

static void set_log_level(const struct visit *v)
{
	uint64_t level = 0;
	if (!slice_number(slice_of(v->rest), &level) || level > LOG_LEVEL_MAX) {
		bad_value(v, "the log level must be from 0 to 11");
		return;
	}
	log_level_set((int)level);
	page_ok(v);
}

static void log_more(const struct visit *v)
{
	log_level_add(1);
	page_ok(v);
}

static void log_less(const struct visit *v)
{
	log_level_add(-1);
	page_ok(v);
}

/* --- the table ----------------------------------------------------------------------------- */

static void page_help(const struct visit *v);

/* The first matching row wins. A path that ends in '/' matches as a prefix. */
static const struct row {
	const char *path;
	void (*make)(const struct visit *v); /* NULL: the page is not supported */
	/* For a supported page, the text that /help prints after the path. For an unsupported page,
	 * the error message. */
	const char *text;
	bool changes;
} rows[] = {
	{ "/info", page_info, "", false },
	{ "/help", page_help, "", false },
	{ "/ping", page_ok, "", false },
	{ "/cluster_describe", page_cluster, "", false },
	{ "/REST/v1/admin/cluster_describe", page_token_map, "", false },
	{ "/setloglevel/", set_log_level, "<0-11>", true },
	{ "/loglevelup", log_more, "", true },
	{ "/logleveldown", log_less, "", true },
	{ "/get_consistency", page_consistency, "", false },
	{ "/set_consistency/", set_consistency,
	  "<read|write>/<dc_one|dc_quorum|dc_safe_quorum|dc_each_safe_quorum>", true },
	{ "/state/get_state", page_state, "", false },
	{ "/state/", set_state, "<standby|writes_only|resuming|normal>", true },
	{ "/get_timeout_factor", page_timeout_factor, "", false },
	/* These two paths ask for settings that this proxy always has, so they just answer OK. */
	{ "/set_timeout_factor/1", page_ok, "", false },
	{ "/read_repairs/disable", page_ok, "", false },
	{ "/set_timeout_factor/", NULL, "change 'timeout' in the file, and send SIGHUP", false },
	{ "/read_repairs/", NULL, "there is no read repair: use 'twinringctl copies repair'",
	  false },
	{ "/peer/", NULL, "each node probes its peers; to take one out, use its /state/standby",
	  false },
	{ "/historeset", NULL, "latencies count from the start; /metrics has their histograms",
	  false },
	{ 0 },
};

static void page_help(const struct visit *v)
{
	for (const struct row *row = rows; row->path != NULL; row++)
		if (row->make != NULL)
			scratch_printf(&v->page->body, "%s%s\n", row->path, row->text);
	scratch_puts(&v->page->body, SLICE("/metrics\n/healthz\n/readyz\n/\n"));
}

static bool fits(const struct row *row, const char *path)
{
	const size_t n = strlen(row->path);
	return strncmp(path, row->path, n) == 0 && (path[n] == '\0' || row->path[n - 1] == '/');
}

bool dynomite_page(void *proxy, const struct http_question *question, struct http_page *page)
{
	struct proxy *p = proxy;
	struct visit v = { p, p->config->dynomite, "", question->host, page };
	const struct row *row = rows;
	if (v.file == NULL) return false;
	while (row->path != NULL && !fits(row, question->path)) row++;
	if (row->path == NULL) {
		fail(page, 404, "Not Found", "there is no such page; these exist:");
		page_help(&v);
	} else if (row->make == NULL) {
		not_built(page, row->text);
	} else if (row->changes && !question->may_change) {
		fail(page, 403, "Forbidden",
		     "this page changes the node, so it accepts only GET, and refuses requests "
		     "that a web site has triggered");
	} else {
		v.rest = question->path + strlen(row->path);
		row->make(&v);
	}
	return true;
}
