/* inquest.h - ask the primary whether it has a write whose check has failed.
 *
 * The inquest sends INFO replication and GET twinring:label, and a check confirms both replies
 * (conn_confirm.h). So all that this primary has is counted and on enough copies. It has the write
 * if it is
 *
 *   - the process that ran the write, and has followed no other primary since; or
 *   - the heir of that process, by a planned promotion: common/model/pool/label.h.
 *
 * Only for pools with a coordinator. Where the server has no replica any more, the label may name
 * an earlier process, so the inquest reads the run_id too.
 *
 * Threads:   the worker's own.
 * Ownership: the caller keeps the struct until `on_end` was called.
 * Errors:    an inquest that fails has no findings.
 */
#ifndef TWINRING_PROXY_SERVER_INQUEST_H
#define TWINRING_PROXY_SERVER_INQUEST_H

#include "proxy/server/destination.h"

/* What was known of a primary before it got a write. */
struct write_origin {
	char process[LABEL_PROCESS_MAX]; /* run_id */
	char history[LABEL_PROCESS_MAX]; /* master_replid */
	uint64_t term;
};

/* Valid during `on_end`. */
struct inquest_findings {
	struct label label;
	struct slice replication; /* the text of INFO */
	bool has_run_id;	  /* in that text */
};

struct inquest {
	/* `found` NULL: the inquest has failed. */
	void (*on_end)(struct inquest *q, const struct inquest_findings *found);
	bool is_open, asks_run_id;
	struct buf *replication; /* the first reply; or NULL */
	struct slice text;	 /* in it */
};

struct write_origin write_origin_of(const struct server_copy *primary);

/* `d` is a primary in the newest view. `on_end` is called later, once. */
void inquest_begin(struct inquest *q, struct dest *d, uint32_t lane);
/* The write must have run before the inquest began. */
bool inquest_proves(const struct inquest_findings *found, const struct write_origin *write);

/* True for the requests of an inquest. They always need a check and a count. */
bool inquest_owns(const struct request *req);

#endif
