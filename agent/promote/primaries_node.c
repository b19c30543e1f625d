#include "agent/promote/primaries_node.h"

#include <stdio.h>

#include "agent/store/chain.h"
#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/base/memory.h"

enum { CONFIRM_POLL_US = 10000, RETRY_US = 300000, PROBLEM_RETRY_US = 2000000 };

enum primaries_node_state {
	PRIMARIES_NODE_CLOSED,
	PRIMARIES_NODE_UNREAD,
	PRIMARIES_NODE_CONFIRMING, /* the node is read; waiting for the leadership check */
	PRIMARIES_NODE_TAKING,
	PRIMARIES_NODE_TAKEN,
};

struct primaries_node {
	struct primaries_node_home home;
	struct primaries_node_events events;
	char *pool;
	char path[STORE_PATH_MAX];
	enum primaries_node_state state;
	struct primaries written, sent, next;
	/* the JSON text of `sent` while a write is in flight, and otherwise of `written` */
	struct scratch text;
	int32_t version;  /* the node's version; negative if there is no node */
	uint64_t read_us; /* by clock_boot_us() */
	bool has_changes, needs_check;
	bool is_calling; /* a read or write of the node is in flight; only one runs at a time */
	/* the call in flight began before the last reset(), so ignore its result */
	bool is_obsolete;
	char problem[REPORT_WHY_SIZE];
	struct io_timer timer;
};

static void reset(struct primaries_node *l, enum primaries_node_state state)
{
	l->state = state;
	l->is_obsolete = l->is_calling;
	l->has_changes = l->needs_check = false;
	primaries_fini(&l->written);
	primaries_fini(&l->sent);
	primaries_fini(&l->next);
}

static void lose(struct primaries_node *l, const char *why)
{
	const bool was_taken = l->state == PRIMARIES_NODE_TAKEN;
	reset(l, PRIMARIES_NODE_UNREAD);
	io_timer_set(&l->timer, RETRY_US);
	if (!was_taken) return;
	log_notice("%s is read again: %s", l->path, why);
	l->events.on_lost(l->events.ctx);
}

/* Call it first in each callback of the store. Returns false if the result is obsolete. */
static bool end_call(struct primaries_node *l)
{
	const bool is_obsolete = l->is_obsolete;
	l->is_calling = l->is_obsolete = false;
	io_timer_set(&l->timer, 0);
	return !is_obsolete;
}

static void on_put(void *ctx, enum store_rc rc, const struct store_stat *stat, const char *path)
{
	(void)path;
	struct primaries_node *l = ctx;
	if (!end_call(l)) return;
	if (rc != STORE_OK) {
		lose(l, store_rc_text(rc));
		return;
	}
	const bool was_taken = l->state == PRIMARIES_NODE_TAKEN;
	l->state = PRIMARIES_NODE_TAKEN;
	l->version = stat->version;
	primaries_fini(&l->written);
	l->written = l->sent;
	l->sent = (struct primaries){ 0 };
	if (!was_taken) l->events.on_taken(l->events.ctx);
	else if (!l->has_changes) l->events.on_written(l->events.ctx);
}

static void write_next(struct primaries_node *l)
{
	l->next.serial++;
	memcpy(l->next.coordinator, l->home.leadership->token, sizeof(l->next.coordinator));
	primaries_copy(&l->sent, &l->next);
	primaries_print(&l->sent, &l->text);
	l->has_changes = false;
	l->is_calling = true;
	if (l->version < 0)
		store_create(l->home.store, l->path, scratch_slice(&l->text), 0, on_put, l);
	else store_put(l->home.store, l->path, scratch_slice(&l->text), l->version, on_put, l);
}

static void take(struct primaries_node *l)
{
	const uint64_t seen = serial_memory_highest(l->home.serials, l->home.cluster, l->pool);
	if (l->next.serial < seen) {
		log_warn("%s has serial %llu, but serial %llu was seen earlier: no replica is "
			 "promoted until all instances of a server have answered",
			 l->path, (unsigned long long)l->next.serial, (unsigned long long)seen);
		l->next.serial = seen;
		for (uint32_t i = 0; i < l->next.count; i++)
			l->next.records[i].is_unverified = true;
	}
	l->state = PRIMARIES_NODE_TAKING;
	write_next(l);
}

static void set_problem(struct primaries_node *l, const char *problem)
{
	if (strcmp(l->problem, problem) == 0) return;
	snprintf(l->problem, sizeof(l->problem), "%s", problem);
	if (problem[0]) log_error("%s", problem);
	l->events.on_lost(l->events.ctx);
}

static void read_first(struct primaries_node *l, enum store_rc rc, struct slice data)
{
	struct err_at at = { 0 };
	char problem[REPORT_WHY_SIZE] = "";
	if (rc == STORE_OK && primaries_parse(data, &l->next, &at) != ERR_NONE)
		snprintf(problem, sizeof(problem),
			 "%.150s is damaged (%.100s%s%.150s): no replica is promoted; delete it, "
			 "and the coordinator recreates it from the labels",
			 l->path, at.where, at.where[0] ? ": " : "", at.why);
	else if (l->next.format > PRIMARIES_FORMAT)
		snprintf(
		    problem, sizeof(problem),
		    "%.150s has format %u: no replica is promoted until a newer agent coordinates",
		    l->path, l->next.format);
	text_make_valid(problem);
	set_problem(l, problem);
	if (problem[0]) {
		reset(l, PRIMARIES_NODE_UNREAD);
		io_timer_set(&l->timer, PROBLEM_RETRY_US);
		return;
	}
	l->state = PRIMARIES_NODE_CONFIRMING;
	l->read_us = clock_boot_us();
}

static void on_read(void *ctx, enum store_rc rc, struct slice data, const struct store_stat *stat)
{
	struct primaries_node *l = ctx;
	if (!end_call(l)) return;
	if (rc != STORE_OK && rc != STORE_NO_NODE) {
		if (l->state != PRIMARIES_NODE_TAKEN) lose(l, store_rc_text(rc));
	} else if (l->state != PRIMARIES_NODE_TAKEN) {
		l->version = rc == STORE_OK ? stat->version : -1;
		read_first(l, rc, data);
	} else if (rc != STORE_OK || !slice_eq(data, scratch_slice(&l->text))) {
		lose(l, "somebody else has written it");
	}
}

static void read_node(struct primaries_node *l)
{
	l->needs_check = false;
	l->is_calling = true;
	store_get(l->home.store, l->path, false, on_read, l);
}

static void on_timer(int fd, short what, void *owner)
{
	(void)fd, (void)what;
	struct primaries_node *l = owner;
	const struct leadership *leadership = l->home.leadership;
	if (l->is_calling) return;
	switch (l->state) {
	case PRIMARIES_NODE_CLOSED:
	case PRIMARIES_NODE_TAKING: break;
	case PRIMARIES_NODE_UNREAD: read_node(l); break;
	case PRIMARIES_NODE_CONFIRMING:
		if (leadership->is_confirmed_since(leadership->ctx, l->read_us)) take(l);
		else io_timer_set(&l->timer, CONFIRM_POLL_US);
		break;
	case PRIMARIES_NODE_TAKEN:
		if (l->has_changes) write_next(l);
		else if (l->needs_check) read_node(l);
		break;
	}
}

void primaries_node_open(struct primaries_node *l)
{
	if (l->state != PRIMARIES_NODE_CLOSED) return;
	l->state = PRIMARIES_NODE_UNREAD;
	io_timer_set(&l->timer, 0);
}

void primaries_node_close(struct primaries_node *l)
{
	reset(l, PRIMARIES_NODE_CLOSED);
	l->problem[0] = '\0';
}

void primaries_node_check(struct primaries_node *l)
{
	if (l->state != PRIMARIES_NODE_TAKEN) return;
	l->needs_check = true;
	io_timer_set(&l->timer, 0);
}

const struct primaries *primaries_node_records(const struct primaries_node *l)
{
	return l->state == PRIMARIES_NODE_TAKEN ? &l->written : NULL;
}

void primaries_node_change(struct primaries_node *l, const char *server,
			   const struct primary_record *record)
{
	if (record) primaries_put(&l->next, record);
	else primaries_remove(&l->next, server);
	l->has_changes = true;
	io_timer_set(&l->timer, 0);
}

bool primaries_node_is_writing(const struct primaries_node *l)
{
	return l->has_changes || l->sent.serial != 0;
}

const char *primaries_node_problem(const struct primaries_node *l)
{
	return l->problem[0] ? l->problem : NULL;
}

struct primaries_node *primaries_node_new(const struct primaries_node_home *home, const char *pool,
					  const struct primaries_node_events *events)
{
	struct primaries_node *l = xcalloc(1, sizeof(*l));
	l->home = *home;
	l->events = *events;
	l->pool = xstrdup(pool);
	pool_path(l->path, pool, "primaries");
	io_timer_init(&l->timer, home->loop, on_timer, l);
	return l;
}

void primaries_node_free(struct primaries_node **primaries_node)
{
	struct primaries_node *l = *primaries_node;
	if (!l) return;
	io_timer_stop(&l->timer);
	primaries_node_close(l);
	scratch_fini(&l->text);
	free(l->pool);
	free(l);
	*primaries_node = NULL;
}
