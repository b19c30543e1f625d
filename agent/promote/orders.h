/* orders.h - the Redis commands that carry out a step of the rules.
 *
 * Threads:   any; the functions are pure.
 * Ownership: the caller owns the batch, and frees it with batch_fini().
 * Errors:    none.
 */
#ifndef TWINRING_AGENT_PROMOTE_ORDERS_H
#define TWINRING_AGENT_PROMOTE_ORDERS_H

#include "agent/promote/command_batch.h"
#include "agent/promote/server_case.h"

struct order_details {
	const char *password; /* of the follower's user, for STEP_GRANT and STEP_FOLLOW */
	const char *own_user;
	struct slice users;	 /* the instance's last reply to ACL USERS */
	struct slice user_rules; /* the instance's last reply to ACL LIST */
	uint64_t wall_us;	 /* Unix time: the first value of a new progress counter */
	bool uses_tls;
};

/* Append the commands for `step`, which is an order to an instance. */
void orders_write(const struct server_case *c, const struct step *step,
		  const struct order_details *details, struct batch *out);

/* Append the command that raises the progress counter of a primary that takes writes. */
void orders_write_count(const struct server_case *c, uint64_t wall_us, struct batch *out);

#endif
