#include "proxy/stats/refusals.h"

#include <string.h>

enum { KINDS = FAULT_MAX - FAULT_FIRST_RULE };

/* --- workers ------------------------------------------------------------------------------- */

/* The first matching row wins. A row matches if the reply starts with `begin` and contains
 * `within`. */
static const struct {
	const char *begin, *within;
	enum fault fault;
} replies[] = {
	/* The error for an unknown command is not a refusal. It needs a row because it quotes the
	 * client's command, and the quoted text could otherwise match a later row. */
	{ "-ERR unknown ", "", FAULT_NONE },
	{ "-CROSSSLOT the keys of this transaction ", "", FAULT_SPREAD_TRANSACTION },
	{ "-CROSSSLOT ", "'keys_together: tag'", FAULT_OTHER_TAGS },
	{ "-CROSSSLOT ", "", FAULT_SPREAD_KEYS },
	{ "-ERR ", ": allow_flush is off for this pool", FAULT_NO_FLUSH },
	{ "-ERR ", ": allow_scripts is off for this pool", FAULT_NO_SCRIPTS },
	{ "-ERR ", ": allow_config is off for this pool", FAULT_NO_CONFIG },
	{ "-ERR ", " keyless_scripts is off for this pool", FAULT_NO_KEYLESS },
	{ "-ERR DB index is out of range; ", "", FAULT_NO_DATABASE },
	{ "-ERR Protocol error: invalid bulk length", "", FAULT_VALUE_MAX },
	{ "-ERR Protocol error: request too large", "", FAULT_REQUEST_MAX },
	{ "-ERR too many clients use WATCH ", "", FAULT_WATCH_MAX },
	{ "CLIENT_ERROR flush_all not allowed", "", FAULT_NO_FLUSH },
	{ "SERVER_ERROR object too large for cache", "", FAULT_VALUE_MAX },
};

static void record_refusal(struct refusals *r, enum fault f)
{
	if (f != FAULT_NONE)
		__atomic_fetch_add(&r->runs[f - FAULT_FIRST_RULE].recorded, 1, __ATOMIC_RELAXED);
}

void refusals_record_reply(struct refusals *r, struct slice reply)
{
	for (size_t i = 0; i < sizeof(replies) / sizeof(replies[0]); i++) {
		if (!slice_begins(reply, slice_of(replies[i].begin)) ||
		    memmem(reply.p, reply.n, replies[i].within, strlen(replies[i].within)) == NULL)
			continue;
		record_refusal(r, replies[i].fault);
		return;
	}
}

void refusals_record_error(struct refusals *r, enum err e)
{
	if (e == ERR_CROSS_SLOT) record_refusal(r, FAULT_SPREAD_KEYS);
	if (e == ERR_REPLY_TOO_LARGE) record_refusal(r, FAULT_REPLY_MAX);
}

/* --- the main thread ----------------------------------------------------------------------- */

void refusals_record_client(struct refusals *r, enum fault f)
{
	record_refusal(r, f);
}

void refusals_check(struct refusals *r, uint64_t now_us, uint64_t wall_ms)
{
	for (struct refusal_run *run = r->runs; run < r->runs + KINDS; run++) {
		const uint64_t recorded = __atomic_exchange_n(&run->recorded, 0, __ATOMIC_RELAXED);
		const bool is_of_clients = FAULT_FIRST_RULE + (run - r->runs) >= FAULT_CLIENT_LIMIT;
		if (now_us - run->last_us > (is_of_clients ? REFUSED_CLIENT_US : REFUSALS_QUIET_US))
			run->requests = run->checks = 0;
		if (recorded == 0) continue;
		if (run->checks++ == 0) run->since_ms = wall_ms;
		run->requests += recorded;
		run->last_us = now_us;
	}
}

void refusals_reset(struct refusals *r)
{
	for (struct refusal_run *run = r->runs; run < r->runs + KINDS; run++) {
		__atomic_store_n(&run->recorded, 0, __ATOMIC_RELAXED);
		run->requests = run->checks = 0;
	}
}

uint64_t refusals_since_ms(const struct refusals *r, enum fault f)
{
	const struct refusal_run *run = &r->runs[f - FAULT_FIRST_RULE];
	if (f >= FAULT_CLIENT_LIMIT && run->requests > 0) return run->since_ms;
	return run->requests >= REFUSALS_LEAST && run->checks >= REFUSALS_CHECKS ? run->since_ms
										 : 0;
}
