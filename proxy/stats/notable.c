#include "proxy/stats/notable.h"

#include <pthread.h>
#include <stdlib.h>

#include "common/base/memory.h"

struct hot_keys {
	struct top_tally tally;
	struct noted_key keys[NOTABLE_HOT];
	char servers[NOTABLE_HOT][NOTABLE_NAME_BYTES];
	uint32_t other_uses[NOTABLE_HOT]; /* a bit for each of the last samples: it was no read */
};

struct notable {
	pthread_mutex_t lock;
	struct slow_request *slow; /* [NOTABLE_SLOW], by id; NULL: there was none yet */
	uint64_t next_id;
	uint64_t first_id;    /* older ones were forgotten */
	struct hot_keys *hot; /* NULL: there was no sample yet */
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
	free((*n)->hot);
	free(*n);
	*n = NULL;
}

struct noted_key noted_key(struct slice key)
{
	struct noted_key k = { .bytes = (uint32_t)key.n };
	if (key.n > 0) memcpy(k.text, key.p, key.n < sizeof(k.text) ? key.n : sizeof(k.text));
	return k;
}

bool noted_key_equal(const struct noted_key *a, const struct noted_key *b)
{
	return a->bytes == b->bytes && memcmp(a->text, b->text, sizeof(a->text)) == 0;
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

void notable_add_hot(struct notable *n, const struct hot_key *samples, uint32_t sample_count,
		     uint64_t now_us)
{
	pthread_mutex_lock(&n->lock);
	if (!n->hot) n->hot = xcalloc(1, sizeof(*n->hot));
	for (const struct hot_key *s = samples; s < samples + sample_count; s++) {
		const struct tally_place place =
		    tally_add(&n->hot->tally, s->hash, s->count, now_us);
		if (place.is_new) n->hot->keys[place.index] = s->key;
		uint32_t *other_uses = &n->hot->other_uses[place.index];
		*other_uses = (place.is_new ? 0 : *other_uses << 1) | !s->is_pool_read;
		if (place.is_new || s->server)
			strlcpy(n->hot->servers[place.index], s->server ? s->server : "",
				NOTABLE_NAME_BYTES);
	}
	pthread_mutex_unlock(&n->lock);
}

void notable_set_server(struct notable *n, const struct noted_key *key, const char *server)
{
	pthread_mutex_lock(&n->lock);
	/* Keys often begin alike, so their last known bytes tell most of them apart at once. */
	const size_t last = key->bytes - 1 < sizeof(key->text) ? key->bytes - 1 : 0;
	for (uint32_t i = 0; n->hot && i < NOTABLE_HOT; i++) {
		const struct noted_key *hot = &n->hot->keys[i];
		if (hot->text[last] == key->text[last] && noted_key_equal(hot, key))
			strlcpy(n->hot->servers[i], server, NOTABLE_NAME_BYTES);
	}
	pthread_mutex_unlock(&n->lock);
}

uint32_t notable_hot(struct notable *n, uint64_t now_us, struct hot_share out[NOTABLE_HOT])
{
	struct tally_share shares[TALLY_PLACES];
	double all_per_s;
	pthread_mutex_lock(&n->lock);
	const uint32_t count = n->hot ? tally_top(&n->hot->tally, now_us, shares, &all_per_s) : 0;
	for (uint32_t i = 0; i < count; i++) {
		const struct tally_share *s = &shares[i];
		const uint32_t others = (uint32_t)__builtin_popcount(n->hot->other_uses[s->index]);
		const bool is_mostly_read = others * 4 <= (s->samples < 32 ? s->samples : 32);
		out[i] = (struct hot_share){
			n->hot->keys[s->index], s->percent, s->per_s, s->samples, "", is_mostly_read
		};
		memcpy(out[i].server, n->hot->servers[s->index], sizeof(out[i].server));
	}
	pthread_mutex_unlock(&n->lock);
	return count;
}

double notable_keys_per_s(struct notable *n, uint64_t now_us)
{
	struct tally_share shares[TALLY_PLACES];
	double per_s = 0;
	pthread_mutex_lock(&n->lock);
	if (n->hot) tally_top(&n->hot->tally, now_us, shares, &per_s);
	pthread_mutex_unlock(&n->lock);
	return per_s;
}
