#include "proxy/stats/notable.h"

#include <pthread.h>
#include <stdlib.h>

#include "common/base/memory.h"

enum {
	HALVE_US = 30000000,
	HOT_LEAST = 3, /* samples; fewer may be chance */
};

struct notable {
	pthread_mutex_t lock;
	struct slow_request *slow; /* [NOTABLE_SLOW], by id; NULL: there was none yet */
	uint64_t next_id;
	uint64_t first_id; /* older ones were forgotten */
	struct hot_key hot[NOTABLE_HOT];
	uint64_t samples; /* the sum of all counts, those of lost keys included */
	uint64_t halved_us;
};

struct notable *notable_new(void)
{
	struct notable *n = xcalloc(1, sizeof(*n));
	pthread_mutex_init(&n->lock, NULL);
	return n;
}

void notable_free(struct notable **n)
{
	if (!*n) return;
	pthread_mutex_destroy(&(*n)->lock);
	free((*n)->slow);
	free(*n);
	*n = NULL;
}

struct noted_key noted_key(struct slice key)
{
	struct noted_key k = { .bytes = (uint32_t)key.n };
	if (key.n > 0) memcpy(k.text, key.p, key.n < sizeof(k.text) ? key.n : sizeof(k.text));
	return k;
}

void noted_key_put(const struct noted_key *k, struct scratch *out)
{
	bool whole = k->bytes <= sizeof(k->text);
	scratch_put(out, k->text, whole ? k->bytes : sizeof(k->text));
	if (!whole) scratch_printf(out, "... (%zu more bytes)", k->bytes - sizeof(k->text));
}

/* --- slow requests ------------------------------------------------------------------------- */

void notable_add_slow(struct notable *n, const struct slow_request *r)
{
	pthread_mutex_lock(&n->lock);
	if (!n->slow) n->slow = xcalloc(NOTABLE_SLOW, sizeof(*n->slow));
	struct slow_request *place = &n->slow[n->next_id % NOTABLE_SLOW];
	*place = *r;
	place->id = n->next_id++;
	pthread_mutex_unlock(&n->lock);
}

static uint32_t slow_count(const struct notable *n)
{
	uint64_t all = n->next_id - n->first_id;
	return all < NOTABLE_SLOW ? (uint32_t)all : NOTABLE_SLOW;
}

uint32_t notable_slow_count(struct notable *n)
{
	pthread_mutex_lock(&n->lock);
	uint32_t count = slow_count(n);
	pthread_mutex_unlock(&n->lock);
	return count;
}

uint32_t notable_slow(struct notable *n, struct slow_request out[NOTABLE_SLOW])
{
	pthread_mutex_lock(&n->lock);
	uint32_t count = slow_count(n);
	for (uint32_t i = 0; i < count; i++) out[i] = n->slow[(n->next_id - 1 - i) % NOTABLE_SLOW];
	pthread_mutex_unlock(&n->lock);
	return count;
}

void notable_reset_slow(struct notable *n)
{
	pthread_mutex_lock(&n->lock);
	n->first_id = n->next_id;
	pthread_mutex_unlock(&n->lock);
}

/* --- hot keys ------------------------------------------------------------------------------ */

static void hot_age(struct notable *n, uint64_t now_us)
{
	if (n->samples == 0) n->halved_us = now_us;
	while (n->samples > 0 && now_us >= n->halved_us + HALVE_US) {
		n->halved_us += HALVE_US;
		n->samples /= 2;
		for (uint32_t i = 0; i < NOTABLE_HOT; i++) {
			n->hot[i].count /= 2;
			n->hot[i].error /= 2;
		}
	}
}

/* The key's place: its own, or else that of the lowest count. */
static struct hot_key *hot_place(struct notable *n, uint64_t hash)
{
	struct hot_key *lowest = &n->hot[0];
	for (uint32_t i = 0; i < NOTABLE_HOT; i++) {
		struct hot_key *k = &n->hot[i];
		if (k->count > 0 && k->hash == hash) return k;
		if (k->count < lowest->count) lowest = k;
	}
	return lowest;
}

void notable_add_hot(struct notable *n, const struct hot_key *samples, uint32_t sample_count,
		     uint64_t now_us)
{
	pthread_mutex_lock(&n->lock);
	hot_age(n, now_us);
	for (uint32_t i = 0; i < sample_count; i++) {
		const struct hot_key *s = &samples[i];
		struct hot_key *k = hot_place(n, s->hash);
		n->samples += s->count;
		if (k->count == 0 || k->hash != s->hash)
			*k = (struct hot_key){ s->hash, k->count, k->count, s->key };
		k->count += s->count;
	}
	pthread_mutex_unlock(&n->lock);
}

static int hot_share_cmp(const void *a, const void *b)
{
	const struct hot_share *x = a, *y = b;
	return (y->percent > x->percent) - (y->percent < x->percent);
}

uint32_t notable_hot(struct notable *n, uint64_t now_us, struct hot_share out[NOTABLE_HOT])
{
	uint32_t count = 0;
	pthread_mutex_lock(&n->lock);
	hot_age(n, now_us);
	for (uint32_t i = 0; i < NOTABLE_HOT; i++) {
		const struct hot_key *k = &n->hot[i];
		uint64_t sure = k->count - k->error;
		if (sure < HOT_LEAST || sure * 100 < n->samples) continue;
		out[count++] =
		    (struct hot_share){ k->key, 100.0 * (double)sure / (double)n->samples };
	}
	pthread_mutex_unlock(&n->lock);
	qsort(out, count, sizeof(*out), hot_share_cmp);
	return count;
}
