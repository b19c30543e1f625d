/* split.h - what the steps of a split share. README.md describes the steps.
 *
 * Threads:   the agent's loop.
 * Ownership: splitter.c owns the struct. The steps write the fields of their own section.
 * Errors:    a step that cannot go on says why with split_say().
 */
#ifndef TWINRING_AGENT_COORDINATE_SPLIT_SPLIT_H
#define TWINRING_AGENT_COORDINATE_SPLIT_SPLIT_H

#include "agent/coordinate/pool/barrier.h"
#include "agent/coordinate/split/split_instance.h"
#include "agent/coordinate/split/split_node.h"
#include "common/model/status/split_status.h"

enum {
	SPLIT_POLL_MS = 100,
	SPLIT_LIST_EVERY_US = 1000000, /* CLIENT LIST has a line for each client */
};

/* A position in the replication stream of the source's primary. */
struct split_mark {
	char history[INSTANCE_PROCESS_SIZE];
	uint64_t offset;
	uint64_t key_count; /* of the database */
	uint64_t taken_us;  /* 0: there is no mark */
};

/* What this coordinator has done under the fence of one epoch. */
struct split_attempt {
	uint64_t ring_epoch;
	uint64_t begun_us, closed_us, led_us, cut_us;
	char primary[INSTANCE_PROCESS_SIZE], first[INSTANCE_PROCESS_SIZE]; /* run_ids */
	struct split_mark last_write;
};

struct split {
	struct managed_pool *mp;
	struct split_node node;
	struct split_record
	    plan; /* the node's record; before there is a node, what the specs want */
	struct split_instance *primary;			 /* of the source; NULL: none is known */
	struct split_instance *instances[INSTANCES_MAX]; /* those of `plan` */

	/* The report. */
	enum split_phase phase;
	char detail[REPORT_WHY_SIZE];
	uint32_t percent;

	/* split_copy.c */
	struct split_mark recent_write;
	uint64_t linked_us; /* since when all instances are connected; 0: one is not */
	uint64_t undone_us; /* since when the split is being undone */

	/* split_switch.c */
	struct split_attempt attempt;
	uint32_t failure_count;
	uint64_t retry_us;
	uint64_t due_us; /* since when only a new list of clients is missing for the fence */
	char failure[REPORT_WHY_SIZE]; /* why the fence was last lifted */

	/* split_cleanup.c */
	uint64_t cleaning_us;	       /* when this coordinator began the clean-up */
	bool has_saved[INSTANCES_MAX]; /* the instance of a target with replicas got BGSAVE */
	uint64_t saved_s;	       /* the target's last snapshot before the clean-up */
	uint64_t asked_us, flushed_us; /* when the last BGSAVE, and the last flush, was sent */
};

/* What one pass knows of the source. */
struct split_pass {
	const struct mirror_node *state;
	const struct barrier_result *barrier;
	bool has_closed; /* the fence is in the label, and outdated proxies are disconnected */
};

/* Set the report. The beginning of a phase that needs an operator is also logged. */
void split_say(struct split *s, enum split_phase phase, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* Write an event to the pool's log. */
void split_announce(struct split *s, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* The source by its ring in force. */
const struct pool_spec *split_source(const struct split *s);
/* The source's record; NULL if it has no replicas, or the record is not read yet. */
const struct primary_record *split_source_record(const struct split *s);
/* NULL: there is no such pool. */
struct managed_pool *split_target(const struct split *s);

/* Connect to the source's present primary, and to the instances of `plan`. */
void split_connect(struct split *s, const struct split_record *plan);
/* Close all connections, and forget all but the node. */
void split_reset(struct split *s);

/* The primary must be ready. */
struct split_mark split_mark_take(const struct split *s);
/* The first instance that does not have all writes up to the mark, or NULL. */
const struct split_instance *split_mark_find_late(const struct split *s,
						  const struct split_mark *mark);

#endif
