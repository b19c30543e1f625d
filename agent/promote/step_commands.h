/* step_commands.h - turns a step for one instance into the Redis commands that carry it out.
 *
 * Threads:   any; the functions are pure.
 * Ownership: the caller owns the batch, and frees it with batch_fini().
 * Errors:    none.
 */
#ifndef TWINRING_AGENT_PROMOTE_STEP_COMMANDS_H
#define TWINRING_AGENT_PROMOTE_STEP_COMMANDS_H

#include "agent/promote/command_batch.h"
#include "agent/promote/server_case.h"

struct command_details {
	/* the password of the follower's ACL user, for STEP_GRANT and STEP_FOLLOW */
	const char *password;
	const char *own_user;
	struct slice users;	 /* the instance's last reply to ACL USERS */
	struct slice user_rules; /* the instance's last reply to ACL LIST */
	uint64_t wall_us;	 /* Unix time: the first value of a new progress counter */
	bool uses_tls;
};

/* Append the commands for `step`, which must be a step for an instance. */
void step_commands_write(const struct server_case *c, const struct step *step,
			 const struct command_details *details, struct batch *out);

/* Append the command that increments the progress counter. Send the command only to a primary that
 * accepts writes. */
void step_commands_write_count(const struct server_case *c, uint64_t wall_us, struct batch *out);

#endif
