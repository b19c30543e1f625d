#include "proxy/stats/heavy.h"

#include <netinet/in.h>
#include <pthread.h>
#include <stdlib.h>
#include <xxhash.h>

#include "common/base/memory.h"

enum {
	MINUTE_US = 60000000,
	/* An entry expires after a minute. Normally only a larger or slower request replaces an
	 * entry, but any request may replace an entry that is older than STALE_US. Without this
	 * rule, a burst of huge values would keep smaller values out of the table for the whole
	 * minute. The huge values would then all expire together, and leave the table empty. */
	STALE_US = 45000000,
	LARGE_PER_CLIENT = 4,
	REST_PERCENT_LEAST = 10,
};

struct client_tally {
	struct top_tally tally;
	struct notable_client clients[TALLY_PLACES];
};

/* Each sample is counted twice: for its client, and for its IP address. A client that reconnects
 * for each request has a new port each time, so it shows up only in the count by address. */
struct client_tallies {
	struct client_tally single, by_address;
};

struct large_place {
	uint64_t until_us, client_hash;
	struct large_value value;
};

struct slow_place {
	uint64_t until_us;
	struct slow_request request;
};

/* Each table is NULL before its first entry. */
struct heavy {
	pthread_mutex_t lock;
	struct client_tallies *clients;
	struct large_place *large; /* [HEAVY_LARGE] */
	struct slow_place *slow;   /* [HEAVY_SLOWEST] */
};

struct heavy *heavy_new(void)
{
	struct heavy *h = xcalloc(1, sizeof(*h));
	pthread_mutex_init(&h->lock, NULL);
	return h;
}

void heavy_free(struct heavy **h)
{
	if (*h == NULL) return;
	pthread_mutex_destroy(&(*h)->lock);
	free((*h)->clients);
	free((*h)->large);
	free((*h)->slow);
	free(*h);
	*h = NULL;
}

static bool is_stale(uint64_t until_us, uint64_t now_us)
{
	return until_us <= now_us + (MINUTE_US - STALE_US);
}

/* --- clients ------------------------------------------------------------------------------- */

static uint64_t address_hash(const struct notable_client *c)
{
	const struct sockaddr_in *v4 = (const void *)&c->address.ss;
	const struct sockaddr_in6 *v6 = (const void *)&c->address.ss;
	if (c->address.ss.ss_family == AF_INET) return v4->sin_addr.s_addr;
	if (c->address.ss.ss_family != AF_INET6) return 0;
	return XXH3_64bits(&v6->sin6_addr, sizeof(v6->sin6_addr));
}

static uint64_t client_hash(const struct notable_client *c)
{
	if (c->name[0] != '\0')
		return XXH3_64bits_withSeed(c->name, strlen(c->name), address_hash(c)) ^
		       XXH3_64bits(c->user, strlen(c->user));
	return address_hash(c) ^ (uint64_t)(c->pid > 0 ? c->pid : net_addr_port(&c->address)) << 32;
}

static void count_client(struct client_tally *t, uint64_t hash, const struct notable_client *client,
			 uint64_t weight, uint64_t now_us)
{
	const struct tally_place place = tally_add(&t->tally, hash, weight, now_us);
	if (place.is_new) t->clients[place.index] = *client;
}

void heavy_add_client(struct heavy *h, const struct notable_client *client, uint64_t weight,
		      uint64_t now_us)
{
	pthread_mutex_lock(&h->lock);
	if (h->clients == NULL) h->clients = xcalloc(1, sizeof(*h->clients));
	count_client(&h->clients->single, client_hash(client), client, weight, now_us);
	count_client(&h->clients->by_address, address_hash(client), client, weight, now_us);
	pthread_mutex_unlock(&h->lock);
}

static uint32_t list_clients(struct client_tallies *t, uint64_t now_us, struct busy_client *out,
			     double *all_per_s_out)
{
	struct tally_share shares[TALLY_PLACES];
	const uint32_t singles = tally_top(&t->single.tally, now_us, shares, all_per_s_out);
	uint32_t count = 0;
	for (; count < singles; count++) {
		const struct notable_client *c = &t->single.clients[shares[count].index];
		const enum client_kind kind = c->name[0] ? CLIENT_SAME_NAME : CLIENT_ONE_CONNECTION;
		out[count] =
		    (struct busy_client){ *c, kind, shares[count].samples, shares[count].per_s };
	}
	const uint32_t addresses = tally_top(&t->by_address.tally, now_us, shares, all_per_s_out);
	for (uint32_t i = 0; i < addresses; i++) {
		struct busy_client rest = { t->by_address.clients[shares[i].index], CLIENT_REST,
					    shares[i].samples, shares[i].per_s };
		for (uint32_t k = 0; k < singles; k++) {
			if (address_hash(&out[k].client) != address_hash(&rest.client)) continue;
			rest.per_s -= out[k].per_s;
			rest.samples -=
			    out[k].samples < rest.samples ? out[k].samples : rest.samples;
		}
		if (rest.per_s * 100 >= *all_per_s_out * REST_PERCENT_LEAST) out[count++] = rest;
	}
	return count;
}

uint32_t heavy_clients(struct heavy *h, uint64_t now_us, struct busy_client out[HEAVY_CLIENTS],
		       double *all_per_s_out)
{
	*all_per_s_out = 0;
	pthread_mutex_lock(&h->lock);
	const uint32_t count =
	    h->clients ? list_clients(h->clients, now_us, out, all_per_s_out) : 0;
	pthread_mutex_unlock(&h->lock);
	return count;
}

/* --- large values -------------------------------------------------------------------------- */

/* Returns the size of the value in a place (an entry of the table), or 0 if the place is free or
 * has expired. */
static uint64_t bytes_at(const struct large_place *p, uint64_t now_us)
{
	return p->until_us > now_us ? p->value.bytes : 0;
}

/* Returns the place with the smaller value, or the older one if the sizes are equal. */
static struct large_place *smaller_of(struct large_place *a, struct large_place *b, uint64_t now_us)
{
	if (a == NULL) return b;
	if (bytes_at(a, now_us) == bytes_at(b, now_us)) return a->until_us <= b->until_us ? a : b;
	return bytes_at(a, now_us) < bytes_at(b, now_us) ? a : b;
}

/* Returns the place that `v` may replace. That is the place with the same key, if there is one.
 * Otherwise it is the place with the smallest value. A client that has reached LARGE_PER_CLIENT may
 * replace only its own values. */
static struct large_place *large_place_of(struct large_place *all, const struct large_value *v,
					  uint64_t hash, uint64_t now_us)
{
	struct large_place *smallest = NULL, *smallest_own = NULL;
	uint32_t own_count = 0;
	for (struct large_place *p = all; p < all + HEAVY_LARGE; p++) {
		smallest = smaller_of(smallest, p, now_us);
		if (p->until_us <= now_us) continue;
		if (p->value.is_reply == v->is_reply && noted_key_equal(&p->value.key, &v->key))
			return p;
		if (p->client_hash != hash) continue;
		smallest_own = smaller_of(smallest_own, p, now_us);
		own_count++;
	}
	return own_count >= LARGE_PER_CLIENT ? smallest_own : smallest;
}

void heavy_add_large(struct heavy *h, const struct large_value *v, uint64_t now_us)
{
	const uint64_t hash = client_hash(&v->client);
	pthread_mutex_lock(&h->lock);
	if (h->large == NULL) h->large = xcalloc(HEAVY_LARGE, sizeof(*h->large));
	struct large_place *p = large_place_of(h->large, v, hash, now_us);
	if (v->bytes >= p->value.bytes || is_stale(p->until_us, now_us))
		*p = (struct large_place){ now_us + MINUTE_US, hash, *v };
	pthread_mutex_unlock(&h->lock);
}

void heavy_set_server(struct heavy *h, const struct noted_key *key, const char *server)
{
	pthread_mutex_lock(&h->lock);
	for (uint32_t i = 0; h->large != NULL && i < HEAVY_LARGE; i++) {
		struct large_value *v = &h->large[i].value;
		if (!v->is_reply && noted_key_equal(&v->key, key))
			strlcpy(v->server, server, sizeof(v->server));
	}
	pthread_mutex_unlock(&h->lock);
}

uint32_t heavy_large(struct heavy *h, uint64_t now_us, struct large_value out[HEAVY_LARGE])
{
	uint32_t count = 0;
	pthread_mutex_lock(&h->lock);
	for (uint32_t i = 0; h->large != NULL && i < HEAVY_LARGE; i++)
		if (h->large[i].until_us > now_us) out[count++] = h->large[i].value;
	pthread_mutex_unlock(&h->lock);
	return count;
}

/* --- the slowest request of each command --------------------------------------------------- */

/* Returns the place that a new slow request may replace: the one with the same command, or else a
 * free one, or else the one with the fastest request. */
static struct slow_place *slow_place_of(struct slow_place *all, const struct op_info *info,
					uint64_t now_us)
{
	struct slow_place *quickest = all;
	for (struct slow_place *p = all; p < all + HEAVY_SLOWEST; p++) {
		if (p->request.info != NULL && p->request.info->id == info->id) return p;
		if (quickest->until_us > now_us &&
		    (p->until_us <= now_us || p->request.took_us < quickest->request.took_us))
			quickest = p;
	}
	return quickest;
}

void heavy_add_slow(struct heavy *h, const struct slow_request *r, uint64_t now_us)
{
	pthread_mutex_lock(&h->lock);
	if (h->slow == NULL) h->slow = xcalloc(HEAVY_SLOWEST, sizeof(*h->slow));
	struct slow_place *p = slow_place_of(h->slow, r->info, now_us);
	if (r->took_us >= p->request.took_us || is_stale(p->until_us, now_us))
		*p = (struct slow_place){ now_us + MINUTE_US, *r };
	pthread_mutex_unlock(&h->lock);
}

uint32_t heavy_slowest(struct heavy *h, uint64_t now_us, struct slow_request out[HEAVY_SLOWEST])
{
	uint32_t count = 0;
	pthread_mutex_lock(&h->lock);
	for (uint32_t i = 0; h->slow != NULL && i < HEAVY_SLOWEST; i++)
		if (h->slow[i].until_us > now_us) out[count++] = h->slow[i].request;
	pthread_mutex_unlock(&h->lock);
	return count;
}
