/* roles.h - chooses which Redis servers receive the pool's settings and function libraries, and
 * which servers provide them.
 *
 * The mover is the part of the coordinator that moves keys. A ring change (transition) runs the
 * mover several times, and each run is a "job". Before the first key moves, the old servers provide
 * the settings and libraries, and the new servers receive them. Both old and new servers then get a
 * marker which says that the server was set up for this transition. A restart erases the marker
 * (script_markers.h).
 *
 * Each job that moves keys checks the markers once. A server without its marker has restarted, or
 * was replaced by a replica. If that server receives keys, it gets the settings and libraries
 * again, from the servers that still have their markers. The servers that receive keys are the new
 * ones or, after an abort, the old ones.
 *
 * If no server has a marker, the job cannot tell which servers have restarted. In that case the old
 * servers provide the settings and libraries. Each new server receives those that it is missing,
 * and keeps those that it already has.
 *
 * Threads, ownership: as chore.h.
 * Errors:    reported through servers/outcome.h.
 */
#ifndef TWINRING_AGENT_MOVE_CHORES_ROLES_H
#define TWINRING_AGENT_MOVE_CHORES_ROLES_H

#include "agent/move/chores/chore.h"

enum set_up_role {
	ROLE_NONE,
	ROLE_GIVES,	   /* the server provides the pool's settings and libraries */
	ROLE_GETS_MISSING, /* the server receives those that it is missing */
	/* the server receives those that it is missing, and must not keep others */
	ROLE_GETS_EXACTLY,
};

struct server_role {
	enum set_up_role role;
	/* Whether others use the server too; set only with ROLE_GETS_EXACTLY. */
	enum server_use use;
	bool gets; /* `role` is one of the two ROLE_GETS_ values */
};

/* Says whether other pools use `server` too. See mover_events.use_of. */
typedef enum server_use (*server_use_fn)(void *ctx, const struct server_spec *server);

struct mover_roles;

struct mover_roles *mover_roles_new(struct mover_job *m, server_use_fn use_of, void *ctx);
void mover_roles_free(struct mover_roles *c);
/* Returns CHORE_DONE once each server has its role. Even after that, call this on each tick of the
 * job, for as long as the servers receive their settings. */
enum chore_result mover_roles_turn(struct mover_roles *c);
struct server_role mover_role_of(const struct mover_roles *c, const struct mover_node *node);
bool mover_roles_any_gets(const struct mover_roles *c);
/* Continue without setting up this server, because it has refused a command. */
void mover_roles_leave_out(struct mover_roles *c, const struct mover_node *node);
/* Write the markers. Call this when the servers have received everything. */
void mover_roles_write_markers(struct mover_roles *c);

#endif
