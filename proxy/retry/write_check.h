/* write_check.h - finds out whether the current primary has a certain write. This is needed when
 * the write's confirmation has failed (server/conn/conn_confirm.h).
 *
 * A *write check* sends INFO replication and GET twinring:label. The *label* is a key in which the
 * coordinator records the primary's run_id and its *term*, a number that each promotion increments
 * (common/model/pool/label.h). The proxy accepts the replies to both requests only after it has
 * confirmed the requests in the same way as writes. A write check that succeeds therefore proves
 * that enough instances have all data of this primary. That data includes the write in question in
 * either of two cases:
 *
 * - The primary is the process that ran the write, and it has not been a replica of another primary
 *   since then.
 * - The primary has replaced the process that ran the write, and did so in a planned promotion.
 *
 * Write checks are used only in pools with a coordinator.
 *
 * After a server's last replica was removed, the run_id in its label can be outdated, for example
 * because Redis has restarted after the removal. So for a server without replicas, the write check
 * also reads the actual run_id from INFO, and compares it with the run_id in the label.
 *
 * Threads:   the worker's own.
 * Ownership: the caller keeps the struct until `on_end` was called.
 * Errors:    if a write check fails, `on_end` gets NULL instead of a result.
 */
#ifndef TWINRING_PROXY_RETRY_WRITE_CHECK_H
#define TWINRING_PROXY_RETRY_WRITE_CHECK_H

#include "proxy/server/base/retry_hooks.h"
#include "proxy/server/destination.h"

/* What the proxy knew about a primary when it sent that primary a write. */
struct write_origin {
	char process[LABEL_PROCESS_MAX]; /* the primary's run_id */
	char history[LABEL_PROCESS_MAX]; /* the primary's master_replid */
	uint64_t term;
};

/* The result of a write check. It is valid only during the call of `on_end`. */
struct write_findings {
	struct label label;
	struct slice replication; /* the text of the reply to INFO */
	bool has_run_id;	  /* `replication` includes the run_id */
};

struct write_check {
	/* `found` is NULL if the write check has failed. */
	void (*on_end)(struct write_check *q, const struct write_findings *found);
	bool is_open, asks_run_id;
	struct buf *replication; /* the buffer with the reply to INFO; or NULL */
	struct slice text;	 /* the reply to INFO */
};

struct write_origin write_origin_of(const struct server_copy *primary);

/* `d` is a primary in the worker's newest snapshot. `on_end` is called later, once. */
void write_check_begin(struct write_check *q, struct dest *d, uint32_t lane);
/* True if the primary has the write. The write must have run before the write check began. */
bool write_check_proves(const struct write_findings *found, const struct write_origin *write);

#endif
