#include "common/model/routes/route_policy.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/base/memory.h"
#include "common/base/scratch.h"

/* The place of the node's text among `words`, which end with NULL. -1: reported. */
static int read_word(const struct node *n, const char *const *words, struct report *r)
{
	struct scratch all = { 0 };
	for (int i = 0; words[i]; i++)
		if (n->text && strcmp(words[i], n->text) == 0) return i;
	for (int i = 0; words[i]; i++)
		scratch_printf(&all, "%s%s", i == 0 ? "" : words[i + 1] ? ", " : " or ", words[i]);
	report_error(r, n, AT_VALUE, "must be %.*s", (int)all.n, all.p);
	scratch_fini(&all);
	return -1;
}

/* A number from `least` to `most`. `n` may be NULL; then, and after an error: `otherwise`. */
static double read_number(const struct node *n, double least, double most, double otherwise,
			  struct report *r)
{
	if (!n) return otherwise;
	const bool is_number = n->kind == NODE_INT || n->kind == NODE_REAL;
	const double number = is_number ? strtod(n->text, NULL) : 0;
	if (is_number && number >= least && number <= most) return number;
	report_error(r, n, AT_VALUE, "must be a number from %.0f to %.0f", least, most);
	return otherwise;
}

/* --- by a hash ----------------------------------------------------------------------------- */

static const char *const hash_names[] = {
	[ROUTE_CH3] = "Ch3",
	[ROUTE_CRC32] = "Crc32",
	[ROUTE_WEIGHTED_CH3] = "WeightedCh3",
	[ROUTE_WEIGHTED_CH4] = "WeightedCh4",
	[ROUTE_RENDEZVOUS] = "Rendezvous",
	[ROUTE_WEIGHTED_RENDEZVOUS] = "WeightedRendezvous",
	[ROUTE_CONST_SHARD] = "ConstShard",
	NULL,
};

static void hash_read_weights(struct route_hash *h, const struct node *weights, struct report *r)
{
	/* As in mcrouter, a child that the list does not reach weighs a half. */
	for (uint32_t i = 0; i < h->count; i++) h->rivals[i].weight = weights ? 0.5 : 1;
	if (!weights || !settings_expect(weights, NODE_LIST, "weights", r)) return;
	NODE_FOREACH (n, weights)
		if (n->index < h->count) h->rivals[n->index].weight = read_number(n, 0, 1, 1, r);
}

static void hash_read_tags(struct route_hash *h, const struct node *map, struct report *r)
{
	const struct node *tags = node_get(map, "tags");
	if (!tags || tags->kind != NODE_LIST || tags->count != h->count) {
		report_error(r, tags ? tags : map, AT_VALUE, "'tags' must be a list of %u names",
			     h->count);
		return;
	}
	NODE_FOREACH (n, tags)
		if (settings_expect(n, NODE_STRING, "a tag", r))
			h->rivals[n->index].name = hash_rival_name(slice_of(n->text));
}

static void hash_read_as(struct route_hash *h, enum route_hash_kind kind, const struct node *n,
			 uint32_t count, struct report *r)
{
	*h = (struct route_hash){ kind, count, xcalloc(count + 1, sizeof(*h->rivals)) };
	hash_read_weights(h, node_get(n, "weights"), r);
	if (kind == ROUTE_RENDEZVOUS || kind == ROUTE_WEIGHTED_RENDEZVOUS) hash_read_tags(h, n, r);
}

void route_hash_read(struct route_hash *h, const struct node *n, uint32_t count, struct report *r)
{
	const struct node *func = node_get(n, "hash_func");
	const int kind = func ? read_word(func, hash_names, r) : ROUTE_CH3;
	hash_read_as(h, kind < 0 ? ROUTE_CH3 : (enum route_hash_kind)kind, n, count, r);
}

void route_hash_fini(struct route_hash *h)
{
	free(h->rivals);
}

/* "name:12:rest" belongs to child 12, if there is one. */
static uint32_t choose_shard(struct slice key, uint32_t count)
{
	const char *end = key.p + key.n, *first = memchr(key.p, ':', key.n);
	const char *second = first ? memchr(first + 1, ':', (size_t)(end - first - 1)) : NULL;
	uint64_t shard;
	if (second &&
	    slice_number((struct slice){ first + 1, (size_t)(second - first - 1) }, &shard) &&
	    shard < count)
		return (uint32_t)shard;
	return hash_ch3(key, count);
}

uint32_t route_hash_choose(const struct route_hash *h, struct slice key, const char *salt)
{
	char salted[500]; /* twice a key of memcached; longer keys of Redis go without the salt */
	const size_t salt_bytes = salt ? strlen(salt) : 0;
	if (h->count < 2) return 0;
	if (salt_bytes > 0 && key.n + salt_bytes <= sizeof(salted)) {
		memcpy(mempcpy(salted, key.p, key.n), salt, salt_bytes);
		key = (struct slice){ salted, key.n + salt_bytes };
	}
	switch (h->kind) {
	case ROUTE_CH3: break;
	case ROUTE_CRC32: return (hash_crc32a(key) & INT32_MAX) % h->count;
	case ROUTE_WEIGHTED_CH3: return hash_weighted_ch3(key, h->rivals, h->count);
	case ROUTE_WEIGHTED_CH4: return hash_weighted_ch4(key, h->rivals, h->count);
	case ROUTE_RENDEZVOUS: return hash_rendezvous(key, h->rivals, h->count);
	case ROUTE_WEIGHTED_RENDEZVOUS: return hash_weighted_rendezvous(key, h->rivals, h->count);
	case ROUTE_CONST_SHARD: return choose_shard(key, h->count);
	}
	return hash_ch3(key, h->count);
}

/* --- after a failure: reading -------------------------------------------------------------- */

uint32_t route_errors_read(const struct node *n, struct report *r)
{
	static const char *const names[ROUTE_ERROR_MAX + 1] = {
		[ROUTE_ERROR_TKO] = "tko",
		[ROUTE_ERROR_TIMEOUT] = "timeout",
		[ROUTE_ERROR_CONNECT] = "connect_error",
		[ROUTE_ERROR_BUSY] = "busy",
		[ROUTE_ERROR_REMOTE] = "remote_error",
	};
	uint32_t found = 0;
	if (!settings_expect(n, NODE_LIST, n->key, r)) return 0;
	NODE_FOREACH (child, n) {
		const int i = read_word(child, names, r);
		if (i >= 0) found |= 1u << i;
	}
	return found;
}

/* `known` has a blank before and behind each key. */
static void check_keys(const struct node *n, const char *known, struct report *r)
{
	NODE_FOREACH (child, n)
		if (!node_key_is_among(child, known))
			report_warning(r, child, AT_KEY, "'%.60s' has no effect in this %s",
				       child->key, n->key);
}

static uint32_t read_tries(const struct node *policy, const char *key, struct report *r)
{
	return (uint32_t)read_number(node_get(policy, key), 1, INT32_MAX, 0, r);
}

static void policy_read_salts(struct failover_policy *p, const struct node *n, uint32_t count,
			      struct report *r)
{
	const struct node *hash = node_get(n, "hash"),
			  *others = node_get(n, "ignore_normal_reply_index");
	p->children_max = read_tries(n, "max_tries", r);
	p->errors_max = read_tries(n, "max_error_tries", r);
	if (others && !node_truth(others, &p->has_other_servers))
		settings_expect(others, NODE_BOOL, others->key, r);
	if (!hash) hash_read_as(&p->hash, ROUTE_CH3, n, count, r);
	else if (settings_expect(hash, NODE_MAP, "hash", r))
		route_hash_read(&p->hash, hash, count, r);
}

static void policy_read_order(struct failover_policy *p, const struct node *n, uint32_t count,
			      struct report *r)
{
	static const char *const names[] = { [ORDER_AS_WRITTEN] = "InOrderPolicy",
					     [ORDER_LEAST_FAILURES] = "LeastFailuresPolicy",
					     [ORDER_BY_SALTS] = "DeterministicOrderPolicy",
					     [ORDER_RENDEZVOUS] = "RendezvousPolicy",
					     NULL };
	static const char *const keys[] = {
		[ORDER_AS_WRITTEN] = " type max_tries exclude_errors ",
		[ORDER_LEAST_FAILURES] = " type max_tries ",
		[ORDER_BY_SALTS] = (" type max_tries max_error_tries exclude_errors hash "
				    "ignore_normal_reply_index "),
		[ORDER_RENDEZVOUS] = " type tags weights ",
	};
	const struct node *type = node_get(n, "type"), *excluded = node_get(n, "exclude_errors");
	const int order = type ? read_word(type, names, r) : ORDER_AS_WRITTEN;
	if (order < 0) return;
	p->order = (enum failover_order)order;
	check_keys(n, keys[order], r);
	if (excluded) p->uncounted = route_errors_read(excluded, r);
	switch (p->order) {
	case ORDER_AS_WRITTEN: p->errors_max = read_tries(n, "max_tries", r); break;
	case ORDER_LEAST_FAILURES: p->children_max = read_tries(n, "max_tries", r); break;
	case ORDER_BY_SALTS: policy_read_salts(p, n, count, r); break;
	case ORDER_RENDEZVOUS:
		hash_read_as(&p->hash,
			     node_get(n, "weights") ? ROUTE_WEIGHTED_RENDEZVOUS : ROUTE_RENDEZVOUS,
			     n, count - 1, r);
		break;
	}
}

static void policy_read_limit(struct failover_policy *p, const struct node *n, struct report *r)
{
	enum { BURST = 1000 }; /* as mcrouter */
	check_keys(n, " rate burst ", r);
	if (!node_get(n, "rate")) report_error(r, n, AT_VALUE, "'failover_limit' needs 'rate'");
	p->is_limited = true;
	p->rate = read_number(node_get(n, "rate"), 0, 1, 1, r);
	p->burst = read_number(node_get(n, "burst"), 1, INT32_MAX, BURST, r);
}

void failover_policy_read(struct failover_policy *p, const struct node *n, uint32_t count,
			  struct report *r)
{
	const struct node *order = node_get(n, "failover_policy"),
			  *limit = node_get(n, "failover_limit");
	if (order && count > 0 && settings_expect(order, NODE_MAP, order->key, r))
		policy_read_order(p, order, count, r);
	if (limit && settings_expect(limit, NODE_MAP, limit->key, r))
		policy_read_limit(p, limit, r);
}

void failover_policy_fini(struct failover_policy *p)
{
	route_hash_fini(&p->hash);
}

/* --- after a failure: the order ------------------------------------------------------------ */

static bool order_has(const uint16_t *order, uint32_t n, uint32_t child)
{
	for (uint32_t i = 0; i < n; i++)
		if (order[i] == child) return true;
	return false;
}

/* Each salt draws a child. One that was drawn before is drawn again, but not for ever. */
static uint32_t order_by_salts(const struct failover_policy *p, struct slice key, uint32_t left_out,
			       uint32_t most, uint16_t *order)
{
	enum { DRAWS_MAX = 100 };
	uint32_t n = 1;
	for (uint32_t salt = 2, draws = 0; n < most && draws <= DRAWS_MAX; salt++, draws++) {
		char text[16];
		snprintf(text, sizeof(text), "%u", salt);
		const uint32_t child = route_hash_choose(&p->hash, key, text);
		if (child == left_out || order_has(order, n, child)) continue;
		order[n++] = (uint16_t)child;
		draws = 0;
	}
	return n;
}

/* The child with the highest score, then the highest of the others, and so on. */
static uint32_t order_by_scores(const struct failover_policy *p, struct slice key,
				uint32_t left_out, uint32_t most, uint16_t *order)
{
	struct route_hash rest = p->hash;
	uint16_t *children = xcalloc(rest.count + 1, sizeof(*children));
	uint32_t n = 1;
	rest.rivals = xcalloc(rest.count + 1, sizeof(*rest.rivals));
	for (uint32_t i = 0; i < rest.count; i++) {
		rest.rivals[i] = p->hash.rivals[i];
		children[i] = (uint16_t)(i + 1);
	}
	while (rest.count > 0 && n < most) {
		const uint32_t best = route_hash_choose(&rest, key, NULL);
		if (children[best] != left_out) order[n++] = children[best];
		rest.count--;
		rest.rivals[best] = rest.rivals[rest.count];
		children[best] = children[rest.count];
	}
	free(children);
	free(rest.rivals);
	return n;
}

/* Children with equal numbers of failures keep their order. */
static void order_by_failures(const uint64_t *failures, uint32_t count, uint16_t *order)
{
	for (uint32_t child = 1; child < count; child++) {
		uint32_t at = child;
		for (; at > 1 && failures[order[at - 1]] > failures[child]; at--)
			order[at] = order[at - 1];
		order[at] = (uint16_t)child;
	}
}

uint32_t failover_policy_order(const struct failover_policy *p, const struct failover_case *c,
			       uint32_t count, uint16_t *order_out)
{
	const uint32_t most =
	    p->children_max > 0 && p->children_max < count ? p->children_max : count;
	const uint32_t left_out =
	    p->has_other_servers || c->server == UINT32_MAX ? UINT32_MAX : c->server + 1;
	const uint32_t wanted = c->wanted < most ? c->wanted : most;
	order_out[0] = 0;
	switch (p->order) {
	case ORDER_AS_WRITTEN:
		for (uint32_t i = 1; i < most; i++) order_out[i] = (uint16_t)i;
		break;
	case ORDER_LEAST_FAILURES: order_by_failures(c->failures, count, order_out); break;
	case ORDER_BY_SALTS: return order_by_salts(p, c->key, left_out, wanted, order_out);
	case ORDER_RENDEZVOUS: return order_by_scores(p, c->key, left_out, wanted, order_out);
	}
	return most;
}
