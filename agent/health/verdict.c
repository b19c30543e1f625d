#include "agent/health/verdict.h"

#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include "agent/store/old_words.h"
#include "common/base/memory.h"

/* A server that is out, or was not long ago. */
struct verdict_record {
	char *server;
	char *address; /* "": not known */
	bool out;
	bool pinned;  /* out by an operator's pin; the fields below are from before */
	bool by_hand; /* with `pinned`: it is no pin of the coordinator's */
	bool quarantined;
	bool refused;	   /* since it went out */
	bool lost_notes;   /* it is out for that, and not by vote */
	uint64_t since_ms; /* when it went out or came back */
	uint64_t until_ms; /* back-off */
	uint32_t level;	   /* ejections by vote, less one per VERDICT_STABLE_MS in the ring */
	uint32_t count;	   /* ejections by vote in the last hour ... */
	uint64_t times[VERDICT_TIMES_MAX]; /* ... oldest first */
	char why[VERDICT_WHY_MAX];
	char reason[VERDICT_WHY_MAX]; /* `why` without the count of the votes */
	bool listed;		      /* in the input of this call */
};
struct verdict {
	struct verdict_record **records;
	uint32_t count, cap;
	uint64_t last_ms; /* ejection by vote; 0: none */
	bool panic, blind;
	bool had_returns; /* see verdict_had_returns() */
	json_t *regained;
	/* What verdict_decide() has returned. */
	struct verdict_status *status;
	struct verdict_event *events;
	uint32_t event_count, event_cap;
};

static void verdict_remove(struct verdict *v, uint32_t i);

struct verdict *verdict_new(void)
{
	struct verdict *v = xcalloc(1, sizeof(*v));
	v->regained = json_object();
	return v;
}

void verdict_free(struct verdict **v)
{
	if (!*v) return;
	while ((*v)->count) verdict_remove(*v, (*v)->count - 1);
	json_decref((*v)->regained);
	free((*v)->records);
	free((*v)->status);
	free((*v)->events);
	free(*v);
	*v = NULL;
}

static struct verdict_record *verdict_find(const struct verdict *v, const char *server)
{
	for (uint32_t i = 0; i < v->count; i++)
		if (!strcmp(v->records[i]->server, server)) return v->records[i];
	return NULL;
}

bool verdict_is_out(const struct verdict *v, const char *server)
{
	const struct verdict_record *r = verdict_find(v, server);
	return r && r->out;
}

bool verdict_is_pinned_out(const struct verdict *v, const char *server)
{
	const struct verdict_record *r = verdict_find(v, server);
	return r && r->pinned;
}

bool verdict_had_returns(const struct verdict *v)
{
	return v->had_returns;
}

void verdict_forget_returns(struct verdict *v)
{
	v->had_returns = false;
}

json_t *verdict_regained(const struct verdict *v)
{
	return v->regained;
}

static struct verdict_record *verdict_add(struct verdict *v, const char *server,
					  const char *address)
{
	if (v->count == v->cap) {
		v->cap = v->cap ? v->cap * 2 : 8;
		v->records = xrealloc(v->records, v->cap * sizeof(struct verdict_record *));
	}
	struct verdict_record *r = xcalloc(1, sizeof(*r));
	r->server = strdup(server);
	r->address = strdup(address);
	if (!r->server || !r->address) abort();
	v->records[v->count++] = r;
	return r;
}

/* The last record moves to index i. */
static void verdict_remove(struct verdict *v, uint32_t i)
{
	struct verdict_record *r = v->records[i];
	v->records[i] = v->records[--v->count];
	free(r->server);
	free(r->address);
	free(r);
}

/* --- to JSON ------------------------------------------------------------------------------- */

static json_t *record_save(const struct verdict_record *r)
{
	json_t *o =
	    json_pack("{s:s, s:I, s:I, s:I}", "server", r->server, "since", (json_int_t)r->since_ms,
		      "level", (json_int_t)r->level, "count", (json_int_t)r->count);
	if (!o) abort();
	if (r->address[0]) json_object_set_new(o, "address", json_string(r->address));
	if (r->out) {
		json_object_set_new(o, "why", json_string(r->why));
		json_object_set_new(o, "reason", json_string(r->reason));
		json_object_set_new(o, "until", json_integer((json_int_t)r->until_ms));
	}
	if (r->pinned) json_object_set_new(o, "pinned", json_true());
	if (r->pinned) json_object_set_new(o, "by_hand", json_boolean(r->by_hand));
	if (r->quarantined) json_object_set_new(o, "quarantined", json_true());
	if (r->refused) json_object_set_new(o, "refused", json_true());
	if (r->lost_notes) json_object_set_new(o, "lost_notes", json_true());
	if (r->count > 0) {
		json_t *times = json_array();
		for (uint32_t i = 0; i < r->count; i++)
			json_array_append_new(times, json_integer((json_int_t)r->times[i]));
		json_object_set_new(o, "times", times);
	}
	return o;
}

static int by_name(const void *a, const void *b)
{
	const struct verdict_record *const *x = a, *const *y = b;
	return strcmp((*x)->server, (*y)->server);
}

json_t *verdict_save(const struct verdict *v)
{
	json_t *ejected = json_array(), *returned = json_array();
	struct verdict_record **sorted = xcalloc(v->count + 1, sizeof(*sorted));
	for (uint32_t i = 0; i < v->count; i++) sorted[i] = v->records[i];
	qsort(sorted, v->count, sizeof(*sorted), by_name);
	for (uint32_t i = 0; i < v->count; i++)
		json_array_append_new(sorted[i]->out ? ejected : returned, record_save(sorted[i]));
	free(sorted);
	json_t *o = json_pack("{s:o, s:o, s:b, s:b, s:I, s:b}", "ejected", ejected, "returned",
			      returned, "panic", v->panic, "blind", v->blind, "last_ejection",
			      (json_int_t)v->last_ms, "had_returns", v->had_returns);
	if (!o) abort();
	if (json_object_size(v->regained) > 0)
		json_object_set_new(o, "regained", json_copy(v->regained));
	return o;
}

/* --- from JSON ----------------------------------------------------------------------------- */

static uint64_t number_of(const json_t *o, const char *key)
{
	json_int_t n = json_integer_value(json_object_get(o, key));
	return n > 0 ? (uint64_t)n : 0;
}

static void times_load(struct verdict_record *r, const json_t *o)
{
	const json_t *times = json_object_get(o, "times"), *t;
	size_t i;
	json_array_foreach (times, i, t)
		if (json_is_integer(t) && json_integer_value(t) > 0 && r->count < VERDICT_TIMES_MAX)
			r->times[r->count++] = (uint64_t)json_integer_value(t);
	uint64_t count = number_of(o, "count");
	if (count > VERDICT_TIMES_MAX) count = VERDICT_TIMES_MAX;
	/* Older programs saved only their number: take the latest time for all. */
	if (r->count == 0)
		while (r->count < count) r->times[r->count++] = r->since_ms;
}

static void records_load(struct verdict *v, const json_t *list, bool out)
{
	const json_t *o;
	size_t i;
	json_array_foreach (list, i, o) {
		const char *server = json_string_value(json_object_get(o, "server"));
		const char *address = json_string_value(json_object_get(o, "address"));
		const char *why = json_string_value(json_object_get(o, "why"));
		if (!server || verdict_find(v, server)) continue;
		struct verdict_record *r = verdict_add(v, server, address ? address : "");
		r->out = out;
		r->since_ms = number_of(o, "since");
		r->until_ms = number_of(o, "until");
		uint64_t level = number_of(o, "level");
		r->level = level < 32 ? (uint32_t)level : 32;
		r->pinned = out && json_is_true(json_object_get(o, "pinned"));
		r->quarantined = out && json_is_true(json_object_get(o, "quarantined"));
		r->refused = out && json_is_true(json_object_get(o, "refused"));
		r->lost_notes = out && json_is_true(json_object_get(o, "lost_notes"));
		snprintf(r->why, sizeof(r->why), "%s", why ? why : "");
		const json_t *by_hand = json_object_get(o, "by_hand");
		const char *reason = json_string_value(json_object_get(o, "reason"));
		r->by_hand = by_hand ? json_is_true(by_hand) : old_words_pin_is_by_hand(r->why);
		strlcpy(r->reason, reason ? reason : old_words_ejection_reason(r->why),
			sizeof(r->reason));
		times_load(r, o);
	}
}

struct verdict *verdict_load(const json_t *state)
{
	struct verdict *v = verdict_new();
	records_load(v, json_object_get(state, "ejected"), true);
	records_load(v, json_object_get(state, "returned"), false);
	v->panic = json_is_true(json_object_get(state, "panic"));
	v->blind = json_is_true(json_object_get(state, "blind"));
	json_object_update(v->regained, json_object_get(state, "regained"));
	v->last_ms = number_of(state, "last_ejection");
	/* Older programs did not save it: assume that one has returned. */
	v->had_returns =
	    json_is_object(state) && !json_is_false(json_object_get(state, "had_returns"));
	return v;
}

/* --- from votes to verdicts ---------------------------------------------------------------- */

/* The votes on one server. */
struct tally {
	uint32_t votes; /* of nannies that find it bad */
	const char *why;
	bool bad;
	bool good;    /* a majority of the voters does not find it bad */
	bool refuses; /* it refuses a majority of the voters */
	bool answers; /* some vote says so */
};

/* One call of verdict_decide(). */
struct verdict_call {
	struct verdict *v;
	const struct verdict_input *in;
	uint64_t now;
	struct tally *tallies;
	uint32_t voters;
	bool quorum;
	uint32_t ejections; /* by vote, or for lost notes */
	uint64_t next_ms;
};

static __attribute__((format(printf, 4, 5))) void tell(struct verdict *v, enum verdict_what what,
						       const char *server, const char *format, ...)
{
	if (v->event_count == v->event_cap) {
		v->event_cap = v->event_cap ? v->event_cap * 2 : 8;
		v->events = xrealloc(v->events, v->event_cap * sizeof(v->events[0]));
	}
	struct verdict_event *e = &v->events[v->event_count++];
	e->what = what;
	e->server = server;
	va_list args;
	va_start(args, format);
	vsnprintf(e->why, sizeof(e->why), format, args);
	va_end(args);
}

static void ask_again(struct verdict_call *c, uint64_t at_ms)
{
	if (at_ms > c->now && (c->next_ms == 0 || at_ms < c->next_ms)) c->next_ms = at_ms;
}

/* --- votes --------------------------------------------------------------------------------- */

static bool may_vote(const struct verdict_input *in, const char *nanny)
{
	for (uint32_t i = 0; i < in->nanny_count; i++)
		if (!strcmp(in->nannies[i].id, nanny)) return !in->nannies[i].abstains;
	return false;
}

static bool voted_before(const struct verdict_server *s, uint32_t n)
{
	for (uint32_t i = 0; i < n; i++)
		if (!strcmp(s->votes[i].nanny, s->votes[n].nanny)) return true;
	return false;
}

static bool suspected(const struct verdict_input *in, const struct verdict_server *s)
{
	uint64_t share = ((uint64_t)in->agents * VERDICT_SUSPECTS_PERCENT + 99) / 100;
	return s->racks >= 2 && s->suspects >= VERDICT_SUSPECTS_MIN && s->suspects >= share;
}

static struct tally tally(const struct verdict_call *c, const struct verdict_server *s)
{
	struct tally t = { 0 };
	uint32_t refusals = 0;
	bool is_certain = false;
	for (uint32_t i = 0; i < s->vote_count; i++) {
		if (!may_vote(c->in, s->votes[i].nanny) || voted_before(s, i)) continue;
		t.votes++;
		refusals += s->votes[i].refuses;
		is_certain |= s->votes[i].is_certain;
		t.answers |= s->votes[i].answers;
		if (!t.why) t.why = s->votes[i].why;
	}
	bool majority = t.votes * 2 > c->voters;
	t.bad = c->quorum && (majority || is_certain || (t.votes > 0 && suspected(c->in, s)));
	t.good = c->quorum && !t.bad && (c->voters - t.votes) * 2 > c->voters;
	t.refuses = t.bad && (is_certain || refusals * 2 > c->voters);
	return t;
}

static void tally_all(struct verdict_call *c)
{
	for (uint32_t i = 0; i < c->in->nanny_count; i++) c->voters += !c->in->nannies[i].abstains;
	c->quorum = c->voters >= c->in->nanny_count / 2 + 1;
	c->tallies = xcalloc(c->in->server_count + 1, sizeof(c->tallies[0]));
	for (uint32_t i = 0; i < c->in->server_count; i++)
		c->tallies[i] = tally(c, &c->in->servers[i]);
}

/* --- what is remembered -------------------------------------------------------------------- */

static void forget_past(struct verdict_record *r)
{
	r->level = 0;
	r->count = 0;
	r->until_ms = 0;
	r->quarantined = false;
}

static void clamp(uint64_t *t, uint64_t max)
{
	if (*t > max) *t = max;
}

static void age_record(struct verdict_call *c, struct verdict_record *r)
{
	clamp(&r->since_ms, c->now);
	clamp(&r->until_ms, c->now + c->in->settings.backoff_max_ms);
	for (uint32_t i = 0; i < r->count; i++) clamp(&r->times[i], c->now);
	uint32_t old = 0;
	while (old < r->count && c->now - r->times[old] >= VERDICT_HOUR_MS) old++;
	r->count -= old;
	memmove(r->times, r->times + old, r->count * sizeof(r->times[0]));
}

/* The level as it is now: a record in the ring keeps the one it came back with. */
static uint32_t level_now(const struct verdict_call *c, const struct verdict_record *r)
{
	uint64_t stable = r->out ? 0 : (c->now - r->since_ms) / VERDICT_STABLE_MS;
	return stable < r->level ? r->level - (uint32_t)stable : 0;
}

static void check_address(struct verdict_record *r, const struct verdict_server *s)
{
	if (!strcmp(r->address, s->address)) return;
	bool known = r->address[0] != '\0';
	free(r->address);
	r->address = xstrdup(s->address);
	if (!known) return;
	forget_past(r);
	/* A new ring gave this name to another server, which serves already. Were it to go out for
	 * what the first one did, its keys would go to servers with old values. */
	if (s->serves && !r->pinned) r->out = false;
}

/* A server with a new address has another name until its transition ends. */
static bool is_out_for_lost_notes(const struct verdict *v, const char *address)
{
	for (uint32_t i = 0; i < v->count; i++)
		if (v->records[i]->lost_notes && !strcmp(v->records[i]->address, address))
			return true;
	return false;
}

/* The write of a state may have failed, or a transition has changed who is out. */
static struct verdict_record *follow_state(struct verdict_call *c, const struct verdict_server *s,
					   struct verdict_record *r)
{
	if ((r && r->out) != s->serves) return r;
	if (!r) r = verdict_add(c->v, s->name, s->address);
	r->out = !s->serves;
	r->pinned = r->quarantined = r->refused = false;
	r->lost_notes = r->out && is_out_for_lost_notes(c->v, s->address);
	r->since_ms = r->until_ms = c->now;
	return r;
}

/* Drop records of servers that have left the pool, and those that hold nothing any more. */
static void refresh_records(struct verdict_call *c)
{
	struct verdict *v = c->v;
	for (uint32_t i = 0; i < v->count; i++) v->records[i]->listed = false;
	for (uint32_t i = 0; i < c->in->server_count; i++) {
		const struct verdict_server *s = &c->in->servers[i];
		struct verdict_record *r = verdict_find(v, s->name);
		if (c->in->follows_state) r = follow_state(c, s, r);
		if (!r) continue;
		r->listed = true;
		r->refused |= r->out && c->tallies[i].refuses;
		check_address(r, s);
	}
	for (uint32_t i = v->count; i-- > 0;) {
		struct verdict_record *r = v->records[i];
		age_record(c, r);
		bool empty = !r->out && r->count == 0 && level_now(c, r) == 0;
		if (!r->listed || empty) verdict_remove(v, i);
	}
	clamp(&v->last_ms, c->now);
}

/* --- changes ------------------------------------------------------------------------------- */

static struct verdict_record *record_of(struct verdict_call *c, const struct verdict_server *s)
{
	struct verdict_record *r = verdict_find(c->v, s->name);
	return r ? r : verdict_add(c->v, s->name, s->address);
}

/* How long a server stays out at least. */
static uint64_t backoff_ms(const struct ejection_spec *s, uint32_t level)
{
	uint64_t ms = s->backoff_ms;
	while (level-- > 0 && ms < s->backoff_max_ms) ms *= 2;
	return ms < s->backoff_max_ms ? ms : s->backoff_max_ms;
}

static void eject_by_vote(struct verdict_call *c, uint32_t i)
{
	const struct verdict_server *s = &c->in->servers[i];
	const struct ejection_spec *set = &c->in->settings;
	const struct tally *t = &c->tallies[i];
	struct verdict_record *r = record_of(c, s);
	uint32_t level = level_now(c, r);
	r->out = true;
	r->pinned = r->lost_notes = false;
	r->since_ms = c->now;
	r->refused = t->refuses;
	const bool at_once = c->in->returns_at_once || (t->refuses && set->has_default_backoff);
	const bool counts = !(t->refuses && set->has_default_quarantine);
	r->until_ms = c->now + (at_once ? 0 : backoff_ms(set, level));
	r->level = level < 32 && !at_once ? level + 1 : level;
	if (counts && r->count == VERDICT_TIMES_MAX)
		memmove(r->times, r->times + 1, --r->count * sizeof(r->times[0]));
	if (counts) r->times[r->count++] = c->now;
	c->v->last_ms = c->now;
	char suspects[48] = "";
	if (t->votes * 2 <= c->voters)
		snprintf(suspects, sizeof(suspects), " and %u agents", s->suspects);
	const char *reason = t->why ? t->why : "no reason given";
	snprintf(r->why, sizeof(r->why), "%u of %u nannies%s: %s", t->votes, c->voters, suspects,
		 reason);
	strlcpy(r->reason, reason, sizeof(r->reason));
	tell(c->v, VERDICT_EJECTED, s->name, "%s", r->why);
	uint32_t most = c->in->returns_at_once || !counts ? 0 : set->quarantine_after;
	if (most > VERDICT_TIMES_MAX - 1) most = VERDICT_TIMES_MAX - 1;
	if (most == 0 || r->count <= most) return;
	r->quarantined = true;
	tell(c->v, VERDICT_QUARANTINED, s->name,
	     "%u ejections within an hour: it stays out until `twinringctl server pin`", r->count);
}

/* False: it is not ready. */
static bool bring_back(struct verdict_call *c, const struct verdict_server *s,
		       struct verdict_record *r, const char *why)
{
	if (s->hold) return false;
	r->out = r->pinned = r->quarantined = r->refused = r->lost_notes = false;
	r->since_ms = c->now;
	r->until_ms = 0;
	c->v->had_returns = true;
	tell(c->v, VERDICT_RETURNED, s->name, "%s", why);
	return true;
}

static void pin_out(struct verdict_call *c, const struct verdict_server *s)
{
	struct verdict_record *r = record_of(c, s);
	if (r->pinned) return;
	bool was_out = r->out;
	if (!was_out) {
		r->level = level_now(c, r);
		r->since_ms = c->now;
	}
	r->out = r->pinned = true;
	snprintf(r->why, sizeof(r->why), "%s",
		 s->pin_why ? s->pin_why : "an operator pinned it out");
	strlcpy(r->reason, r->why, sizeof(r->reason));
	r->by_hand = !s->pin_why;
	if (!was_out) tell(c->v, VERDICT_EJECTED, s->name, "%s", r->why);
}

/* True: it is out, and nothing but `hold` keeps it there. */
static bool apply_pin(struct verdict_call *c, uint32_t i)
{
	const struct verdict_server *s = &c->in->servers[i];
	struct verdict_record *r = verdict_find(c->v, s->name);
	switch (s->pin) {
	case PIN_OUT: pin_out(c, s); return false;
	case PIN_IN:
		if (!r) return false;
		forget_past(r);
		return r->out && !bring_back(c, s, r, "an operator pinned it in");
	case PIN_NONE: break;
	}
	if (!r || !r->pinned) return false;
	forget_past(r);
	if (c->tallies[i].bad) {
		eject_by_vote(c, i);
		return false;
	}
	return !bring_back(c, s, r,
			   r->by_hand ? "an operator removed its pin" : "nothing keeps it out now");
}

/* True: as apply_pin(). */
static bool apply_return(struct verdict_call *c, uint32_t i)
{
	const struct verdict_server *s = &c->in->servers[i];
	struct verdict_record *r = verdict_find(c->v, s->name);
	const struct ejection_spec *set = &c->in->settings;
	const bool is_needed = c->v->panic;
	if (s->pin != PIN_NONE || !r || !r->out || r->pinned) return false;
	if (r->lost_notes && !c->quorum) return !bring_back(c, s, r, "it has been flushed");
	if (!c->tallies[i].good) return false;
	if (r->quarantined && !(is_needed && set->has_default_quarantine)) return false;
	ask_again(c, r->until_ms);
	if (c->now < r->until_ms && !(is_needed && set->has_default_backoff)) return false;
	char why[VERDICT_WHY_MAX];
	snprintf(why, sizeof(why), "%u of %u nannies find it healthy",
		 c->voters - c->tallies[i].votes, c->voters);
	return !bring_back(c, s, r, why);
}

/* --- ejection ------------------------------------------------------------------------------ */

static bool is_out(const struct verdict_call *c, uint32_t i)
{
	const struct verdict_record *r = verdict_find(c->v, c->in->servers[i].name);
	return r && r->out;
}

/* The default cap guards against wrong votes. After so long out, a bad server is beyond doubt. */
enum { CERTAIN_MS = 60000, PANIC_POLL_MS = 1000 };

static bool cap_ignores(const struct verdict_call *c, uint32_t i)
{
	const struct verdict_record *r = verdict_find(c->v, c->in->servers[i].name);
	const bool refuses = c->tallies[i].refuses || (r && r->refused);
	const bool stays_bad =
	    r && r->out && c->tallies[i].bad && c->now - r->since_ms >= CERTAIN_MS;
	return c->in->servers[i].leaves ||
	       ((refuses || stays_bad) && c->in->settings.has_default_cap);
}

/* The server to eject next: one that the cap ignores; else with the most votes, then the least
 * weight, then the first in the list. -1: none. */
static int64_t candidate(const struct verdict_call *c)
{
	int64_t best = -1;
	for (uint32_t i = 0; i < c->in->server_count; i++) {
		const struct verdict_server *s = &c->in->servers[i];
		if (!c->tallies[i].bad || s->pin != PIN_NONE || is_out(c, i)) continue;
		if (cap_ignores(c, i)) return i;
		const struct verdict_server *b = best < 0 ? NULL : &c->in->servers[best];
		uint32_t votes = c->tallies[i].votes, most = b ? c->tallies[best].votes : 0;
		if (!b || votes > most || (votes == most && s->weight < b->weight)) best = i;
	}
	return best;
}

/* Servers of a pool, and how many of them are out. */
struct outage {
	uint64_t total, out; /* weights; `out` of those that the cap counts */
	uint32_t out_count, counted;
};

static struct outage outage_now(const struct verdict_call *c)
{
	struct outage o = { 0 };
	for (uint32_t i = 0; i < c->in->server_count; i++) {
		o.total += c->in->servers[i].weight;
		if (!is_out(c, i)) continue;
		o.out_count++;
		if (cap_ignores(c, i)) continue;
		o.out += c->in->servers[i].weight;
		o.counted++;
	}
	return o;
}

static bool has_only_one(const struct verdict_call *c, const struct outage *o)
{
	return o->out_count + 1 >= c->in->server_count;
}

/* May a server of this weight go out, too? */
static bool fits_cap(const struct verdict_call *c, const struct outage *o, uint32_t weight)
{
	if (has_only_one(c, o)) return false;
	return o->counted == 0 || (o->out + weight) * 100 <= o->total * c->in->settings.cap_percent;
}

static bool may_go(const struct verdict_call *c, uint32_t i)
{
	const struct outage o = outage_now(c);
	if (c->in->servers[i].leaves) return true;
	return cap_ignores(c, i) ? !has_only_one(c, &o) : fits_cap(c, &o, c->in->servers[i].weight);
}

static int heaviest_first(const void *a, const void *b)
{
	uint32_t x = *(const uint32_t *)a, y = *(const uint32_t *)b;
	return (x < y) - (x > y);
}

/* How many more servers may be ejected? The heaviest first, so that it is true of any. */
static uint32_t count_spare(const struct verdict_call *c)
{
	struct outage o = outage_now(c);
	uint32_t *weights = xcalloc(c->in->server_count + 1, sizeof(*weights)), count = 0, n = 0;
	for (uint32_t i = 0; i < c->in->server_count; i++)
		if (c->in->servers[i].pin == PIN_NONE && !is_out(c, i))
			weights[count++] = c->in->servers[i].weight;
	qsort(weights, count, sizeof(*weights), heaviest_first);
	while (n < count && fits_cap(c, &o, weights[n])) {
		o.out += weights[n++];
		o.out_count++;
		o.counted++;
	}
	free(weights);
	return n;
}

/* `kept`: the bad server that has to stay in; -1: none. */
static void set_panic(struct verdict_call *c, int64_t kept)
{
	const char *server = kept >= 0 ? c->in->servers[kept].name : NULL;
	if (c->v->panic == (server != NULL)) return;
	c->v->panic = server != NULL;
	const struct outage o = outage_now(c);
	if (server && may_go(c, (uint32_t)kept))
		tell(c->v, VERDICT_PANIC_BEGUN, NULL,
		     "%s is bad, too, but the pool's state is full", server);
	else if (server && has_only_one(c, &o))
		tell(c->v, VERDICT_PANIC_BEGUN, NULL, "%s is bad, but it is the last server",
		     server);
	else if (server)
		tell(c->v, VERDICT_PANIC_BEGUN, NULL,
		     "%s is bad, too, but ejecting it would exceed the cap of %u%% of the weight",
		     server, c->in->settings.cap_percent);
	else tell(c->v, VERDICT_PANIC_ENDED, NULL, "no server is kept in by the cap any more");
}

static bool is_state_full(const struct verdict_call *c)
{
	return c->in->follows_state && c->ejections == c->in->room;
}

static void eject_the_bad(struct verdict_call *c)
{
	for (int64_t i = candidate(c); i >= 0; i = candidate(c), c->ejections++) {
		if (!may_go(c, (uint32_t)i) || is_state_full(c)) {
			set_panic(c, i);
			if (c->in->settings.has_default_cap) ask_again(c, c->now + PANIC_POLL_MS);
			return;
		}
		uint64_t free_at = c->v->last_ms + c->in->settings.min_interval_ms;
		if (c->v->last_ms && c->now < free_at) {
			ask_again(c, free_at);
			break;
		}
		eject_by_vote(c, (uint32_t)i);
	}
	set_panic(c, -1);
}

static void eject_for_lost_notes(struct verdict_call *c, uint32_t i)
{
	const struct verdict_server *s = &c->in->servers[i];
	if (!s->lost_notes || s->pin != PIN_NONE || is_out(c, i) || is_state_full(c)) return;
	const struct outage o = outage_now(c);
	if (has_only_one(c, &o)) return;
	struct verdict_record *r = record_of(c, s);
	r->level = level_now(c, r);
	r->out = r->lost_notes = true;
	r->since_ms = r->until_ms = c->now;
	c->ejections++;
	snprintf(r->why, sizeof(r->why), "%s", s->lost_notes);
	strlcpy(r->reason, r->why, sizeof(r->reason));
	tell(c->v, VERDICT_EJECTED, s->name, "%s", r->why);
}

static void set_blind(struct verdict_call *c)
{
	bool blind = c->in->nanny_count > 0 && !c->quorum;
	if (c->v->blind == blind) return;
	c->v->blind = blind;
	tell(c->v, blind ? VERDICT_BLIND_BEGUN : VERDICT_BLIND_ENDED, NULL,
	     "%u of %u nannies have a vote", c->voters, c->in->nanny_count);
}

/* --- the verdict --------------------------------------------------------------------------- */

static void report(struct verdict_call *c, struct verdict_output *out)
{
	struct verdict *v = c->v;
	for (uint32_t i = 0; i < c->in->server_count; i++) {
		const struct verdict_record *r = verdict_find(v, c->in->servers[i].name);
		if (!r || !r->out) continue;
		struct verdict_status *s = &v->status[i];
		s->out = true;
		s->pinned = r->pinned;
		s->refuses = r->refused;
		s->answers = c->tallies[i].answers;
		s->quarantined = r->quarantined;
		s->since_ms = r->since_ms;
		s->until_ms = r->until_ms;
		s->why = r->why;
	}
	*out = (struct verdict_output){ .status = v->status,
					.events = v->events,
					.event_count = v->event_count,
					.next_ms = c->next_ms,
					.panic = v->panic,
					.blind = v->blind,
					.spare = count_spare(c) };
}

void verdict_decide(struct verdict *v, const struct verdict_input *in, uint64_t now_ms,
		    struct verdict_output *out)
{
	struct verdict_call c = { .v = v, .in = in, .now = now_ms };
	v->event_count = 0;
	free(v->status);
	v->status = xcalloc(in->server_count + 1, sizeof(v->status[0]));
	tally_all(&c);
	refresh_records(&c);
	set_blind(&c);
	/* Returns come first: they make room under the cap. */
	for (uint32_t i = 0; i < in->server_count; i++)
		v->status[i].returnable = apply_pin(&c, i) || apply_return(&c, i);
	/* Without a quorum nobody can tell whether the panic is over. */
	if (c.quorum) eject_the_bad(&c);
	for (uint32_t i = 0; i < in->server_count; i++) eject_for_lost_notes(&c, i);
	report(&c, out);
	free(c.tallies);
}

const char *verdict_what_text(enum verdict_what what)
{
	switch (what) {
	case VERDICT_EJECTED: return "ejected";
	case VERDICT_RETURNED: return "returned";
	case VERDICT_QUARANTINED: return "quarantined";
	case VERDICT_PANIC_BEGUN: return "panic begun";
	case VERDICT_PANIC_ENDED: return "panic ended";
	case VERDICT_BLIND_BEGUN: return "blind begun";
	case VERDICT_BLIND_ENDED: return "blind ended";
	}
	return "?";
}
