/* target.h - the primaries of the pool that a restore fills.
 *
 * Threads:   one; calls block.
 * Ownership: target_fini() frees the ring. The rest belongs to the calls and the view.
 * Errors:    fail the set of links.
 */
#ifndef TWINRING_AGENT_CTL_BACKUP_TARGET_H
#define TWINRING_AGENT_CTL_BACKUP_TARGET_H

#include "agent/ctl/backup/calls.h"
#include "agent/ctl/backup/manifest.h"

enum { ALL_DATABASES = -1 };

struct target_server {
	struct store_link *link;
	bool has_replicas;
	bool is_protected; /* when the restore began */
	uint64_t evicted_keys;
};

struct target {
	struct calls *calls;
	const struct pool_spec *pool;
	struct ring *ring;
	struct {
		struct target_server *items;
		size_t count;
	} servers;		 /* in the order of the spec */
	struct texts known_code; /* of the function libraries that were looked at */
};

struct target target_open(struct calls *calls, struct ctl *c, const struct pool_view *v);
void target_fini(struct target *t);
/* Closes the connections of any other restore of this target, which then fails. A server that
 * forbids CLIENT is left out. */
void target_take_over(struct target *t);

/* `database`: as the servers number it, or ALL_DATABASES. Twinring's own keys do not count. */
void target_check_empty(struct target *t, int64_t database);
/* Checks that the servers can read the reader's dumps. */
void target_check_version(struct target *t, struct store_link *reader);
void target_check_memory(struct target *t, double bytes);
/* Prints a warning for each search index, and for each module that a server lacks. */
void target_warn_of_gaps(struct target *t, const struct manifest *m);

/* Loads the reader's function libraries. One that a server has in another form stays, with a
 * warning. */
void target_load_functions(struct target *t, struct store_link *reader);
void target_select(struct target *t, uint64_t database);
/* Waits until a replica of each protected server has all that was written. */
void target_await_replicas(struct target *t);
/* After the last key: from now on a failover or a restart loses none, and none has been evicted. */
void target_finish(struct target *t);

#endif
