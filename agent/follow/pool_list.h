/* pool_list.h - pools as the agent has them in force, sorted by name.
 *
 * Threads:   the loop's.
 * Ownership: a list owns its pools. A pointer to a pool is valid until the list changes.
 * Errors:    none.
 */
#ifndef TWINRING_AGENT_FOLLOW_POOL_LIST_H
#define TWINRING_AGENT_FOLLOW_POOL_LIST_H

#include "common/model/pool/pool_state.h"
#include "common/model/pool/topology.h"

/* One pool as it is in force. Borrowed; good until the next turn of the loop. */
struct reader_pool {
	char *name;
	struct pool_state state;
	int64_t mzxid;	       /* when the tree got that state */
	struct topology *body; /* of exactly this pool */
	struct topology *next; /* the other ring's of a transition; NULL: stable */
	char *problem;	       /* why a newer state is not in force; NULL: none */
	/* The texts in the tree, unchanged: they may have fields that this program does not know.
	 * `policy` is the node that the state names; NULL: there is none, or it cannot be read. */
	char *state_text, *policy;
	json_t *body_texts; /* {HEX: TEXT} of `body` and `next` */
	uint64_t behind_us; /* monotonic: since then the tree has no state for this pool, or an
			     * older one; 0: it is not so */
	bool is_composed;   /* the reader's document has this state */
	bool is_saved;	    /* the file of tree_copy.h has this state ... */
	bool has_saved_ring, has_saved_next, has_saved_policy; /* ... and these parts */
};

struct pool_list {
	struct reader_pool *at;
	uint32_t count;
};

void reader_pool_fini(struct reader_pool *p);
void pool_list_fini(struct pool_list *l);
struct reader_pool *pool_list_find(const struct pool_list *l, const char *name);
/* Takes all that `p` has. The list stays sorted by name. */
struct reader_pool *pool_list_add(struct pool_list *l, struct reader_pool p);
/* The caller gets all that `p` has. */
struct reader_pool pool_list_take(struct pool_list *l, struct reader_pool *p);
void pool_list_drop(struct pool_list *l, struct reader_pool *p);

#endif
