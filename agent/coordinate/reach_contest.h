/* reach_contest.h - a coordinator resigns if another agent reaches more servers.
 *
 * A coordinator that reaches no instance of a server cannot promote, flush or sweep there. It lists
 * such servers in lock/unreached/A, where A is its agent id: this is the "question". The other
 * electable agents then probe these servers. An agent that reaches one of them counts all servers
 * that it reaches, and writes the number to lock/reach/A: its "answer". The coordinator counts too.
 * If its number is lower, it resigns and goes to the end of the election queue.
 *
 * So leadership moves on until an agent with the highest number has it. It does not move while the
 * servers are dead, or while all agents are equally cut off. Nothing is probed or written while the
 * coordinator reaches an instance of each server.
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
	struct topology *const *topology; /* the one in force; *topology may be NULL */
};

struct reach_contest;

struct reach_contest *reach_contest_new(const struct reach_home *home);
/* Call it once a second. */
void reach_contest_run(struct reach_contest *c);
/* Call it when the tree reports a change of `path`. NULL: any node may have changed. */
void reach_contest_changed(struct reach_contest *c, const char *path);
/* Sets *contest to NULL; does nothing for NULL. */
void reach_contest_free(struct reach_contest **contest);

#endif
