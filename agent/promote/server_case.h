/* server_case.h - the input and the output of the rules that manage one server with replicas. The
 * input, called the "case", is all that is known about the server. The output is the next "step".
 *
 * The rules (rules.h) do no I/O and read no clock. Their caller fills in the facts, asks for the
 * next step, carries it out, and asks again. The rules keep their memory in the case. A new
 * coordinator starts without that memory, so the rules must keep their guarantees even if it is
 * lost.
 *
 * Threads:   one owner.
 * Ownership: the caller owns the case and its instances.
 * Errors:    none.
 */
#ifndef TWINRING_AGENT_PROMOTE_SERVER_CASE_H
#define TWINRING_AGENT_PROMOTE_SERVER_CASE_H

#include "agent/promote/foreign_watch.h"
#include "agent/promote/replica_view.h"
#include "common/client/replica_progress.h"
#include "common/model/pool/fault.h"
#include "common/model/pool/promotion_wish.h"
#include "common/model/pool/replication.h"

enum {
	/* Room for the instances of the ring in force, of a pending spec, and of the record. */
	CASE_INSTANCES_MAX = 3 * (PRIMARIES_FOLLOWERS_MAX + 1),
	RACK_NOT_PREFERRED = 1000,
	INSTANCE_WHY_SIZE = 200,
};

/* What the rules remember about an instance. It is cleared when the run_id of the instance or of
 * the primary changes. */
struct instance_memory {
	char process[INSTANCE_PROCESS_SIZE];
	struct replica_progress progress;
	/* A follower logs in to the primary with an ACL user of its own. `granted_us` is when that
	 * user last got a new password on the primary. The field is reset to 0 once the password
	 * has been sent to the follower too. */
	uint64_t granted_us;
	uint64_t joined_us; /* When the instance was last told to follow. */
	bool is_new;	    /* It has become a follower, but has not been told to follow yet. */
	/* When STEP_NUDGE made the primary send data over this instance's new replication link. */
	uint64_t nudged_us;
	/* When the coordinator first saw that the primary no longer has this instance's ACL
	 * user. */
	uint64_t revoked_us;
	/* When the instance was paused; 0 if it may be applying writes. */
	uint64_t held_us;
	/* When the coordinator became sure that this paused follower is locked out of the primary.
	 * A follower that is locked out cannot log in again, so it cannot begin another full sync.
	 * To lock a follower out, the coordinator changes the follower's password on the primary,
	 * and does not tell the follower (step 2 in joining.h). */
	uint64_t sealed_us;
	/* True while the instance replicates from the primary, or is detached. If such an instance
	 * is removed from the spec, STEP_STANDALONE must turn it into a standalone master. */
	bool must_become_standalone;
	bool is_unpaused; /* The instance's last step was STEP_UNPAUSE. */
	/* The instance was missing data, because it had skipped writes or evicted keys. It has
	 * since been told to do a full sync. */
	bool has_lost_history;

	/* One bit for each recent test of lag.h. A 1 means that the instance confirmed too late. */
	uint32_t late_bits;
	bool is_slow;
	/* One bit for each recent test. A 1 means that the instance took longer than LAG_WARNING_MS
	 * to confirm. This only causes a warning. */
	uint32_t sluggish_bits;
	bool is_sluggish;

	/* The client id of this instance's replication connection, as the primary's last view shows
	 * it; 0 if there is no such connection. */
	uint64_t connection_id;
	/* How many full syncs it has begun since it was last in sync. */
	uint32_t full_sync_count;
	uint32_t rest_minutes; /* The length of its last backoff after failed full syncs. */
	/* When its backoff ends, so that it may begin a full sync again. */
	uint64_t rest_until_us;
};

struct instance {
	/* Settings, from the rings and the spec. */
	char address[INSTANCE_ADDRESS_SIZE], host[INSTANCE_ADDRESS_SIZE], rack[INSTANCE_RACK_SIZE];
	uint16_t port;
	/* the index of its rack in the option `primary_racks`, or RACK_NOT_PREFERRED */
	uint32_t rack_rank;
	bool is_listed; /* a ring in force has this instance */
	bool is_wanted; /* a pending spec has this instance */
	bool is_host;	/* it is the server's `host` in the spec */
	bool is_in_use; /* the server has no replicas yet, and proxies use this instance now */

	/* Facts, which the connection to the instance keeps up to date. */
	struct replica_view view; /* the last view; valid only while is_answering */
	bool was_heard;		  /* it has answered this coordinator at least once */
	bool is_tried;		  /* it has answered or failed at least once */
	/* It answers, and this coordinator has disconnected all other coordinators from it. */
	bool is_answering;
	bool is_in_handshake; /* it is connected, but the handshake of replica_link.h is not done */
	/* A batch is in flight or has just failed, so `view` may be out of date. */
	bool is_busy;
	bool is_refusing;	     /* nothing listens on its port */
	bool is_stalled;	     /* it is silent, but its host still acknowledges TCP packets */
	uint64_t failing_us;	     /* since when it has not answered; 0 while it answers */
	uint64_t failing_since_ms;   /* the same moment as Unix time, for reports */
	char why[INSTANCE_WHY_SIZE]; /* why it does not answer, or why its last batch failed */
	char forbidden[INSTANCE_WHY_SIZE]; /* the commands that it refuses */
	struct foreign_watch foreign;

	struct instance_memory memory;
};

enum case_mode {
	CASE_IN_FORCE,
	/* The server has replicas only in a pending spec, not yet in the ring. The rules just
	 * choose its primary, and write the label there. */
	CASE_CANDIDATE,
	CASE_PLAIN,	  /* the server's last replica was removed */
	CASE_HANDED_OVER, /* promotions are now left to Sentinel or another program */
};

struct case_settings {
	char cluster[LABEL_NAME_MAX], pool[LABEL_NAME_MAX], server[SERVER_NAME_SIZE];
	char ring[LABEL_RING_CHARS + 1]; /* identifies the pool's ring in labels (label_ring()) */
	const json_t *former;		 /* earlier ids (lineages) of the fleet; may be NULL */
	enum case_mode mode;
	/* for CASE_CANDIDATE: all servers of the pending spec have passed the checks of
	 * admission.h, so the first record may be written */
	bool may_set_up;
	bool is_automatic;	 /* promoted_by: agent */
	bool needs_two;		 /* write_copies_min: 2 */
	bool uses_all_databases; /* distribution: single */
	bool confirms_loss;
	/* accept_worse: a replica counts as fit even if its settings are worse than its
	 * primary's */
	bool accepts_worse;
	bool moves_keys;   /* the pool is in transition */
	bool was_labelled; /* the pool's state says that its servers have been given labels */
	/* The spec does not set `health.fall`. A primary that may be running a slow command then
	 * gets more time before it counts as failed. */
	bool waits_for_busy;
	uint32_t interval_ms, timeout_ms, fall;
	/* A replica must confirm a write within this time; 0 if proxies do not wait for
	 * replicas. */
	uint32_t confirm_ms;
};

enum switchover_phase {
	SWITCHOVER_NONE,
	SWITCHOVER_PAUSING,
	SWITCHOVER_PAUSED,
	SWITCHOVER_UNDOING
};

/* A planned promotion. Its target is the instance that is to become the primary. */
struct planned_switchover {
	enum switchover_phase phase;
	struct instance_process target;
	uint64_t pause_sent_us, paused_us;
	/* the target has all writes that the primary acknowledged before its pause */
	bool is_drained;
	/* The target has all writes that the primary ran, even the unacknowledged ones. */
	bool is_exact;
	bool is_detached_in_time; /* the primary was detached before its CLIENT PAUSE could time out
				   */
	/* since when an operator's request has waited for the target to be in sync */
	uint64_t wanted_us;
	uint64_t failed_us;
	char why[INSTANCE_WHY_SIZE]; /* why the switchover is being aborted */
};

/* The working state of counting.h. To "count" is to increment the progress counter. */
struct counting_memory {
	uint64_t asked_us;
	uint64_t change_count, progress;
	uint64_t label_epoch;
	uint32_t label_step;
	/* the primary's data has changed since the coordinator last counted */
	bool needs_count;
	bool is_counted;       /* other writers have counted since the previous view */
	bool is_counting;      /* the coordinator has counted, but no view shows that yet */
	uint64_t counted_us;   /* when the coordinator last counted */
	uint64_t suspect_us;   /* since when the primary has changes that no writer has counted */
	uint64_t uncounted_us; /* when a writer that does not count was last seen */
};

/* What the rules remember about the primary. It is cleared when the record names another
 * primary. */
struct case_memory {
	char process[INSTANCE_PROCESS_SIZE]; /* the primary's run_id */
	char history[INSTANCE_PROCESS_SIZE]; /* its replication id, when it was last seen */
	/* when this coordinator first saw this primary in the record */
	uint64_t recorded_us;
	uint64_t well_us;   /* since when it has been healthy; 0 after a failure */
	uint64_t asked_us;  /* when its last poll was sent */
	uint64_t silent_us; /* when it last failed to answer */
	/* When a stall of the primary or of the coordinator was last noticed. */
	uint64_t unseen_us;
	/* When STEP_GUARD last ran. After that step, only the followers' ACL users may send SYNC
	 * and PSYNC. */
	uint64_t guarded_us;
	/* Since when polls have shown that the primary requires a replica for each write; 0 if it
	 * does not require one. */
	uint64_t needs_replica_since_us;
	uint64_t protected_us; /* since when the record's `alone` has been false */
	uint64_t plain_us;     /* since when the mode is CASE_PLAIN or CASE_HANDED_OVER */
	bool is_released;
	/* the new term that the running promotion has recorded; 0 if no promotion is running */
	uint64_t raised_term;
	uint64_t raised_us;
	uint64_t full_sync_count, info_calls; /* from the primary's last view */
	struct counting_memory counting;
	struct planned_switchover switchover;
};

/* What most nannies say of the primary. */
enum nannies_view { NANNIES_UNDECIDED, NANNIES_FIND_GOOD, NANNIES_FIND_BAD };

struct server_case {
	struct case_settings settings;
	struct instance *instances[CASE_INSTANCES_MAX];
	uint32_t instance_count;
	bool has_record;
	struct primary_record record;
	/* The highest term that proxies may have seen. This includes the terms of records that have
	 * since been deleted. */
	uint64_t past_term;
	bool has_wish; /* `wish` holds an operator's request that is not answered yet */
	struct promotion_wish wish;
	enum nannies_view nannies;
	uint64_t now_us;

	struct case_memory memory;
	/* After a promotion, writes wait until this time for a replica to follow the new
	 * primary. */
	uint64_t expect_until_us;
	bool is_wish_granted;
	uint64_t moved_us; /* when `moves_keys` was last true; 0 if never */
	/* The old primary after a promotion. Its clients are disconnected at `dismiss_us`. */
	struct instance_process retired;
	uint64_t dismiss_us; /* 0 once they are disconnected */

	/* Results of the last call of rules_next(). */
	uint32_t hurry_ms;	   /* poll again after this time; 0 for the usual interval */
	char why[REPORT_WHY_SIZE]; /* why there is no primary */
	bool needs_operator;
	/* The coordinator finds that the primary has failed, but begins no promotion, because most
	 * nannies still reach the primary. If the primary is really down, the veto lasts only until
	 * the nannies' probes fail too. */
	bool is_vetoed;
};

enum step_kind {
	STEP_NONE,
	/* Writes to the tree. */
	STEP_RECORD,
	STEP_FORGET, /* delete the record */
	STEP_ANSWER, /* answer the operator's request: refused if `why` is set, else done */
	/* Batches of commands for an instance. */
	STEP_DETACH,  /* become a replica of port 0 */
	STEP_LEAD,    /* become a master */
	STEP_GUARD,   /* allow SYNC and PSYNC only to followers; disconnect other replicas */
	STEP_MARK,    /* increment the progress counter; set the number of copies and the label */
	STEP_RESAVE,  /* save the configuration again, without the replication logins */
	STEP_HOLD,    /* pause the replica, so that it neither applies nor confirms writes */
	STEP_DISMISS, /* disconnect all clients */
	STEP_GRANT,   /* on the primary: give the ACL user of `follower` a new password */
	STEP_REVOKE,  /* on the primary: delete the ACL user of the replica `process` */
	STEP_FOLLOW,  /* follow the primary, with the password from STEP_GRANT */
	STEP_NUDGE, /* make the primary send data to its replicas, to test the link of `follower` */
	STEP_PAUSE, /* take no writes for SWITCHOVER_PAUSE_MS */
	STEP_UNPAUSE,
	STEP_ADJUST, /* restore the Redis settings that keep the label readable */
	/* for a former primary that was removed from the spec: write the current primary's run_id
	 * into its label */
	STEP_DISOWN,
	STEP_RELEASE,	 /* undo STEP_GUARD, and delete the key with the number of copies */
	STEP_STANDALONE, /* make a removed replica a standalone master that keeps its data */
};

enum { SWITCHOVER_PAUSE_MS = 1500 };

struct step {
	enum step_kind kind;
	/* the instance that gets the batch; NULL for a write to the tree */
	struct instance *instance;
	struct instance *follower;	     /* for STEP_GRANT and STEP_NUDGE */
	char process[INSTANCE_PROCESS_SIZE]; /* for STEP_REVOKE */
	/* for STEP_FOLLOW: also pause the instance, as STEP_HOLD does */
	bool holds;
	bool needs_full_sync;	       /* for STEP_FOLLOW: force a full sync */
	uint32_t copies;	       /* for STEP_MARK: the number of copies */
	struct primary_record record;  /* for STEP_RECORD: the new record */
	bool is_promotion;	       /* for STEP_RECORD */
	char why[REPORT_WHY_SIZE];     /* for STEP_RECORD and STEP_ANSWER */
	char warning[REPORT_WHY_SIZE]; /* for STEP_ANSWER */
};

/* The address by which records and reports name the instance at this endpoint. */
void instance_address_of(const struct endpoint *endpoint, char out[INSTANCE_ADDRESS_SIZE]);
/* Set the address, the host and the port. An invalid address leaves the last two unchanged. */
void instance_set_address(struct instance *instance, const char *address);
/* Returns the instance with this address, or NULL. */
struct instance *case_instance(const struct server_case *c, const char *address);
/* Returns the instance at the address of the record's primary, or NULL if there is no record. */
struct instance *case_primary(const struct server_case *c);
/* True if the instance answers, and has the run_id `process`. */
bool instance_is(const struct instance *instance, const char *process);
/* True if the instance answers, and is a follower in the record. */
bool case_is_follower(const struct server_case *c, const struct instance *instance);
bool case_has_follower_process(const struct server_case *c, const char *process);
/* True if the instance is a follower in this state. */
bool case_follows_as(const struct server_case *c, const struct instance *instance,
		     enum follower_state state);
/* True if the instance's port refuses connections, or if enough probes in a row have failed. The
 * option `health.fall` (settings.fall) says how many. There are two special cases:
 * - If `waits_for_busy` is set, a primary that may be running a slow command counts as failed only
 *   after BUSY_PRIMARY_MS, or SCRIPT_PRIMARY_MS if it answers -BUSY.
 * - If the instance has never answered this coordinator, and there is a second sign of the failure,
 *   one failed probe is enough. For a primary, that sign is the nannies' vote against the primary.
 *   For a replica, the sign is that the primary gets acknowledgements from no replica at all. */
bool case_has_failed(const struct server_case *c, const struct instance *instance);
/* An instance that replies with errors, such as a refused password, counts as not answering.
 * Returns the kind of that error, or FAULT_NONE if the instance answers or is simply silent. */
enum fault instance_refusal(const struct instance *instance);
/* Returns a phrase about an instance that does not answer. The phrase describes the error from
 * instance_refusal() if there is one, and is otherwise "does not answer". */
const char *instance_silence(const struct instance *instance);
/* Returns a limit on a follower's lag. Writes stop waiting for a follower that lags more. */
uint64_t case_stale_us(const struct server_case *c);
/* True if the label belongs to this server. A label also has the fleet's id, which may be the
 * current id or an earlier one. */
bool case_owns_label(const struct server_case *c, const struct label *label);
/* True if the instance is a master, and its own label names it as the primary of this server. */
bool case_is_labelled_primary(const struct server_case *c, const struct instance *instance);
/* True if the eviction policy would soon evict Twinring's own keys. Two policies do that:
 * - allkeys-random evicts from each database in turn. If the clients' data is in another database,
 *   our few keys are among the first to be evicted.
 * - allkeys-lrm evicts the least recently modified keys, and the label is rarely written. */
bool case_evicts_own_keys(const struct server_case *c, const struct replica_view *v);
/* True if every listed instance answers. */
bool case_all_answer(const struct server_case *c);
/* The highest term in the labels of the instances that answer. */
uint64_t case_highest_term(const struct server_case *c);
struct instance_process instance_process_of(const struct instance *instance);
void case_hurry(struct server_case *c, uint32_t ms);

/* How soon to poll again while a replica joins, leaves or catches up. */
enum { JOINING_POLL_MS = 20, SYNCING_POLL_MS = 200 };
/* The replication passwords change this often, in case somebody has saved the old passwords to a
 * file. */
enum { RENEW_US = 60000000 };

/* These fill in *out and always return true, so that a rule can end with `return step_...()`. */
bool step_command(struct step *out, enum step_kind kind, struct instance *instance);
bool step_record(struct step *out, const struct primary_record *record, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
bool step_refuse(struct step *out, const char *format, ...) __attribute__((format(printf, 2, 3)));

#endif
