#include "proxy/server/conn/late_writes.h"

#include "proxy/server/base/dest_signals.h"
#include "proxy/server/conn/conn_queue.h"
#include "proxy/server/conn/conn_socket.h"

enum {
	/* If a write stays late for this long, its server is marked down and probed. A probe
	 * detects the server's return sooner than the old connection would, because TCP waits
	 * longer and longer between retransmissions. */
	OVERDUE_US = 1000000,
	/* The next two say how long a server must answer probes before writes resume, after the
	 * proxy has closed a connection with a late write. */
	/* For a server that had stalled. Each of its threads needs time to process its backlog. */
	WAKING_SERVER_US = 1000000,
	/* For a server that kept running. It only needs time to notice the TCP reset. */
	RUNNING_SERVER_US = 50000,
};

bool late_writes_are_watched(const struct dest *d)
{
	return dest_policy(d)->blocks_late_writes && d->server->alarms;
}

bool late_writes_forbid(const struct dest *d, const struct conn *c, const struct request *req)
{
	const uint32_t own_count = c && c->late_write.since_us ? 1 : 0;
	return dest_late_count(d) > own_count && req->info->access == OP_WRITE;
}

void late_writes_on_timeout(struct conn *c, const struct request *req)
{
	if (req->info->access != OP_WRITE || c->late_write.is_ruled_out ||
	    !late_writes_are_watched(c->dest))
		return;
	c->late_write.queued_at = req->queued_at;
	if (c->late_write.since_us) return;
	c->late_write.since_us = core_now(c->core);
	dest_begin_alarm(c->dest, ALARM_LATE);
}

static void end_late_write(struct conn *c)
{
	if (c->late_write.since_us) dest_end_alarm(c->dest, ALARM_LATE);
	c->late_write.since_us = 0;
}

void late_writes_on_reply(struct conn *c, const struct request *req)
{
	if (req->queued_at >= c->late_write.queued_at) end_late_write(c);
}

bool late_writes_are_overdue(const struct conn *c, uint64_t now_us)
{
	return c->late_write.since_us && c->late_write.since_us + OVERDUE_US <= now_us &&
	       dest_state(c->dest) == DEST_READY;
}

void late_writes_rule_out(struct conn *c)
{
	c->late_write.is_ruled_out = true;
	end_late_write(c);
}

bool late_writes_on_close(struct conn *c, enum err e)
{
	struct dest *d = c->dest;
	const bool gives_up = c->late_write.since_us || e == ERR_LATE || e == ERR_TIMEOUT;
	const bool may_run = gives_up && late_writes_are_watched(d) && conn_has_writes(c);
	const bool is_lost = may_run && !c->late_write.is_ruled_out && e != ERR_SHUTDOWN;
	if (may_run || (gives_up && dest_can_fail_over(d))) io_forget_unsent(conn_fd(c));
	if (is_lost) {
		const uint32_t wait_us = e == ERR_LATE ? RUNNING_SERVER_US : WAKING_SERVER_US;
		if (!d->lost_write_wait_us) dest_begin_alarm(d, ALARM_LATE);
		if (d->lost_write_wait_us < wait_us) d->lost_write_wait_us = wait_us;
	}
	end_late_write(c);
	return is_lost;
}

void late_writes_on_failed_probe(struct dest *d)
{
	/* A refused connection shows that the server process has exited, so the lost write cannot
	 * run any more. */
	if (health_last_error(&d->health) == ERR_REFUSED) late_writes_settle(d);
	if (d->lost_write_wait_us) d->lost_write_wait_us = WAKING_SERVER_US;
}

void late_writes_settle(struct dest *d)
{
	if (d->lost_write_wait_us) dest_end_alarm(d, ALARM_LATE);
	d->lost_write_wait_us = 0;
}

void late_writes_renew(struct conn *c, uint64_t now_us)
{
	c->late_write.since_us = now_us;
}

void late_writes_move(struct conn *from, struct conn *to)
{
	to->late_write = from->late_write;
	from->late_write.since_us = 0;
}
