/* write_check.h - ask the primary whether it has a write whose check has failed.
 *
 * The write check sends INFO replication and GET twinring:label, and a check confirms both replies
 * (conn_confirm.h). So all that this primary has is counted and on enough instances. It has the
 * write if it is
 *
 *   - the process that ran the write, and has followed no other primary since; or
 *   - the successor of that process, by a planned promotion: common/model/pool/label.h.
 *
 * With `distribution: single` it also reads how far a connection has come. That tells for any
 * primary whether it has a write of that connection: conn/conn_position.h.
 *
 * Only for pools with a coordinator. Where the server has no replica any more, the label may name
 * an earlier process, so the write check reads the run_id too.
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
	bool has_run_id;	       /* in that text */
	struct write_position reached; /* of the connection that was asked for */
};

struct write_check {
	/* `found` NULL: the write check has failed. */
	void (*on_end)(struct write_check *q, const struct write_findings *found);
	bool is_open, asks_run_id;
	struct buf *replication; /* the first reply; or NULL */
	struct slice text;	 /* in it */
	uint64_t connection;	 /* whose position it reads; 0: none */
	struct write_position reached;
};

struct write_origin write_origin_of(const struct server_copy *primary);

/* `d` is a primary in the newest view. `on_end` is called later, once. */
void write_check_begin(struct write_check *q, struct dest *d, uint32_t lane, uint64_t connection);
/* The write must have run before the write check began. */
bool write_check_proves(const struct write_findings *found, const struct write_origin *write);
/* Like write_check_proves(), for a write that has a reply: decides by its position. */
bool write_check_has_passed(const struct write_findings *found, struct write_position at);
/* True if the primary does not have the write, and can never get it. */
bool write_check_disproves(const struct write_findings *found, const struct write_origin *write,
			   struct write_position at);

#endif
