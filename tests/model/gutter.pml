/* The gutter of a cache: a server is away, its keys are served from copies, and no change is lost.
 *
 * One key, three servers, two proxies. The key's home is server 0; a ring tries the servers in a
 * circle. Any request may fail, at any time and for one proxy alone. So the proxies notice a break
 * at different times or never, and breaks follow each other without a limit. Both proxies get a
 * topology at once, and a request to a moving key is one step: ejection.pml and transition.pml
 * check those parts.
 *
 * Rules:
 * - A server is away for a proxy that has marked it down, has a late write to it, or has a noted
 *   flush for it. Requests then go to the next server of the ring, the gutter. So do those for a
 *   held server. A moving key has no gutter.
 * - Copies at the gutter have their own names, with the ring's epoch, and live at most gutter_ms.
 * - The proxy notes each missed change for the key's server, and the copy's name for each gutter
 *   server that it skips or that fails. A new change renews a note.
 * - A request for a noted key or copy gets a delete in front of it. That delete ends the note only
 *   if the key does not move.
 * - All other deletes go by the pool's present route, and only their acknowledgement ends the
 *   note. If a server of that route is away, the note passes to it.
 * - A note knows the copy that the proxy has written. That copy is noted when the note ends or
 *   passes, or when the proxy writes another copy. A copy whose note has ended is noted at once.
 * - A noted flush is repeated before its server is used, or is dropped when that is ejected. If
 *   keys move while a flush is noted, the proxy notes a flush for all servers after the move.
 * - If a proxy ends with notes, the coordinator ejects and empties their servers. The proxy's
 *   copies expire. An old value that has moved to another server meanwhile stays there: to empty
 *   all servers would do more harm. FRESH excuses that, but not with LOSS_IN_MOVE.
 *
 * Rules of a restart:
 * - A proxy that is stopped saves its notes in a file, with a note for each copy that it has
 *   written. It resets the connection of a late write. The agent waits for the notes' servers.
 * - The next proxy takes the file before it serves. It then claims the notes, in the same report
 *   that lists them as its own. It claims nothing if it has ignored an expired file.
 * - Without a claim the agent times out, and the notes are lost. The model lets the file expire and
 *   the agent time out at any moment, so no rule depends on the two clocks.
 * - A noted key that moves has a note at its source and at its target.
 * - A new transition ends the wait. So does an ejection or a return during a transition.
 * - FRESH excuses no loss after a stop, except that of a flush during which keys have moved. But
 *   the model leaves out a known limit, in which a stale value reaches a server without a note:
 *   MOVE_BEFORE_EJECTION: the new transition copies the key before the coordinator acts on the loss.
 *
 * Rules of a kill:
 * - A note is in the file before the client gets its reply, so a kill is like a stop.
 * - If the disk fails, the write fails, and its note is only in memory. The next change of the key
 *   saves that note.
 * - A killed proxy cannot reset the connection of a late write. That is a known limit:
 *   LATE_AFTER_KILL.
 *
 * Rules of a host that is cut off alone:
 * - Proxy 0 may get a verdict on a server, and may drop it, at any moment. So no rule depends on
 *   how the agents arrive at the verdict.
 * - Under the verdict, the proxy does not use the gutter for the server's keys. Nor does it pass
 *   over that server in the search for a gutter server. Reads and writes fail.
 * - A failed delete leaves an optional note. Any other failed write leaves none.
 * - The agent does not hear of an optional note. The note stays optional in the file and at other
 *   servers, until the proxy misses a change of the key without the verdict.
 *
 * FRESH: no read gives an old value once nothing is left to do: no note, no write without an
 *        answer, no loss that the coordinator has not mended, and no copy of an ended proxy.
 *        If the note of a failed write is lost, the value before that write may stay.
 * ALONE: under the verdict, proxy 0 reads no old value, and acknowledges no write while other hosts
 *        would read an old value.
 * KEEP:  a failed lock or counter of that proxy never deletes the key.
 * WARM:  no server is emptied for a proxy that has had only optional notes.
 * OWN:   a proxy never reads, from a server at rest, what its own missed change has made old.
 * NAMES: nobody takes a copy for a key, or a key for a copy.
 *
 * EJECTS, RINGS, ENDS: so many ejections, changes of the ring, and ends of proxy 0.
 * RESTARTS: so many stops of proxy 0. An end also loses the file, as when a pod is replaced; here,
 *          it hits the next proxy during the wait.
 * KILLS:   each stop is a kill, and the disk may fail.
 * CUT:     proxy 0 gets verdicts.
 * FLUSHES: clients of proxy 0 also flush.
 * LATE:    a write of proxy 0 that has timed out may still run.
 * SLOW:    other things happen before proxy 0 gets the answer to a delete, a flush or a copy.
 * BLIND:   proxy 1 never notices a break. That keeps large runs small.
 * IDLE:    proxy 1 sends no request at all. That keeps the runs with a restart small.
 * NOOWN:   OWN is not checked, so that a run without a rule goes on until FRESH breaks.
 * JUNK:    server 1 has the key from an earlier ring.
 */
#ifndef EJECTS
#define EJECTS 0
#endif
#ifndef RINGS
#define RINGS 0
#endif
#ifndef ENDS
#define ENDS 0
#endif
#ifndef RESTARTS
#define RESTARTS 0
#endif
#define N    3
#define NONE N
#define BIT(s) (1 << (s))
#define ALL  (BIT(N) - 1)

/* What a server has under one name. MISSED is old, by a change that proxy 0 has missed there.
 * DOUBTED is old only by writes whose failure the client knows. */
#define ABSENT 0
#define NEWEST 1
#define OLD    2
#define MISSED 3
#define DOUBTED 4

/* A note or a flush is in `noted` until it ends, and in `sent` while its answer is to come. */
typedef Notes { byte noted, sent };	/* sets of servers */

typedef Proxy {
	Notes keys, copies, flushes;
	byte wrote[N];		/* for each note of the key: the set of servers with its copy */
	bool owes_flush;	/* keys have moved while a flush was noted */
	bool saw_move		/* keys have moved while it had notes */
};

/* A write of proxy 0 that has no answer yet. */
typedef Write { byte server = NONE, data, key_server; bool is_copy };

/* The names on the servers: first the key on each, then its copy. */
byte cell[2 * N];
byte copied;			/* the servers whose copy a proxy has written */
#define KEY(s) cell[s]
#ifdef BUG_TRUE_NAMES
#define COPY(s) cell[s]
#define IS_COPY(s) (copied & BIT(s))
#define IS_KEY(s) (cell[s] != ABSENT && !IS_COPY(s))
#else
#define COPY(s) cell[N + s]
#define IS_COPY(s) false
#define IS_KEY(s) false
#endif

Proxy proxy[2];
Write late, open;
byte ring, next;		/* the first server of each ring */
byte out, held, returning;	/* sets of servers */
byte source, owner;		/* they differ while the key moves */
byte lost;			/* the servers that an ended proxy had notes for */
bool lost_in_move;
byte orphans;			/* the servers that may have a copy of an ended proxy */
bool is_stopped;		/* proxy 0 is down, and its notes are the file */
byte awaited;			/* the servers for which the agent waits for a claim */
byte unreported;		/* ... whose notes the next proxy has taken, and not yet reported */
byte unclaimed;			/* ... for which the agent has timed out */
byte verdict;			/* the server from which proxy 0 is cut off alone, as a set */
byte optional, unsaved;		/* the servers whose note of the key at proxy 0 is such */
bool lost_failed;		/* the note of a failed write is lost */
bool had_ordinary;		/* proxy 0 has had a note that is not optional */
byte needless;			/* the servers whose note is only for a lock or a counter */
byte ejects, rings, ends, restarts;
/* Chosen for one step: a proxy, a server, and the servers that this proxy has marked down. */
byte actor, target, down;
bool old_value, own_change, wrong_name, split, took_lock, needless_flush;
byte i, j, gutter, skipped, other;	/* end_step() clears them */

#define AT(r, k) (((r) + k) % N)
#define FIRST(r, off) (!((off) & BIT(AT(r, 0))) -> AT(r, 0) : (!((off) & BIT(AT(r, 1))) -> AT(r, 1) : \
		      (!((off) & BIT(AT(r, 2))) -> AT(r, 2) : NONE)))
#define MOVES (source != owner)
#define ROUTE (BIT(source) | BIT(owner))

#ifdef BUG_LATE_NOT_AWAY
#define LATE_AT(p) 0
#elif defined(BUG_LATE_AFTER_STOP) || defined(LATE_AFTER_KILL)
#define LATE_AT(p) (p == 0 && restarts == 0 -> BIT(late.server) & ALL : 0)
#else
#define LATE_AT(p) (p == 0 -> BIT(late.server) & ALL : 0)
#endif
#ifdef BUG_FLUSH_NOT_AWAY
#define FLUSH_AT(p) 0
#else
#define FLUSH_AT(p) proxy[p].flushes.noted
#endif
#define SILENT(p) (down | LATE_AT(p) | out | (p == 0 -> verdict : 0))
#define AWAY(p) (SILENT(p) | FLUSH_AT(p))

/* The server that other hosts use for the key, if proxy 0 finds the key's own server away. */
#define SHARED (verdict & BIT(owner) -> owner : FIRST(ring, out | BIT(owner)))
#define IS_ALONE(p) (p == 0 && (verdict & ~out & (ROUTE | (MOVES -> 0 : BIT(SHARED)))))
#ifdef BUG_CUT_PASSES_OVER
#define IS_CUT(p) (p == 0 && (verdict & ~out & ROUTE))
#else
#define IS_CUT(p) IS_ALONE(p)
#endif
#ifdef BUG_OPTIONAL_REPORTED
#define REPORTED (proxy[0].keys.noted | proxy[0].flushes.noted)
#else
#define REPORTED ((proxy[0].keys.noted & ~optional) | proxy[0].flushes.noted)
#endif

#define NOTED(p) (proxy[p].keys.noted | proxy[p].copies.noted | proxy[p].flushes.noted)
#define HAS_NOTES(p) (NOTED(p) || proxy[p].owes_flush)
#define IS_SETTLED (!HAS_NOTES(0) && !HAS_NOTES(1) && late.server == NONE && open.server == NONE && \
		    !lost && !lost_in_move && !orphans && !awaited && !unclaimed)

#ifdef SLOW
#define IS_SLOW(p) (p == 0)
#else
#define IS_SLOW(p) false
#endif
#ifdef LATE
#define MAY_BE_LATE(p) (p == 0 && late.server == NONE)
#else
#define MAY_BE_LATE(p) false
#endif

/* --- Servers */

#ifdef BUG_TRUE_NAMES
#define put_key(s, value) KEY(s) = value; copied = copied & ~BIT(s)
#define put_copy(s, value) COPY(s) = value; copied = (copied & ~BIT(s)) | ((value != ABSENT) << (s))
#else
#define put_key(s, value) KEY(s) = value
#define put_copy(s, value) COPY(s) = value
#endif

inline empty_servers(set) {
	for (j : 0 .. N - 1) {
		if
		:: BIT(j) & (set) -> put_key(j, ABSENT); put_copy(j, ABSENT)
		:: else
		fi
	}
}

inline forget(w) { w.server = NONE; w.data = ABSENT; w.key_server = 0; w.is_copy = false }

#define AGED(value) (value == NEWEST || value == DOUBTED -> OLD : value)

/* The application has changed the row. */
inline change_row() {
	for (i : 0 .. 2 * N - 1) { cell[i] = AGED(cell[i]) }
	late.data = AGED(late.data);
	open.data = AGED(open.data)
}

/* The same, but the client hears that the cache has not taken the change. */
inline change_row_and_fail() {
	for (i : 0 .. 2 * N - 1) { cell[i] = (cell[i] == NEWEST -> DOUBTED : cell[i]) }
	late.data = (late.data == NEWEST -> DOUBTED : late.data);
	open.data = (open.data == NEWEST -> DOUBTED : open.data)
}

inline run_late_write() {
	if
	:: late.is_copy -> put_copy(late.server, late.data)
	:: else -> put_key(late.server, late.data)
	fi;
	forget(late)
}

/* --- Notes */

inline note(notes, set) {
	notes.noted = notes.noted | (set);
#ifndef BUG_NOT_RENEWED
	notes.sent = notes.sent & ~(set)
#endif
}

inline drop(notes, set) { notes.noted = notes.noted & ~(set); notes.sent = notes.sent & ~(set) }

inline note_copies(p, set) { note(proxy[p].copies, (set) & ~out) }

inline end_key_note(p, s) {
	drop(proxy[p].keys, BIT(s));
#ifndef BUG_COPY_STAYS
	note_copies(p, proxy[p].wrote[s]);
#endif
	proxy[p].wrote[s] = 0
}

#define MISS(p, name) name = (p == 0 && name != ABSENT -> MISSED : name)

inline make_ordinary(p, set) {
#if defined(CUT) || defined(KILLS)
	if
	:: p == 0 ->
#ifndef BUG_STAYS_OPTIONAL
		optional = optional & ~(set);
#endif
#ifndef BUG_STAYS_UNSAVED
		unsaved = unsaved & ~(set);
#endif
		needless = needless & ~(set)
	:: else
	fi;
#endif
	skip
}

inline count_ordinary(p) {
#if defined(CUT) && ENDS > 0
	had_ordinary = had_ordinary || p == 0;
#endif
	skip
}

inline note_optional(set) {
	optional = optional | ((set) & ~proxy[0].keys.noted);
	note(proxy[0].keys, set)
}

inline miss_change(p, s, value) {
	MISS(p, KEY(s));
	make_ordinary(p, BIT(s));
	count_ordinary(p);
#if defined(BUG_SET_NOT_NOTED)
	other = (value == ABSENT -> BIT(s) : 0);
	note(proxy[p].keys, other)
#elif defined(BUG_DELETE_NOT_NOTED)
	other = (value == ABSENT -> 0 : BIT(s));
	note(proxy[p].keys, other)
#else
	note(proxy[p].keys, BIT(s))
#endif
}

/* The server has run a delete or a flush. */
inline sent_key(p, s) {
	if
	:: IS_SLOW(p) -> proxy[p].keys.sent = proxy[p].keys.sent | BIT(s)
	:: else -> end_key_note(p, s)
	fi
}

inline sent_other(p, notes, s) {
	if
	:: IS_SLOW(p) -> notes.sent = notes.sent | BIT(s)
	:: else -> drop(notes, BIT(s))
	fi
}

inline send_key_note(p, s) {
	took_lock = p == 0 && (needless & BIT(s)) && KEY(owner) == NEWEST;
	assert(!took_lock);
#ifdef BUG_NOTE_FOR_SERVER
	put_key(s, ABSENT);
#else
	put_key(source, ABSENT); put_key(owner, ABSENT);
#endif
	sent_key(p, s)
}

inline pass_note(p, s, to) {
	KEY(s) = (p == 0 && KEY(s) == MISSED -> OLD : KEY(s));
	end_key_note(p, s);
#ifndef BUG_NOT_PASSED
	if
#ifndef BUG_PASSED_AS_ORDINARY
	:: p == 0 && (optional & BIT(s)) -> note_optional(BIT(to))
#endif
	:: else -> make_ordinary(p, BIT(to)); note(proxy[p].keys, BIT(to))
	fi
#endif
}

inline delete_key_in_front(p, s) {
#ifndef BUG_READS_FIRST
	if
	:: proxy[p].keys.noted & BIT(s) ->
		put_key(s, ABSENT);
#ifdef BUG_FRONT_ENDS_IN_MOVE
		sent_key(p, s)
#else
		if
		:: !MOVES -> sent_key(p, s)
		:: else
		fi
#endif
	:: else
	fi;
#endif
	skip
}

inline delete_copy_in_front(p, s) {
#ifndef BUG_COPY_READS_FIRST
	if
	:: proxy[p].copies.noted & BIT(s) -> put_copy(s, ABSENT); sent_other(p, proxy[p].copies, s)
	:: else
	fi;
#endif
	skip
}

/* --- Requests */

inline check(p, value, is_at_rest) {
	old_value = value >= OLD && IS_SETTLED && !(value == DOUBTED && lost_failed);
#ifndef NOOWN
	own_change = value == MISSED && p == 0 && is_at_rest;
#endif
	assert(!wrong_name);
	assert(!own_change);
	assert(!old_value)
}

/* The mover, or a read of a moving key. */
inline bring() {
	wrong_name = IS_COPY(source) || IS_COPY(owner);
	assert(!wrong_name);
	KEY(owner) = (KEY(owner) != ABSENT -> KEY(owner) : (KEY(source) == MISSED -> OLD : KEY(source)))
}

inline read_home(p) {
	delete_key_in_front(p, owner);
	if
	:: MOVES -> delete_key_in_front(p, source); bring()
	:: else
	fi;
	wrong_name = IS_COPY(owner);
	check(p, KEY(owner), !MOVES)
}

inline write_home(p, value) {
	change_row();
	delete_key_in_front(p, owner);
	put_key(source, ABSENT); put_key(owner, value)
}

#define GUTTER(p) FIRST(ring, AWAY(p) | BIT(owner))

inline read_gutter(p) {
	gutter = GUTTER(p);
	delete_copy_in_front(p, gutter);
	wrong_name = IS_KEY(gutter);
	split = IS_ALONE(p) && COPY(gutter) >= OLD;
	assert(!split);
	check(p, COPY(gutter), true)
}

inline copy_is_answered(p, home, s) {
	if
	:: proxy[p].keys.noted & BIT(home) ->
#ifndef BUG_LAST_COPY_ONLY
		note_copies(p, proxy[p].wrote[home] & ~BIT(s));
#endif
		proxy[p].wrote[home] = BIT(s)
	:: else ->
#ifndef BUG_COPY_AFTER_NOTE
		note_copies(p, BIT(s));
#endif
		skip
	fi
}

inline run_open_write() {
	gutter = open.server; other = open.key_server;
	put_copy(gutter, open.data); forget(open);
	copy_is_answered(0, other, gutter)
}

inline note_skipped(p) {
	skipped = 0;
	for (i : 0 .. N - 1) {
		if
		:: AT(ring, i) == gutter -> break
		:: AT(ring, i) != gutter && !((out | BIT(owner)) & BIT(AT(ring, i))) ->
			skipped = skipped | BIT(AT(ring, i));
			MISS(p, COPY(AT(ring, i)))
		:: else
		fi
	}
#ifndef BUG_SKIPPED_NOT_NOTED
	note_copies(p, skipped)
#endif
}

/* The key's server is away, or has just failed this request. */
inline write_gutter(p, new_value) {
	miss_change(p, owner, new_value);
	gutter = GUTTER(p);
	note_skipped(p);
	if
	:: gutter == NONE
	:: else ->
		split = IS_ALONE(p) && (SHARED == owner -> KEY(owner) : COPY(SHARED)) >= OLD;
		assert(!split);
		delete_copy_in_front(p, gutter);
		if
		:: new_value == ABSENT -> put_copy(gutter, ABSENT)
		:: new_value != ABSENT && IS_SLOW(p) ->
			open.server = gutter; open.data = new_value; open.key_server = owner
		:: else -> put_copy(gutter, new_value); copy_is_answered(p, owner, gutter)
		fi
	fi
}

inline time_out_at_home(p) {
	change_row();
	late.server = owner; late.data = NEWEST;
	write_gutter(p, NEWEST)
}

inline time_out_at_gutter() {
	late.server = open.server; late.data = open.data; late.is_copy = true;
#ifndef BUG_LATE_COPY_NOT_NOTED
	note_copies(0, BIT(open.server));
#endif
	forget(open)
}

inline fail_in_move(p, s) {
	change_row();
#ifndef BUG_MOVING_NOT_NOTED
	miss_change(p, s, ABSENT)
#endif
}

/* The server or a limit of the proxy refuses a delete. */
inline refuse_delete(p) {
	change_row();
#ifndef BUG_REFUSED_NOT_NOTED
	miss_change(p, owner, ABSENT)
#endif
}

/* The gutter value gets a note too, so that it stays hidden after the verdict or the failure. */
inline note_gutter_value() {
	gutter = GUTTER(0);
	other = ALL & ~BIT(owner) & (AWAY(0) | BIT(gutter));
	note_copies(0, other)
}

inline fail_delete() {
	change_row_and_fail();
#ifndef BUG_CUT_NOT_NOTED
	note_optional(BIT(source));
#endif
	needless = needless & ~BIT(source);
	note_gutter_value()
}

inline fail_lock() {
#ifdef BUG_CUT_NOTES_LOCK
	needless = needless | (BIT(source) & ~proxy[0].keys.noted);
	note_optional(BIT(source));
#endif
	skip
}

inline fail_at_disk() {
#ifdef BUG_ACKNOWLEDGES_UNSAVED
	change_row();
#else
	change_row_and_fail();
#endif
	count_ordinary(0);
	unsaved = unsaved | (BIT(owner) & ~proxy[0].keys.noted);
	note(proxy[0].keys, BIT(owner));
	note_gutter_value()
}

inline flush(p) {
	change_row();
	other = ALL & ~AWAY(p);
	empty_servers(other);
	skipped = AWAY(p) & ~out;
	for (i : 0 .. N - 1) {
		if
		:: skipped & BIT(i) -> MISS(p, KEY(i)); MISS(p, COPY(i))
		:: else
		fi
	}
#ifndef BUG_FLUSH_NOT_NOTED
	note(proxy[p].flushes, skipped)
#endif
}

/* --- The coordinator */

/* The proxies see this after each step. */
inline watch_move(p) {
	proxy[p].saw_move = ends < ENDS && HAS_NOTES(p) && (proxy[p].saw_move || MOVES);
#ifndef BUG_FLUSH_NOT_PASSED
	proxy[p].owes_flush = proxy[p].owes_flush || (MOVES && proxy[p].flushes.noted);
#endif
#ifdef BUG_EJECTION_ENDS_FLUSH
	proxy[p].owes_flush = proxy[p].owes_flush && (proxy[p].flushes.noted || !held);
#endif
#if RESTARTS > 0
	other = (MOVES && !is_stopped && (proxy[p].keys.noted & ROUTE) -> ROUTE : 0);
#ifdef BUG_TARGET_NOT_NOTED
	other = other & BIT(source);
#endif
	optional = (proxy[p].keys.noted & ~optional & other -> optional & ~other : optional | other);
	proxy[p].keys.noted = proxy[p].keys.noted | other;
#endif
}

inline flush_all_again(p) {
	proxy[p].owes_flush = false;
	note(proxy[p].flushes, ALL & ~out)
}

/* Nobody reads the names of an earlier epoch, so the model forgets them. */
inline new_epoch() {
#ifndef BUG_TRUE_NAMES
#ifndef BUG_NO_EPOCH
	for (i : 0 .. N - 1) { COPY(i) = ABSENT }
#endif
	for (i : 0 .. N - 1) { proxy[0].wrote[i] = 0; proxy[1].wrote[i] = 0 }
	drop(proxy[0].copies, ALL); drop(proxy[1].copies, ALL);
	forget(open);
	if
	:: late.is_copy -> forget(late)
	:: else
	fi;
#endif
	skip
}

/* A server has no key when it begins to own it, and none after it has lost it: ejection.pml. */
inline publish() {
	other = ROUTE;
	source = FIRST(ring, out & ~held | returning);
	owner = FIRST(next, out & ~held);
	for (i : 0 .. N - 1) {
		KEY(i) = (((other ^ ROUTE) & BIT(i)) && !IS_COPY(i) -> ABSENT : KEY(i))
	}
	late.server = (!late.is_copy && (ROUTE & ~other & BIT(late.server)) -> NONE : late.server);
	late.data = (late.server == NONE -> ABSENT : late.data)
}

inline eject(set) {
	out = out | (set); held = held | (set);
	for (i : 0 .. 1) { drop(proxy[i].flushes, set); drop(proxy[i].copies, set) }
}

/* Late writes have run by now. */
inline empty_for_good(set) {
	empty_servers(set);
	if
	:: BIT(late.server) & (set) -> forget(late)
	:: else
	fi
}

inline restore(s) {
#ifndef BUG_NOT_EMPTIED
	empty_for_good(BIT(s));
#endif
	out = out & ~BIT(s); held = held & ~BIT(s)
}

inline orphan_open_write() {
	orphans = orphans | (BIT(open.server) & ALL);
	if
	:: open.server != NONE -> put_copy(open.server, open.data); forget(open)
	:: else
	fi
}

inline lose_notes() {
	lost_failed = lost_failed || optional || unsaved;
	drop(proxy[0].keys, ALL); drop(proxy[0].copies, ALL); drop(proxy[0].flushes, ALL);
	for (i : 0 .. N - 1) { orphans = orphans | proxy[0].wrote[i]; proxy[0].wrote[i] = 0 }
	for (i : 0 .. 2 * N - 1) { cell[i] = (cell[i] == MISSED -> OLD : cell[i]) }
	proxy[0].owes_flush = false
}

inline end_proxy() {
	ends++;
#ifndef BUG_LOSS_NOT_SEEN
	lost = lost | (REPORTED & ~unreported);
#endif
#ifdef CUT
	needless_flush = lost && !had_ordinary;
	assert(!needless_flush);
#endif
	verdict = 0;
#ifndef LOSS_IN_MOVE
	lost_in_move = lost_in_move || proxy[0].saw_move;
#endif
	orphans = orphans | proxy[0].copies.noted;
	unreported = 0;
	orphan_open_write();
	lose_notes()
}

inline expire_orphans() {
#ifndef BUG_COPIES_LIVE_ON
	for (i : 0 .. N - 1) { COPY(i) = (orphans & BIT(i) -> ABSENT : COPY(i)) }
#endif
	orphans = 0
}

/* The last server is not ejected, but it is emptied. */
inline mend_loss(set) {
	if
	:: (out | set) == ALL -> empty_for_good(ALL)
	:: else -> other = set & ~out; eject(other)
	fi;
	set = 0
}

/* --- A restart */

inline stop_proxy() {
	restarts++;
	is_stopped = true;
#ifdef BUG_SAVED_AS_ORDINARY
	optional = 0;
#endif
#ifndef BUG_STOP_NOT_AWAITED
	awaited = REPORTED;
#endif
#if defined(CUT) && ENDS > 0
	needless_flush = awaited && !had_ordinary;
	assert(!needless_flush);
#endif
#if !defined(BUG_LATE_AFTER_STOP) && !defined(LATE_AFTER_KILL)
	forget(late);
#endif
	verdict = 0;
	orphan_open_write();
	proxy[0].keys.sent = 0; proxy[0].copies.sent = 0; proxy[0].flushes.sent = 0;
	for (i : 0 .. N - 1) {
#ifndef BUG_COPIES_NOT_SAVED
		note_copies(0, proxy[0].wrote[i]);
#endif
		proxy[0].wrote[i] = 0
	}
	lost_failed = lost_failed || unsaved;
	drop(proxy[0].keys, unsaved);
#ifdef BUG_FLUSH_NOT_SAVED
	drop(proxy[0].flushes, ALL);
#endif
}

inline take_file() {
	is_stopped = false;
	unreported = awaited;
#ifdef BUG_CLAIM_WITHOUT_NOTES
	awaited = 0;
#endif
}

inline claim() { awaited = 0; unreported = 0 }

/* The file has expired, or the next proxy has another disk. */
inline ignore_file() {
	is_stopped = false;
	orphans = orphans | proxy[0].copies.noted;
	lost_in_move = lost_in_move || proxy[0].owes_flush;
	lose_notes();
#ifdef BUG_CLAIMS_EXPIRED
	claim();
#endif
}

inline time_out_at_agent() {
#ifndef BUG_TIMEOUT_NOT_LOSS
	unclaimed = awaited;
#endif
	awaited = 0; unreported = 0
}

/* A transition ends the wait: time_out_at_agent() and mend_loss() come before keys move. */
#if defined(BUG_WAITS_IN_NEW_MOVE)
#define MAY_BEGIN_MOVE (!unclaimed)
#elif defined(MOVE_BEFORE_EJECTION)
#define MAY_BEGIN_MOVE (!awaited)
#else
#define MAY_BEGIN_MOVE (!awaited && !unclaimed)
#endif
#ifdef BUG_NEW_TARGET_IN_WAIT
#define MAY_REROUTE true
#else
#define MAY_REROUTE (AT_REST || MAY_BEGIN_MOVE)
#endif

inline end_step() {
	optional = optional & proxy[0].keys.noted;
	unsaved = unsaved & proxy[0].keys.noted;
	needless = needless & proxy[0].keys.noted;
	watch_move(0);
#ifndef LOSS_IN_MOVE
	lost_in_move = lost_in_move || (lost && MOVES);
#endif
	actor = 0; target = 0; down = 0; i = 0; j = 0; gutter = 0; skipped = 0; other = 0
}

/* --- The steps */

#define STEP(guard, action) :: d_step { (guard) -> action; skip }

#define AT_HOME(p) (!(AWAY(p) & ROUTE))
#define AT_REST (ring == next && !returning)
#define IS_WAITING (awaited || unreported || unclaimed)
#define IS_FREE(p) (p == 1 || open.server == NONE)
#define WAITS(notes, s) (notes.noted & ~notes.sent & BIT(s))

#ifdef BLIND
#define MAY_FAIL(p) (p == 0)
#else
#define MAY_FAIL(p) true
#endif
#ifdef BUG_ENDS_UNANSWERED
#define DELETE_FAILS(p, s) end_key_note(p, s)
#else
#define DELETE_FAILS(p, s) skip
#endif

#ifdef BUG_CUT_READS_GUTTER
#define MAY_READ(p) true
#else
#define MAY_READ(p) !IS_CUT(p)
#endif
#ifdef BUG_CUT_WRITES_GUTTER
#define MAY_WRITE(p) true
#else
#define MAY_WRITE(p) !IS_CUT(p)
#endif

#ifdef IDLE
#define ANY_PROXY  !is_stopped
#else
#define ANY_PROXY  if :: !is_stopped -> actor = 0 :: actor = 1 fi
#endif
#define ANY_SERVER if :: target = 0 :: target = 1 :: target = 2 fi
#define OR_DOWN(s) if :: down = down | BIT(s) :: true fi

inline request_at_home(p) {
	if
	STEP(true, read_home(p))
	STEP(true, write_home(p, NEWEST))
	STEP(true, write_home(p, ABSENT))
	STEP(MAY_FAIL(p), refuse_delete(p))
	STEP(!MOVES && MAY_BE_LATE(p) && IS_FREE(p), time_out_at_home(p))
	fi
}

/* The key's server is away, and so are none, one or all of the others. */
inline request_at_gutter(p) {
	if
	:: down = BIT(owner)
	:: MAY_FAIL(p) -> down = BIT(owner) | BIT(GUTTER(p))
	:: MAY_FAIL(p) -> down = ALL
	fi;
	if
	STEP(GUTTER(p) != NONE && MAY_READ(p), read_gutter(p))
	STEP(IS_FREE(p) && MAY_WRITE(p), change_row(); write_gutter(p, NEWEST))
	STEP(MAY_WRITE(p), change_row(); write_gutter(p, ABSENT))
#ifdef CUT
	STEP(IS_CUT(p), fail_delete())
	STEP(IS_CUT(p), fail_lock())
#endif
#ifdef KILLS
	STEP(p == 0 && !IS_CUT(p), fail_at_disk())
#endif
	fi
}

inline work_on_notes(p, s) {
	if
	STEP(WAITS(proxy[p].keys, s) && AT_HOME(p), send_key_note(p, s))
	STEP(WAITS(proxy[p].keys, s) && AT_HOME(p), DELETE_FAILS(p, s))
	STEP(WAITS(proxy[p].keys, s) && s != source, pass_note(p, s, source))
	STEP(WAITS(proxy[p].keys, s) && s != owner && MOVES, pass_note(p, s, owner))
	STEP(WAITS(proxy[p].copies, s) && !(AWAY(p) & BIT(s)),
	     put_copy(s, ABSENT); sent_other(p, proxy[p].copies, s))
	STEP(WAITS(proxy[p].flushes, s) && !(SILENT(p) & BIT(s)),
	     empty_servers(BIT(s)); sent_other(p, proxy[p].flushes, s))
	STEP(proxy[p].keys.sent & BIT(s), end_key_note(p, s))
	STEP(proxy[p].copies.sent & BIT(s), drop(proxy[p].copies, BIT(s)))
	STEP(proxy[p].flushes.sent & BIT(s), drop(proxy[p].flushes, BIT(s)))
	:: else
	fi
}

inline coordinate(s) {
	if
	STEP(ejects < EJECTS && !((out | returning) & BIT(s)) && (out | returning | BIT(s)) != ALL,
	     ejects++; eject(BIT(s)))
	STEP((held & BIT(s)) && (out | returning) != ALL && MAY_REROUTE,
	     held = held & ~BIT(s); publish())
	STEP((out & BIT(s)) && MAY_REROUTE, restore(s); publish())
	STEP((out & BIT(s)) && !held && AT_REST && MAY_BEGIN_MOVE,
	     restore(s); returning = BIT(s); new_epoch(); publish())
	STEP(rings < RINGS && !held && AT_REST && s != ring && MAY_BEGIN_MOVE,
	     rings++; next = s; new_epoch(); publish())
	:: else
	fi
}

init {
#ifdef JUNK
	KEY(1) = OLD;
#endif
	do
	:: atomic {
		if
		:: ANY_PROXY;
		   if
		   :: AT_HOME(actor) -> request_at_home(actor)
		   :: !MOVES && (MAY_FAIL(actor) || !AT_HOME(actor)) -> request_at_gutter(actor)
		   STEP(MOVES && MAY_FAIL(actor) && !IS_CUT(actor), fail_in_move(actor, source))
		   STEP(MOVES && MAY_FAIL(actor) && !IS_CUT(actor), fail_in_move(actor, owner))
#ifdef CUT
		   STEP(MOVES && IS_CUT(actor), fail_delete())
#endif
		   :: NOTED(actor) -> ANY_SERVER; work_on_notes(actor, target)
		   :: else
		   fi
#ifdef CUT
		:: !is_stopped && !verdict -> ANY_SERVER; verdict = BIT(target)
		STEP(verdict, verdict = 0)
#endif
#ifdef FLUSHES
		:: !is_stopped -> OR_DOWN(0); OR_DOWN(1); OR_DOWN(2); d_step { flush(0); skip }
		STEP(proxy[0].owes_flush && !MOVES && !is_stopped, flush_all_again(0))
#endif
#ifdef SLOW
		STEP(open.server != NONE, run_open_write())
		STEP(open.server != NONE && MAY_BE_LATE(0), time_out_at_gutter())
#endif
#ifdef LATE
		STEP(late.server != NONE, run_late_write())
		STEP(late.server != NONE, forget(late))
#endif
#if EJECTS + RINGS + ENDS + RESTARTS > 0
		:: ANY_SERVER; coordinate(target)
		STEP(MOVES && !(held & ROUTE), bring())
		STEP(!AT_REST && !held, ring = next; returning = 0; publish())
		STEP(ends < ENDS && !is_stopped && (RESTARTS == 0 || IS_WAITING), end_proxy())
		STEP(orphans, expire_orphans())
		STEP(lost, mend_loss(lost))
#endif
#if RESTARTS > 0
		STEP(restarts < RESTARTS && !is_stopped && !IS_WAITING, stop_proxy())
		STEP(is_stopped, take_file())
		STEP(is_stopped, ignore_file())
		STEP(unreported, claim())
		STEP(awaited, time_out_at_agent())
		STEP(unclaimed, mend_loss(unclaimed))
#endif
#ifdef BUG_SERVES_BEFORE_FILE
		STEP(is_stopped && !(out & ROUTE), check(0, KEY(owner), !MOVES))
#endif
		fi;
		d_step { end_step() }
	}
	od
}
