#include "proxy/cache/field_ttls.h"

#include "common/base/log.h"
#include "common/proto/redis/codec_resp.h"

/* The commands for the elements of one type. */
struct element_kind {
	const char *plural;
	const char *lists, *tells_ttls, *word;
};

static const struct element_kind element_kinds[TIMED_TYPES] = {
	[TIMED_HASH] = { "hashes", "HKEYS", "HPTTL", "FIELDS" },
	[TIMED_SET] = { "sets", "SMEMBERS", "SPTTL", "MEMBERS" },
};

struct ttl_question {
	struct report_link *link;
	const struct cached_read *read;
	field_ttl_fn *fn; /* NULL after field_ttls_cancel() */
	void *ctx;
	enum timed_type type;
	bool lacks_field;
};

static void finish(struct ttl_question *q, int64_t ttl_ms)
{
	if (q->fn) q->fn(q->ctx, ttl_ms, q->lacks_field);
	free(q);
}

static void warn_if_refused(const struct ttl_question *q, const char *command, struct slice answer)
{
	struct report_link *l = q->link;
	const struct dest *d = l->dest;
	if (l->has_warned_of_ttls[q->type] || !slice_begins(answer, SLICE("-NOPERM"))) return;
	l->has_warned_of_ttls[q->type] = true;
	log_warn("pool %s: local_cache does not cache %s of server %s: the pool's user needs %s",
		 d->pool->spec->name, element_kinds[q->type].plural, d->server->spec->ring_name,
		 command);
}

static void on_ttls(void *ctx, const struct server_answer *a)
{
	struct ttl_question *q = ctx;
	struct resp_cursor ttls;
	const bool is_unknown = slice_begins(a->bytes, SLICE("-ERR unknown command"));
	int64_t least_ms = resp_enter(a->bytes, &ttls) || is_unknown ? -1 : 0, ms = 0;
	q->link->lacks_ttls[q->type] |= is_unknown;
	warn_if_refused(q, element_kinds[q->type].tells_ttls, a->bytes);
	while (ttls.left > 0) {
		if (!resp_integer(resp_next(&ttls), &ms)) ms = 0;
		q->lacks_field |= ms < -1;
		if (ms >= 0 && (least_ms < 0 || ms < least_ms)) least_ms = ms;
	}
	finish(q, least_ms);
}

/* `fields` has the names of the fields or members as RESP bulk strings. */
static void ask_ttls(struct ttl_question *q, struct slice fields)
{
	struct scratch request = { 0 }, digits = { 0 };
	uint64_t count = 0;
	for (struct slice rest = fields; resp_next_value(&rest).n > 0;) count++;
	scratch_put_u64(&digits, count);
	resp_put_head(&request, '*', 4 + count);
	resp_put_bulk(&request, slice_of(element_kinds[q->type].tells_ttls));
	resp_put_bulk(&request, q->read->key);
	resp_put_bulk(&request, slice_of(element_kinds[q->type].word));
	resp_put_bulk(&request, scratch_slice(&digits));
	scratch_puts(&request, fields);
	server_conn_ask(q->link->conn, SERVER_RESP, scratch_slice(&request), on_ttls, q);
	scratch_fini(&request);
	scratch_fini(&digits);
}

/* False also if there are no values. */
static bool are_texts(struct slice values)
{
	for (struct slice rest = values; rest.n > 0;)
		if (resp_text(resp_next_value(&rest)).p == NULL) return false;
	return values.n > 0;
}

static void on_fields(void *ctx, const struct server_answer *a)
{
	struct ttl_question *q = ctx;
	const struct slice fields = resp_contents(a->bytes); /* an array, or a set of RESP3 */
	warn_if_refused(q, element_kinds[q->type].lists, a->bytes);
	if (q->fn && are_texts(fields)) ask_ttls(q, fields);
	else finish(q, 0);
}

struct ttl_question *field_ttls_ask(struct report_link *l, const struct cached_read *read,
				    field_ttl_fn *fn, void *ctx)
{
	const enum resp_group group = resp_command_of(read->info)->group;
	const enum timed_type type = group == GROUP_SET ? TIMED_SET : TIMED_HASH;
	/* SCARD counts an expired member until the server deletes it, which sends an invalidation.
	 */
	if ((group != GROUP_HASH && group != GROUP_SET) || read->info->id == RESP_SCARD ||
	    l->lacks_ttls[type])
		return NULL;
	struct ttl_question *q = xmalloc(sizeof(*q));
	*q = (struct ttl_question){ l, read, fn, ctx, type, false };
	if (read->arguments.n > 0) ask_ttls(q, read->arguments);
	else
		server_conn_ask_words(l->conn, on_fields, q,
				      RESP_WORDS(slice_of(element_kinds[type].lists), read->key));
	return q;
}

void field_ttls_cancel(struct ttl_question *q)
{
	q->fn = NULL;
}
