/* reach_contest.h - a coordinator resigns if another agent reaches more servers.
 *
 * To promote a replica, or to flush or clean up a server, the coordinator must reach at least one
 * instance of that server (its primary or a replica). If some server has no reachable instance, the
 * coordinator asks whether another agent would do better:
 * 1. In the node lock/unreached/ID, where ID is its agent id, the coordinator lists the servers
 *    that it cannot reach. This is the "question".
 * 2. The other electable agents probe these servers. One set of probes is a "round".
 * 3. If an agent reaches one of them, it also probes the other servers that a coordinator needs
 *    (REACH_ALL in reach_round.h). It counts all servers that it reaches, and writes the total to
 *    lock/reach/ID. This is its "answer".
 * 4. The coordinator also counts the servers that it reaches. If its number is lower than an
 *    answer, it resigns and goes to the end of the election queue.
 *
 * So leadership passes from agent to agent, until the coordinator reaches as many servers as any
 * other agent. Leadership does not move if the servers are dead, or if all agents are equally cut
 * off. Nothing is probed or written while the coordinator reaches an instance of each server.
 *
 * Threads:   the agent's loop.
 * Ownership: all of `struct reach_home` is borrowed. Free the contest after the store.
 * Errors:    a node that cannot be read counts as empty.
 */
#ifndef TWINRING_AGENT_COORDINATE_REACH_CONTEST_H
#define TWINRING_AGENT_COORDINATE_REACH_CONTEST_H

#include "agent/coordinate/coordinator.h"
#include "agent/store/ephemeral.h"

struct reach_home {
	struct io_loop *loop;
	struct store *store;
	struct keeper *keeper;
	struct election *election;
	const struct coordinator *coordinator;
	const char *agent_id;
	struct topology *const *topology; /* points to the topology in force, which may be NULL */
};

struct reach_contest;

struct reach_contest *reach_contest_new(const struct reach_home *home);
/* Call it once a second. */
void reach_contest_run(struct reach_contest *c);
/* Call it when the tree reports a change of `path`. If `path` is NULL, any node may have
 * changed. */
void reach_contest_changed(struct reach_contest *c, const char *path);
/* Sets *contest to NULL; does nothing for NULL. */
void reach_contest_free(struct reach_contest **contest);

#endif
