/* split_instance.h - the coordinator's connection to one instance that takes part in a split.
 *
 * The connection is a replica link (replica_link.h), so a former coordinator cannot send commands
 * any more. Each of its polls also reads a survey (split_survey.h).
 *
 * Threads:   the agent's loop. News gives the pool a turn.
 * Ownership: the login is copied.
 * Errors:    `instance.why` has the reason. The link connects again by itself.
 */
#ifndef TWINRING_AGENT_COORDINATE_SPLIT_SPLIT_INSTANCE_H
#define TWINRING_AGENT_COORDINATE_SPLIT_SPLIT_INSTANCE_H

#include "agent/coordinate/pool/managed_pool.h"
#include "agent/promote/split_survey.h"

enum { SPLIT_EVENTS_SIZE = 40 };

struct split_instance {
	struct instance instance;
	struct split_survey survey;
	/* When the INFO and the CLIENT LIST in `survey` were asked for. 0: never. */
	uint64_t surveyed_us, listed_us;

	char events[SPLIT_EVENTS_SIZE]; /* its notify-keyspace-events; read with CLIENT LIST */

	/* Private. */
	char events_process[INSTANCE_PROCESS_SIZE]; /* the run_id that was given `events` */
	struct managed_pool *mp;
	struct replica_link *link;
	struct server_login login;
	uint64_t polled_us;
};

struct split_instance *split_instance_new(struct managed_pool *mp, const char *address,
					  const struct server_login *login, uint32_t database);
/* Sets *s to NULL; does nothing for NULL. */
void split_instance_free(struct split_instance **s);

/* Poll the instance, if the last poll is `every_ms` old. The poll lists the instance's clients,
 * unless they were listed after `list_after_us`. */
void split_instance_poll(struct split_instance *s, uint32_t every_ms, uint64_t list_after_us);
/* True if the instance takes commands, and its view and survey were read after `since_us`. */
bool split_instance_is_ready(const struct split_instance *s, uint64_t since_us);

/* The following commands need a ready instance. */

/* Replicate from `address`, unless it does already. NULL: detach. */
void split_instance_follow(struct split_instance *s, const char *address);
bool split_instance_follows(const struct split_instance *s, const char *address);

/* Subscribers must go on getting keyspace notifications. False: the instance has these already. */
bool split_instance_give_events(struct split_instance *s, const char *events);

enum split_keep { SPLIT_KEEP_DATABASE, SPLIT_KEEP_NOTHING };

/* Become a master, and flush the other databases, or all. */
void split_instance_lead(struct split_instance *s, enum split_keep keep);
void split_instance_flush_database(struct split_instance *s);
void split_instance_save(struct split_instance *s);

#endif
