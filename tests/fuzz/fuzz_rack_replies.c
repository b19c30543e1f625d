/* Any bytes as the replies of stores to `twinringctl copies`: never a crash, and each request to
 * Redis is one whole value, whatever was read before.
 *
 * The first byte chooses the protocol and the job. This file takes the place of link.c, and
 * answers the requests of all links from the rest of the input, in their order. */
#include <stdlib.h>
#include <string.h>

#include "agent/ctl/repair/memcached_racks.h"
#include "agent/ctl/repair/redis_racks.h"
#include "common/base/memory.h"
#include "common/proto/redis/codec_resp_reply.h"
#include "common/proto/redis/codec_resp_request.h"
#include "common/proto/redis/resp_value.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n);

enum { OPEN_MAX = 64, KEYS_WANTED = 100, TOLERANCE_MS = 1000 };
enum { JOB_MEMCACHED = 1, JOB_LIST = 2, JOB_IN_PAGES = 4 }; /* bits of the first byte */

static struct slice unread;
static struct open_request {
	enum server_answer_kind kind;
	server_answer_fn fn;
	void *ctx;
} open_requests[OPEN_MAX];
static size_t asked, answered;

void links_fail(struct links *set, const char *format, ...)
{
	(void)format;
	set->why[0] = '!';
}

void link_refused(struct store_link *l, const char *command, struct slice answer)
{
	(void)answer;
	links_fail(l->set, "%s", command);
}

bool link_got(struct store_link *l, const struct server_answer *a)
{
	(void)a;
	return !links_failed(l->set);
}

void link_ask(struct store_link *l, enum server_answer_kind kind, struct slice request,
	      server_answer_fn fn, void *ctx)
{
	if (links_failed(l->set)) return;
	if (kind == SERVER_RESP && resp_value(request.p, request.n).n != request.n) abort();
	if (asked - answered == OPEN_MAX) abort();
	open_requests[asked++ % OPEN_MAX] = (struct open_request){ kind, fn, ctx };
}

void link_ask_dump(struct store_link *l, struct slice request, server_answer_fn fn, void *ctx)
{
	link_ask(l, SERVER_LINES, request, fn, ctx);
}

void link_ask_redis(struct store_link *l, const struct slice *words, size_t count,
		    server_answer_fn fn, void *ctx)
{
	struct scratch request = { 0 };
	resp_put_head(&request, '*', count);
	for (size_t i = 0; i < count; i++) resp_put_bulk(&request, words[i]);
	link_ask(l, SERVER_RESP, scratch_slice(&request), fn, ctx);
	scratch_fini(&request);
}

/* The length of the next answer, as server_conn.h describes it. 0: there is none. */
static size_t answer_length(enum server_answer_kind kind)
{
	uint64_t body = 0;
	if (unread.n == 0) return 0;
	if (kind == SERVER_RESP) return resp_value(unread.p, unread.n).n;
	const char *end = memchr(unread.p, '\n', unread.n);
	/* After BUSY the reader sleeps. */
	if (end == NULL || slice_begins(unread, SLICE("BUSY"))) return 0;
	const struct slice line = { unread.p, (size_t)(end - unread.p) + 1 };
	if (kind == SERVER_LINES || !slice_begins(line, SLICE("VA "))) return line.n;
	if (!slice_number_after(line, "VA ", &body) || body > unread.n) return 0;
	return line.n + body + 2 <= unread.n ? line.n + body + 2 : 0;
}

bool links_wait(struct links *set)
{
	while (!links_failed(set) && answered < asked) {
		const struct open_request q = open_requests[answered % OPEN_MAX];
		const size_t n = answer_length(q.kind);
		if (n == 0) {
			links_fail(set, "the connection broke");
			break;
		}
		/* A copy, so that the sanitizer sees one byte read too many. */
		char *bytes = memcpy(xcalloc(n, 1), unread.p, n);
		struct server_answer a = { .bytes = { bytes, n } };
		a.more = q.kind == SERVER_LINES && (slice_begins(a.bytes, SLICE("key=")) ||
						    slice_begins(a.bytes, SLICE("STAT ")) ||
						    slice_begins(a.bytes, SLICE("OK\r\n")));
		unread = (struct slice){ unread.p + n, unread.n - n };
		if (!a.more) answered++;
		q.fn(q.ctx, &a);
		free(bytes);
	}
	return !links_failed(set);
}

static void on_key(void *ctx, struct slice key)
{
	scratch_puts(ctx, key);
}

static void try_listing(const struct repair_ops *ops, struct rack_node *node)
{
	struct listing listing = { .node = node };
	struct scratch keys = { 0 };
	uint64_t count = 0;
	bool is_good = ops->count(node, &count);
	while (is_good && !listing.is_over)
		is_good = ops->list(&listing, KEYS_WANTED, on_key, &keys);
	listing_fini(&listing);
	scratch_fini(&keys);
}

static void try_repair(const struct repair_ops *ops, struct rack_node *source,
		       struct rack_node *target)
{
	struct rack_state at_source = { 0 }, at_target = { 0 };
	const struct slice key = SLICE("k");
	const struct rack_check checks[] = { { source, key, &at_source },
					     { target, key, &at_target } };
	struct key_repair order = {
		.key = key, .source = source, .at_source = &at_source, .at_target = &at_target
	};
	if (ops->check(source->link->set, checks, 2, CHECK_CONTENTS) &&
	    rack_difference(&at_source, &at_target, TOLERANCE_MS) != DIFFERENCE_NONE)
		ops->copy(target, &order, 1, TOLERANCE_MS);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n)
{
	if (n == 0) return 0;
	const struct repair_ops *ops =
	    (data[0] & JOB_MEMCACHED) != 0 ? &memcached_repair_ops : &redis_repair_ops;
	struct links links = { 0 };
	struct store_link link = { .set = &links };
	struct rack_node source = { .link = &link };
	struct rack_node target = { .link = &link, .refuses_dumps = (data[0] & JOB_IN_PAGES) != 0 };
	unread = (struct slice){ (const char *)data + 1, n - 1 };
	asked = answered = 0;
	if ((data[0] & JOB_LIST) != 0) try_listing(ops, &source);
	else try_repair(ops, &source, &target);
	return 0;
}
