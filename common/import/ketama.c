#include "common/import/ketama.h"

#include <stdlib.h>

#include "common/base/memory.h"
#include "common/model/document/lookalike.h"
#include "common/model/pool/topology_check.h"

enum { KETAMA_ADDRESS_MAX = 21 }; /* bytes that libketama keeps of an address */

struct ketama_line {
	struct slice rest; /* the text after this line */
	uint32_t number;   /* from 1 */
	struct slice address, weight, extra;
};

static struct ketama_line first_line(struct slice text)
{
	const struct slice mark = SLICE("\xef\xbb\xbf");
	if (slice_begins(text, mark)) text = (struct slice){ text.p + mark.n, text.n - mark.n };
	return (struct ketama_line){ .rest = text };
}

static bool is_blank(char c)
{
	return c == ' ' || c == '\t' || c == '\r';
}

/* Cut the next word off *line. Returns an empty slice at the end of the line or at a comment. */
static struct slice take_word(struct slice *line)
{
	size_t start = 0, end;
	while (start < line->n && is_blank(line->p[start])) start++;
	for (end = start; end < line->n && !is_blank(line->p[end]) && line->p[end] != '#';) end++;
	const struct slice word = { line->p + start, end - start };
	*line = (struct slice){ line->p + end, line->n - end };
	return word;
}

/* Go to the next line that is neither empty nor a comment. False: there is none. */
static bool next_line(struct ketama_line *l)
{
	while (l->rest.n > 0) {
		const char *end = memchr(l->rest.p, '\n', l->rest.n);
		struct slice line = { l->rest.p, end ? (size_t)(end - l->rest.p) : l->rest.n };
		const size_t used = line.n + (end != NULL);
		l->rest = (struct slice){ l->rest.p + used, l->rest.n - used };
		l->number++;
		l->address = take_word(&line);
		l->weight = take_word(&line);
		l->extra = take_word(&line);
		if (l->address.n > 0) return true;
	}
	return false;
}

static bool is_server(const struct ketama_line *l)
{
	uint64_t number;
	const char *colon = memrchr(l->address.p, ':', l->address.n);
	if (colon == NULL || memchr(l->address.p, '\0', l->address.n) != NULL) return false;
	const struct slice port = { colon + 1, l->address.n - (size_t)(colon + 1 - l->address.p) };
	return slice_number(port, &number) && slice_number(l->weight, &number) && l->extra.n == 0;
}

bool ketama_list_is(struct slice text)
{
	bool has_server = false;
	for (struct ketama_line l = first_line(text); next_line(&l);) {
		if (is_server(&l)) has_server = true;
		else if (l.address.p[0] == '{' || l.address.p[l.address.n - 1] == ':') return false;
	}
	return has_server;
}

/* Add the line's server to `servers`, as "host:port:weight [name]". */
static void put_server(struct node *servers, const struct ketama_line *l, struct report *r)
{
	const struct node at = { .line = l->number, .column = 1 };
	if (!is_server(l)) {
		report_error(r, &at, AT_VALUE, "a line must have host:port, a tab and a weight");
		return;
	}
	char *address = xstrndup(l->address.p, l->address.n);
	/* libketama hashes the address exactly as typed. Our parser would remove brackets around
	 * the host, and zeros in front of the port, which would change the hash. So if the address
	 * has either, use the unchanged address as the server's name, which the ring hashes
	 * instead. */
	const bool needs_name = address[0] == '[' || strrchr(address, ':')[1] == '0';
	char *text = xasprintf("%s:%.*s%s%s", address, (int)l->weight.n, l->weight.p,
			       needs_name ? " " : "", needs_name ? address : "");
	node_put_text(servers, NULL, text, &at);
	if (l->address.n > KETAMA_ADDRESS_MAX)
		report_warning(r, &at, AT_VALUE,
			       "the address is longer than the %d bytes that libketama allows: "
			       "your clients may place keys differently",
			       KETAMA_ADDRESS_MAX);
	free(text);
	free(address);
}

enum err ketama_list_parse(struct slice text, const char *label, const char *pool_name,
			   struct config **config_out, struct config_issues *issues_out)
{
	struct report r = { .label = label };
	struct config *c = config_new_empty();
	struct node *pool = node_new(NULL, NODE_MAP, NULL, NULL);
	node_put_text(pool, "distribution", ring_kind_name(RING_KETAMA_RJ), pool);
	struct node *servers = node_new(pool, NODE_LIST, "servers", NULL);
	for (struct ketama_line l = first_line(text);
	     next_line(&l) && servers->count <= SERVERS_MAX;)
		put_server(servers, &l, &r);
	lookalike_warn(pool, &r);
	topology_reserve(c->topology, 1, pool, &r);
	pool_read_native(&c->topology->pools[0], pool_name, pool, NULL, &r);
	node_free(&pool);

	const enum err e = report_outcome(&r, NULL);
	*issues_out = (struct config_issues){ 0 };
	config_issues_take(issues_out, &r);
	report_fini(&r);
	if (e != ERR_NONE) config_free(&c);
	*config_out = c;
	return e;
}
