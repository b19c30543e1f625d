/* step_commands.h - turns an order into the Redis commands that carry the order out.
 *
 * Terms:
 * - A server consists of a Redis primary and its replicas. Each of these is an instance ("copy" in
 *   the code).
 * - A step is the next action that the rules (rules.h) choose for a server with replicas. An order
 *   is a step that changes one instance by Redis commands. server_case.h lists the steps.
 * - A server's record is its entry in the tree. The record names the primary, and the replicas that
 *   follow that primary.
 * - A follower is a replica that is listed in the server's record. Each follower logs in to the
 *   primary with an ACL user of its own, named after the follower's run_id.
 * - A label is a key that each instance stores. It holds the server's name, the primary's run_id,
 *   and the term, a number that grows with each promotion.
 * - To cut an instance is to make it a replica of port 0. The instance then refuses writes from
 *   clients, and gets none from a primary.
 * - The progress counter is a key that proxies increment after their writes. It shows which
 *   instance is more up to date.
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

/* Append the commands for `step`, which is an order to an instance. */
void step_commands_write(const struct server_case *c, const struct step *step,
			 const struct command_details *details, struct batch *out);

/* Append the command that increments the progress counter. Send the command only to a primary that
 * accepts writes. */
void step_commands_write_count(const struct server_case *c, uint64_t wall_us, struct batch *out);

#endif
