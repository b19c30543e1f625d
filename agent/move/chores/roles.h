/* roles.h - chooses which Redis servers get what the pool has besides keys, and from
 * which servers.
 *
 * Before the first key moves, the old servers give and the new ones get. Each process then has a
 * note (script_notes.h) for this transition. Each job that moves keys looks for the notes, once. A
 * server without one was restarted or promoted: it gets again, from the servers that have a note.
 * That also holds for an old server, and on the way back.
 *
 * If no server has a note, nobody knows which one was restarted. The new servers then get what they
 * lack, and nothing is taken away.
 *
 * Threads, ownership: as chore.h.
 * Errors:    reported through servers/outcome.h.
 */
#ifndef TWINRING_AGENT_MOVE_CHORES_ROLES_H
#define TWINRING_AGENT_MOVE_CHORES_ROLES_H

#include "agent/move/chores/chore.h"

enum set_up_role {
	ROLE_NONE,
	ROLE_GIVES,	   /* it has what the pool has */
	ROLE_GETS_MISSING, /* it gets what it lacks */
	ROLE_GETS_EXACTLY, /* ... and must not have what the pool lacks */
};

struct server_role {
	enum set_up_role role;
	enum server_use use; /* only with ROLE_GETS_EXACTLY */
	bool gets;	     /* it has one of the two roles that get */
};

/* See mover_events.use_of. */
typedef enum server_use (*server_use_fn)(void *ctx, const struct server_spec *server);

struct mover_roles;

struct mover_roles *mover_roles_new(struct mover_job *m, server_use_fn use_of, void *ctx);
void mover_roles_free(struct mover_roles *c);
/* Done: each server has its role. Call it also while the servers get their things. */
enum chore_result mover_roles_turn(struct mover_roles *c);
struct server_role mover_role_of(const struct mover_roles *c, const struct mover_node *node);
bool mover_roles_any_gets(const struct mover_roles *c);
/* The server has refused something, and the job goes on without its set-up. */
void mover_roles_leave_out(struct mover_roles *c, const struct mover_node *node);
/* When the servers have got all. */
void mover_roles_write_notes(struct mover_roles *c);

#endif
