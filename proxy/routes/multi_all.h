/* multi_all.h - commands for all servers: which servers get one, and what each server is sent.
 *
 * A command that changes the servers (a flush, FUNCTION LOAD, CONFIG SET) must reach every server
 * that can answer for a key, now or later. Those are the servers of each pool behind the listener's
 * route, of both rings while a ring changes, and of the pools that `failover` names. An ejected
 * server gets no requests, so such a command fails until the server is back.
 *
 * While memcached's keys move, a value may be moving from a server that is not flushed yet to one
 * that is. So all servers get `flush_all` twice. A copy is stored under a lease that was taken
 * before its source was read: the second round removes the copy or the lease. That does not work
 * for a flush with a delay, nor for Redis, whose flush would delete the marks.
 *
 * A script without keys (`broadcast_scripts`) has the rules of a Redis flush, because it may delete
 * any key. It cannot find gutter values by their keys, so a second script deletes all of them.
 * -NOSCRIPT promises that nothing has run, so all servers are asked before an EVALSHA.
 *
 * Other commands (DBSIZE, SCRIPT LOAD, `stats items`) go to the servers that answer for keys now.
 *
 * Threads:   the worker's own.
 * Ownership: a plan borrows from the snapshot, and owns its arrays until all_plan_fini().
 * Errors:    a plan says why the command must not be sent.
 */
#ifndef TWINRING_PROXY_ROUTES_MULTI_ALL_H
#define TWINRING_PROXY_ROUTES_MULTI_ALL_H

#include "proxy/core/route.h"

struct all_plan {
	const struct route **leaves; /* the servers that get the command */
	uint32_t leaf_count;
	/* The name of an ejected server that misses the command, or NULL. The client must get an
	 * error. Unless `err` is set, the other servers still get the command. */
	const char *ejected;
	bool is_sent_twice;	/* once more when all servers have answered */
	bool asks_first;	/* all_put_question() goes to all servers before the command */
	enum err err;		/* send nothing, and fail with this error */
	struct scratch refusal; /* if not empty: send nothing, and give this reply */
};

/* Plan the command `info`, whose text is `head`, for a client that enters at `entry`. */
void all_plan_init(struct all_plan *plan, const struct route *entry,
		   const struct snapshot_view *view, const struct op_info *info, struct slice head);
void all_plan_fini(struct all_plan *plan);
/* If the plan forbids the command, answer `req` at the end of the loop iteration and return
 * true. */
bool all_plan_refuses(const struct all_plan *plan, struct request *req);

/* The name of an ejected server whose keys a listing of the pool would leave out, or NULL. */
const char *all_unlisted_server(const struct server_pool *pool);

/* True for a primary of a Cluster that has no slots and gets none. A new replica is listed as such
 * a node for some seconds, and would report the keys of its primary. */
bool all_leaf_is_keyless(const struct route *leaf);
/* True if the pool's servers may hold keys of Twinring itself, which clients must not count. */
bool all_has_own_keys(const struct server_pool *pool);

/* Append what a server of `pool` gets for the command. FLUSHALL flushes only the pool's database. A
 * flush keeps the label of a storage pool, and DBSIZE and RANDOMKEY leave it out. */
void all_put_command(const struct server_pool *pool, const struct op_info *info, struct slice head,
		     struct scratch *out);
/* Like all_put_command(), for a node's local server, which may hold the hints of heal/. False:
 * nothing is appended.
 */
bool all_put_beside_hints(const struct core *core, const struct server_pool *pool,
			  const struct op_info *info, struct scratch *out);

/* Append the question whether a server has the script of the EVALSHA `head`. */
const struct op_info *all_put_question(struct slice head, struct scratch *out);
/* `parts` have the answers to that question. True: a server does not have the script, and its part
 * now has the error that says so. */
bool all_find_noscript(struct merge_part *parts, uint32_t count);

/* Must each server of the pool delete its gutter values before it runs the command? */
bool all_drops_gutter_values(const struct server_pool *pool, const struct op_info *info);
/* Append the request for that. Its reply is nil. */
const struct op_info *all_put_drop_copies(const struct server_pool *pool, struct scratch *out);

/* SCRIPT LOAD and SCRIPT EXISTS work while a server is down: it gets the script before the first
 * EVALSHA that needs it. For these two, give each failed part the reply of a server that has
 * answered. True: no part has failed any more. */
bool all_ignore_failures(const struct request *req, struct merge_part *parts, uint32_t count);

#endif
