/* server_case.h - all that the rules know about one server with replicas (its "case"), and the
 * steps that they can ask for.
 *
 * The rules (rules.h) do no I/O and read no clock. Their caller fills in the facts, asks for the
 * next step, carries it out, and asks again. The rules keep working state ("notes") in the case. A
 * new coordinator starts without the notes, so no guarantee may depend on them.
 *
 * Terms of this folder:
 * - instance (`struct copy`): one Redis of the server, its primary or a replica.
 * - process: the run_id of an instance. It changes when the instance restarts.
 * - view: the result of the last poll of an instance (replica_view.h).
 * - tree: the fleet's shared state, in ZooKeeper or in files.
 * - record: the server's entry in the tree. It names the primary and the followers.
 * - follower: a replica that is in the record. A "held" follower is paused (joining.h).
 * - term: a number that grows with each promotion.
 * - label: a key on each instance that names its server, the term and the primary's process.
 * - alone: a flag of the record. The primary may acknowledge writes that no replica has.
 * - fit: able to take over from the primary (fitness.h).
 * - order: a batch of commands that changes an instance.
 * - cut: make an instance a replica of port 0, so that it neither takes nor confirms writes.
 * - wish: an operator's request for a promotion.
 * - nanny: an agent that probes servers, and votes on their health.
 *
 * Threads:   one owner.
 * Ownership: the caller owns the case and its instances.
 * Errors:    none.
 */
#ifndef TWINRING_AGENT_PROMOTE_SERVER_CASE_H
#define TWINRING_AGENT_PROMOTE_SERVER_CASE_H

#include "agent/promote/replica_view.h"
#include "common/client/replica_progress.h"
#include "common/model/pool/fault.h"
#include "common/model/pool/promotion_wish.h"
#include "common/model/pool/replication.h"

enum {
	/* instances of the ring in force, of a pending spec, and of the record */
	CASE_COPIES_MAX = 3 * (PRIMARIES_FOLLOWERS_MAX + 1),
	RACK_NOT_PREFERRED = 1000,
	COPY_WHY_SIZE = 200,
};

/* What the rules remember about an instance. It is cleared when the run_id of the primary or of the
 * instance changes. */
struct copy_notes {
	char process[COPY_PROCESS_SIZE];
	struct replica_progress progress;
	/* When the primary got a new password for this instance. 0 once the password is sent to the
	 * instance too. */
	uint64_t granted_us;
	uint64_t joined_us; /* When the instance was last told to follow. */
	bool is_new;	    /* It has been admitted, and was not told to follow since. */
	/* When STEP_NUDGE made the primary send data over the instance's new link. */
	uint64_t nudged_us;
	/* When the primary was first seen without the instance's user. */
	uint64_t revoked_us;
	/* When the instance was paused; 0: it may be applying writes. */
	uint64_t held_us;
	/* After this time the instance cannot begin another full sync (step 2 in joining.h). */
	uint64_t sealed_us;
	/* If the instance is removed from the spec, it needs STEP_DETACH: it follows the primary,
	 * or is cut. */
	bool is_owed_detach;
	bool is_unpaused; /* The last order that the instance got has ended a pause. */
	/* The instance had skipped or evicted writes, and has been told to do a full sync. */
	bool has_lost_history;

	uint32_t late_bits; /* one bit for each recent test of lag.h; 1: it confirmed too late */
	bool is_slow;
	/* as `late_bits`, but against LAG_WARNING_MS; this only causes a warning */
	uint32_t sluggish_bits;
	bool is_sluggish;

	/* The id of its connection in the primary's last view; 0: it has none. */
	uint64_t connection_id;
	/* How many full syncs it has begun since it was last in sync. */
	uint32_t full_sync_count;
	uint32_t rest_minutes;	/* The length of its last backoff after failed full syncs. */
	uint64_t rest_until_us; /* It gets no other full sync before this time. */
};

struct copy {
	/* Settings. */
	char address[COPY_ADDRESS_SIZE], host[COPY_ADDRESS_SIZE], rack[COPY_RACK_SIZE];
	uint16_t port;
	uint32_t rack_rank; /* its place in `primary_racks`, or RACK_NOT_PREFERRED */
	bool is_listed;	    /* in a ring that is in force */
	bool is_wanted;	    /* in a spec that waits to be applied */
	bool is_host;	    /* the `host` of the server */
	bool is_in_use;	    /* proxies use it now, because the server has no replicas yet */

	/* Facts. */
	struct replica_view view; /* the last one; of no use unless is_answering */
	bool was_heard;		  /* it has answered this coordinator */
	bool is_tried;		  /* it has answered or failed at least once */
	/* it answers, and no other coordinator can give it orders */
	bool is_answering;
	bool is_in_handshake; /* it is connected, and the handshake is not done */
	/* an order is in flight, or has just failed: `view` may be out of date */
	bool is_busy;
	bool is_refusing;	   /* nothing listens on its port */
	bool is_stalled;	   /* it is silent, but its host still acknowledges TCP packets */
	uint64_t failing_us;	   /* since when it does not answer; 0: it does */
	uint64_t failing_since_ms; /* the same moment as Unix time, for people */
	char why[COPY_WHY_SIZE];   /* why it does not answer, or its last order failed */
	char forbidden[COPY_WHY_SIZE]; /* the commands that it refuses */

	struct copy_notes notes;
};

enum case_mode {
	CASE_IN_FORCE,
	/* only a pending spec gives the server replicas: choose and label its primary */
	CASE_CANDIDATE,
	CASE_PLAIN,	  /* the server's last replica was removed */
	CASE_HANDED_OVER, /* Sentinel or another program promotes now */
};

struct case_settings {
	char cluster[LABEL_NAME_MAX], pool[LABEL_NAME_MAX], server[COPY_SERVER_SIZE];
	char ring[LABEL_RING_CHARS + 1]; /* label_ring() of its ring */
	const json_t *former;		 /* earlier ids (lineages) of the fleet; may be NULL */
	enum case_mode mode;
	bool may_set_up;	 /* CASE_CANDIDATE: no server of the spec is refused */
	bool is_automatic;	 /* promoted_by: agent */
	bool needs_two;		 /* write_copies_min: 2 */
	bool uses_all_databases; /* distribution: single */
	bool confirms_loss;
	bool accepts_worse;  /* a replica need not keep keys as well as its primary */
	bool moves_keys;     /* the ring changes */
	bool was_labelled;   /* the servers of the pool have had labels */
	bool waits_for_busy; /* the spec does not set `fall`, so a busy primary gets more time */
	uint32_t interval_ms, timeout_ms, fall;
	uint32_t confirm_ms; /* a replica must confirm within this time; 0: proxies wait for none */
};

enum switchover_phase {
	SWITCHOVER_NONE,
	SWITCHOVER_PAUSING,
	SWITCHOVER_PAUSED,
	SWITCHOVER_UNDOING
};

/* A planned promotion. */
struct planned_switchover {
	enum switchover_phase phase;
	struct copy_process target;
	uint64_t pause_sent_us, paused_us;
	bool is_drained; /* the target has all that the primary acknowledged before the pause */
	/* The target has all writes that the primary ran, also those not acknowledged. */
	bool is_exact;
	bool is_cut_in_time; /* the primary was cut before the pause could end */
	uint64_t wanted_us;  /* since when a request waits for its target to be in sync */
	uint64_t failed_us;
	char why[COPY_WHY_SIZE]; /* why it is undone */
};

/* The working state of counting.h. To "count" is to raise the progress counter. */
struct counting_notes {
	uint64_t asked_us;
	uint64_t change_count, progress;
	uint64_t label_epoch;
	uint32_t label_step;
	bool needs_count;      /* the primary has changed since the coordinator last counted */
	bool is_counted;       /* other writers have counted since the previous view */
	bool is_counting;      /* the coordinator has counted, but no view shows that yet */
	uint64_t counted_us;   /* when the coordinator last counted */
	uint64_t suspect_us;   /* since when the primary has changes that no writer has counted */
	uint64_t uncounted_us; /* when a writer was last found that does not count */
};

/* Cleared when the record names another primary. */
struct case_notes {
	char process[COPY_PROCESS_SIZE]; /* of that primary */
	char history[COPY_PROCESS_SIZE]; /* its replication id, when it was last seen */
	uint64_t recorded_us;		 /* since when the record is known to name it */
	uint64_t well_us;		 /* since when the primary has not failed */
	uint64_t asked_us;		 /* when its last view was asked for */
	uint64_t silent_us;		 /* when it last failed to answer */
	/* When a stall of the primary or of the coordinator was last noticed. */
	uint64_t unseen_us;
	/* When the primary's other users last lost SYNC and PSYNC. */
	uint64_t guarded_us;
	/* Since when the primary is seen to need a replica for each write; 0: it needs none. */
	uint64_t needs_replica_since_us;
	uint64_t protected_us; /* since when `alone` is clear */
	uint64_t plain_us;     /* since when the mode is CASE_PLAIN or CASE_HANDED_OVER */
	bool is_released;
	uint64_t raised_term; /* the term that was raised for the attempt under way; 0: none */
	uint64_t raised_us;
	uint64_t full_sync_count, info_calls; /* in its last view */
	struct counting_notes counting;
	struct planned_switchover switchover;
};

/* What most nannies say of the primary. */
enum nannies_view { NANNIES_UNDECIDED, NANNIES_FIND_GOOD, NANNIES_FIND_BAD };

struct server_case {
	struct case_settings settings;
	struct copy *copies[CASE_COPIES_MAX];
	uint32_t copy_count;
	bool has_record;
	struct primary_record record;
	/* the highest term that proxies may have seen, even in a deleted record */
	uint64_t past_term;
	bool has_wish; /* an operator's request is unanswered */
	struct promotion_wish wish;
	enum nannies_view nannies;
	uint64_t now_us;

	struct case_notes notes;
	/* after a promotion, wait until this time for a replica to follow */
	uint64_t expect_until_us;
	bool is_wish_granted;
	uint64_t moved_us; /* when `moves_keys` was last seen; 0: never */
	/* The old primary after a promotion. Its clients are disconnected at `dismiss_us`. */
	struct copy_process retired;
	uint64_t dismiss_us; /* 0: that is done */

	/* Results of the last call of rules_next(). */
	uint32_t hurry_ms;	   /* poll the instances again this soon; 0: at the next interval */
	char why[REPORT_WHY_SIZE]; /* why there is no primary */
	bool needs_operator;
	/* the nannies still reach the primary; often they only need a few more probes to see its
	 * failure */
	bool is_vetoed;
};

enum step_kind {
	STEP_NONE,
	/* Writes to the tree. */
	STEP_RECORD,
	STEP_FORGET, /* delete the record */
	STEP_ANSWER, /* answer the operator's request: refused if `why` is set, else done */
	/* Orders to an instance. */
	STEP_CUT,     /* follow nobody and take no writes */
	STEP_LEAD,    /* become a master */
	STEP_GUARD,   /* take SYNC and PSYNC from other users, and disconnect unknown replicas */
	STEP_MARK,    /* raise the progress counter, set the number of copies and the label */
	STEP_RESAVE,  /* save its settings again, without the logins of replication */
	STEP_HOLD,    /* apply no write of the primary, and so confirm none */
	STEP_DISMISS, /* disconnect its clients */
	STEP_GRANT,   /* give the user of `follower` a new password */
	STEP_REVOKE,  /* delete the user of `process` */
	STEP_FOLLOW,  /* follow the primary, with that password */
	STEP_NUDGE, /* make the primary send data to its replicas, to test the link of `follower` */
	STEP_PAUSE, /* take no writes for SWITCHOVER_PAUSE_MS */
	STEP_UNPAUSE,
	STEP_ADJUST, /* restore the Redis settings that keep its label readable */
	/* change a removed instance's label, so that it no longer names that instance as the
	 * primary */
	STEP_DISOWN,
	STEP_RELEASE, /* undo STEP_GUARD and the number of copies */
	STEP_DETACH,  /* make a removed replica a standalone master that keeps its data */
};

enum { SWITCHOVER_PAUSE_MS = 1500 };

struct step {
	enum step_kind kind;
	struct copy *copy;		 /* gets the order */
	struct copy *follower;		 /* STEP_GRANT, STEP_NUDGE */
	char process[COPY_PROCESS_SIZE]; /* STEP_REVOKE */
	bool holds;			 /* STEP_FOLLOW: also pause it, as STEP_HOLD does */
	bool needs_full_sync;		 /* STEP_FOLLOW */
	uint32_t copies;		 /* STEP_MARK */
	struct primary_record record;	 /* STEP_RECORD */
	bool is_promotion;		 /* STEP_RECORD */
	char why[REPORT_WHY_SIZE];	 /* STEP_RECORD, STEP_ANSWER */
	char warning[REPORT_WHY_SIZE];	 /* STEP_ANSWER */
};

/* NULL: the case has no such instance. */
struct copy *case_copy(const struct server_case *c, const char *address);
/* The instance at the recorded primary's address; NULL: there is no record. */
struct copy *case_primary(const struct server_case *c);
/* True if the instance answers, and is this process. */
bool copy_is(const struct copy *copy, const char *process);
/* True if the instance answers, and is a follower in the record. */
bool case_is_follower(const struct server_case *c, const struct copy *copy);
bool case_has_follower_process(const struct server_case *c, const char *process);
/* True if the instance is a follower in this state. */
bool case_follows_as(const struct server_case *c, const struct copy *copy,
		     enum follower_state state);
/* True if the instance has failed `fall` probes, or its port refuses connections. With
 * waits_for_busy, a primary that may be running a slow command fails only after BUSY_PRIMARY_MS.
 * One failed probe is enough if the instance has never answered this coordinator, and others cannot
 * reach it either. */
bool case_has_failed(const struct server_case *c, const struct copy *copy);
/* Why an instance that counts as not answering refuses our commands. FAULT_NONE: it sends no error
 * either. */
enum fault copy_refusal(const struct copy *copy);
/* "does not answer", or the words for its refusal. */
const char *copy_silence(const struct copy *copy);
/* Writes no longer wait for a follower that lags by this much. */
uint64_t case_stale_us(const struct server_case *c);
/* True if the label belongs to this server, under the fleet's current id or an earlier one. */
bool case_owns_label(const struct server_case *c, const struct label *label);
/* True if the instance is a master, and its own label names it as the primary of this server. */
bool case_is_labelled_primary(const struct server_case *c, const struct copy *copy);
/* True if the eviction policy would soon evict Twinring's own keys. allkeys-random evicts from each
 * database in turn, so our few keys go at once if the data is in another database. allkeys-lrm
 * evicts the label, because the label is rarely written. */
bool case_evicts_own_keys(const struct server_case *c, const struct replica_view *v);
/* True if every listed instance answers. */
bool case_all_answer(const struct server_case *c);
/* The highest term in the labels of the instances that answer. */
uint64_t case_highest_term(const struct server_case *c);
struct copy_process copy_process_of(const struct copy *copy);
void case_hurry(struct server_case *c, uint32_t ms);

/* How soon to ask again while a replica joins, leaves or catches up. */
enum { JOINING_POLL_MS = 20, SYNCING_POLL_MS = 200 };
/* The passwords of replication change this often, in case a file has saved them. */
enum { RENEW_US = 60000000 };

/* These fill in *out and return true, so that a rule can end with them. */
bool step_order(struct step *out, enum step_kind kind, struct copy *copy);
bool step_record(struct step *out, const struct primary_record *record, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
bool step_refuse(struct step *out, const char *format, ...) __attribute__((format(printf, 2, 3)));

#endif
