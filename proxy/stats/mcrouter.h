/* mcrouter.h - what is only counted when the program is called mcrouter, for its `stats`.
 *
 * mcrouter takes a read of several keys for one request per key, and so do these counters. They
 * belong to the workers and not to pools, so a reload that removes a pool does not lower them.
 *
 * Threads:   a worker writes its own counters, and any thread reads them. A history has a lock.
 * Ownership: counters are part of the slots of stats.h. The main thread owns the history.
 * Errors:    none.
 */
#ifndef TWINRING_PROXY_STATS_MCROUTER_H
#define TWINRING_PROXY_STATS_MCROUTER_H

#include "common/proto/memcached/codec_mc.h"

/* How a request to a server has ended. */
enum mcrouter_result {
	RESULT_FOUND,
	RESULT_NOT_FOUND,
	RESULT_STORED,
	RESULT_NOT_STORED,
	RESULT_EXISTS,
	RESULT_DELETED,
	RESULT_TOUCHED,
	RESULT_OK,
	RESULT_CLIENT_ERROR, /* the first of the errors */
	RESULT_REMOTE_ERROR,
	RESULT_BUSY,
	RESULT_TIMEOUT,
	RESULT_CONNECT_ERROR,
	RESULT_CONNECT_TIMEOUT,
	RESULT_TKO,
	RESULT_LOCAL_ERROR,
	RESULT_MAX
};

/* mcrouter's word, without "mc_res_". */
const char *mcrouter_result_name(enum mcrouter_result r);
/* Of a server's reply to a request with one key. */
enum mcrouter_result mcrouter_result_of_reply(const struct op_info *info, struct slice reply);
/* Of a request that was tried, and has failed in the proxy. */
enum mcrouter_result mcrouter_result_of_error(enum err e);

/* Places in an array of counters. "Extra" requests go to a failover child or to a shadow. */
enum mcrouter_count {
	COUNT_IN,					/* + enum mc_op: from clients   */
	COUNT_OUT = COUNT_IN + MC_OP_COUNT,		/* + enum mc_op: to servers ... */
	COUNT_OUT_EXTRA = COUNT_OUT + MC_OP_COUNT,	/* ... and the extra ones       */
	COUNT_ERROR = COUNT_OUT_EXTRA + MC_OP_COUNT,	/* + enum mcrouter_result       */
	COUNT_ERROR_EXTRA = COUNT_ERROR + RESULT_MAX,	/* the same of extra requests   */
	COUNT_REPLIED = COUNT_ERROR_EXTRA + RESULT_MAX, /* answers to clients ...       */
	COUNT_FAILED,					/* ... that are errors          */
	COUNT_DEV_NULL,
	COUNT_OF_WORKERS,
	/* Sums of metrics, which only a history needs in this array. */
	COUNT_FAILOVERS = COUNT_OF_WORKERS,
	COUNT_FAILOVERS_FAILED,
	COUNT_FAILOVERS_LIMITED,
	COUNT_DELETES_KEPT,
	COUNT_DELETES_LOST,
	COUNT_SERVER_REPLIES,
	COUNT_SERVER_US,
	COUNT_MAX
};

struct mcrouter_counts {
	uint64_t n[COUNT_MAX];
};

/* The counters at some times of the last minutes. mcrouter's rates are averages of four minutes. */
struct mcrouter_history;

struct mcrouter_history *mcrouter_history_new(uint64_t now_us);
void mcrouter_history_free(struct mcrouter_history **h);
/* To be called about once a second; most calls change nothing. */
void mcrouter_history_add(struct mcrouter_history *h, uint64_t now_us,
			  const struct mcrouter_counts *counts);
/* How much each counter has grown in the last four minutes, or since the start. Returns that time
 * in seconds, which is more than 0. */
double mcrouter_history_growth(struct mcrouter_history *h, uint64_t now_us,
			       const struct mcrouter_counts *counts,
			       struct mcrouter_counts *growth_out);

#endif
