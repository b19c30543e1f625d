/* mc_keys.c - the steps that move or delete one memcached key. */
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "agent/move/keys/key_errors.h"
#include "agent/move/keys/mc_binary.h"
#include "agent/move/keys/mc_list.h"
#include "agent/move/keys/pass.h"
#include "common/base/clock.h"
#include "common/base/memory.h"
#include "common/proto/memcached/codec_mc.h"
#include "common/proto/memcached/codec_mc_edit.h"

/* A key is promoted as a proxy does it: take a lease at the target (`mg N`), which only the first
 * who asks for a missing key gets; read the source; store under the lease's cas, so that nothing is
 * overwritten that others have written or deleted meanwhile. A key is deleted under the cas that
 * was listed, if the server has cas. */

enum {
	MC_FLAGS_BYTES = 100,
	MC_TRIES = 8, /* a second apart: longer than a lease lasts */
};

/* A meta command about one key. */
struct mc_key_request {
	struct server_conn *to;
	const char *verb;
	struct slice body; /* with its CRLF */
	bool base64;	   /* name the key in base64 even if it is text */
	server_answer_fn fn;
};

/* Send "VERB KEY", then what `format` says, and the body. */
__attribute__((format(printf, 3, 4))) static void
key_ask(struct mover_key *k, struct mc_key_request r, const char *format, ...)
{
	const struct slice key = mover_key_slice(k);
	const bool base64 = r.base64 || !mc_key_is_text(key);
	char flags[MC_FLAGS_BYTES];
	va_list args;
	va_start(args, format);
	vsnprintf(flags, sizeof(flags), format, args);
	va_end(args);
	struct scratch request = { 0 };
	scratch_printf(&request, "%s ", r.verb);
	if (base64) mc_put_base64(key, &request);
	else scratch_puts(&request, key);
	scratch_printf(&request, "%s%s\r\n", flags, base64 ? " b" : "");
	scratch_puts(&request, r.body);
	server_conn_ask(r.to, SERVER_META, scratch_slice(&request), r.fn, k);
	scratch_fini(&request);
}

/* Delete the key if it still has k->cas; without a cas, in any case. */
static void key_delete(struct mover_key *k, struct server_conn *c, server_answer_fn fn)
{
	const struct mc_key_request r = { c, "md", .fn = fn };
	if (k->cas) key_ask(k, r, " C%llu", (unsigned long long)k->cas);
	else key_ask(k, r, "%s", "");
}

/* After EX to key_delete(). memcached 1.6.10 to 1.6.12 answer EX to every `md` with a cas. A value
 * that has expired already, stored under the same cas, has the same effect on all versions. */
static void key_expire(struct mover_key *k, struct server_conn *c, server_answer_fn fn)
{
	key_ask(k, (struct mc_key_request){ c, "ms", SLICE("\r\n"), .fn = fn }, " 0 T-1 C%llu",
		(unsigned long long)k->cas);
}

/* "HD", "EN" ... */
static bool says(const struct server_answer *a, const char *word)
{
	return a->bytes.n >= 4 && !memcmp(a->bytes.p, word, 2) &&
	       (a->bytes.p[2] == ' ' || a->bytes.p[2] == '\r');
}

/* The flags on the first line: behind the word, or with VA behind the size. */
static struct slice flags_of(const struct server_answer *a)
{
	const char *end = memchr(a->bytes.p, '\r', a->bytes.n);
	const char *p = a->bytes.p + 2;
	if (!end || p > end) return (struct slice){ 0 };
	if (a->bytes.p[0] == 'V') p = mc_span(p + 1, end);
	return (struct slice){ p, (size_t)(end - p) };
}

/* The target would answer the same again, and a cache may lose a key: do not try again. */
static void key_give_up(struct mover_key *k, const char *doing, const struct server_answer *a)
{
	mover_key_error(k, k->dst, doing, a->bytes);
	k->src->m->tally.refused++;
	mover_key_end(k);
}

static bool mc_flag(struct slice flags, char flag, struct slice *value_out)
{
	const char *p = flags.p, *end = flags.p + flags.n;
	while (p < end) {
		const char *word = p;
		p = mc_span(p, end);
		if (p > word && *word == flag) {
			*value_out = (struct slice){ word + 1, (size_t)(p - word - 1) };
			return true;
		}
		if (p == word) p++;
	}
	return false;
}

/* --- deleting ------------------------------------------------------------------------------ */

static void on_gone(void *ctx, const struct server_answer *a)
{
	struct mover_key *k = ctx;
	if (!mover_key_goes_on(k, k->src, a, "deleting")) return;
	if (says(a, "HD")) k->src->m->tally.deleted++;
	else if (!says(a, "NF") && !says(a, "EX")) {
		mover_key_failed(k, k->src, "deleting", a->bytes);
		return;
	}
	mover_key_end(k);
}

static void on_deleted(void *ctx, const struct server_answer *a)
{
	struct mover_key *k = ctx;
	if (says(a, "EX") && mover_awake(k->src->m)) key_expire(k, k->src->node->conn, on_gone);
	else on_gone(k, a);
}

/* --- promoting ----------------------------------------------------------------------------- */

static void on_returned(void *ctx, const struct server_answer *a)
{
	struct mover_key *k = ctx;
	if (mover_key_goes_on(k, k->dst, a, "deleting a lease")) mover_key_end(k);
}

static void on_lease_deleted(void *ctx, const struct server_answer *a)
{
	struct mover_key *k = ctx;
	if (says(a, "EX") && mover_awake(k->src->m)) key_expire(k, k->dst->node->sink, on_returned);
	else on_returned(k, a);
}

/* Give the lease back unused, so that others need not wait until it ends. */
static void lease_return(struct mover_key *k)
{
	if (server_conn_up(k->dst->node->sink)) key_delete(k, k->dst->node->sink, on_lease_deleted);
	else mover_key_end(k);
}

static void on_stored(void *ctx, const struct server_answer *a)
{
	struct mover_key *k = ctx;
	if (!mover_key_goes_on(k, k->dst, a, "ms")) return;
	/* EX, NF: a client has written or deleted the key meanwhile */
	if (says(a, "HD")) k->src->m->tally.moved++;
	else if (!says(a, "EX") && !says(a, "NF") && !says(a, "NS")) {
		mover_key_error(k, k->dst, "ms", a->bytes);
		k->src->m->tally.refused++;
		lease_return(k);
		return;
	}
	mover_key_end(k);
}

/* " T100", " T1795258384", or nothing for what never expires. False: it has expired. */
static bool ttl_text(struct slice ttl, char out[32])
{
	long long left = atoll(ttl.p); /* ends at a blank or at the line's end */
	out[0] = '\0';
	if (left == -1) return true;
	if (left <= 0) return false;
	snprintf(out, 32, " T%d", mc_exptime_of((uint64_t)left, clock_wall_us() / 1000000));
	return true;
}

static void store(struct mover_key *k, const struct server_answer *a)
{
	struct slice flags = flags_of(a), client = SLICE("0"), ttl = SLICE("-1"), ignored;
	size_t bytes = strtoull(a->bytes.p + 3, NULL, 10);
	char expires[32];
	mc_flag(flags, 'f', &client);
	mc_flag(flags, 't', &ttl);
	/* A client's lease at the source, or a stale value: treat both as absent. */
	bool absent = mc_flag(flags, 'Z', &ignored) || mc_flag(flags, 'W', &ignored) ||
		      mc_flag(flags, 'X', &ignored);
	if (absent || !ttl_text(ttl, expires) || !server_conn_up(k->dst->node->sink)) {
		lease_return(k);
		return;
	}
	struct slice body = { a->bytes.p + a->bytes.n - bytes - 2, bytes + 2 };
	mover_key_hold(k, bytes);
	const bool base64 = k->n <= MC_BASE64_KEY_MAX && mc_flag(flags, 'b', &ignored);
	key_ask(k, (struct mc_key_request){ k->dst->node->sink, "ms", body, base64, on_stored },
		" %zu C%llu F%.*s%s", bytes, (unsigned long long)k->cas, (int)client.n, client.p,
		expires);
}

static void on_read(void *ctx, const struct server_answer *a)
{
	struct mover_key *k = ctx;
	if (!mover_key_goes_on(k, k->src, a, "mg")) return;
	if (says(a, "VA")) store(k, a);
	else lease_return(k);
}

/* memcached remembers whether a key came in base64, and returns the key in the same form. Clients
 * encode keys that are not printable ASCII: for these the flag k shows which form the copy needs.
 */
static void source_read(struct mover_key *k)
{
	bool printable = true;
	for (uint32_t i = 0; i < k->n; i++) printable &= k->key[i] > ' ' && k->key[i] < 0x7f;
	const bool asks_form = !printable && mc_key_is_text(mover_key_slice(k));
	key_ask(k, (struct mc_key_request){ k->src->node->conn, "mg", .fn = on_read }, " v f t%s",
		asks_form ? " k" : "");
}

static void on_lease(void *ctx, const struct server_answer *a)
{
	struct mover_key *k = ctx;
	struct slice token, ignored;
	if (!mover_key_goes_on(k, k->dst, a, "mg")) return;
	if (!says(a, "HD")) {
		key_give_up(k, "mg", a);
		return;
	}
	struct slice flags = flags_of(a);
	if (mc_flag(flags, 'W', &ignored) && mc_flag(flags, 'c', &token)) {
		k->cas = strtoull(token.p, NULL, 10);
		/* Without a cas the copy could overwrite what a client writes meanwhile. */
		if (k->cas && server_conn_up(k->src->node->conn)) source_read(k);
		else lease_return(k);
		return;
	}
	/* A proxy is promoting it. If that fails, the lease ends by itself. */
	if (mc_flag(flags, 'Z', &ignored) && k->tries < MC_TRIES) mover_key_again(k);
	else mover_key_end(k);
}

/* --- begin --------------------------------------------------------------------------------- */

static void promote(struct mover_key *k)
{
	if (!mover_key_can_ask(k, k->dst, k->dst->node->sink)) return;
	key_ask(k, (struct mc_key_request){ k->dst->node->sink, "mg", .fn = on_lease }, " t c N%d",
		MOVER_LEASE_S);
}

static void mc_work(struct mover_key *k)
{
	if (mc_key_needs_binary(mover_key_slice(k))) mover_mc_binary_work(k);
	else if (k->src->m->kind == MOVER_MOVE) promote(k);
	else key_delete(k, k->src->node->conn, on_deleted);
}

const struct mover_ops mover_mc_ops = {
	.list = mc_list,
	.work = mc_work,
	.again = mc_again,
};
