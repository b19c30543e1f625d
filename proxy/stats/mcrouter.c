#include "proxy/stats/mcrouter.h"

#include <pthread.h>
#include <stdlib.h>

#include "common/base/memory.h"

/* --- results ------------------------------------------------------------------------------- */

const char *mcrouter_result_name(enum mcrouter_result r)
{
	static const char *const names[RESULT_MAX] = {
		[RESULT_FOUND] = "found",
		[RESULT_NOT_FOUND] = "notfound",
		[RESULT_STORED] = "stored",
		[RESULT_NOT_STORED] = "notstored",
		[RESULT_EXISTS] = "exists",
		[RESULT_DELETED] = "deleted",
		[RESULT_TOUCHED] = "touched",
		[RESULT_OK] = "ok",
		[RESULT_CLIENT_ERROR] = "client_error",
		[RESULT_REMOTE_ERROR] = "remote_error",
		[RESULT_BUSY] = "busy",
		[RESULT_TIMEOUT] = "timeout",
		[RESULT_CONNECT_ERROR] = "connect_error",
		[RESULT_CONNECT_TIMEOUT] = "connect_timeout",
		[RESULT_TKO] = "tko",
		[RESULT_LOCAL_ERROR] = "local_error",
	};
	return names[r];
}

enum mcrouter_result mcrouter_result_of_reply(const struct op_info *info, struct slice reply)
{
	static const struct {
		struct slice begin;
		enum mcrouter_result result;
	} known[] = {
#define BEGIN(text) { text, sizeof(text) - 1 }
		{ BEGIN("STORED"), RESULT_STORED },
		{ BEGIN("NOT_STORED"), RESULT_NOT_STORED },
		{ BEGIN("NS"), RESULT_NOT_STORED },
		{ BEGIN("NOT_FOUND"), RESULT_NOT_FOUND },
		{ BEGIN("NF"), RESULT_NOT_FOUND },
		{ BEGIN("EN"), RESULT_NOT_FOUND },
		{ BEGIN("EX"), RESULT_EXISTS },
		{ BEGIN("TOUCHED"), RESULT_TOUCHED },
		{ BEGIN("CLIENT_ERROR"), RESULT_CLIENT_ERROR },
		{ BEGIN("SERVER_ERROR 307"), RESULT_BUSY },
		{ BEGIN("SERVER_ERROR"), RESULT_REMOTE_ERROR },
		{ BEGIN("ERROR"), RESULT_REMOTE_ERROR },
#undef BEGIN
	};
	static const enum mcrouter_result successes[] = { [OP_GET_LIKE] = RESULT_FOUND,
							  [OP_UPDATE_LIKE] = RESULT_STORED,
							  [OP_DELETE_LIKE] = RESULT_DELETED,
							  [OP_ARITHMETIC_LIKE] = RESULT_STORED,
							  [OP_NO_GROUP] = RESULT_OK };
	for (size_t i = 0; i < sizeof(known) / sizeof(known[0]); i++)
		if (slice_begins(reply, known[i].begin)) return known[i].result;
	return successes[mc_group(info)];
}

enum mcrouter_result mcrouter_result_of_error(enum err e)
{
	if (e == ERR_TIMEOUT) return RESULT_TIMEOUT;
	if (e == ERR_CONNECT_TIMEOUT) return RESULT_CONNECT_TIMEOUT;
	if (e == ERR_TKO || e == ERR_NO_SERVER) return RESULT_TKO;
	if (e == ERR_REFUSED || e == ERR_CONNECT || e == ERR_UNRESOLVED || e == ERR_TLS)
		return RESULT_CONNECT_ERROR;
	if (e == ERR_CLOSED || e == ERR_DESYNC || e == ERR_LATE) return RESULT_REMOTE_ERROR;
	return RESULT_LOCAL_ERROR;
}

/* --- rates --------------------------------------------------------------------------------- */

/* The oldest sample is 240 to 250 s old. */
enum { SAMPLE_EVERY_US = 10000000, SAMPLES = 25 };

struct mcrouter_history {
	pthread_mutex_t lock;
	uint64_t taken; /* samples so far; number n is at n % SAMPLES */
	uint64_t at_us[SAMPLES];
	struct mcrouter_counts samples[SAMPLES];
};

struct mcrouter_history *mcrouter_history_new(uint64_t now_us)
{
	struct mcrouter_history *h = xcalloc(1, sizeof(*h));
	pthread_mutex_init(&h->lock, NULL);
	h->at_us[h->taken++] = now_us;
	return h;
}

void mcrouter_history_free(struct mcrouter_history **h)
{
	if (!*h) return;
	pthread_mutex_destroy(&(*h)->lock);
	free(*h);
	*h = NULL;
}

void mcrouter_history_add(struct mcrouter_history *h, uint64_t now_us,
			  const struct mcrouter_counts *counts)
{
	pthread_mutex_lock(&h->lock);
	if (now_us >= h->at_us[(h->taken - 1) % SAMPLES] + SAMPLE_EVERY_US) {
		h->at_us[h->taken % SAMPLES] = now_us;
		h->samples[h->taken++ % SAMPLES] = *counts;
	}
	pthread_mutex_unlock(&h->lock);
}

double mcrouter_history_growth(struct mcrouter_history *h, uint64_t now_us,
			       const struct mcrouter_counts *counts,
			       struct mcrouter_counts *growth_out)
{
	pthread_mutex_lock(&h->lock);
	const uint64_t oldest = h->taken < SAMPLES ? 0 : h->taken % SAMPLES;
	const uint64_t *was = h->samples[oldest].n, since_us = h->at_us[oldest];
	/* A sum of metrics falls when a reload removes a pool or a server. */
	for (uint32_t i = 0; i < COUNT_MAX; i++)
		growth_out->n[i] = counts->n[i] > was[i] ? counts->n[i] - was[i] : 0;
	pthread_mutex_unlock(&h->lock);
	return (double)(now_us > since_us ? now_us - since_us : 1) / 1e6;
}
