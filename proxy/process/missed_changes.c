#include "proxy/process/missed_changes.h"

#include <errno.h>
#include <sys/mman.h>
#include <unistd.h>

#include "common/base/clock.h"
#include "common/base/log.h"
#include "proxy/process/life.h"
#include "proxy/spool/pending_file.h"
#include "proxy/spool/pending_deletes.h"

void missed_changes_send(struct proxy *p)
{
	if (!life_allows(p, ACT_FOLLOW)) return;
	for (struct spool_batch *b;
	     (b = pending_deletes_next_batch(p->notes, p->snapshot->serial));)
		mailbox_post(&p->workers[0]->mail, &(struct mail){ .kind = WORKER_REPLAY, .p = b });
}

/* --- statistics; only main writes these gauges, in the slot of worker 0 -------------------- */

static const struct pool_server *find_server(const struct proxy *p, const struct pending_report *r)
{
	const struct route *root = snapshot_pool_route(p->snapshot, r->pool);
	for (const struct server_pool *ring = root ? root->pool : NULL; ring; ring = ring->next)
		for (uint32_t i = 0; i < ring->spec->server_count; i++)
			if (endpoint_equal(&ring->servers[i].spec->endpoint, r->server))
				return &ring->servers[i];
	return NULL;
}

/* Sets one server's gauges. The server's overflow flag says that pending deletes were lost, and
 * asks the agent for a flush. This function clears the flag if the flush is needless, or if nobody
 * would do it. There are three such cases:
 * - The server has left the pool.
 * - The server is ejected, and so will be flushed anyway before it returns.
 * - There is no agent, and all remaining deletes have been sent. Only the counter `lost_deletes`
 *   then shows the loss. */
static void show_pending_deletes(void *ctx, struct pending_report *r)
{
	struct proxy *p = ctx;
	const struct pool_server *server = find_server(p, r);
	if (!server || server->spec->ejected || (!p->pushed && r->count == 0))
		r->has_overflowed = false;
	if (!server) return;
	uint64_t *m = server->stats->slots[0].m;
	metric_set(&m[SERVER_waiting_deletes], r->count - r->gutter_value_count);
	metric_set(&m[SERVER_optional_deletes], r->optional_count);
	metric_set(&m[SERVER_waiting_copy_deletes], r->gutter_value_count);
	metric_set(&m[SERVER_keeps_old_values], r->has_overflowed || r->is_refusing);
	p->shows_notes |= r->count > 0 || r->has_overflowed;
}

void missed_changes_to_stats(struct proxy *p)
{
	bool may_have_changed = p->shows_notes;
	if (!p->snapshot) return;
	p->shows_notes = false;
	pending_deletes_report(p->notes, show_pending_deletes, p);
	for (uint32_t w = 0; w < p->worker_count; w++)
		may_have_changed |= metric_get(&p->workers[w]->core.servers.down) > 0;
	if (!may_have_changed && !p->shows_notes) return;
	const uint64_t now_us = clock_now_us();
	for (uint32_t i = 0; i < p->snapshot->topology->pool_count; i++) {
		const struct server_pool *pool = p->snapshot->pools[i];
		for (uint32_t k = 0; k < pool->spec->server_count; k++) {
			const struct pool_server *s = &pool->servers[k];
			const bool is_out = s->spec->ejected && !s->spec->held;
			const bool is_away =
			    s->notes && !is_out && (pool_server_alarms(s) & ALARMS_AWAY);
			metric_set(&s->stats->slots[0].m[SERVER_away], is_away);
			metric_set(&s->stats->slots[0].m[SERVER_cut_off],
				   pool_server_is_cut_off(s, now_us));
			p->shows_notes |= is_away;
		}
	}
}

static void forget_overflow(void *ctx, struct pending_report *r)
{
	(void)ctx;
	if (r->count == 0) r->has_overflowed = false;
}

void missed_changes_on_told(struct proxy *p)
{
	if (p->shows_notes) pending_deletes_report(p->notes, forget_overflow, NULL);
}

/* --- other processes ----------------------------------------------------------------------- */

bool missed_changes_take(void *proxy, const struct pending_record *record)
{
	const struct proxy *p = proxy;
	if (!p->snapshot || !snapshot_pool_route(p->snapshot, record->pool)) return false;
	pending_deletes_adopt(p->notes, record);
	return true;
}

int missed_changes_pack(const struct proxy *p)
{
	if (pending_deletes_are_empty(p->notes)) return -1;
	const int fd = memfd_create("twinring-notes", MFD_CLOEXEC);
	if (fd >= 0 && pending_deletes_write(p->notes, fd)) return fd;
	log_error("the pending deletes cannot be passed to the next process: %s", strerror(errno));
	if (fd >= 0) close(fd);
	return -1;
}

void missed_changes_unpack(struct proxy *p, int fd)
{
	pending_file_read(fd, missed_changes_take, p);
	close(fd);
}
