/* Servers of a cache leave and return in every phase of a ring change.
 *
 * One key, three servers, two proxies. Each ring has an order in which servers stand in for the
 * key; the search tries all orders and all sets of servers. A request is one step here:
 * transition.pml has its parts. Servers answer also while they are out, which is the worst case.
 *
 * Rules:
 * - An ejected server leaves both rings. First it is held: it stays in the rings, and every key
 *   fails that has it as owner or source. Then it is released, or it serves again.
 * - A server that returns is emptied and held. Its stand-ins keep copies, so all others are
 *   unswept from then on. That waits for the end of HOLD. At rest it may return by a transition instead.
 * - Before the release of a server that has returned since the last sweep, or that exchanges keys
 *   with such a one, the unswept servers are swept or emptied. No other release waits.
 * - A transition takes no step that needs the barrier while a server is held. Its jobs begin anew
 *   when the key has another owner.
 *
 * FRESH: no read gives a value that was overwritten.
 *
 * REDIS: a key is moved, not copied, and writes in DRAIN leave the source alone.
 * EVENTS: so many times a server goes out.
 */
#ifndef EVENTS
#define EVENTS 2
#endif
#define N    3
#define NONE N
#define BIT(s) (1 << (s))

mtype = { STABLE, PREPARE, HOLD, DUAL, DRAIN, ABSENT, NEWEST, OLD };

/* What a proxy does with the key. */
typedef View { mtype phase; byte source, owner; bool fails };

byte order[2 * N];	/* of the ring in force, then of the next one; NONE ends it */
mtype copy[N + 1] = ABSENT;
mtype phase = STABLE;
byte out, held, returning, unswept, regained;	/* sets of servers */
bool by_returns;	/* only the servers in `regained` own keys that have old copies */
bool dirty, job_done, has_changed, is_return;
byte events;
View now, late;		/* one proxy has the state, the other may be behind */
bool acked = true;
bool old_value;
hidden byte i, from, to;

#define IS_OFF(s, ring) (out & ~held & ~((ring) -> returning : 0) & BIT(s))
#define AT(ring, k) order[(ring) * N + k]
#define OWNER(r) (!IS_OFF(AT(r, 0), r) -> AT(r, 0) : (!IS_OFF(AT(r, 1), r) -> AT(r, 1) : \
		 (!IS_OFF(AT(r, 2), r) -> AT(r, 2) : NONE)))
#define IN(r, s) (AT(r, 0) == s || AT(r, 1) == s || AT(r, 2) == s)
#define IS_MEMBER(s) (IN(0, s) || (dirty && IN(1, s)))
#define MOVES (phase == HOLD || phase == DUAL || phase == DRAIN)
#define SERVING (~out | returning)

inline publish() {
	from = OWNER(0);
	to = (MOVES && OWNER(1) != NONE -> OWNER(1) : from);
	now.phase = (from == to -> STABLE : phase);
	now.owner = to;
	now.source = from;
	now.fails = to == NONE || (held & BIT(to));
#ifdef BUG_SKIP_HELD_SOURCE
	now.source = (held & BIT(from) -> NONE : from);
#elif defined(REDIS)
	now.fails = now.fails || (phase != DRAIN && (held & BIT(from)));
#else
	now.fails = now.fails || (held & BIT(from));
#endif
	acked = false;
#ifndef BUG_KEEP_JOB
	job_done = false;
#endif
}

inline step(p) { phase = p; job_done = false; publish() }

inline follow() {
	late.phase = now.phase; late.source = now.source; late.owner = now.owner;
	late.fails = now.fails; acked = true
}

inline end_transition() {
	for (i : 0 .. N - 1) { AT(1, i) = AT(0, i) }
	returning = 0; dirty = false; is_return = false; phase = STABLE
}

inline bring(v) {
	copy[v.owner] = (copy[v.owner] == ABSENT -> copy[v.source] : copy[v.owner]);
#ifdef REDIS
	copy[v.source] = ABSENT;
#endif
}

inline read(v) {
	if
	:: v.phase == DUAL -> bring(v)
	:: else
	fi;
	old_value = copy[v.owner] == OLD || (v.phase == HOLD && copy[v.source] == OLD);
	assert(!old_value)
}

inline write(v, value) {
	for (i : 0 .. N - 1) { copy[i] = (copy[i] == NEWEST -> OLD : copy[i]) }
#ifdef REDIS
	copy[v.source] = (v.phase == DRAIN -> copy[v.source] : ABSENT);
#else
	copy[v.source] = ABSENT;
#endif
	copy[v.owner] = value
}

#ifdef REDIS
#define DELETES(v) (v.phase != HOLD)
#else
#define DELETES(v) true
#endif

#define CLIENT(v) \
	:: d_step { !v.fails -> read(v) } \
	:: d_step { !v.fails && v.phase != HOLD -> write(v, NEWEST) } \
	:: d_step { !v.fails && DELETES(v) -> write(v, ABSENT) }

inline eject(s) {
	events++; out = out | BIT(s); returning = returning & ~BIT(s);
#ifndef BUG_NOT_HELD
	held = held | BIT(s);
#endif
	if
	:: is_return && !returning -> end_transition()
	:: else
	fi;
	publish()
}

inline restore(s) {
#ifndef BUG_NOT_EMPTIED
	copy[s] = ABSENT;
#endif
	by_returns = by_returns || !(unswept & SERVING);
	regained = (unswept & SERVING -> regained : 0) | BIT(s);
	unswept = 0;
#ifndef BUG_NOT_UNSWEPT
	for (i : 0 .. N - 1) { unswept = unswept | (IS_MEMBER(i) -> BIT(i) & SERVING : 0) }
#endif
	out = out & ~BIT(s); held = held & ~BIT(s);
	publish()
}

#ifdef BUG_NO_PARTNERS
#define IS_PARTNER(s) false
#else
#define BOTH (BIT(OWNER(0)) | BIT(OWNER(1)))
#define IS_PARTNER(s) (MOVES && (BOTH & BIT(s)) && (BOTH & regained))
#endif
#define MEETS_OLD_COPIES(s) ((unswept & SERVING) && (!by_returns || (regained & BIT(s)) || IS_PARTNER(s)))

#ifdef BUG_RETURN_IN_HOLD
#define MAY_RETURN acked
#else
#define MAY_RETURN (acked && phase != HOLD)
#endif
/* With only one ring in use, a sweep after returns spares the keys of other servers. */
#define IS_SPARED (by_returns && (!MOVES || is_return) && !((BIT(now.source) | BIT(now.owner)) & (regained | held)))
#define KEEPS(s) (IS_SPARED || s == now.owner || (phase != DRAIN && s == now.source))

#define SERVER(s) \
	:: d_step { events < EVENTS && IS_MEMBER(s) && (SERVING & BIT(s)) -> eject(s) } \
	:: d_step { acked && (held & BIT(s)) && !MEETS_OLD_COPIES(s) -> held = held & ~BIT(s); publish() } \
	:: d_step { MAY_RETURN && (~SERVING & ~held & BIT(s)) && IS_MEMBER(s) -> held = held | BIT(s); publish() } \
	:: d_step { MAY_RETURN && (held & BIT(s)) -> restore(s) } \
	:: d_step { phase == STABLE && !held && !(unswept & SERVING) && (out & BIT(s)) -> \
		    returning = BIT(s); is_return = true; unswept = 0; step(PREPARE) } \
	:: d_step { (unswept & SERVING & BIT(s)) -> \
		    copy[s] = (KEEPS(s) -> copy[s] : ABSENT); unswept = unswept & ~BIT(s) } \
	:: d_step { copy[s] != ABSENT -> copy[s] = ABSENT }

#define BEGIN(a, b, c) \
	:: d_step { phase == STABLE && !held && !has_changed -> has_changed = true; \
		    AT(1, 0) = a; AT(1, 1) = b; AT(1, 2) = c; step(PREPARE) }
#define BEGINS(a, b, c) BEGIN(a, NONE, NONE) BEGIN(a, b, NONE) BEGIN(a, c, NONE) BEGIN(a, b, c) BEGIN(a, c, b)

#ifdef BUG_STEP_WHILE_HELD
#define MAY_STEP acked
#else
#define MAY_STEP (acked && !held)
#endif

/* The scrub, the move or the sweep of the transition. */
inline run_job() {
	if
	:: phase == PREPARE ->
		for (i : 0 .. N - 1) {
			copy[i] = (!IN(0, i) || (returning & BIT(i)) || (i == OWNER(1) && i != OWNER(0))
				   -> ABSENT : copy[i])
		}
	:: now.phase == DUAL -> bring(now)
	:: now.phase == DRAIN -> copy[now.source] = ABSENT
	:: else
	fi;
	job_done = true
}

inline finish() {
	out = out & ~returning;
	for (i : 0 .. N - 1) {
		out = (IN(1, i) -> out : out & ~BIT(i));
		unswept = (IN(1, i) -> unswept : unswept & ~BIT(i));
		AT(0, i) = AT(1, i)
	}
	held = held & out;
#ifndef BUG_FORGET_PARTNERS
	by_returns = false;
#endif
	end_transition();
	step(STABLE)
}

inline give_up_move() {
#ifdef REDIS
	late.fails = late.fails || late.phase == DUAL;	/* the servers' new mark refuses its imports */
#endif
#if defined(REDIS) && !defined(BUG_GIVEN_UP_IS_CLEAN)
	unswept = unswept | (BIT(now.source) & (BIT(N) - 1)); by_returns = false;
#endif
	step(DRAIN)
}

init {
	if
	:: order[1] = 1; order[2] = 2
	:: order[1] = 1; order[2] = NONE
	:: order[1] = NONE; order[2] = NONE
	fi;
	d_step { end_transition(); publish(); follow() }
	do
	CLIENT(now) CLIENT(late)
	SERVER(0) SERVER(1) SERVER(2)
	BEGINS(0, 1, 2) BEGINS(1, 0, 2) BEGINS(2, 0, 1)
	:: d_step { !acked -> follow() }
	:: d_step { MAY_STEP && phase != STABLE && !job_done -> run_job() }
	:: d_step { MAY_STEP && phase == PREPARE && job_done -> step(HOLD) }
	:: d_step { phase == PREPARE -> end_transition(); step(STABLE) }
	:: d_step { phase == HOLD && !dirty -> step(PREPARE) }
	:: d_step { MAY_STEP && phase == HOLD -> dirty = true; step(DUAL) }
	:: d_step { MAY_STEP && phase == DUAL && job_done -> step(DRAIN) }
	:: d_step { MAY_STEP && phase == DUAL -> give_up_move() }
	:: d_step { MAY_STEP && phase == DRAIN && job_done && OWNER(1) != NONE -> finish() }
	od
}
