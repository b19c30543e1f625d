/* repair_ops.h - what a sweep needs of a protocol: list keys, inspect them, and copy them.
 *
 * Threads:   one; every function waits for its answers.
 * Ownership: everything is borrowed for the call.
 * Errors:    false: the links have failed. The error of a single key is in its struct repair_order.
 */
#ifndef TWINRING_AGENT_CTL_REPAIR_REPAIR_OPS_H
#define TWINRING_AGENT_CTL_REPAIR_REPAIR_OPS_H

#include <stdio.h>

#include "agent/ctl/repair/rack_state.h"
#include "agent/ctl/repair/racks.h"

/* A walk over the keys of one node. Begin with the node and zeros; end with listing_fini(). */
struct listing {
	struct rack_node *node;
	/* Redis: list only the keys that the node reports for this pool; NULL: all keys */
	const char *reported;
	uint64_t cursor; /* Redis */
	FILE *keys;	 /* memcached: the whole list */
	bool is_over;
};

static inline void listing_fini(struct listing *l)
{
	if (l->keys != NULL) fclose(l->keys);
	*l = (struct listing){ 0 };
}

typedef void (*listed_fn)(void *ctx, struct slice key);

enum look_depth { LOOK_EXISTS, LOOK_CONTENTS };

struct rack_look {
	struct rack_node *node;
	struct slice key;
	struct rack_state *state_out;
};

/* Copy one key from its source to a target, or delete it there. */
struct repair_order {
	struct slice key;
	struct rack_node *source;
	const struct rack_state *at_source, *at_target; /* by the last check */
	/* the key changes often, so copy it even if the target has changed since that check */
	bool is_hasty;
	/* The outcome. If neither member is set, a client has written the key meanwhile. */
	bool is_done;
	const char *why_not; /* static: this key can never be copied */
};

struct repair_ops {
	bool (*count)(struct rack_node *node, uint64_t *keys_out);
	/* Calls `fn` for about `wanted` more keys. A key may come twice. */
	bool (*list)(struct listing *l, uint32_t wanted, listed_fn fn, void *ctx);
	bool (*look)(struct links *links, const struct rack_look *looks, size_t count,
		     enum look_depth depth);
	/* Never overwrites what a client has written to `target` after the source was read. */
	bool (*copy)(struct rack_node *target, struct repair_order *orders, size_t count,
		     uint32_t tolerance_ms);
};

#endif
