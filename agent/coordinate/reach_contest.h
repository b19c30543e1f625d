/* reach_contest.h - a coordinator resigns if another agent reaches more servers.
 *
 * A coordinator that reaches no instance of a server cannot promote there, nor flush or sweep the
 * server of a cache. It names such servers in lock/unreached/A. The other agents that may be
 * elected then probe these servers. An agent that reaches one counts all the servers that it
 * reaches, and writes the number to lock/reach/A. The coordinator counts too, and goes to the end
 * of the queue if its number is lower.
 *
 * So leadership moves on until an agent with the highest number has it. It stays where it is while
 * the servers are dead, or all agents are cut off alike. Nothing is probed or written while the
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
/* The store says that `path` changed; NULL: that all may have. */
void reach_contest_changed(struct reach_contest *c, const char *path);
/* Sets *contest to NULL; does nothing for NULL. */
void reach_contest_free(struct reach_contest **contest);

#endif
