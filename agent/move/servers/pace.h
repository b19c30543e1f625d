/* pace.h - how fast a job may go at one server.
 *
 * Four parts: a rate of keys, a guess whether the server has clients, a share of the server's time,
 * and the size of a batch. latency.h says how they work together.
 *
 * Threads:   one. Pure: time is an input.
 * Ownership: plain data.
 * Errors:    none.
 */
#ifndef TWINRING_AGENT_MOVE_SERVERS_PACE_H
#define TWINRING_AGENT_MOVE_SERVERS_PACE_H

#include <stdbool.h>
#include <stdint.h>

/* --- keys per second ----------------------------------------------------------------------- */

/* There is no limit at first. While the server's latency is above the operator's limit, the rate is
 * halved again and again. Once the latency is good, the rate doubles about every second. */

enum {
	RATE_SAMPLES = 5,   /* PINGs for one decision */
	RATE_MIN = 500,	    /* keys/s: however slow a server is, the job continues */
	RATE_MAX = 1000000, /* keys/s: no limit */
};

struct mover_rate {
	double pace;   /* keys/s that the server can tolerate */
	double tokens; /* keys that may be begun now */
	uint64_t at_us;
	uint64_t decided_us;
	uint32_t taken;	      /* keys begun since `decided_us` */
	uint32_t count, late; /* PINGs since `decided_us`: all, and the late ones */
};

void rate_init(struct mover_rate *r, uint64_t now_us);
/* A PING has been answered in time, or is late. */
void rate_sample(struct mover_rate *r, uint64_t now_us, bool is_late);
/* May one more key be begun? `keys_per_s` is the operator's limit; 0: none. */
bool rate_allows(struct mover_rate *r, uint64_t now_us, uint32_t keys_per_s);
void rate_take(struct mover_rate *r);

/* --- does the server have clients? --------------------------------------------------------- */

/* A server counts the bytes that it reads. Bytes that the job has not sent come from clients, if
 * there are more of them than probes and replicas explain. A server counts as having clients until
 * two seconds of samples show otherwise, because light traffic takes that long to detect. */

enum {
	CLIENTS_BYTES_PER_S = 3000, /* about 100 small requests */
	CLIENTS_STAY_US = 3000000,  /* clients count for this long after they were last seen */
};

struct client_traffic {
	uint32_t sample_count;
	bool is_known;	     /* the server was watched for long enough */
	uint64_t first_us;   /* of the sample that later ones are compared with */
	int64_t first_bytes; /* bytes that others had sent by then, at most */
	uint64_t until_us;
};

struct client_sample {
	uint64_t read_bytes;		/* the server's count */
	uint64_t ours_least, ours_most; /* bounds on the job's own bytes in that count */
};

void clients_sample(struct client_traffic *w, uint64_t now_us, const struct client_sample *s);
bool clients_present(const struct client_traffic *w, uint64_t now_us);

/* --- a share of the server's time ---------------------------------------------------------- */

/* The job may have requests in flight at a server for only a percentage of the time. A server that
 * is busy with clients answers later, and so gets fewer requests. The percentage is higher while
 * the server's CPU is idle at least half of the time, even with the job's own work. */

enum { SHARE_PERCENT = 20, SHARE_IDLE_PERCENT = 33 };

struct server_cpu {
	uint64_t at_us, used_us; /* of the last sample; at_us 0: there was none */
};

/* used_us: the server's CPU time so far. True: it was idle at least half of the time since the last
 * sample. */
bool cpu_sample_is_idle(struct server_cpu *c, uint64_t now_us, uint64_t used_us);

struct time_share {
	bool is_idle; /* the caller sets it: see cpu_sample_is_idle() */
	int64_t credit_us;
	uint64_t at_us, used_us; /* as of the last call */
};

uint32_t share_percent(const struct time_share *s);
/* used_us: how long the job has waited for the server so far. May it ask for more? */
bool share_allows(struct time_share *s, uint64_t now_us, uint64_t used_us);
/* How long after the last share_allows() the job may ask again. */
uint64_t share_wait_us(const struct time_share *s);

/* --- keys of one batch --------------------------------------------------------------------- */

/* Redis runs a batch as one script, and clients wait until it ends. A sorted set can take a hundred
 * times as long as a short string, so the size of a batch is adjusted to how long the last batches
 * took. Batches shorter than BATCH_US cost more CPU time, and did not lower the clients' p99. */

enum { BATCH_US = 300, BATCH_FIRST_KEYS = 8, BATCH_MIN_KEYS = 4 };

/* Zeroed: no batch has run yet. */
struct batch_size {
	uint32_t keys;
	/* for each of the last two batches: how many keys would have taken BATCH_US */
	uint32_t fits[2];
};

/* Record that a batch of `keys` keys took the server `took_us`. `most`: as for batch_size_get(). */
void batch_size_note(struct batch_size *s, uint32_t keys, uint64_t took_us, uint32_t most);
/* The keys for the next batch: `most` or fewer. */
uint32_t batch_size_get(const struct batch_size *s, uint32_t most);

#endif
