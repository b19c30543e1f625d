/* multi_all.h - commands for all servers: which servers get such a command, and what each server is
 * sent.
 *
 * A command that changes the servers (a flush, FUNCTION LOAD, CONFIG SET) must reach every server
 * that can answer for a key, now or later. That includes each pool behind the listener's route, and
 * the pools that `failover` names. During a ring change it includes the servers of both rings. An
 * ejected server gets no requests, so such a command fails until the server is back.
 *
 * While memcached's keys move, a value could escape a flush by moving from a server that is not
 * flushed yet to one that already is. So once all servers have answered `flush_all`, they get it a
 * second time. A move first creates a placeholder (a lease) on the new server, then reads the value
 * from the old server, and then stores the value on the new server. Suppose that a value was read
 * before the first flush. If the value is already stored when the second flush arrives, that flush
 * removes it. Otherwise that flush removes the lease, and without the lease the value cannot be
 * stored.
 *
 * Two kinds of flush are refused while keys move: `flush_all` with a delay, and any flush of Redis.
 * A Redis flush would delete the reserved keys that control the move.
 *
 * With `broadcast_scripts`, a script without keys goes to all servers. It may delete any key, so it
 * follows the rules of a Redis flush. While a server is down, other servers hold temporary values
 * for its keys (gutter values). The script cannot find these values, because their key names
 * differ. So before the client's script runs, the proxy deletes all gutter values with a script of
 * its own.
 *
 * If a client sends a script without keys by EVALSHA, the proxy first asks all servers whether they
 * have the script. Otherwise some servers could run it while the client gets -NOSCRIPT, which
 * promises that nothing has run.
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
	/* The name of an ejected server that will miss the command, or NULL. If `ejected` is set,
	 * the client gets an error reply in the end. The other servers still get the command,
	 * unless `err` is set too. */
	const char *ejected;
	bool is_sent_twice;	/* send the command again when all servers have answered */
	bool asks_first;	/* all_put_question() goes to all servers before the command */
	enum err err;		/* send nothing, and fail with this error */
	struct scratch refusal; /* if not empty: send nothing, and give this reply */
};

/* Plan the command `info`, whose text is `head`. `entry` is the route of the client's listener. */
void all_plan_init(struct all_plan *plan, const struct route *entry,
		   const struct snapshot_view *view, const struct op_info *info, struct slice head);
void all_plan_fini(struct all_plan *plan);
/* If the plan forbids the command, answer `req` at the end of the loop iteration and return
 * true. */
bool all_plan_refuses(const struct all_plan *plan, struct request *req);

/* A count or a listing of the pool's keys (DBSIZE, SCAN) cannot reach an ejected server. Returns
 * the name of an ejected server whose absence makes the result incomplete, or NULL if there is
 * none. */
const char *all_unlisted_server(const struct server_pool *pool);

/* True if the server `leaf` is a Cluster primary without slots, and no rebalance is in progress.
 * Such a node may really be a new replica, which Redis Cluster shows as a primary for some seconds.
 * The node is left out when keys are counted or listed. Otherwise the keys that it has copied from
 * its primary would be reported twice. */
bool all_leaf_is_keyless(const struct route *leaf);
/* True if the pool's servers may hold Twinring's reserved keys, which must be left out of key
 * counts. */
bool all_has_own_keys(const struct server_pool *pool);

/* Append the request that a server of `pool` gets for the client's command. FLUSHALL normally
 * becomes FLUSHDB, so that it flushes only the pool's database. The servers of a storage pool hold
 * the reserved key twinring:label, which ties them to the pool. A flush keeps that key, and DBSIZE
 * and RANDOMKEY ignore it. */
void all_put_command(const struct server_pool *pool, const struct op_info *info, struct slice head,
		     struct scratch *out);
/* Like all_put_command(), for DBSIZE or RANDOMKEY when the proxy replaces a Dynomite node. That
 * node's local server may hold hints: reserved keys that record the writes that other racks have
 * missed (heal/). Clients must not see these keys. Returns false if the command needs no change;
 * nothing is appended then. */
bool all_put_beside_hints(const struct core *core, const struct server_pool *pool,
			  const struct op_info *info, struct scratch *out);

/* Like all_put_command(), for SCRIPT EXISTS in a pool with `distribution: single` and replicas.
 * Returns false for any other command or pool; nothing is appended then.
 *
 * After a failover, the proxy loads scripts on the new primary, and needs their text for that.
 * Without the text, an EVALSHA in a transaction could fail there, while the rest of the transaction
 * runs. So if this proxy lacks a script's text, it makes SCRIPT EXISTS report the script as
 * missing. The client then loads the script through this proxy, which remembers the text. */
bool all_put_known_scripts(const struct core *core, const struct server_pool *pool,
			   const struct request *req, struct scratch *out);

/* Append a SCRIPT EXISTS for the script that the EVALSHA in `head` names. */
const struct op_info *all_put_question(struct slice head, struct scratch *out);
/* `parts` has each server's reply to that SCRIPT EXISTS. Returns true if a server does not have the
 * script. That server's reply is then replaced by -NOSCRIPT. */
bool all_find_noscript(struct merge_part *parts, uint32_t count);

/* True if each server of the pool must delete its gutter values before it runs the command. */
bool all_drops_gutter_values(const struct server_pool *pool, const struct op_info *info);
/* Append the request that deletes the gutter values. Its reply is nil. */
const struct op_info *all_put_drop_gutter_values(const struct server_pool *pool,
						 struct scratch *out);

/* For SCRIPT LOAD and SCRIPT EXISTS: if some servers have failed, use another server's successful
 * reply in place of their errors. These two commands can succeed while a server is down, because
 * the proxy later loads the script on that server, before the first EVALSHA that needs the script.
 * Returns true if no failure is left in `parts`. */
bool all_ignore_failures(const struct request *req, struct merge_part *parts, uint32_t count);

#endif
