/* promotion.pml - one server of a storage pool, with a primary and its replicas.
 *
 * The tree has the record {term, primary, process, followers, held, disconnected, alone, cutoff,
 * gap}. Unless `alone` is set, each acknowledged write is on a follower that is not held. The
 * position of a copy is the term of its label and its progress counter; both lie in its data. The
 * coordinator writes the tree by compare-and-set, and gives orders to the copies one at a time:
 *
 *   join     unless its position is in the gap, add the copy to `followers`; give it a user at the
 *            primary; REPLICAOF
 *   protect  set `copies` to 2; wait for a copy; clear `alone`
 *   drop     delete the follower's user; `cutoff` is the primary's position. Wait until another
 *            follower has all, and remove it. Or set `alone`, and only then set `copies` to 1. Or,
 *            as with write_copies_min 2, keep it in the record as `disconnected`
 *   hold     pause the follower's writes; end its login, so that it gets no further full copy; wait
 *            until another follower has all; record it as `held`. The record says so first when it
 *            is let go
 *   promote  raise `term`; cut every follower that is not held, which must be the recorded process
 *            and have data; record any copy that has the furthest one's position or a higher one.
 *            Followers at that position stay followers; without any, set `alone`
 *   go on    the primary has restarted. Raise `term`; each other copy is cut and has no higher
 *            position, or is not connected and the primary has reached `cutoff`. Record the new
 *            process with `alone`, and a gap unless the followers prove that nothing is lost
 *   install  REPLICAOF NO ONE; `copies`; the label last
 *
 * The coordinator may begin any of these at any time. That covers wrong suspicions, partitions and
 * planned promotions. A proxy writes to any master whose label names its own process, whatever the
 * term: it may be cut off with an old primary. It acknowledges the write in one of three ways:
 *
 *   message  another process applies the write from its stream. That replica need not be connected
 *            any more, and the master may have been demoted
 *   WAIT     later, a connected replica has all that the same process has then
 *   waiver   `copies` is 1, when the write runs or later
 *
 * What is asked later counts only if the process is a master, and has kept its history.
 *
 * With WIPES, the application may delete the label, `copies` and the counter. Proxies go on writing
 * to a master that they have verified, and take a missing `copies` for 2. The record also has the
 * primary's replication id. A follower without a label counts only if it is *on the stream*: it is
 * the recorded process, has that id and an active backlog, and its two offsets agree. It is compared
 * by offset, and only with another such follower. A failed full sync keeps the id and the offset;
 * the model assumes that it ends the backlog, or the agreement, or both.
 *
 * With PRIORITIES, each copy has a replica-priority of 0, 1 or 2, which may change at any time. Among
 * the copies that may succeed, the lower number wins, but 0 comes last. Without that flag any of
 * them wins, which also covers versions, racks and an operator's choice.
 *
 * Checked:
 *   LOSS       a copy that serves with the highest term has every acknowledged write, except those
 *              that a restarted primary has given up with a gap
 *   OVERWRITE  no copy loses an acknowledged write to a master that lacks it
 *   MORE       a restarted primary goes on only if no other copy had an acknowledged write more
 *   LAST       priority 0 is promoted only if no copy with another priority may succeed
 *   BAN        a copy is chosen whenever one may succeed
 *
 * COPIES       2 or 3, the primary included
 * WRITES=n     1 or 2
 * ACTS=n       the coordinators begin n actions in all
 * RESTARTS=n   n copies restart: empty, from the first snapshot, or with all their data. Users and
 *              links are gone then
 * SAVES        one copy saves a snapshot at any time, and may restart from it later
 * STALLS       one replica stalls: it receives the stream at one time, and applies it at another
 * CHAINS       once, an instance is made to follow a replica
 * FLUSHES      one replica empties itself for a full copy that fails
 * WIPES        once, a script or an eviction deletes our keys at a primary
 * PRIORITIES   the successor is chosen by replica-priority
 * HOLD, GO_ON  the coordinator has these actions
 * SUCCESSOR    a second coordinator takes over at any step. The first may die, or go on
 * BACKUP       with SUCCESSOR: the second one finds an older tree, from a backup
 * BUG_x        removes one rule
 *
 * Not modelled: time, `promote --lose-writes`, unfit replicas, and writers that do not count. */

#ifndef COPIES
#define COPIES 2
#endif
#ifndef RESTARTS
#define RESTARTS 0
#endif
#ifndef WRITES
#define WRITES 1
#endif
#ifndef ACTS
#define ACTS 4
#endif
#ifndef TERMS
#define TERMS 3
#endif

#define NOBODY 7 /* a cut replica follows nobody, and takes no writes */
#define BIT(n) (1 << (n))

#define UNKNOWN 16 /* as `cutoff`: above all positions */

/* What replication copies, and what a snapshot has. */
typedef Data {
	unsigned writes : 2;   /* one bit for each */
	unsigned progress : 2; /* twinring:progress */
	unsigned copies : 2;   /* twinring:copies; 0: missing */
	unsigned term : 2;     /* of the label; 0: missing */
#ifdef WIPES
	unsigned history : 3;  /* master_replid; 0: none that another instance has */
	unsigned offset : 3;
#endif
	unsigned owner : 2;    /* the label's process: of this copy ... */
	unsigned owner_process : 2
};

typedef Copy {
	unsigned process : 2;  /* its run_id */
	unsigned master : 3;   /* itself: it is a master */
	bool linked;           /* it has synchronised with that master, and is connected */
	bool paused;           /* CLIENT PAUSE WRITE: it loads a full copy, but applies no stream */
#ifdef WIPES
	unsigned verified : 2; /* the term in which proxies last saw its label; 0: it is not wiped */
	bool lacks_backlog, offsets_differ;
#endif
	unsigned users : 3     /* the copies that may log in to replicate from it */
};

typedef Record {
	unsigned term : 2;
	unsigned since : 2; /* the term in which this primary was recorded */
	unsigned primary : 2;
	unsigned process : 2;
	unsigned followers : 3;
	unsigned held : 3;
	unsigned disconnected : 3;
	unsigned cutoff : 5;
	unsigned gap_from : 4;  /* a position */
	unsigned gap_until : 2; /* a term; 0: there is no gap */
#ifdef WIPES
	unsigned history : 3;   /* 0: not recorded */
#endif
	byte follower_process[COPIES];
	bool alone
};

Copy node[COPIES];
Data data[COPIES];
Data saved, received;
byte saved_at = NOBODY, stalled = NOBODY;
bool has_stalled, has_flushed, has_wiped;
Record tree, backup;
byte leader;          /* the coordinator whose compare-and-set succeeds */
byte old_connections; /* the copies where the first coordinator's connection is open */
bool has_backup, is_behind;
bool overwritten, passed_over;
byte acknowledged, given_up, begun, restarts, acts;
byte highest_term = 1;
/* The write that waits for its copy. */
byte pending, pending_at, pending_copies;
bool has_lost_history, has_chained, was_alone;

#define IS_MASTER(n) (node[n].master == (n))
#ifdef BUG_NOPROCESS
#define HAS_OWN_LABEL(n) (data[n].term > 0 && data[n].owner == (n))
#else
#define HAS_OWN_LABEL(n) (data[n].term > 0 && data[n].owner == (n) && \
			  data[n].owner_process == node[n].process)
#endif
#define SERVES(n) (IS_MASTER(n) && HAS_OWN_LABEL(n))
#define FOLLOWS(r, n) ((r) != (n) && node[r].master == (n) && node[r].linked)
#define IS_LABELLED(n) (data[n].term > 0)
/* A counter that is started anew lies above all earlier ones, so the model keeps counting. */
#define POSITION(n) (IS_LABELLED(n) -> 4 * data[n].term + data[n].progress : 0)
#ifdef WIPES
#define SERVING_TERM(n) (SERVES(n) -> data[n].term : node[n].verified)
#else
#define SERVING_TERM(n) (SERVES(n) -> data[n].term : 0)
#endif
#define LAST (COPIES - 1)
#define ANY(test) (test(0) || test(1) || test(LAST))

inline choose(n) { if :: n = 0 :: n = 1 :: n = LAST fi }

inline copy_data(to, from)
{
#ifdef WIPES
	to.history = from.history; to.offset = from.offset;
#endif
	to.writes = from.writes; to.progress = from.progress; to.copies = from.copies;
	to.term = from.term; to.owner = from.owner; to.owner_process = from.owner_process
}

inline clear_own_keys(to) { to.copies = 0; to.term = 0; to.owner = 0; to.owner_process = 0 }

inline clear_keys(to) { to.writes = 0; to.progress = 0; clear_own_keys(to) }

inline clear_data(to)
{
#ifdef WIPES
	to.history = 0; to.offset = 0;
#endif
	clear_keys(to)
}

inline copy_record(to, from)
{
#ifdef WIPES
	to.history = from.history;
#endif
	to.term = from.term; to.since = from.since; to.primary = from.primary; to.process = from.process;
	to.followers = from.followers; to.alone = from.alone;
	to.held = from.held; to.disconnected = from.disconnected; to.cutoff = from.cutoff;
	to.gap_from = from.gap_from; to.gap_until = from.gap_until;
	to.follower_process[0] = from.follower_process[0];
	to.follower_process[1] = from.follower_process[1];
	to.follower_process[LAST] = from.follower_process[LAST]
}

inline unlink_from(m, r) { node[r].linked = node[r].linked && node[r].master != m }

inline end_wait() { pending = 0; pending_at = 0; pending_copies = 0; has_lost_history = false }

/* REPLICAOF. The copy's own replicas lose their link. What it has received and not
 * applied is gone. The proxies' connections stay. */
inline set_master(n, to)
{
	if
	:: node[n].master == to
	:: else ->
		node[n].master = to; node[n].linked = false;
#ifdef WIPES
		node[n].verified = 0;
#endif
		unlink_from(n, 0); unlink_from(n, 1); unlink_from(n, LAST);
		if :: stalled == n -> stalled = NOBODY; clear_data(received) :: else fi
	fi
}

/* --- proxies and servers --------------------------------------------------------------------- */

#define IS_IN_STEP(r, n) (FOLLOWS(r, n) && data[r].writes == data[n].writes)
#define HAS_REPLICA(n) (IS_MASTER(n) && (IS_IN_STEP(0, n) || IS_IN_STEP(1, n) || IS_IN_STEP(LAST, n)))
#define IS_CONNECTED_HERE(r) FOLLOWS(r, pending_at)
#if defined(BUG_NOWAIT) || defined(BUG_OWN_MESSAGE)
#define IS_PROVED true
#elif defined(BUG_WAIT_ANY_HISTORY) || defined(BUG_LATER_MESSAGE)
#define IS_PROVED HAS_REPLICA(pending_at)
#elif defined(BUG_WAIT_ANY_PROCESS)
#define IS_PROVED (!has_lost_history && ANY(HAS_REPLICA))
#elif defined(BUG_WAIT_SENT_FIRST) || defined(BUG_MESSAGE_BY_BUS)
#define IS_PROVED (!has_lost_history && ANY(IS_CONNECTED_HERE))
#else
#define IS_PROVED (!has_lost_history && HAS_REPLICA(pending_at))
#endif
#ifdef BUG_WAIVER_ANY_HISTORY
#define IS_WAIVED (pending_copies == 1 || data[pending_at].copies == 1)
#else
#define IS_WAIVED (pending_copies == 1 || \
		   (!has_lost_history && IS_MASTER(pending_at) && data[pending_at].copies == 1))
#endif
#define IS_CONFIRMED (IS_WAIVED || IS_PROVED)
#ifdef BUG_NOUSERS
#define MAY_SYNC(r, m) true
#else
#define MAY_SYNC(r, m) (node[m].users & BIT(r))
#endif
#ifdef BUG_MISSING_MEANS_ONE
#define MISSING_COPIES 1
#else
#define MISSING_COPIES 2
#endif
#define HAS_LOST(n) (SERVING_TERM(n) == highest_term && (acknowledged & ~given_up & ~data[n].writes))

inline write_at(n)
{
	begun < WRITES && SERVING_TERM(n) > 0;
	pending = BIT(begun); pending_at = n; has_lost_history = false;
	pending_copies = (data[n].copies > 0 -> data[n].copies : MISSING_COPIES);
#ifdef BUG_WAIVER_READ_FIRST
	pending_copies = (was_alone -> 1 : pending_copies);
#endif
	begun++;
#ifdef WIPES
	data[n].offset++;
#endif
	data[n].writes = data[n].writes | pending;
#ifndef BUG_NOCOUNT
	data[n].progress++
#endif
}

inline wipe(n)
{
	!has_wiped && SERVES(n);
	has_wiped = true; node[n].verified = data[n].term;
	clear_own_keys(data[n]); data[n].offset++
}

#define UP(r) data[node[r].master]
#define CAN_SYNC(r) (node[r].master != r && node[r].master != NOBODY && \
		     IS_MASTER(node[r].master) && MAY_SYNC(r, node[r].master))

inline check_overwrite(r, from)
{
	overwritten = (data[r].writes & acknowledged & ~from.writes) != 0;
	assert(!overwritten)
}

/* A message is acknowledged as early as it can be. It stands for a later or a lost one, too, because
 * an acknowledgement only adds to what must be kept. A paused replica delivers none. */
inline take(r, from)
{
	if
	:: r == pending_at -> has_lost_history = (pending != 0)
	:: r != pending_at && !node[r].paused && (from.writes & ~data[r].writes & pending) ->
		acknowledged = acknowledged | pending; end_wait()
	:: else
	fi;
	copy_data(data[r], from)
}

/* A paused replica applies no stream, but its link may break, and a new full copy begin. */
inline replicate(r)
{
	CAN_SYNC(r) && stalled != r;
	check_overwrite(r, UP(r));
	node[r].linked = true;
#ifdef WIPES
	node[r].lacks_backlog = false; node[r].offsets_differ = false;
#endif
	take(r, UP(r))
}

inline chain(r, m)
{
	!has_chained && r != m && !IS_MASTER(r) && !IS_MASTER(m) && node[m].linked &&
	    node[r].master == node[m].master && !(data[r].writes & ~data[m].writes);
	has_chained = true;
	set_master(r, m); take(r, data[m])
}

inline stall(r)
{
	!has_stalled && CAN_SYNC(r) && node[r].linked;
	has_stalled = true; stalled = r;
	copy_data(received, UP(r))
}

inline flush(r)
{
	!has_flushed && CAN_SYNC(r) && stalled != r;
	check_overwrite(r, UP(r));
	has_flushed = true; node[r].linked = false;
	has_lost_history = has_lost_history || (pending != 0 && r == pending_at);
	clear_keys(data[r])
}

inline fail_sync(r)
{
	d_step { flush(r) }
#ifdef WIPES
	;
	if
	:: node[r].lacks_backlog = true
	:: node[r].offsets_differ = true
	:: node[r].lacks_backlog = true; node[r].offsets_differ = true
	fi
#endif
}

inline save(n) { saved_at == NOBODY; saved_at = n; copy_data(saved, data[n]) }

inline restart(n)
{
	d_step {
		restarts < RESTARTS;
		restarts++;
		set_master(n, NOBODY); set_master(n, n);
		if :: pending_at == n -> has_lost_history = (pending != 0) :: else fi;
		node[n].process++; node[n].users = 0; node[n].paused = false;
		old_connections = old_connections & ~BIT(n)
	};
	if
	:: skip /* its whole AOF */
	:: d_step { clear_data(data[n]) }
	:: d_step { clear_data(data[n]); data[n].copies = 2; data[n].term = 1 }
	:: d_step { saved_at == n -> copy_data(data[n], saved) }
	fi
}

proctype world()
{
	bool lost;
	do
	:: d_step { write_at(0) }
	:: d_step { write_at(1) }
	:: d_step { write_at(LAST) }
	:: d_step { pending && IS_CONFIRMED -> acknowledged = acknowledged | pending; end_wait() }
	:: d_step { replicate(0) }
	:: d_step { replicate(1) }
	:: d_step { replicate(LAST) }
#ifdef STALLS
	:: d_step { stall(0) }
	:: d_step { stall(1) }
	:: d_step { stall(LAST) }
	:: d_step {
		stalled != NOBODY && !node[stalled].paused;
		take(stalled, received); stalled = NOBODY; clear_data(received)
	}
#endif
#ifdef CHAINS
	:: d_step { chain(0, 1) }
	:: d_step { chain(1, 0) }
	:: d_step { chain(0, 2) }
	:: d_step { chain(2, 0) }
	:: d_step { chain(1, 2) }
	:: d_step { chain(2, 1) }
#endif
#ifdef BUG_WAIVER_READ_FIRST
	:: d_step { data[0].copies == 1 -> was_alone = true }
#endif
#ifdef FLUSHES
	:: atomic { fail_sync(0) }
	:: atomic { fail_sync(1) }
	:: atomic { fail_sync(LAST) }
#endif
#ifdef WIPES
	:: d_step { wipe(0) }
	:: d_step { wipe(1) }
	:: d_step { wipe(LAST) }
#endif
#ifdef SAVES
	:: d_step { save(0) }
	:: d_step { save(1) }
	:: d_step { save(LAST) }
#endif
	:: atomic { restart(0) }
	:: atomic { restart(1) }
	:: atomic { restart(LAST) }
	:: d_step { ANY(HAS_LOST) -> lost = true; assert(!lost) }
#ifdef BACKUP
	:: d_step { !has_backup && leader == 0 -> has_backup = true; copy_record(backup, tree) }
#endif
	od
}

/* --- the coordinator ------------------------------------------------------------------------- */

/* An order reaches a copy over a connection that was open before leadership was last confirmed. The
 * successor closes the first coordinator's connection before it believes what a copy says. */
#define REACHES(n) (me == 1 || leader == 0 || (old_connections & BIT(n)))
inline fence(n)
{
#ifndef BUG_NOFENCE
	old_connections = (me == 1 -> old_connections & ~BIT(n) : old_connections)
#else
	skip
#endif
}
#define IS_PRIMARY (node[my.primary].process == my.process)
#define AT_PRIMARY (REACHES(my.primary) && IS_PRIMARY)
#define IS_RECORDED(n) (node[n].process == my.follower_process[n])
#define P node[my.primary]
#define D data[my.primary]
/* An old primary that is promoted again may still have its own label of an earlier term. */
#ifdef BUG_OLD_LABEL
#define IS_IN_OFFICE SERVES(my.primary)
#else
#define IS_IN_OFFICE (SERVES(my.primary) && D.term >= my.since)
#endif
#define HAS_ALL(r) (FOLLOWS(r, my.primary) && !(my.held & BIT(r)) && data[r].progress >= mark && \
		    data[r].term == D.term)
#define OTHER_HAS_ALL(r) ((r) != n && HAS_ALL(r))
#define LEADS (leader == me)

inline commit() { copy_record(tree, my) }

inline activate(n) { my.held = my.held & ~BIT(n); my.disconnected = my.disconnected & ~BIT(n) }

/* Only a restarted primary reads it, so the other runs save the states. */
inline raise_cutoff(position)
{
#ifdef GO_ON
	my.cutoff = (position > my.cutoff -> position : my.cutoff)
#else
	skip
#endif
}

#define HAS_ONLY_KEYS(n) (!IS_LABELLED(n) && data[n].writes != 0)
#define IS_IN_GAP(n) ((POSITION(n) > my.gap_from || HAS_ONLY_KEYS(n)) && data[n].term < my.gap_until)

inline follow(n)
{
	d_step { AT_PRIMARY && IS_IN_OFFICE -> fence(my.primary); P.users = P.users | BIT(n) };
	d_step {
		REACHES(n) && IS_RECORDED(n);
		fence(n); set_master(n, my.primary); node[n].paused = false
	}
}

inline record_follower(n)
{
	d_step {
		LEADS && !IS_IN_GAP(n) -> fence(n);
		my.followers = my.followers | BIT(n); my.follower_process[n] = node[n].process;
		commit()
	}
}

inline join(n)
{
#ifdef BUG_JOIN_FIRST
	d_step { my.follower_process[n] = node[n].process };
	follow(n);
	record_follower(n)
#else
	record_follower(n);
	follow(n)
#endif
}

inline protect()
{
#ifndef BUG_PROTECT_FIRST
	d_step { AT_PRIMARY && IS_IN_OFFICE -> fence(my.primary); D.copies = 2; mark = D.progress };
#endif
#ifndef BUG_PROTECT_NOWAIT
	d_step { AT_PRIMARY && ANY(HAS_ALL) -> mark = 0 };
#endif
	d_step { LEADS -> my.alone = false; mark = 0; commit() }
}

/* After this the follower confirms nothing new. */
inline revoke(n)
{
	AT_PRIMARY && IS_IN_OFFICE -> fence(my.primary);
#ifndef BUG_DROP_KEEPS_USER
	P.users = P.users & ~BIT(n); unlink_from(my.primary, n);
#endif
	mark = D.progress;
#ifdef BUG_CUTOFF_OF_REPLICA
	raise_cutoff(POSITION(n))
#else
	raise_cutoff(POSITION(my.primary))
#endif
}

inline drop(n)
{
	d_step { revoke(n) };
	if
#ifdef BUG_DROP_NOWAIT
	:: my.followers != BIT(n)
#else
	:: d_step { AT_PRIMARY && my.followers != BIT(n) && ANY(OTHER_HAS_ALL) -> mark = 0 }
#endif
#ifdef BUG_FORGET_LAST
	:: my.followers == BIT(n)
#endif
	:: my.held & BIT(n)
	:: my.alone = true
	fi;
	d_step {
		LEADS -> my.followers = my.followers & ~BIT(n); activate(n);
		my.follower_process[n] = 0; mark = 0;
		commit()
	}
}

inline disconnect(n)
{
	d_step { revoke(n); mark = 0 };
	d_step { LEADS -> my.disconnected = my.disconnected | BIT(n); commit() }
}

inline hold(n)
{
	d_step { REACHES(n) && IS_RECORDED(n) -> fence(n); node[n].paused = true };
	d_step {
		AT_PRIMARY && IS_IN_OFFICE -> fence(my.primary);
#ifndef BUG_HOLD_KEEPS_LOGIN
		P.users = P.users & ~BIT(n); /* its connection stays */
#endif
		mark = D.progress
	};
#ifndef BUG_HOLD_NOWAIT
	d_step { AT_PRIMARY && ANY(OTHER_HAS_ALL) -> mark = 0 };
#endif
	d_step { LEADS -> my.held = my.held | BIT(n); mark = 0; commit() }
}

inline follow_again(n)
{
#ifndef BUG_LET_GO_FIRST
	if
	:: (my.held | my.disconnected) & BIT(n) -> d_step { LEADS -> activate(n); commit() }
	:: else
	fi;
#endif
	follow(n)
}

/* An old primary that has just joined may have a higher counter, from another history. */
#ifdef BUG_ANY_HISTORY
#define RANK(n) (data[n].term > 0 -> 4 + data[n].progress : 0)
#else
#define RANK(n) POSITION(n)
#endif
#ifdef BUG_ANY_OFFSET
#define IS_FURTHER(n) (mark == 0)
#else
#define IS_FURTHER(n) (RANK(n) > mark)
#endif
#ifdef BUG_ANY_FOLLOWER_PROCESS
#define IS_SAME(n) true
#else
#define IS_SAME(n) IS_RECORDED(n)
#endif
#ifdef BUG_WIPED_ANY_HISTORY
#define HAS_RECORDED_ID(n) true
#else
#define HAS_RECORDED_ID(n) (my.history > 0 && data[n].history == my.history)
#endif
#ifdef BUG_WIPED_NO_BACKLOG
#define HAS_BACKLOG(n) true
#else
#define HAS_BACKLOG(n) !node[n].lacks_backlog
#endif
#ifdef BUG_WIPED_ANY_OFFSETS
#define OFFSETS_AGREE(n) true
#else
#define OFFSETS_AGREE(n) !node[n].offsets_differ
#endif
#ifdef BUG_WIPED_ANY_PROCESS
#undef IS_SAME
#define IS_SAME(n) (IS_RECORDED(n) || !IS_LABELLED(n))
#endif
#ifdef WIPES
#define IS_ON_STREAM(n) ((my.followers & BIT(n)) && IS_SAME(n) && HAS_RECORDED_ID(n) && \
			 HAS_BACKLOG(n) && OFFSETS_AGREE(n))
#else
#define IS_ON_STREAM(n) false
#endif
#define IS_WIPED(n) (!IS_LABELLED(n) && IS_ON_STREAM(n))
#ifdef BUG_EMPTIED_FOLLOWER
#define HAS_DATA(n) true
#else
#define HAS_DATA(n) (IS_LABELLED(n) || IS_ON_STREAM(n))
#endif
#define MAY_HAVE_CONFIRMED(n) (my.followers & ~my.held & BIT(n))

/* Afterwards `mark` is the furthest position, and `kept` has the followers that are there. */
inline cut(n)
{
	if
	:: !MAY_HAVE_CONFIRMED(n)
#ifdef BUG_SKIP_SILENT
	:: MAY_HAVE_CONFIRMED(n) && mark > 0
#endif
	:: d_step {
		MAY_HAVE_CONFIRMED(n) && REACHES(n) && IS_SAME(n) && HAS_DATA(n);
		fence(n);
#ifndef BUG_NOCUT
		set_master(n, NOBODY);
#endif
		if
		:: IS_FURTHER(n) -> mark = RANK(n); kept = BIT(n)
		:: else -> kept = (RANK(n) == mark -> kept | BIT(n) : kept)
		fi
	}
	fi
}

inline record_primary(n)
{
	my.since = my.term; my.primary = n; my.process = best_process;
	my.followers = kept & ~BIT(n); my.held = 0; my.disconnected = 0;
	my.alone = my.followers == 0;
#ifdef WIPES
	my.history = 0;
#endif
	my.follower_process[0] = (my.followers & 1 -> my.follower_process[0] : 0);
	my.follower_process[1] = (my.followers & 2 -> my.follower_process[1] : 0);
	my.follower_process[LAST] = (my.followers & BIT(LAST) -> my.follower_process[LAST] : 0);
#if defined(GO_ON) && defined(WIPES)
	my.cutoff = (mark > 0 -> mark : 4 * my.term);
#elif defined(GO_ON)
	my.cutoff = mark;
#endif
	commit()
}

inline end_attempt() { d_step { n = 0; mark = 0; kept = 0; best_process = 0; had = 0; more = 0 } }

#ifdef WIPES
/* Positions and offsets have no common order, so instances are compared in pairs. */
#define HAS_OFFSET_OF(a, b) (IS_ON_STREAM(a) && IS_ON_STREAM(b) && data[a].offset >= data[b].offset)
#if defined(BUG_WIPED_LABEL_WINS)
#define BEATS_WIPED(a, b) ((IS_LABELLED(a) && IS_ON_STREAM(a)) || HAS_OFFSET_OF(a, b))
#elif defined(BUG_WIPED_RESTART_WINS)
#define BEATS_WIPED(a, b) ((IS_LABELLED(a) && a == my.primary) || HAS_OFFSET_OF(a, b))
#else
#define BEATS_WIPED(a, b) HAS_OFFSET_OF(a, b)
#endif
#define CONTAINS(a, b) (IS_WIPED(b) -> BEATS_WIPED(a, b) : \
			(IS_WIPED(a) -> data[b].term < my.since || HAS_OFFSET_OF(a, b) : \
			 POSITION(a) >= POSITION(b)))
#define HAS_WRITES_OF(a, r) (!MAY_HAVE_CONFIRMED(r) || (IS_SAME(r) && HAS_DATA(r) && CONTAINS(a, r)))
#define HAS_PROOF(a) (HAS_DATA(a) && HAS_WRITES_OF(a, 0) && HAS_WRITES_OF(a, 1) && \
		      HAS_WRITES_OF(a, LAST))
#define MAY_SUCCEED(n) (kept != 0 && HAS_PROOF(n))
#define STAYS(r) (MAY_HAVE_CONFIRMED(r) && HAS_PROOF(r) -> BIT(r) : 0)
#else
#define MAY_SUCCEED(n) (mark > 0 && RANK(n) >= mark)
#endif

#define IS_CANDIDATE(n) (REACHES(n) && MAY_SUCCEED(n) && !(n == my.primary && IS_PRIMARY))

#ifdef PRIORITIES
byte prio[COPIES];
bool passed_better, banned;

#ifdef BUG_ZERO_IS_LOWEST
#define PLACE(r) prio[r]
#else
#define PLACE(r) (prio[r] == 0 -> 3 : prio[r])
#endif
#if defined(BUG_PRIORITY_FIRST)
#define IS_RANKED(r) (REACHES(r) && MAY_HAVE_CONFIRMED(r))
#elif defined(BUG_PRIORITY_BANS)
#define IS_RANKED(r) (IS_CANDIDATE(r) && prio[r] > 0)
#else
#define IS_RANKED(r) IS_CANDIDATE(r)
#endif
#define IS_BETTER_CANDIDATE(r) (IS_CANDIDATE(r) && prio[r] > 0)

inline rank(r)
{
	if :: prio[r] = 0 :: prio[r] = 1 :: prio[r] = 2 fi;
	if :: IS_RANKED(r) && (n == NOBODY || PLACE(r) < PLACE(n)) -> n = r :: else fi
}

inline choose_successor()
{
	n = NOBODY;
	rank(0);
	rank(1);
#if COPIES > 2
	rank(2);
#endif
	d_step {
		banned = n == NOBODY && ANY(IS_CANDIDATE);
		assert(!banned);
#ifndef BUG_PRIORITY_FIRST
		passed_better = n != NOBODY && prio[n] == 0 && ANY(IS_BETTER_CANDIDATE);
		assert(!passed_better);
#endif
		prio[0] = 0; prio[1] = 0; prio[LAST] = 0
	};
	n != NOBODY
}
#else
inline choose_successor() { choose(n); IS_CANDIDATE(n) }
#endif

inline promote()
{
	d_step { LEADS -> my.term++; commit() };
	cut(0);
	cut(1);
#if COPIES > 2
	cut(2);
#endif
	if
	:: atomic {
		choose_successor();
#ifdef WIPES
		kept = STAYS(0) | STAYS(1) | STAYS(LAST);
#endif
		fence(n); set_master(n, NOBODY);
		best_process = node[n].process; mark = POSITION(n);
#ifdef BUG_KEEP_BEHIND
		kept = my.followers
#endif
	   };
	   d_step { LEADS -> record_primary(n) }
	:: skip /* it gives up; the followers follow again */
	fi;
	end_attempt()
}

#define IS_CONNECTED(r) (my.followers & ~my.disconnected & BIT(r))
#if defined(BUG_GO_ON_PAST_SILENT)
#define NEED_NOT_ANSWER(r) (my.cutoff <= mark)
#elif defined(BUG_NOCUTOFF)
#define NEED_NOT_ANSWER(r) !IS_CONNECTED(r)
#else
#define NEED_NOT_ANSWER(r) (!IS_CONNECTED(r) && my.cutoff <= mark)
#endif
#if defined(BUG_GO_ON_BEHIND)
#define HAS_NO_MORE(r) true
#elif defined(BUG_GO_ON_PAST_WIPED)
#define HAS_NO_MORE(r) (POSITION(r) <= mark && !IS_WIPED(r))
#else
#define HAS_NO_MORE(r) (POSITION(r) <= mark && !IS_WIPED(r) && !HAS_ONLY_KEYS(r))
#endif
/* `had` and `more` are for the check alone. */
#define WRITES_AT(r) (data[r].writes | (stalled == r -> received.writes : 0))

/* `kept` loses the followers that prove that the primary has all that they have confirmed. */
inline compare(r)
{
	if
	:: r == my.primary
	:: d_step { r != my.primary && NEED_NOT_ANSWER(r) -> more = more | WRITES_AT(r) }
	:: d_step {
		r != my.primary && REACHES(r) && HAS_NO_MORE(r);
		fence(r);
#ifndef BUG_GO_ON_UNCUT
		set_master(r, NOBODY);
#endif
		more = more | WRITES_AT(r);
		kept = (IS_RECORDED(r) && HAS_DATA(r) -> kept & ~BIT(r) : kept)
	}
	fi
}

inline go_on()
{
	d_step { LEADS -> my.term++; commit() };
	d_step {
		REACHES(my.primary) -> fence(my.primary);
		best_process = P.process; mark = POSITION(my.primary); had = D.writes;
		kept = my.followers & ~my.held
	};
	compare(0);
	compare(1);
#if COPIES > 2
	compare(2);
#endif
	d_step {
		LEADS;
		passed_over = (more & acknowledged & ~given_up & ~had) != 0;
		assert(!passed_over);
		if
		:: my.alone || kept != 0 ->
			given_up = given_up | ((acknowledged | pending) & ~had);
#ifndef BUG_NOGAP
			my.gap_from = (my.gap_until > 0 && my.gap_from < mark -> my.gap_from : mark);
			my.gap_until = my.term
#endif
		:: else
		fi;
		kept = 0; n = my.primary;
		record_primary(n)
	};
	end_attempt()
}

inline install()
{
	d_step {
		AT_PRIMARY -> fence(my.primary); set_master(my.primary, my.primary);
#ifdef WIPES
		D.history = my.since + 1;
#endif
		P.paused = false
	};
#ifdef BUG_KEPT_ONE_COPY
	atomic { AT_PRIMARY -> if :: D.copies = 1 :: D.copies = 2 fi };
#else
	atomic { AT_PRIMARY -> if :: my.alone && !SERVING_TERM(my.primary) -> D.copies = 1 :: D.copies = 2 fi };
#endif
	d_step {
		AT_PRIMARY;
#ifdef WIPES
		D.offset = D.offset + (D.term != my.term); P.verified = 0;
#endif
		D.term = my.term; D.owner = my.primary; D.owner_process = my.process;
		highest_term = (my.term > highest_term -> my.term : highest_term)
	}
}

/* The tree is older than one that an agent has seen. The copies say what has happened since: the
 * label with the highest term names the primary, and its users name who may follow it. */
#define HIGHER(n) (data[n].term > data[seen].term)
inline catch_up()
{
	atomic {
		choose(seen);
#ifdef BUG_BACKUP_SEES_ONE
		SERVES(seen) && seen == my.primary;
		fence(seen);
#else
		SERVES(seen) && !ANY(HIGHER) && node[0].master != NOBODY &&
		    node[1].master != NOBODY && node[LAST].master != NOBODY;
		fence(0); fence(1); fence(LAST);
#endif
		my.term = data[seen].term; my.primary = seen; my.process = node[seen].process;
		my.followers = node[seen].users; my.alone = true;
		my.since = my.term; my.held = 0; my.disconnected = 0; raise_cutoff(UNKNOWN);
		my.follower_process[0] = node[0].process; my.follower_process[1] = node[1].process;
		my.follower_process[LAST] = node[LAST].process;
		is_behind = false; seen = 0;
		commit()
	}
}

#define MAY_ACT (LEADS && acts < ACTS)
#ifdef BUG_ONE_COPY_FIRST
#define MAY_NEED_ONE_COPY true
#else
#define MAY_NEED_ONE_COPY my.alone
#endif
#ifdef BUG_PROMOTE_ALONE
#define MAY_PROMOTE true
#else
#define MAY_PROMOTE !my.alone
#endif

proctype coordinator(byte me)
{
	Record my;
	byte n, mark, kept, best_process, had, more, seen;
	atomic {
		if
		:: me == 1 ->
			leader = 1;
#ifdef BACKUP
			has_backup;
			copy_record(tree, backup);
#ifndef BUG_NOSERIAL
			is_behind = true;
#endif
#endif
		:: else
		fi;
		copy_record(my, tree)
	};
	if
	:: is_behind && me == 1 -> catch_up()
	:: else
	fi;
	do
	:: atomic { MAY_ACT -> acts++; choose(n); n != my.primary };
		if
		:: !(my.followers & BIT(n)) -> join(n)
		:: my.followers & BIT(n) -> follow_again(n)
		:: my.followers & BIT(n) -> drop(n)
#ifdef GO_ON
		:: my.followers == BIT(n) -> disconnect(n)
#endif
#ifdef HOLD
		:: my.followers & ~my.held & BIT(n) -> hold(n)
#endif
		fi;
		n = 0
	:: d_step { MAY_ACT && my.alone && my.followers -> acts++ }; protect()
	:: d_step { MAY_ACT && MAY_NEED_ONE_COPY -> acts++ };
		d_step { AT_PRIMARY && IS_IN_OFFICE -> fence(my.primary); D.copies = 1 }
	:: d_step { MAY_ACT && MAY_PROMOTE && my.term < TERMS -> acts++ }; promote()
#ifdef GO_ON
	:: d_step { MAY_ACT && !IS_PRIMARY && my.term < TERMS -> acts++ }; go_on()
#endif
	:: LEADS && IS_PRIMARY && !IS_IN_OFFICE -> install()
#ifdef WIPES
	:: d_step {
		LEADS && AT_PRIMARY && IS_IN_OFFICE && my.history != D.history;
		my.history = D.history; commit()
	}
#endif
	od
}

init
{
	byte n;
	atomic {
		for (n : 0 .. LAST) {
			node[n].linked = n > 0; data[n].copies = 2; data[n].term = 1
#ifdef WIPES
			; data[n].history = 1; tree.history = 1
#endif
		};
		node[0].users = BIT(COPIES) - 2;
		tree.term = 1; tree.followers = node[0].users;
		old_connections = BIT(COPIES) - 1;
		run world();
		run coordinator(0);
#ifdef SUCCESSOR
		run coordinator(1)
#endif
	}
}
