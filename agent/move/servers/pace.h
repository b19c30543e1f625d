/* pace.h - computes how fast a job may work at one server. A job is one run of the code that moves
 * keys in a ring change.
 *
 * This module has four parts: a limit on keys per second, a detector of client traffic, a limit on
 * the job's share of the server's time, and the size of a batch. latency.h combines them.
 *
 * Threads:   one. The functions do no I/O; the caller passes the time.
 * Ownership: plain data.
 * Errors:    none.
 */
#ifndef TWINRING_AGENT_MOVE_SERVERS_PACE_H
#define TWINRING_AGENT_MOVE_SERVERS_PACE_H

#include <stdbool.h>
#include <stdint.h>

/* --- keys per second ----------------------------------------------------------------------- */

/* A token bucket whose rate follows the server's latency. There is no limit at first. The rate is
 * halved repeatedly while PINGs take longer than the operator allows. Once the PINGs are fast
 * again, the rate doubles about every second. */

enum {
	RATE_SAMPLES = 5,   /* the rate is adjusted after this many PINGs */
	RATE_MIN = 500,	    /* keys/s; the job never stops, however slow the server is */
	RATE_MAX = 1000000, /* keys/s; in effect no limit */
};

struct mover_rate {
	double pace;   /* the current limit in keys/s */
	double tokens; /* how many keys may begin to move now */
	uint64_t at_us;
	uint64_t decided_us;
	uint32_t taken;	      /* keys begun since `decided_us` */
	uint32_t count, late; /* PINGs since `decided_us`, and how many were late */
};

void rate_init(struct mover_rate *r, uint64_t now_us);
/* Record one PING. `is_late` says that it took longer than the operator allows. */
void rate_sample(struct mover_rate *r, uint64_t now_us, bool is_late);
/* True if work on one more key may begin. `keys_per_s` is the operator's limit, or 0 for none. */
bool rate_allows(struct mover_rate *r, uint64_t now_us, uint32_t keys_per_s);
void rate_take(struct mover_rate *r);

/* --- does the server have clients? --------------------------------------------------------- */

/* A server counts the bytes that it reads. The job subtracts its own bytes from that count. If the
 * rest is more than health checks and replicas would send, the server has clients. Light traffic
 * takes two seconds to detect, so for the first two seconds every server is assumed to have
 * clients. */

enum {
	CLIENTS_BYTES_PER_S = 3000, /* the traffic of about 100 small requests a second */
	CLIENTS_STAY_US = 3000000,  /* assume clients for this long after they were last seen */
};

struct client_traffic {
	uint32_t sample_count;
	bool is_known;	   /* the server was watched for long enough */
	uint64_t first_us; /* the time of the baseline sample, with which later ones are compared */
	int64_t first_bytes; /* an upper bound on the bytes from others, as of `first_us` */
	uint64_t until_us;
};

struct client_sample {
	uint64_t read_bytes;		/* the total bytes that the server has read */
	uint64_t ours_least, ours_most; /* bounds on the job's own part of `read_bytes` */
};

void clients_sample(struct client_traffic *w, uint64_t now_us, const struct client_sample *s);
bool clients_present(const struct client_traffic *w, uint64_t now_us);

/* --- a share of the server's time ---------------------------------------------------------- */

/* The job may have requests in flight at a server for only a percentage of the time. A server that
 * is busy with clients answers more slowly, and so gets fewer requests from the job. The percentage
 * is normally SHARE_PERCENT. If the server's CPU is idle at least half of the time even under the
 * job's load, the percentage rises to SHARE_IDLE_PERCENT. */

enum { SHARE_PERCENT = 20, SHARE_IDLE_PERCENT = 33 };

struct server_cpu {
	/* when the last sample was taken, and the server's CPU time in it; both are 0 at first */
	uint64_t at_us, used_us;
};

/* Record a sample. `used_us` is the server's total CPU time. Returns true if the server was idle
 * for at least half of the time since the last sample. */
bool cpu_sample_is_idle(struct server_cpu *c, uint64_t now_us, uint64_t used_us);

struct time_share {
	bool is_idle; /* set by the caller, from cpu_sample_is_idle() */
	int64_t credit_us;
	uint64_t at_us, used_us; /* as of the last share_allows() */
};

uint32_t share_percent(const struct time_share *s);
/* True if the job may send another request. `used_us` is the total time for which the job has had
 * requests in flight at this server. */
bool share_allows(struct time_share *s, uint64_t now_us, uint64_t used_us);
/* Returns how long the job must wait to send a request, counted from the last share_allows(). */
uint64_t share_wait_us(const struct time_share *s);

/* --- keys of one batch --------------------------------------------------------------------- */

/* Redis processes a batch of keys in one script, and clients wait until the script ends. So a batch
 * should take about BATCH_US. But a sorted set can take a hundred times as long to move as a short
 * string, so the number of keys in a batch depends on how long recent batches took. A smaller
 * BATCH_US would cost more CPU time, and in measurements it did not lower the clients' p99
 * latency. */

enum { BATCH_US = 300, BATCH_FIRST_KEYS = 8, BATCH_MIN_KEYS = 4 };

/* A zeroed struct means that no batch has run yet. */
struct batch_size {
	uint32_t keys;
	/* how many keys fit into BATCH_US, as estimated from each of the last two batches */
	uint32_t fits[2];
};

/* Record that a batch of `keys` keys took the server `took_us`. `most` is the upper limit on a
 * batch's keys. */
void batch_size_record(struct batch_size *s, uint32_t keys, uint64_t took_us, uint32_t most);
/* The number of keys for the next batch, at most `most`. */
uint32_t batch_size_get(const struct batch_size *s, uint32_t most);

#endif
