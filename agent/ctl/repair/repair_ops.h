/* repair_ops.h - the operations that a repair of racks needs from each protocol: count, list,
 * inspect and copy keys.
 *
 * Threads:   one; every function waits for its answers.
 * Ownership: everything is borrowed for the call.
 * Errors:    a function returns false if a connection or request has failed. An error that affects
 *            only one key is stored in its struct key_repair.
 */
#ifndef TWINRING_AGENT_CTL_REPAIR_REPAIR_OPS_H
#define TWINRING_AGENT_CTL_REPAIR_REPAIR_OPS_H

#include <stdio.h>

#include "agent/ctl/repair/rack_state.h"
#include "agent/ctl/repair/racks.h"

/* An iterator over the keys of one node (a server of a rack). Set `node` and zero the rest before
 * the first use. Free it with listing_fini(). */
struct listing {
	struct rack_node *node;
	/* NULL to list all keys of the node. For Redis, this may instead be the pool name of a
	 * rack, to list only the keys in the node's "reports" about that rack. A report says that
	 * the rack has missed a write, and that the proxies could not repair the key (hints.h). */
	const char *reported;
	uint64_t cursor; /* Redis: the cursor of the scan */
	FILE *keys;	 /* memcached: the whole list */
	bool is_over;
};

static inline void listing_fini(struct listing *l)
{
	if (l->keys != NULL) fclose(l->keys);
	*l = (struct listing){ 0 };
}

typedef void (*listed_fn)(void *ctx, struct slice key);

enum check_depth { CHECK_EXISTS, CHECK_CONTENTS };

struct rack_check {
	struct rack_node *node;
	struct slice key;
	struct rack_state *state_out;
};

/* A request to copy one key from `source` to a target node. If the source does not have the key,
 * the repair deletes the key from the target. */
struct key_repair {
	struct slice key;
	struct rack_node *source;
	/* The key's states at the last comparison. */
	const struct rack_state *at_source, *at_target;
	/* Redis only: the key changes often, so copy it even if its value on the target has changed
	 * since the last comparison. */
	bool is_hasty;
	/* The outcome. If neither member is set, a client has written the key meanwhile. */
	bool is_done;
	const char *why_not; /* why this key can never be copied (static), or NULL */
};

struct repair_ops {
	bool (*count)(struct rack_node *node, uint64_t *keys_out);
	/* Calls `fn` for about `wanted` more keys. A key may come twice. */
	bool (*list)(struct listing *l, uint32_t wanted, listed_fn fn, void *ctx);
	bool (*check)(struct links *links, const struct rack_check *checks, size_t count,
		      enum check_depth depth);
	/* Carry out the repairs. It never overwrites what a client has written to `target` after
	 * the source was read. */
	bool (*copy)(struct rack_node *target, struct key_repair *repairs, size_t count,
		     uint32_t tolerance_ms);
};

#endif
