#include "agent/move/servers/pace.h"

enum {
	SECOND_US = 1000000,
	CLIENTS_SLACK_BYTES = 1500, /* allows for a few health checks at the same moment */
	CLIENTS_WINDOW_US = 2000000,
	/* A job's credit is the time for which it may keep the server busy. At a share of 20 %, the
	 * job earns 0.2 ms of credit per millisecond. Unused credit is capped at what the job earns
	 * in 12 ms, which is a little more than one tick of the job's timer. */
	CREDIT_MAX_US = 12000 * SHARE_PERCENT / 100,
	/* While a server stalls, the job's requests stay in flight, and its credit turns negative.
	 * This limit on the debt keeps the job from pausing for long after the stall. */
	DEBT_MAX_US = 20000,
};

/* --- keys per second ----------------------------------------------------------------------- */

/* Each adjustment multiplies the rate by one of these factors. There are about four adjustments a
 * second. */
static const double grow = 1.2, shrink = 0.5;
/* The token bucket holds at most this many seconds' worth of tokens. That is longer than one
 * iteration of the event loop. */
static const double burst_s = 0.05;

void rate_init(struct mover_rate *r, uint64_t now_us)
{
	*r = (struct mover_rate){ .pace = RATE_MAX, .at_us = now_us, .decided_us = now_us };
}

void rate_sample(struct mover_rate *r, uint64_t now_us, bool is_late)
{
	r->late += is_late;
	if (++r->count < RATE_SAMPLES) return;
	const double reached = (double)r->taken * SECOND_US / (double)(now_us - r->decided_us + 1);
	if (r->late > RATE_SAMPLES / 2) r->pace = (reached < r->pace ? reached : r->pace) * shrink;
	else r->pace *= grow;
	if (r->pace < RATE_MIN) r->pace = RATE_MIN;
	if (r->pace > RATE_MAX) r->pace = RATE_MAX;
	r->count = r->late = r->taken = 0;
	r->decided_us = now_us;
}

bool rate_allows(struct mover_rate *r, uint64_t now_us, uint32_t keys_per_s)
{
	double per_s = r->pace;
	if (keys_per_s && keys_per_s < per_s) per_s = keys_per_s;
	const double most = 1 + per_s * burst_s;
	r->tokens += per_s * (double)(now_us - r->at_us) / SECOND_US;
	if (r->tokens > most) r->tokens = most;
	r->at_us = now_us;
	return r->tokens >= 1;
}

void rate_take(struct mover_rate *r)
{
	r->tokens -= 1;
	r->taken++;
}

/* --- does the server have clients? --------------------------------------------------------- */

/* A sample says how many bytes the server has read. The job's own part of those bytes is uncertain,
 * because the server may or may not have read the requests in flight. Between two consecutive
 * samples, light client traffic can be smaller than that uncertainty. But the traffic adds up over
 * time, and the uncertainty does not. So compare each sample with one earlier sample, the baseline,
 * and keep that baseline for up to CLIENTS_WINDOW_US. */
void clients_sample(struct client_traffic *w, uint64_t now_us, const struct client_sample *s)
{
	const uint64_t age_us = now_us - w->first_us;
	const bool is_first = w->sample_count++ == 0;
	const int64_t others = (int64_t)(s->read_bytes - s->ours_most) - w->first_bytes;
	const bool seen =
	    !is_first &&
	    others > CLIENTS_SLACK_BYTES + (int64_t)age_us * CLIENTS_BYTES_PER_S / SECOND_US;
	if (seen) w->until_us = now_us + CLIENTS_STAY_US;
	if (!is_first && !seen && age_us < CLIENTS_WINDOW_US) return;
	w->is_known |= !is_first;
	w->first_us = now_us;
	w->first_bytes = (int64_t)(s->read_bytes - s->ours_least);
}

bool clients_present(const struct client_traffic *w, uint64_t now_us)
{
	return !w->is_known || now_us < w->until_us;
}

/* --- a share of the server's time ---------------------------------------------------------- */

bool cpu_sample_is_idle(struct server_cpu *c, uint64_t now_us, uint64_t used_us)
{
	/* If the CPU time has fallen, the server has restarted. */
	const bool is_idle = c->at_us > 0 && used_us >= c->used_us &&
			     used_us - c->used_us <= (now_us - c->at_us) / 2;
	*c = (struct server_cpu){ .at_us = now_us, .used_us = used_us };
	return is_idle;
}

uint32_t share_percent(const struct time_share *s)
{
	return s->is_idle ? SHARE_IDLE_PERCENT : SHARE_PERCENT;
}

bool share_allows(struct time_share *s, uint64_t now_us, uint64_t used_us)
{
	const uint64_t earned_us = (now_us - s->at_us) * share_percent(s) / 100;
	s->credit_us += (int64_t)earned_us - (int64_t)(used_us - s->used_us);
	if (s->credit_us > CREDIT_MAX_US) s->credit_us = CREDIT_MAX_US;
	if (s->credit_us < -DEBT_MAX_US) s->credit_us = -DEBT_MAX_US;
	s->at_us += earned_us * 100 / share_percent(s);
	s->used_us = used_us;
	return s->credit_us > 0;
}

uint64_t share_wait_us(const struct time_share *s)
{
	return s->credit_us > 0 ? 0 : (uint64_t)(1 - s->credit_us) * 100 / share_percent(s) + 1;
}

/* --- keys of one batch --------------------------------------------------------------------- */

/* Other work on the server or on this host can delay a batch, but never speeds one up. So choose
 * the next size from the fastest of the last three batches. */
void batch_size_record(struct batch_size *s, uint32_t keys, uint64_t took_us, uint32_t most)
{
	const uint32_t now = batch_size_get(s, most);
	/* Ignore a batch if it had fewer keys than allowed, and took no more than BATCH_US. Much of
	 * such a batch's time is the script's fixed cost, which would inflate the estimated cost
	 * per key. */
	if (keys < now && took_us <= BATCH_US) return;
	const uint32_t fits = (uint32_t)((uint64_t)keys * BATCH_US / (took_us + 1));
	uint32_t best = fits;
	for (int i = 0; i < 2; i++)
		if (s->fits[i] > best) best = s->fits[i];
	s->fits[1] = s->fits[0];
	s->fits[0] = fits;
	if (best > 2 * now) best = 2 * now;
	s->keys = best < BATCH_MIN_KEYS ? BATCH_MIN_KEYS : best;
}

uint32_t batch_size_get(const struct batch_size *s, uint32_t most)
{
	const uint32_t keys = s->keys > 0 ? s->keys : BATCH_FIRST_KEYS;
	return keys < most ? keys : most;
}
