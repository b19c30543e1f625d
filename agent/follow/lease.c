#include "agent/follow/lease.h"

#include <stdio.h>
#include <unistd.h>

#include "agent/follow/identity.h"
#include "agent/follow/pool_list.h"
#include "agent/follow/push.h"
#include "agent/follow/reader.h"
#include "agent/store/ephemeral.h"
#include "common/base/clock.h"

/* A lease promises the proxies that what they run is current.
 *
 * A session that seems to live says nothing of the sort: it may resume after an outage of any
 * length. So a promise rests on a question to the store (sync), asked when our registration was
 * there for all to see, and on the tree as it was read after the answer. It counts from when the
 * question was asked. Whoever does not hear from us for as long can be sure that our proxies have
 * noticed, too.
 *
 * Only the pools in transition are read again for it. For the others nothing depends on it, and the
 * question alone has to do. */

enum { LEASE_PARTS = 4, REGISTER_POLL_MS = 20 };

/* The shortest of all pools in transition; 0: none is, or none has any. */
static uint32_t lease_of_transitions(const struct lease *l)
{
	uint32_t ms = 0;
	for (uint32_t i = 0; i < reader_pool_count(l->host->reader); i++) {
		const struct pool_state *s = &reader_pool(l->host->reader, i)->state;
		if (!s->transition || !s->lease_ms) continue;
		if (!ms || s->lease_ms < ms) ms = s->lease_ms;
	}
	return ms;
}

static bool lease_registered(const struct lease *l)
{
	char path[STORE_PATH_MAX];
	if (!identity_ours(l->host->identity)) return false;
	snprintf(path, sizeof(path), "agents/%.255s", l->host->config->id);
	return keeper_has(l->host->keeper, path);
}

/* Does this agent follow the tree for every pool in transition? The other pools need no lease:
 * there the coordinator always waits for this agent. */
static bool lease_follows(const struct lease *l)
{
	for (uint32_t i = 0; i < reader_pool_count(l->host->reader); i++) {
		const struct reader_pool *p = reader_pool(l->host->reader, i);
		if (p->state.transition && p->problem) return false;
	}
	return true;
}

void lease_renew(struct lease *l)
{
	uint32_t ms = lease_of_transitions(l);
	if (!l->host->connected || !l->synced_us) return;
	if (!ms) {
		if (reader_current(l->host->reader))
			push_lease(l->host->push, LEASE_MS, l->asked_us + LEASE_MS * 1000ull);
		return;
	}
	if (!reader_current(l->host->reader) || reader_began_us(l->host->reader) < l->synced_us ||
	    !lease_follows(l))
		return;
	push_lease(l->host->push, ms, l->asked_us + ms * 1000ull);
}

static void lease_on_synced(void *ctx, enum store_rc rc, const struct store_stat *stat,
			    const char *path)
{
	(void)stat;
	(void)path;
	struct lease *l = ctx;
	l->asking = false;
	l->on_answer(l->ctx);
	if (rc != STORE_OK) return;
	l->asked_us = l->asking_us;
	l->synced_us = clock_now_us();
	if (lease_of_transitions(l)) reader_poke_moving(l->host->reader);
	lease_renew(l);
}

void lease_confirm(struct lease *l)
{
	uint32_t ms = lease_of_transitions(l);
	uint32_t every_ms = l->host->config->confirm_ms;
	if (ms && ms / LEASE_PARTS < every_ms) every_ms = ms / LEASE_PARTS;
	bool registered = lease_registered(l);
	if (!registered && every_ms > REGISTER_POLL_MS) every_ms = REGISTER_POLL_MS;
	io_timer_set(&l->timer, every_ms * 1000ull);
	if (!l->host->connected || l->asking || !registered) return;
	l->asking = true;
	l->asking_us = clock_boot_us(); /* a host may sleep */
	store_sync(l->host->store, lease_on_synced, l);
}

static void lease_on_timer(int fd, short what, void *owner)
{
	(void)fd;
	(void)what;
	lease_confirm(owner);
}

void lease_start(struct lease *l, struct io_loop *loop)
{
	io_timer_init(&l->timer, loop, lease_on_timer, l);
	/* Proxies that have started with us refuse moving keys until their first lease. */
	io_timer_set(&l->timer, REGISTER_POLL_MS * 1000ull);
}

void lease_stop(struct lease *l)
{
	io_timer_stop(&l->timer);
}
