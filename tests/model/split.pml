/* split.pml - database N leaves a `single` pool, OLD, for a new pool, NEW.
 *
 * OLD's state has {epoch, fenced, mapped}. Each change raises the epoch. OLD's label has an epoch and
 * a ring, and lies in the data of database 0. The coordinator's steps:
 *
 *   sync   NEW's first instance P replicates from a replica of OLD, or from a primary that has none.
 *          P confirms no write. NEW's other instance replicates from P
 *   fence  set `fenced`. Wait until each host has acknowledged that epoch, or has had no session for
 *          so long that its proxy is unattended. Write the label with that epoch and no ring, and
 *          raise the progress counter. Wait until a follower has both. Close all connections but
 *          those of the proxies that have acknowledged
 *   cut    read the primary's offset and history. When P has them, detach P. Check that P, the same
 *          process, had them when it was detached. Record that process and the fence's epoch. If
 *          OLD's primary changes before that, lift the fence
 *   map    NEW is a pool now. When it is protected, if it has a replica, and its primary is still
 *          that process, set `mapped` and clear `fenced`. That write fails if the recorded fence
 *          has fallen, or the operator has aborted
 *   clean  flush N at OLD if NEW has lost nothing, and is protected or has saved since the cut
 *
 * The coordinator may lift the fence at any time before it maps N. That covers all timeouts. An
 * abort fails once N is mapped.
 *
 * One host follows the tree at once. The other one may be behind. Its proxy reads the label when it
 * connects, and goes on if the label has its ring, or no later epoch. An unattended proxy also
 * refuses a label that is missing or has epoch 0. A proxy is attended only while its agent has a
 * session, or has just lost it, and has given it the state.
 *
 * Checked:
 *   LOSS   the pool that has N by the tree has each acknowledged write. NEW may give up writes when
 *          a primary restarts that has no replica
 *   FRESH  no proxy can read N at OLD when OLD lacks an acknowledged write
 *   SPARE  once N is flushed at OLD, NEW has all that it took over, also after one more restart
 *
 * OLD=n        OLD has 1, 2 or 3 instances
 * NEW=n        NEW has 1 or 2
 * WRITES=n     1 or 2
 * FENCES=n     the coordinators set 1 or 2 fences
 * CUT_OFF      the host loses its session once, and may get another. Its proxy may restart meanwhile
 * SUCCESSOR    a second coordinator takes over at any step. The first one's next command may arrive
 *              until the second has closed its connections, and its record of the cut at any time
 * FAILOVER     OLD's primary dies, and a follower with the highest counter is promoted
 * RESTARTS=n   NEW's primary restarts n times from its snapshot. A replica that protects it is promoted
 * EMPTIED      P loses its data once while it replicates: a full sync fails, or its source is empty
 * WIPES        a script flushes database 0 once. The promoter may write a label with epoch 0
 * ABORTS       the operator aborts at any time
 * LATE_LABEL   with SUCCESSOR: the first coordinator's label arrives at any time
 * NOFRESH      FRESH is not checked, so that the search goes on to a lost write
 * BUG_x        removes one rule
 *
 * Not modelled: time, clients without a proxy, the other databases, reads from replicas, and the
 * steps of a promotion, which promotion.pml has. */

#ifndef OLD
#define OLD 2
#endif
#ifndef NEW
#define NEW 1
#endif
#ifndef WRITES
#define WRITES 1
#endif
#ifndef FENCES
#define FENCES 1
#endif
#ifndef RESTARTS
#define RESTARTS 0
#endif

#define BIT(n) (1 << (n))
#define LAST (OLD - 1)

/* A label's ring. */
#define NO_RING 0
#define WHOLE 1
#define WITHOUT_N 2

/* What replication copies within OLD. */
typedef Data {
	unsigned writes : 2;   /* to N, one bit for each */
	unsigned history : 2;  /* master_replid */
	unsigned offset : 4;
	unsigned progress : 4; /* twinring:progress */
	unsigned epoch : 3;    /* of the label ... */
	unsigned ring : 2;
	bool has_label
};

typedef PoolState {
	unsigned epoch : 3;
	bool fenced, mapped
};

mtype = {
	/* the coordinator's next step */
	IDLE, BARRIER, LABEL, COPY_LABEL, KILL, OFFSET, CATCH_UP, DETACH, VERIFY, RECORD, MAP, CLEAN,
	FOLLOW, NOTHING,
	/* the host */
	ATTENDED, JUST_GONE, GONE, RESTARTED, BACK
};

/* OLD. Instance 0 is the first primary, and is dead after a failover. */
Data data[OLD];
byte primary;
bool is_paused, has_wiped, is_cleaned;

/* NEW. Instance 0 is P. */
byte new_writes[2], new_primary, on_disk;
byte p_history, p_offset; /* where P is in OLD's stream; after the detach, where it left it */
byte process = 1;         /* run_id of NEW's primary */
bool p_follows, is_pool, is_protected, has_gap, has_saved, has_emptied;
byte restarts, restarts_since_check;

/* The tree. */
PoolState tree;
byte cut_epoch, cut_process; /* 0: no cut is recorded */
byte acknowledged_epoch;     /* by the host */
bool is_aborted, may_abort;

/* The coordinator's memory, and what its predecessor has under way. */
mtype step = IDLE, late = NOTHING;
byte fenced_primary, offset, history, seen_process, fences;
bool has_successor;
byte late_epoch, late_process;
PoolState late_label;

/* The host that may be behind. */
PoolState topology;
mtype host = ATTENDED;
bool is_connected, was_cut_off;

/* One write is under way at a time. */
byte sent;    /* by the host that may be behind, to OLD, where it has not run yet */
byte pending; /* it has run at OLD, and waits for a confirmation */
byte begun, acknowledged, given_up, taken_over;
bool lost, old_value, no_spare;

#define AT data[primary]
#define IS_FOLLOWER(n) ((n) > 0 && (n) != primary)
#define ANY(test) (test(0) || test(OLD / 2) || test(LAST))
#define IS_ALONE (!ANY(IS_FOLLOWER))
#define USES_OLD (is_connected && !topology.fenced && !topology.mapped)

#ifdef BUG_RING_IGNORES_MAP
#define RING(s) WHOLE
#else
#define RING(s) (s.mapped -> WITHOUT_N : WHOLE)
#endif
#ifdef BUG_LABEL_KEEPS_RING
#define LABEL_RING(s) RING(s)
#else
#define LABEL_RING(s) (s.fenced -> NO_RING : RING(s))
#endif

inline copy_state(to, from) { to.epoch = from.epoch; to.fenced = from.fenced; to.mapped = from.mapped }

inline copy_data(to, from)
{
	to.writes = from.writes; to.history = from.history; to.offset = from.offset;
	to.progress = from.progress; to.epoch = from.epoch; to.ring = from.ring;
	to.has_label = from.has_label
}

/* Only a failover among two followers compares counters. */
inline count()
{
#if defined(FAILOVER) && OLD == 3
	AT.progress++
#else
	skip
#endif
}

inline check()
{
	lost = (acknowledged & ~given_up & ~(tree.mapped -> new_writes[new_primary] : AT.writes)) != 0;
	assert(!lost);
#ifndef NOFRESH
	old_value = (USES_OLD && (acknowledged & ~AT.writes));
	assert(!old_value);
#endif
	no_spare = (is_cleaned && (taken_over & ~new_writes[new_primary]));
	assert(!no_spare)
}

#define ACT(guard, action) :: d_step { guard -> action; check() }

/* --- proxies --------------------------------------------------------------------------------- */

#define HAS_SESSION (host == ATTENDED || host == BACK)
#if defined(BUG_RESTARTED_IS_ATTENDED)
#define IS_ATTENDED (host == ATTENDED || host == JUST_GONE || (host == RESTARTED && AT.has_label))
#elif defined(BUG_ATTENDED_BEFORE_STATE)
#define IS_ATTENDED (host == ATTENDED || host == JUST_GONE || host == BACK)
#else
#define IS_ATTENDED (host == ATTENDED || host == JUST_GONE)
#endif
#if defined(BUG_TRUSTS_NO_LABEL)
#define IS_IN_DOUBT (AT.has_label && AT.epoch == 0)
#elif defined(BUG_TRUSTS_EPOCH_0)
#define IS_IN_DOUBT (!AT.has_label)
#else
#define IS_IN_DOUBT (AT.epoch == 0)
#endif
#define LABEL_ALLOWS (AT.ring == RING(topology) || AT.epoch <= topology.epoch)
#define MAY_CONNECT (!is_connected && LABEL_ALLOWS && (IS_ATTENDED || !IS_IN_DOUBT))
#define MAY_WRITE (begun < WRITES && !sent && !pending)
#ifdef BUG_ACK_IN_FLIGHT
#define IS_DRAINED true
#else
#define IS_DRAINED (!sent)
#endif
#define CONFIRMS(n) (IS_FOLLOWER(n) && (data[n].writes & pending))
#ifdef BUG_P_CONFIRMS
#define IS_CONFIRMED (IS_ALONE || ANY(CONFIRMS) || (new_writes[0] & pending))
#else
#define IS_CONFIRMED (IS_ALONE || ANY(CONFIRMS))
#endif

inline run_at_old(write) { pending = write; AT.writes = AT.writes | pending; AT.offset++; count() }

inline disconnect() { is_connected = false; sent = 0 }

/* NEW is an ordinary pool: a replica that protects it has a write before the client has the reply. */
inline write_at_new()
{
	new_writes[new_primary] = new_writes[new_primary] | BIT(begun);
	if :: is_protected -> new_writes[1 - new_primary] = new_writes[new_primary] :: else fi;
	acknowledged = acknowledged | BIT(begun); begun++
}

/* --- servers --------------------------------------------------------------------------------- */

#define IS_BEHIND(n) (IS_FOLLOWER(n) && (data[n].offset != AT.offset || data[n].history != AT.history))
#define MAY_LEAD(n) (primary == 0 && OLD > 1 && data[n].progress >= data[OLD / 2].progress && \
		     data[n].progress >= data[LAST].progress)

inline empty_p() { new_writes[0] = 0; p_history = 0; p_offset = 0 }

/* With two followers, the model's counter stands for the proof that promotion.pml checks. */
inline promote(n)
{
	primary = n; AT.history = 2; pending = 0; disconnect();
	data[0].writes = 0; data[0].offset = 0; data[0].progress = 0; data[0].epoch = 0;
	data[0].ring = NO_RING; data[0].has_label = false
}

inline restart_new()
{
	restarts++; process++;
	if :: step == CLEAN || is_cleaned -> restarts_since_check++ :: else fi;
	if
	:: is_protected ->
		new_writes[new_primary] = on_disk; new_primary = 1 - new_primary;
		is_protected = false; on_disk = 0; has_saved = false
	:: else ->
		new_writes[new_primary] = on_disk; p_history = 0; p_offset = 0; p_follows = false;
		has_gap = is_pool;
		/* No coordinator can tell a restart just before its write from one just after it. */
		if
		:: (tree.mapped || step == MAP) && (NEW == 1 || restarts > 1) ->
			given_up = given_up | ((BIT(begun) - 1) & ~on_disk)
		:: else
		fi
	fi
}

/* A label with a later epoch stays. */
#define LABEL_IS_DUE(s) (AT.epoch < s.epoch || (AT.epoch == s.epoch && AT.ring != LABEL_RING(s)))

inline write_label(s)
{
	AT.has_label = true; AT.epoch = s.epoch; AT.ring = LABEL_RING(s); AT.offset++
}

/* --- the coordinator ------------------------------------------------------------------------- */

#define IS_OPEN (!is_aborted && !tree.mapped)
#ifdef BUG_NO_HANDSHAKE
#define MAY_COMMAND true
#else
#define MAY_COMMAND (late != FOLLOW && late != DETACH)
#endif
#ifdef BUG_IGNORES_FAILOVER
#define AT_STEP(s) (step == s && MAY_COMMAND)
#else
#define AT_STEP(s) (step == s && MAY_COMMAND && primary == fenced_primary)
#endif

#define HAS_ACKNOWLEDGED (acknowledged_epoch == tree.epoch)
#if defined(BUG_NO_BARRIER)
#define HOST_IS_SAFE (host != JUST_GONE)
#elif defined(BUG_GONE_BEFORE_FENCE)
#define HOST_IS_SAFE (HAS_ACKNOWLEDGED || !HAS_SESSION)
#else
#define HOST_IS_SAFE (HAS_ACKNOWLEDGED || host == GONE || host == RESTARTED)
#endif

#define HAS_LABEL(n) (IS_FOLLOWER(n) && data[n].offset >= offset)
#ifdef BUG_LABEL_NOT_COPIED
#define LABEL_IS_COPIED true
#else
#define LABEL_IS_COPIED (IS_ALONE || ANY(HAS_LABEL))
#endif

#if defined(BUG_ANY_OFFSET)
#define P_HAS_ALL (p_history == history)
#elif defined(BUG_ANY_HISTORY)
#define P_HAS_ALL (p_offset >= offset)
#else
#define P_HAS_ALL (p_history == history && p_offset >= offset)
#endif
#ifdef BUG_NOT_CHECKED_AGAIN
#define P_HAD_ALL true
#else
#define P_HAD_ALL P_HAS_ALL
#endif

#if defined(BUG_PAUSE)
#define FENCE_STANDS is_paused
#elif defined(BUG_MAP_WITHOUT_FENCE)
#define FENCE_STANDS true
#elif defined(BUG_ANY_FENCE)
#define FENCE_STANDS tree.fenced
#else
#define FENCE_STANDS (tree.fenced && tree.epoch == cut_epoch)
#endif
#ifdef BUG_MAP_ANY_PROCESS
#define IS_SAME_PROCESS true
#else
#define IS_SAME_PROCESS (process == cut_process)
#endif
#ifdef BUG_MAP_UNPROTECTED
#define NEW_IS_READY is_pool
#else
#define NEW_IS_READY (is_pool && (NEW == 1 || is_protected))
#endif
#ifdef BUG_MAP_IGNORES_ABORT
#define MAY_MAP true
#else
#define MAY_MAP (!is_aborted)
#endif
#ifdef BUG_ABORT_IGNORES_MAP
#define MAY_ABORT true
#else
#define MAY_ABORT (!tree.mapped)
#endif

/* Only the promoter notes a gap, so a pool without replicas never has one on record. */
#if defined(BUG_CLEAN_AFTER_LOSS)
#define IS_INTACT true
#elif defined(BUG_INTACT_WITHOUT_RECORD)
#define IS_INTACT (process == cut_process || NEW == 1 || !has_gap)
#else
#define IS_INTACT (process == cut_process || (NEW > 1 && !has_gap))
#endif
#ifdef BUG_CLEAN_ONE_COPY
#define HAS_SPARE true
#else
#define HAS_SPARE (is_protected || has_saved)
#endif
#ifdef BUG_ANY_SNAPSHOT
#define SNAPSHOT_COUNTS true
#else
#define SNAPSHOT_COUNTS (cut_epoch > 0)
#endif

inline forget() { step = IDLE; fenced_primary = 0; offset = 0; history = 0; seen_process = 0 }

inline read_offset() { offset = AT.offset; history = AT.history }

inline fence()
{
	fences++; fenced_primary = primary;
#ifdef BUG_PAUSE
	is_paused = true; step = OFFSET
#else
#ifndef BUG_SAME_EPOCH
	tree.epoch++;
#endif
	tree.fenced = true; step = BARRIER
#endif
}

inline label_fence()
{
	if :: LABEL_IS_DUE(tree) -> write_label(tree) :: else fi;
#ifndef BUG_LABEL_NOT_COUNTED
	count();
#endif
	AT.offset++; offset = AT.offset; step = COPY_LABEL
}

inline close_connections()
{
#ifndef BUG_NO_KILL
	if :: !HAS_ACKNOWLEDGED -> disconnect() :: else fi
#else
	skip
#endif
}

inline lift() { tree.epoch++; tree.fenced = false; given_up = 0; forget() }

inline map()
{
	tree.epoch++; tree.fenced = false; tree.mapped = true; is_paused = false;
	taken_over = acknowledged; forget()
}

/* `next` is the command that the first coordinator has sent last. */
inline take_over(next)
{
	has_successor = true; late = next;
	if :: late == RECORD -> late_epoch = tree.epoch; late_process = seen_process :: else fi;
#ifdef LATE_LABEL
	copy_state(late_label, tree);
#endif
	forget()
}

#define MAY_FOLLOW (step == IDLE && IS_OPEN && !tree.fenced && cut_epoch == 0)

active proctype world()
{
	d_step {
		tree.epoch = 1; topology.epoch = 1;
		AT.history = 1; AT.has_label = true; AT.epoch = 1; AT.ring = WHOLE;
		copy_data(data[OLD / 2], AT); copy_data(data[LAST], AT)
	}
	do
	/* The host that follows at once. */
	ACT(MAY_WRITE && !tree.fenced && !tree.mapped && !is_paused, run_at_old(BIT(begun)); begun++)
	ACT(MAY_WRITE && tree.mapped, write_at_new())

	/* The host that may be behind. */
	ACT(MAY_CONNECT, is_connected = true)
	ACT(MAY_WRITE && USES_OLD, sent = BIT(begun); begun++)
	ACT(sent && !is_paused, run_at_old(sent); sent = 0)
	ACT(pending && IS_CONFIRMED, acknowledged = acknowledged | pending; pending = 0)
	ACT(HAS_SESSION, copy_state(topology, tree); host = ATTENDED)
	ACT(HAS_SESSION && topology.fenced && IS_DRAINED, acknowledged_epoch = topology.epoch)
#ifdef CUT_OFF
	ACT(!was_cut_off, was_cut_off = true; host = JUST_GONE)
	ACT(host == JUST_GONE, host = GONE)
	ACT(host == JUST_GONE || host == GONE, host = RESTARTED; disconnect())
	ACT(host == GONE || host == RESTARTED, host = BACK)
	ACT(host == JUST_GONE, host = ATTENDED)
#endif

	/* OLD. */
	ACT(IS_BEHIND(OLD / 2), copy_data(data[OLD / 2], AT))
	ACT(IS_BEHIND(LAST), copy_data(data[LAST], AT))
#ifdef FAILOVER
	ACT(MAY_LEAD(OLD / 2), promote(OLD / 2))
	ACT(MAY_LEAD(LAST), promote(LAST))
#endif
#ifdef WIPES
	ACT(!has_wiped, has_wiped = true; AT.has_label = false; AT.epoch = 0; AT.ring = NO_RING;
			AT.offset++; count())
	ACT(!AT.has_label, AT.has_label = true; AT.offset++; count())
#endif

	/* NEW. P's source need not be a follower, so P may have more than any follower. */
	ACT(p_follows, new_writes[0] = AT.writes; p_history = AT.history; p_offset = AT.offset)
	ACT(NEW > 1, new_writes[1 - new_primary] = new_writes[new_primary])
	ACT(cut_epoch > 0 && IS_OPEN, is_pool = true)
	ACT(NEW > 1 && is_pool && new_writes[0] == new_writes[1], is_protected = true)
#ifdef EMPTIED
	ACT(p_follows && !has_emptied, has_emptied = true; empty_p())
#endif
#if RESTARTS > 0
	ACT(restarts < RESTARTS && restarts_since_check == 0, restart_new())
	ACT(true, on_disk = new_writes[new_primary]; has_saved = SNAPSHOT_COUNTS)
#else
	ACT(tree.mapped, has_saved = true)
#endif

	/* The coordinator. It keeps the label up to date whatever the split does. */
	ACT(LABEL_IS_DUE(tree), write_label(tree))
	ACT(MAY_FOLLOW && MAY_COMMAND, p_follows = true)
	ACT(MAY_FOLLOW && MAY_COMMAND && p_follows && fences < FENCES && host != JUST_GONE, fence())
#ifdef BUG_KILL_BEFORE_LABEL
	ACT(AT_STEP(BARRIER) && HOST_IS_SAFE, close_connections(); step = LABEL)
	ACT(AT_STEP(KILL), step = OFFSET)
#else
	ACT(AT_STEP(BARRIER) && HOST_IS_SAFE, step = LABEL)
	ACT(AT_STEP(KILL), close_connections(); step = OFFSET)
#endif
#ifdef BUG_OFFSET_BEFORE_KILL
	ACT(AT_STEP(OFFSET), history = AT.history; step = CATCH_UP)
#else
	ACT(AT_STEP(OFFSET), read_offset(); step = CATCH_UP)
#endif
	ACT(AT_STEP(LABEL), label_fence())
	ACT(AT_STEP(COPY_LABEL) && LABEL_IS_COPIED, step = KILL)
	ACT(AT_STEP(CATCH_UP) && P_HAS_ALL, seen_process = process; step = DETACH)
	ACT(AT_STEP(DETACH), p_follows = false; step = VERIFY)
	ACT(AT_STEP(VERIFY) && P_HAD_ALL, step = RECORD)
	ACT(AT_STEP(RECORD) && cut_epoch == 0,
	    cut_epoch = tree.epoch; cut_process = seen_process; forget())
	ACT(cut_epoch > 0 && IS_OPEN && NEW_IS_READY && IS_SAME_PROCESS, step = MAP)
	ACT(step == MAP && FENCE_STANDS && MAY_MAP, map())
	ACT(step == IDLE && tree.mapped && !is_cleaned && IS_INTACT && HAS_SPARE, step = CLEAN)
	ACT(step == CLEAN, is_cleaned = true; AT.writes = 0; AT.offset++; forget())
	ACT(tree.fenced, lift())
#ifdef ABORTS
	ACT(IS_OPEN, may_abort = true)
	ACT(may_abort && MAY_ABORT, is_aborted = true; may_abort = false)
	/* The coordinator applies the spec that the abort has restored. */
	ACT(is_aborted && tree.mapped, tree.epoch++; tree.mapped = false; forget())
#endif
#ifdef SUCCESSOR
	ACT(!has_successor, take_over(NOTHING))
	ACT(!has_successor && MAY_FOLLOW, take_over(FOLLOW))
	ACT(!has_successor && (step == DETACH || step == RECORD), take_over(step))
	ACT(step == IDLE && tree.fenced && cut_epoch == 0, fenced_primary = primary; step = BARRIER)
	ACT(late == FOLLOW, p_follows = true; late = NOTHING)
	ACT(late == DETACH, p_follows = false; late = NOTHING)
	ACT(late == FOLLOW || late == DETACH, late = NOTHING)
	ACT(late == RECORD && cut_epoch == 0, cut_epoch = late_epoch; cut_process = late_process;
					      late = NOTHING; late_epoch = 0; late_process = 0)
#endif
#ifdef LATE_LABEL
	ACT(late_label.epoch > 0 && LABEL_IS_DUE(late_label),
	    write_label(late_label); late_label.epoch = 0)
#endif
	od
}
