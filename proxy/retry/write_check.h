/* write_check.h - asks the current primary whether it has a write that could not be confirmed
 * (server/conn/conn_confirm.h).
 *
 * A *write check* sends INFO replication and GET twinring:label. The label is a key in which the
 * coordinator records the primary's process and term (common/model/pool/label.h). Both replies are
 * confirmed as the reply to a write would be, which proves that all data of this primary is on
 * enough instances. The primary has the write if it is
 *
 * - the process that ran the write, and has not been a replica of another primary since; or
 * - the successor of that process by a planned promotion.
 *
 * With `distribution: single`, the write check also reads how much of the write's connection the
 * primary has run (server/conn/conn_position.h). That gives an answer for any primary.
 *
 * Write checks are used only in pools with a coordinator. If the server no longer has replicas, its
 * label may name an earlier process, so the write check reads the run_id too.
 *
 * Threads:   the worker's own.
 * Ownership: the caller keeps the struct until `on_end` was called.
 * Errors:    a write check that fails has no findings.
 */
#ifndef TWINRING_PROXY_RETRY_WRITE_CHECK_H
#define TWINRING_PROXY_RETRY_WRITE_CHECK_H

#include "proxy/server/base/retry_hooks.h"
#include "proxy/server/destination.h"

/* What was known of a primary before it got a write. */
struct write_origin {
	char process[LABEL_PROCESS_MAX]; /* run_id */
	char history[LABEL_PROCESS_MAX]; /* master_replid */
	uint64_t term;
};

/* Valid during `on_end`. */
struct write_findings {
	struct label label;
	struct slice replication;      /* the text of INFO */
	bool has_run_id;	       /* `replication` includes the run_id */
	struct write_position reached; /* how much of the write's connection this primary has run */
};

struct write_check {
	/* `found` is NULL if the write check has failed. */
	void (*on_end)(struct write_check *q, const struct write_findings *found);
	bool is_open, asks_run_id;
	struct buf *replication; /* the buffer with the reply to INFO; or NULL */
	struct slice text;	 /* that reply */
	uint64_t connection;	 /* the id of the connection whose position is read; 0: none */
	struct write_position reached;
};

struct write_origin write_origin_of(const struct server_copy *primary);

/* `d` is a primary in the worker's newest snapshot. `on_end` is called later, once. */
void write_check_begin(struct write_check *q, struct dest *d, uint32_t lane, uint64_t connection);
/* True if the primary has the write. The write must have run before the write check began. */
bool write_check_proves(const struct write_findings *found, const struct write_origin *write);
/* Like write_check_proves(), but decides by the write's position. The write must have had a
 * reply. */
bool write_check_has_passed(const struct write_findings *found, struct write_position at);
/* True if the primary does not have the write, and can never get it. */
bool write_check_disproves(const struct write_findings *found, const struct write_origin *write,
			   struct write_position at);

#endif
