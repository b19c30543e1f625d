/* pop_undo.h - the command that returns the elements of a pop to the place where they were.
 *
 * Threads:   any; the functions are pure.
 * Ownership: results point into the pop's command and reply.
 * Errors:    a reply without elements needs no command.
 */
#ifndef TWINRING_PROXY_REDIS_BLOCKING_POP_UNDO_H
#define TWINRING_PROXY_REDIS_BLOCKING_POP_UNDO_H

#include "proxy/redis/blocking/wait_command.h"

struct pop {
	enum resp_id id;  /* a command for which outcome_is_pop() is true */
	struct slice key; /* unused for LMPOP and ZMPOP, whose reply names the key */
	bool is_right;	  /* LMPOP, LMOVE: it takes from the right end */
	/* LMOVE, RPOPLPUSH: */
	struct slice destination;
	bool is_to_right;
};

struct pop_undo {
	struct wait_question question;
	struct slice *argv;
};

/* Parse a pop as it was sent to a server. */
struct pop pop_read(struct slice command);

/* False: nothing has to be undone, and pop_undo_fini() is not needed. */
bool pop_undo_init(struct pop_undo *undo, const struct pop *pop, struct slice reply);
void pop_undo_fini(struct pop_undo *undo);

#endif
