/* roles.h - chooses which Redis servers receive the pool's settings and function libraries, and
 * which provide them.
 *
 * Before the first key moves, the old servers provide them and the new ones receive them. Each
 * Redis process then gets a note (script_notes.h) for this transition. Each job that moves keys
 * checks the notes once. A server without its note was restarted, or replaced by a replica. So it
 * receives the settings again, from the servers that have a note. That also applies to an old
 * server, and when the transition is being reversed.
 *
 * If no server has a note, nobody knows which one was restarted. The new servers then receive what
 * they are missing, and nothing is removed.
 *
 * Threads, ownership: as chore.h.
 * Errors:    reported through servers/outcome.h.
 */
#ifndef TWINRING_AGENT_MOVE_CHORES_ROLES_H
#define TWINRING_AGENT_MOVE_CHORES_ROLES_H

#include "agent/move/chores/chore.h"

enum set_up_role {
	ROLE_NONE,
	ROLE_GIVES,	   /* it provides the pool's settings and libraries */
	ROLE_GETS_MISSING, /* it receives those that it is missing */
	ROLE_GETS_EXACTLY, /* as ROLE_GETS_MISSING, and it must have no others */
};

struct server_role {
	enum set_up_role role;
	enum server_use use; /* only with ROLE_GETS_EXACTLY */
	bool gets;	     /* it has one of the two receiving roles */
};

/* See mover_events.use_of. */
typedef enum server_use (*server_use_fn)(void *ctx, const struct server_spec *server);

struct mover_roles;

struct mover_roles *mover_roles_new(struct mover_job *m, server_use_fn use_of, void *ctx);
void mover_roles_free(struct mover_roles *c);
/* CHORE_DONE: each server has its role. Keep calling it while the servers are being set up. */
enum chore_result mover_roles_turn(struct mover_roles *c);
struct server_role mover_role_of(const struct mover_roles *c, const struct mover_node *node);
bool mover_roles_any_gets(const struct mover_roles *c);
/* Continue without setting up this server, because it has refused a command. */
void mover_roles_leave_out(struct mover_roles *c, const struct mover_node *node);
/* Call it when the servers have received everything. */
void mover_roles_write_notes(struct mover_roles *c);

#endif
