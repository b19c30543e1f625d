/* promotion.pml - one server of a storage pool, with a primary and its replicas.
 *
 * The tree has the record {term, primary, process, followers, alone}. Unless `alone` is set, each
 * acknowledged write is on one of the followers. The coordinator writes the tree by compare-and-set,
 * and gives orders to the copies one at a time:
 *
 *   join     add the copy to `followers`; give it a user at the primary; REPLICAOF
 *   protect  set `copies` to 2; wait for a copy; clear `alone`
 *   drop     delete the follower's user; wait until another follower has all; remove it.
 *            If there is no other: set `alone`, and only then set `copies` to 1
 *   promote  raise `term`; cut every follower, which must be the recorded process; record the one
 *            with the primary's history and the highest offset, with `alone` and no followers
 *   install  REPLICAOF NO ONE; `copies`; the label last
 *
 * The coordinator may begin any of these at any time. That covers wrong suspicions, partitions and
 * planned promotions. A proxy writes to any master whose label names its own process, whatever the
 * term: it may be cut off with an old primary. It acknowledges the write when `copies` is 1, or when
 * a replica that is connected to that master has it.
 *
 * Checked (LOSS): a copy that serves with the highest term has every acknowledged write.
 *
 * COPIES       2 or 3, the primary included
 * WRITES=n     1 or 2
 * ACTS=n       the coordinators begin n actions in all
 * RESTARTS=n   n copies restart, empty or from an old snapshot. Users and links are gone then
 * SUCCESSOR    a second coordinator takes over at any step. The first may die, or go on
 * BACKUP       with SUCCESSOR: the second one finds an older tree, from a backup
 * BUG_x        removes one rule
 *
 * Not modelled: time, `promote --lose-writes`, and a restarted primary that goes on without
 * followers. Both may lose writes, and the manual says so. */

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

typedef Copy {
	unsigned process : 2;  /* its run_id */
	unsigned master : 3;   /* itself: it is a master */
	bool linked;           /* it has synchronised with that master, and is connected */
	unsigned users : 3;    /* the copies that may replicate from it */
	/* Replication copies the rest. */
	unsigned writes : 2;   /* one bit for each */
	unsigned offset : 2;
	unsigned copies : 2;   /* twinring:copies; 0: missing */
	unsigned term : 2;     /* of the label; 0: missing */
	unsigned owner : 2;    /* the label's process: of this copy ... */
	unsigned owner_process : 2
};

typedef Record {
	unsigned term : 2;
	unsigned primary : 2;
	unsigned process : 2;
	unsigned followers : 3;
	byte follower_process[COPIES];
	bool alone
};

Copy node[COPIES];
Record tree, backup;
byte leader;          /* the coordinator whose compare-and-set succeeds */
byte old_connections; /* the copies where the first coordinator's connection is open */
bool has_backup, is_behind;
byte acknowledged, begun, restarts, acts;
byte highest_term = 1;
/* The write that waits for its copy. */
byte pending, pending_at, pending_copies;

#define IS_MASTER(n) (node[n].master == (n))
#ifdef BUG_NOPROCESS
#define HAS_OWN_LABEL(n) (node[n].term > 0 && node[n].owner == (n))
#else
#define HAS_OWN_LABEL(n) (node[n].term > 0 && node[n].owner == (n) && \
			  node[n].owner_process == node[n].process)
#endif
#define SERVES(n) (IS_MASTER(n) && HAS_OWN_LABEL(n))
#define FOLLOWS(r, n) ((r) != (n) && node[r].master == (n) && node[r].linked)
#define LAST (COPIES - 1)
#define ANY(test) (test(0) || test(1) || test(LAST))

inline choose(n) { if :: n = 0 :: n = 1 :: n = LAST fi }

inline copy_record(to, from)
{
	to.term = from.term; to.primary = from.primary; to.process = from.process;
	to.followers = from.followers; to.alone = from.alone;
	to.follower_process[0] = from.follower_process[0];
	to.follower_process[1] = from.follower_process[1];
	to.follower_process[LAST] = from.follower_process[LAST]
}

inline unlink_from(m, r) { node[r].linked = node[r].linked && node[r].master != m }

inline end_wait() { pending = 0; pending_at = 0; pending_copies = 0 }

/* REPLICAOF. The copy's own replicas lose their link, and WAIT ends there. */
inline set_master(n, to)
{
	if
	:: node[n].master == to
	:: else ->
		node[n].master = to; node[n].linked = false;
		unlink_from(n, 0); unlink_from(n, 1); unlink_from(n, LAST);
		if :: pending_at == n -> end_wait() :: else fi
	fi
}

/* --- proxies and servers --------------------------------------------------------------------- */

#define HAS_PENDING(r) (FOLLOWS(r, pending_at) && (node[r].writes & pending))
#ifdef BUG_NOWAIT
#define IS_CONFIRMED true
#else
#define IS_CONFIRMED (pending_copies == 1 || (pending_copies == 2 && ANY(HAS_PENDING)))
#endif
#ifdef BUG_NOUSERS
#define MAY_SYNC(r, m) true
#else
#define MAY_SYNC(r, m) (node[m].users & BIT(r))
#endif
#define HAS_LOST(n) (SERVES(n) && node[n].term == highest_term && (acknowledged & ~node[n].writes))

inline write_at(n)
{
	begun < WRITES && SERVES(n);
	pending = BIT(begun); pending_at = n; pending_copies = node[n].copies;
	begun++;
	node[n].writes = node[n].writes | pending; node[n].offset++
}

#define UP(r) node[node[r].master]
inline replicate(r)
{
	node[r].master != r && node[r].master != NOBODY && IS_MASTER(node[r].master) &&
	    MAY_SYNC(r, node[r].master);
	node[r].linked = true;
	node[r].writes = UP(r).writes; node[r].offset = UP(r).offset;
	node[r].copies = UP(r).copies; node[r].term = UP(r).term;
	node[r].owner = UP(r).owner; node[r].owner_process = UP(r).owner_process
}

inline restart(n)
{
	restarts < RESTARTS;
	restarts++;
	set_master(n, NOBODY); set_master(n, n);
	node[n].process++; node[n].users = 0; node[n].writes = 0; node[n].offset = 0;
	old_connections = old_connections & ~BIT(n);
	if
	:: skip /* an old snapshot, with the label */
	:: node[n].copies = 0; node[n].term = 0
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
#define HAS_ALL(r) (FOLLOWS(r, my.primary) && node[r].offset >= mark)
#define OTHER_HAS_ALL(r) ((r) != n && HAS_ALL(r))
#define LEADS (leader == me)

inline commit() { copy_record(tree, my) }

inline follow(n)
{
	d_step { AT_PRIMARY && SERVES(my.primary) -> fence(my.primary); P.users = P.users | BIT(n) };
	d_step { REACHES(n) && IS_RECORDED(n) -> fence(n); set_master(n, my.primary) }
}

inline record_follower(n)
{
	d_step {
		LEADS -> fence(n);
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
	d_step { AT_PRIMARY && SERVES(my.primary) -> fence(my.primary); P.copies = 2; mark = P.offset };
#endif
#ifndef BUG_PROTECT_NOWAIT
	d_step { AT_PRIMARY && ANY(HAS_ALL) -> mark = 0 };
#endif
	d_step { LEADS -> my.alone = false; mark = 0; commit() }
}

inline drop(n)
{
	d_step {
		AT_PRIMARY && SERVES(my.primary) -> fence(my.primary);
#ifndef BUG_DROP_KEEPS_USER
		P.users = P.users & ~BIT(n); unlink_from(my.primary, n);
#endif
		mark = P.offset
	};
	if
#ifdef BUG_DROP_NOWAIT
	:: my.followers != BIT(n)
#else
	:: d_step { AT_PRIMARY && my.followers != BIT(n) && ANY(OTHER_HAS_ALL) -> mark = 0 }
#endif
	:: my.alone = true
	fi;
	d_step { LEADS -> my.followers = my.followers & ~BIT(n); mark = 0; commit() }
}

/* A follower can be the best one only if its data comes from the recorded primary. An old primary
 * that has just joined may have a higher offset, from another history. */
#ifdef BUG_ANY_HISTORY
#define SAME_HISTORY(n) true
#define LATER_TERM(n) false
#else
#define SAME_HISTORY(n) (node[n].term > 0 && node[n].owner == my.primary && \
			 node[n].owner_process == my.process && node[n].term >= label_term)
#define LATER_TERM(n) (node[n].term > label_term)
#endif

#ifdef BUG_ANY_OFFSET
#define IS_FURTHER(n) false
#else
#define IS_FURTHER(n) (node[n].offset > mark || LATER_TERM(n))
#endif

inline cut(n)
{
	if
	:: !(my.followers & BIT(n))
#ifdef BUG_SKIP_SILENT
	:: (my.followers & BIT(n)) && best != NOBODY
#endif
	:: d_step {
		(my.followers & BIT(n)) && REACHES(n) &&
#ifdef BUG_ANY_FOLLOWER_PROCESS
		    true;
#else
		    IS_RECORDED(n);
#endif
		fence(n);
#ifndef BUG_NOCUT
		set_master(n, NOBODY);
#endif
		if
		:: SAME_HISTORY(n) && (best == NOBODY || IS_FURTHER(n)) ->
			best = n; mark = node[n].offset; best_process = node[n].process;
			label_term = node[n].term
		:: else
		fi
	}
	fi
}

inline promote()
{
	d_step { LEADS -> my.term++; best = NOBODY; commit() };
	cut(0);
	cut(1);
#if COPIES > 2
	cut(2);
#endif
	if
	:: d_step {
		LEADS && best != NOBODY;
		my.primary = best; my.process = best_process; my.followers = 0; my.alone = true;
		commit()
	}
	:: skip /* it gives up; the followers follow again */
	fi;
	d_step { best = 0; mark = 0; best_process = 0; label_term = 0 }
}

inline install()
{
	d_step { AT_PRIMARY -> fence(my.primary); set_master(my.primary, my.primary) };
	atomic { AT_PRIMARY -> if :: P.copies = 1 :: P.copies = 2 fi };
	d_step {
		AT_PRIMARY;
		P.term = my.term; P.owner = my.primary; P.owner_process = my.process;
		highest_term = (my.term > highest_term -> my.term : highest_term)
	}
}

/* The tree is older than one that an agent has seen. The copies say what has happened since: the
 * label with the highest term names the primary, and its users name who may follow it. */
#define HIGHER(n) (node[n].term > node[seen].term)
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
		my.term = node[seen].term; my.primary = seen; my.process = node[seen].process;
		my.followers = node[seen].users; my.alone = true;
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
	byte n, mark, best, best_process, label_term, seen;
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
		:: my.followers & BIT(n) -> follow(n)
		:: my.followers & BIT(n) -> drop(n)
		fi;
		n = 0
	:: d_step { MAY_ACT && my.alone && my.followers -> acts++ }; protect()
	:: d_step { MAY_ACT && MAY_NEED_ONE_COPY -> acts++ };
		d_step { AT_PRIMARY && SERVES(my.primary) -> fence(my.primary); P.copies = 1 }
	:: d_step { MAY_ACT && MAY_PROMOTE && my.term < TERMS -> acts++ }; promote()
	:: LEADS && my.alone && my.followers == 0 && IS_PRIMARY && !SERVES(my.primary) -> install()
	od
}

init
{
	byte n;
	atomic {
		for (n : 0 .. LAST) {
			node[n].linked = n > 0; node[n].copies = 2; node[n].term = 1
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
