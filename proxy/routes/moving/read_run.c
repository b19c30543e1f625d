/* Answers reads without moving their keys. The flows of a run are its members, and the first member
 * is its leader. A member with `moves_no_key` reads a moving key, but does not import that key. */
#include "proxy/routes/moving/read_run.h"

#include "proxy/routes/moving/imports.h"
#include "proxy/routes/multi.h"

enum {
	/* A run is full at this many reads. But if its last read is a part of an MGET, the run also
	 * takes the remaining parts of that MGET. */
	RUN_READS_MAX = 256,
	/* A client's runs execute one after another, whereas its imports execute in parallel. So if
	 * a read would have to wait behind this many runs, the read imports its key instead. */
	RUNS_AHEAD_MAX = 4,
	/* Out of this many reads, one read imports its key, so that hot keys soon leave their
	 * source. Importing more often would not be worthwhile, because an import costs as much as
	 * dozens of reads. */
	READS_PER_IMPORT = 256,
};

/* TRIP_BACK is the extra first trip of a rollback. The next three are trips 1 to 3 of
 * read_run.h. */
enum run_trip { TRIP_BACK, TRIP_OWNERS, TRIP_SOURCES, TRIP_ABSENT, TRIP_NONE };

enum member_state {
	/* The first four states say which trip the member needs next. Each has the same number as
	 * that trip in enum run_trip. */
	MEMBER_BACK,
	MEMBER_AT_OWNER,
	MEMBER_AT_SOURCE,
	MEMBER_ABSENT,
	MEMBER_ANSWERED, /* its answer is in redis_flow.held */
	MEMBER_REPEATS,	 /* its read must be repeated */
	MEMBER_IMPORTS,	 /* its key must be imported */
};

#define MEMBERS_FOREACH(f, first) for (struct redis_flow *f = (first); f != NULL; f = f->run.next)

#define OPEN_KEYS_FOREACH(key, f)                                                        \
	for (struct redis_key *key = (f)->keys; key < (f)->keys + (f)->key_count; key++) \
		if (key->is_open)

static void go_on(struct redis_flow *leader);

/* --- who takes part -------------------------------------------------------------------------- */

static bool is_mget(const struct redis_flow *f)
{
	return f->info->id == RESP_MGET;
}

/* True for GET and MGET. Their reply is nil if the key is missing, so they need no extra EXISTS. */
static bool reads_strings(const struct redis_flow *f)
{
	return is_mget(f) || f->info->id == RESP_GET;
}

static bool is_group(const struct redis_flow *f)
{
	return f->moves_no_key && f->key_count > 1;
}

static uint32_t open_count(const struct redis_flow *f)
{
	uint32_t count = 0;
	OPEN_KEYS_FOREACH(key, f) count++;
	return count;
}

/* True if the read may share a request with other reads. False in a pool with `reads: confirmed`.
 * Also false with CLIENT TRACKING or after WATCH, because the read then uses a server connection
 * that is reserved for its client. */
static bool may_share_request(const struct server_pool *pool, const struct request *req)
{
	return req->via.kind == LANE_SHARED && pool->spec->reads != READS_CONFIRMED;
}

/* True if the command may be part of a run. Of the commands that are split into parts, only MGET
 * qualifies. The others do not, because their parts for the same server must be joined again into
 * one command (joined_parts.h). */
static bool is_plain_read(const struct redis_flow *f)
{
	const struct request *req = f->base.parent;
	return f->info->access == OP_READ && !f->info->has_cursor && !f->info->scripts &&
	       may_share_request(f->base.pool, req) &&
	       (is_mget(f) ? f->base.body.n == 0 : multi_parent(req) == NULL);
}

static bool is_on_way_back(const struct redis_flow *f)
{
	return f->moves_no_key && f->rule == REDIS_IMPORT && f->keys->back;
}

static bool may_leave_key(const struct redis_flow *f)
{
	const uint32_t named = f->base.parent->key_count;
	const bool is_one = f->key_count == 1 && named <= 1;
	if (!f->whole || f->keys->lost || !(is_one || (is_mget(f) && f->key_count == named)))
		return false;
	if (f->rule == REDIS_HELD) return multi_parent(f->base.parent) == NULL;
	return f->rule == REDIS_IMPORT && f->transition->rules.mark != NULL;
}

static uint32_t next_read_count(const struct core_flows *flows)
{
	return (flows->read_count + 1) %
	       (flows->reads_per_import ? flows->reads_per_import : READS_PER_IMPORT);
}

bool read_run_takes_groups(const struct server_pool *pool, const struct request *req)
{
	struct core *core = req->view->core;
	if (req->info->id != RESP_MGET || req->body.n > 0 || req->is_group ||
	    !may_share_request(pool, req) || next_read_count(&core->flows) == 0)
		return false;
	const struct redis_flow *last = (const struct redis_flow *)flow_last_ahead(core, req);
	return last == NULL || last->run.is_open;
}

/* True if the read may be answered without an import. The decision is the same for all parts of an
 * MGET. */
static bool is_spared_import(struct redis_flow *f, uint32_t runs_ahead)
{
	struct core_flows *flows = &f->base.core->flows;
	for (struct flow *o = f->base.before; o != NULL && flow_is_sibling(o, &f->base);
	     o = o->before)
		if (((struct redis_flow *)o)->rule == REDIS_IMPORT)
			return ((struct redis_flow *)o)->moves_no_key;
	flows->read_count = next_read_count(flows);
	return flows->read_count != 0 && runs_ahead < RUNS_AHEAD_MAX;
}

void read_run_enter(struct redis_flow *f)
{
	const struct redis_flow *before = (const struct redis_flow *)f->base.before;
	const struct redis_flow *head = before ? (struct redis_flow *)flow_head(&f->base) : f;
	if (before != NULL) f->run.number = before->run.number;
	if (!is_plain_read(f)) return;
	const bool continues = before != NULL && before->run.is_open;
	f->moves_no_key = may_leave_key(f) &&
			  (f->rule == REDIS_HELD ||
			   is_spared_import(f, continues ? 0 : f->run.number - head->run.number));
	f->run.is_open = f->moves_no_key || (continues && f->rule == REDIS_AT_A);
	f->run.number += f->moves_no_key && !continues;
}

static bool may_join(const struct redis_flow *head, const struct redis_flow *f)
{
	const struct request *a = head->base.parent, *b = f->base.parent;
	if (f->base.is_early || a->view != b->view || head->base.pool != f->base.pool ||
	    a->via.dialect != b->via.dialect)
		return false;
	return f->moves_no_key ? !core_is_fenced(f->base.core, f->transition)
			       : redis_flow_is_ready(f) && is_plain_read(f);
}

/* True if `head` should start a run. In HOLD, a read that no other read can join is cheaper without
 * a run. If the key of `head` is known to be at the owner, `head` starts a run only if a later part
 * of the same MGET needs one. */
static bool needs_run(const struct redis_flow *head)
{
	const struct flow *f = head->base.behind;
	if (head->rule == REDIS_HELD)
		return head->moves_no_key && f != NULL &&
		       may_join(head, (const struct redis_flow *)f);
	if (head->moves_no_key) return true;
	for (; is_mget(head) && f != NULL && flow_is_sibling(&head->base, f); f = f->behind)
		if (((const struct redis_flow *)f)->moves_no_key) return is_plain_read(head);
	return false;
}

bool read_run_begin(struct redis_flow *head)
{
	if (!needs_run(head)) return false;
	struct redis_flow *f = head;
	/* A rollback does not begin for all keys at once, so some keys may be moving back while
	 * others are still moving forward. All keys of a run must move in the same direction.
	 * So each new member is compared with `reader`, the latest member that has
	 * `moves_no_key`. */
	const struct redis_flow *reader = NULL;
	head->run.trip = TRIP_BACK;
	for (uint32_t count = 1;; f = f->run.next, count++) {
		struct redis_flow *next = (struct redis_flow *)f->base.behind;
		if (f->moves_no_key) reader = f;
		const bool goes_on =
		    next != NULL && may_join(head, next) &&
		    (!reader || !next->moves_no_key || next->keys->back == reader->keys->back) &&
		    (count < RUN_READS_MAX || flow_is_sibling(&f->base, &next->base));
		f->run.leader = head;
		f->run.next = goes_on ? next : NULL;
		f->run.state = f->rule == REDIS_HELD ? MEMBER_AT_SOURCE
			       : is_on_way_back(f)   ? MEMBER_BACK
						     : MEMBER_AT_OWNER;
		f->run.owner_breaks = f->base.owner->breaks;
		f->run.source_breaks = f->moves_no_key ? f->keys->source->breaks : 0;
		f->run.is_from_source = false;
		f->run.source_hits = 0;
		for (uint32_t i = 0; i < f->key_count; i++)
			f->keys[i].is_open = f->moves_no_key && !f->keys[i].has_arrived;
		if (f != head) flow_enlist(&f->base);
		if (!goes_on) break;
	}
	go_on(head);
	return true;
}

/* --- one request ----------------------------------------------------------------------------- */

/* Selects the members that share one request: `first`, and each later member that takes part in
 * this trip and has the same server. */
struct run_call {
	struct redis_flow *first;
	bool is_for_source;
};

static struct dest *server_of(const struct redis_flow *f, bool is_source)
{
	return is_source ? f->keys->source : f->base.owner;
}

static struct redis_flow *member_from(struct run_call call, struct redis_flow *f)
{
	const struct dest *d = server_of(call.first, call.is_for_source);
	while (f != NULL && (!f->run.is_asked || server_of(f, call.is_for_source) != d))
		f = f->run.next;
	return f;
}

#define CALL_FOREACH(f, call) \
	for (struct redis_flow *f = (call).first; f != NULL; f = member_from(call, f->run.next))

static void put_command(struct scratch *out, const struct redis_flow *f)
{
	scratch_puts(out, f->base.head);
	if (f->base.body.n > 0) scratch_puts(out, f->base.body);
}

static void put_exists(struct scratch *out, const struct redis_flow *f)
{
	scratch_puts(out, SLICE("*2\r\n$6\r\nEXISTS\r\n"));
	resp_put_bulk(out, f->keys->name);
}

/* Read the next reply, which should be an integer. Returns -1 if it is an error. */
static int64_t next_count(struct slice *replies)
{
	int64_t count;
	return resp_integer(resp_next_value(replies), &count) ? count : -1;
}

/* Store `value` in f->held, as the member's provisional answer. */
static void keep(struct redis_flow *f, const struct answer *a, struct slice value)
{
	if (f->held.buf) buf_unref(f->held.buf);
	f->held = (struct answer){ .server = a->server };
	f->held.buf = buf_hold(&f->base.core->bufs, a->buf, value, &f->held.bytes);
}

/* Like keep(), for values of an MGET. Adds the array header. */
static void keep_values(struct redis_flow *f, const struct answer *a, struct slice values)
{
	struct scratch *out = &f->base.core->text;
	scratch_clear(out);
	resp_put_head(out, '*', f->base.parent->key_count);
	scratch_puts(out, values);
	keep(f, &(struct answer){ .server = a->server }, scratch_slice(out));
}

static void swap_held(struct redis_flow *f, struct answer *other)
{
	const struct answer held = f->held;
	f->held = *other;
	*other = held;
}

static bool has_failed(struct run_call call, const struct answer *a)
{
	if (a->err == ERR_NONE) return false;
	CALL_FOREACH(f, call)
	{
		if (f->held.buf) buf_unref(f->held.buf);
		f->held = (struct answer){ .kind = REPLY_ERROR,
					   .err = a->err,
					   .was_down = a->was_down,
					   .server = a->server };
		/* In a rollback, go on to the owner even if the source has failed. A key that has
		 * already moved back can be answered without the source. */
		f->run.is_from_source = f->run.state == MEMBER_BACK;
		f->run.state = f->run.is_from_source ? MEMBER_AT_OWNER : MEMBER_ANSWERED;
	}
	return true;
}

static void end_call(struct run_call call, struct request *req)
{
	struct redis_flow *leader = call.first->run.leader;
	struct core *core = leader->base.core;
	if (--leader->run.open_calls == 0) {
		const uint64_t us = core_now(core) - leader->run.trip_us;
		MEMBERS_FOREACH(f, leader) flow_add_server_time(&f->base, us);
		leader->run.trip++;
		go_on(leader);
	}
	request_drop(core, req);
}

/* --- at the owner ---------------------------------------------------------------------------- */

/* Starting at `f`, append consecutive MGET parts as one command. Returns the last of those
 * parts. */
static struct redis_flow *put_mget(struct scratch *out, struct run_call call, struct redis_flow *f)
{
	struct redis_flow *last = f, *end = f;
	uint64_t count = 0;
	for (; end != NULL && is_mget(end); end = member_from(call, end->run.next))
		count += end->base.parent->key_count;
	resp_put_head(out, '*', 1 + count);
	resp_put_bulk(out, SLICE("MGET"));
	for (; f != end; last = f, f = member_from(call, f->run.next)) {
		struct slice words = resp_elements(f->base.head);
		resp_next_value(&words);
		scratch_puts(out, words);
	}
	return last;
}

static void put_for_owner(struct scratch *out, struct run_call call)
{
	const struct redis_flow *reader = NULL;
	uint32_t count = 0;
	CALL_FOREACH(f, call)
	{
		if (f->moves_no_key) reader = f;
		count += open_count(f);
	}
	if (reader != NULL) {
		const struct redis_import im = redis_flow_import(reader, reader->keys);
		redis_import_put_records(out, &im, count);
	}
	CALL_FOREACH(f, call)
	OPEN_KEYS_FOREACH(key, f) resp_put_bulk(out, key->name);
	CALL_FOREACH(f, call)
	{
		if (f->moves_no_key && !reads_strings(f)) put_exists(out, f);
		if (is_mget(f)) f = put_mget(out, call, f);
		else put_command(out, f);
	}
}

/* Returns the member's next state after the owner's reply for one key. `found` is positive if the
 * owner has the key, 0 if it does not, and -1 if that is not known. */
static enum member_state judge_at_owner(struct redis_flow *f, const struct redis_key *key,
					enum redis_record record, int64_t found)
{
	const bool is_first = f->run.leader->run.trip == TRIP_OWNERS;
	if (record == RECORD_RELEASED || found > 0) {
		if (record != RECORD_NONE) imports_remember(f, key, record == RECORD_RELEASED);
		return is_first ? MEMBER_ANSWERED : MEMBER_REPEATS;
	}
	if (found < 0 || record != RECORD_NONE) return MEMBER_IMPORTS;
	return is_first ? MEMBER_AT_SOURCE : MEMBER_ABSENT;
}

/* Replaces judge_at_owner() in a rollback, if the owner has no record of the key. `*sources` is the
 * source's answer or error from TRIP_BACK, and f->held is the owner's answer. If the client must
 * get the source's answer, `*sources` and f->held are swapped. */
static enum member_state judge_on_way_back(struct redis_flow *f, int64_t found,
					   struct answer *sources)
{
	if (f->run.is_from_source && (found == 0 || sources->err)) {
		swap_held(f, sources);
		return MEMBER_ANSWERED;
	}
	if (found <= 0 || f->run.is_from_source || f->run.is_given) return MEMBER_IMPORTS;
	imports_remember(f, f->keys, false);
	return MEMBER_ANSWERED;
}

/* The part of an owner's replies that has not been read yet. */
struct owner_replies {
	struct slice rest;
	bool is_one_mget;	   /* `rest` is a single reply, so we need not search for its end */
	struct slice mget;	   /* the reply to the MGET that is being read, or empty */
	struct resp_cursor values; /* the values of `mget` that have not been read yet */
};

/* Store the member's reply in f->held. For a member with one key, returns the value to pass to
 * judge_at_owner() as `found`. */
static int64_t take_owners_reply(struct redis_flow *f, const struct answer *a,
				 struct owner_replies *r)
{
	if (!is_mget(f)) {
		const bool has_exists = f->moves_no_key && !reads_strings(f);
		const int64_t count = has_exists ? next_count(&r->rest) : 0;
		const struct slice value = resp_next_value(&r->rest);
		r->mget.n = 0;
		keep(f, a, value);
		return has_exists ? count : !resp_is_nil(value);
	}
	const bool is_first = r->mget.n == 0;
	if (is_first) {
		r->mget = r->is_one_mget ? r->rest : resp_next_value(&r->rest);
		if (!resp_enter(r->mget, &r->values)) r->values.left = 0;
	}
	if (r->values.left < f->base.parent->key_count) {
		keep(f, a, resp_is_error(r->mget) ? r->mget : SLICE(""));
		return 1;
	}
	if (r->values.left == f->base.parent->key_count && r->values.left > 1 && is_first) {
		keep(f, a, r->mget);
		r->values.left = 0;
		return 1;
	}
	struct slice values = r->values.bytes;
	for (uint32_t i = 0; i < f->base.parent->key_count; i++) resp_next(&r->values);
	values.n -= r->values.bytes.n;
	keep_values(f, a, values);
	return !resp_is_nil(values);
}

/* Read the next record. If the owner has failed to return its records, a miss at the owner is
 * ambiguous: the key may still be at the source, or it may have been moved and then deleted. In
 * that case, `*found` is changed from 0 (missing) to -1 (unknown). */
static enum redis_record next_record(const struct redis_flow *f, struct resp_cursor *records,
				     int64_t *found)
{
	const struct redis_import im = redis_flow_import(f, f->keys);
	if (records->left > 0) return redis_import_read_record(resp_next(records), &im);
	if (*found == 0) *found = -1;
	return RECORD_NONE;
}

/* Judge each key of a group. If every key has an answer, the group's state becomes MEMBER_ANSWERED.
 * Otherwise the state becomes the highest enum member_state among the unanswered keys. */
static void judge_group_at_owner(struct redis_flow *f, struct resp_cursor *records)
{
	struct resp_cursor values;
	if (!resp_enter(f->held.bytes, &values)) values.left = 0;
	if (f->run.state != MEMBER_IMPORTS) f->run.state = MEMBER_ANSWERED;
	for (struct redis_key *key = f->keys; key < f->keys + f->key_count; key++) {
		int64_t found = values.left == 0 || !resp_is_nil(resp_next(&values));
		if (!key->is_open) continue;
		const enum redis_record record = next_record(f, records, &found);
		const enum member_state state = judge_at_owner(f, key, record, found);
		if (state == MEMBER_ANSWERED) key->is_open = false;
		else if (f->run.state == MEMBER_ANSWERED || state > f->run.state)
			f->run.state = state;
	}
}

static void judge_key_at_owner(struct redis_flow *f, int64_t found, struct resp_cursor *records,
			       struct answer *before)
{
	const enum redis_record record = next_record(f, records, &found);
	if (is_on_way_back(f) && record == RECORD_NONE) {
		f->run.state = judge_on_way_back(f, found, before);
	} else if (f->run.state != MEMBER_IMPORTS) {
		/* Do not overwrite MEMBER_IMPORTS. Trip 3 asks the owner and the source at the same
		 * time. If the source has answered first, on_absent() may already have set that
		 * state. */
		f->run.is_from_source = false;
		f->run.state = judge_at_owner(f, f->keys, record, found);
	}
}

static void take_member(struct redis_flow *f, const struct answer *a, struct owner_replies *r,
			struct resp_cursor *records)
{
	struct answer before = f->held;
	f->held.buf = NULL;
	const int64_t found = take_owners_reply(f, a, r);
	if (is_group(f)) judge_group_at_owner(f, records);
	else if (f->moves_no_key) judge_key_at_owner(f, found, records, &before);
	else f->run.state = MEMBER_ANSWERED;
	/* A group's answer was put together in trips 1 and 2. Trip 3 only confirms that its missing
	 * keys do not exist, so keep the earlier answer. */
	if (is_group(f) && f->run.leader->run.trip == TRIP_ABSENT) swap_held(f, &before);
	if (before.buf) buf_unref(before.buf);
}

static void take_from_owner(struct run_call call, const struct answer *a)
{
	struct owner_replies r = { .rest = a->bytes, .is_one_mget = true };
	struct resp_cursor records = { 0 };
	bool needs_records = false;
	CALL_FOREACH(f, call) needs_records |= f->moves_no_key;
	CALL_FOREACH(f, call) r.is_one_mget &= is_mget(f);
	if (needs_records && !resp_enter(resp_next_value(&r.rest), &records)) records.left = 0;
	CALL_FOREACH(f, call) take_member(f, a, &r, &records);
}

static void on_owner(struct frame *frame, struct request *req, const struct answer *a)
{
	const struct run_call call = { frame->owner, false };
	if (!has_failed(call, a)) take_from_owner(call, a);
	end_call(call, req);
}

/* --- at the source --------------------------------------------------------------------------- */

/* True if the member's keys are read by the MGET that also reads the source's mark. */
static bool goes_with_mark(const struct redis_flow *f)
{
	return f->rule == REDIS_IMPORT && reads_strings(f);
}

/* Write the request for a source. The reads for which goes_with_mark() is true share one MGET. Each
 * other read is followed by EXISTS, which distinguishes a missing key from an empty result. It is
 * safe to run EXISTS after the read, because keys are never created at a source: a key that exists
 * afterwards also existed during the read. */
static void put_for_source(struct scratch *out, struct run_call call)
{
	uint64_t count = 0;
	bool needs_mark = false;
	CALL_FOREACH(f, call)
	{
		needs_mark |= f->rule == REDIS_IMPORT;
		count += goes_with_mark(f) ? open_count(f) : 0;
		if (goes_with_mark(f)) continue;
		put_command(out, f);
		put_exists(out, f);
	}
	if (!needs_mark) return;
	resp_put_head(out, '*', 2 + count);
	resp_put_bulk(out, SLICE("MGET"));
	resp_put_bulk(out, SLICE(REDIS_EPOCH_KEY));
	CALL_FOREACH(f, call)
	OPEN_KEYS_FOREACH(key, f) if (goes_with_mark(f)) resp_put_bulk(out, key->name);
}

static void judge_at_source(struct redis_flow *f, int64_t found)
{
	f->run.is_from_source = found > 0;
	if (found >= 0 && is_on_way_back(f)) {
		f->run.state = MEMBER_AT_OWNER;
	} else if (found != 0) {
		f->run.state = found > 0 ? MEMBER_ANSWERED : MEMBER_IMPORTS;
	} else if (f->rule == REDIS_IMPORT) {
		f->run.state = MEMBER_ABSENT;
	} else {
		f->rule = REDIS_AT_A;
		f->moves_no_key = false;
		f->run.state = MEMBER_REPEATS;
	}
}

/* f->held has the owner's reply for a group. Replace the values of its unanswered keys by the
 * source's `values`. */
static void fill_group(struct redis_flow *f, const struct answer *a, struct resp_cursor *values)
{
	struct scratch *out = &f->base.core->text;
	struct slice owners = resp_elements(f->held.bytes);
	scratch_clear(out);
	resp_put_head(out, '*', f->key_count);
	f->run.state = MEMBER_ANSWERED;
	for (struct redis_key *key = f->keys; key < f->keys + f->key_count; key++) {
		struct slice value = resp_next_value(&owners);
		if (key->is_open) {
			value = resp_next(values);
			key->is_open = resp_is_nil(value);
			f->run.source_hits += !key->is_open;
		}
		if (key->is_open) f->run.state = MEMBER_ABSENT;
		scratch_puts(out, value);
	}
	keep(f, &(struct answer){ .server = a->server }, scratch_slice(out));
}

static void take_from_source(struct run_call call, const struct answer *a, struct slice rest)
{
	struct resp_cursor values;
	CALL_FOREACH(f, call)
	{
		if (goes_with_mark(f)) continue;
		keep(f, a, resp_next_value(&rest));
		judge_at_source(f, next_count(&rest));
	}
	if (!resp_enter(rest, &values)) values.left = 0;
	const struct slice mark = values.left > 0 ? resp_text(resp_next(&values)) : SLICE("");
	CALL_FOREACH(f, call)
	{
		if (f->rule != REDIS_IMPORT) continue;
		/* A source that has restarted may have loaded stale values from a snapshot. So
		 * trust the source only if it has our mark, and no connection to it has broken
		 * since the run began. */
		const bool is_ours = slice_eq(mark, slice_of(f->transition->rules.mark)) &&
				     f->run.source_breaks == f->keys->source->breaks;
		if (!is_ours || (goes_with_mark(f) && values.left < open_count(f))) {
			f->run.state = MEMBER_IMPORTS;
			values.left = 0;
		} else if (is_group(f)) {
			fill_group(f, a, &values);
		} else if (goes_with_mark(f)) {
			const struct slice value = resp_next(&values);
			if (is_mget(f)) keep_values(f, a, value);
			else keep(f, a, value);
			judge_at_source(f, !resp_is_nil(value));
		}
	}
}

static void on_source(struct frame *frame, struct request *req, const struct answer *a)
{
	const struct run_call call = { frame->owner, true };
	if (!has_failed(call, a)) take_from_source(call, a, a->bytes);
	end_call(call, req);
}

/* --- at the source, in a rollback ------------------------------------------------------------ */

static void put_for_way_back(struct scratch *out, struct run_call call)
{
	const struct redis_import forward = { .mark = call.first->transition->rules.mark };
	uint32_t count = 0;
	CALL_FOREACH(f, call) count++;
	redis_import_put_records(out, &forward, count);
	CALL_FOREACH(f, call) resp_put_bulk(out, f->keys->name);
	put_for_source(out, call);
}

static void on_way_back(struct frame *frame, struct request *req, const struct answer *a)
{
	const struct run_call call = { frame->owner, true };
	if (!has_failed(call, a)) {
		struct slice rest = a->bytes;
		struct resp_cursor records;
		if (!resp_enter(resp_next_value(&rest), &records)) records.left = 0;
		CALL_FOREACH(f, call)
		f->run.is_given = records.left == 0 || !resp_is_nil(resp_next(&records));
		take_from_source(call, a, rest);
	}
	end_call(call, req);
}

/* --- keys that the source does not seem to have ---------------------------------------------- */

/* The source has returned nil for some keys. Check with EXISTS that these keys are really missing.
 * A nil is no proof, for two reasons. MGET also returns nil for a key that is not a string. And in
 * a storage pool, the source may have a kept copy of a key that the owner has lost. */
static void put_for_absent(struct scratch *out, struct run_call call)
{
	const struct redis_import im = redis_flow_import(call.first, call.first->keys);
	struct scratch name = { 0 };
	uint64_t count = 0;
	CALL_FOREACH(f, call) count += (im.keep ? 2ULL : 1ULL) * open_count(f);
	resp_put_head(out, '*', 1 + count);
	resp_put_bulk(out, SLICE("EXISTS"));
	CALL_FOREACH(f, call)
	OPEN_KEYS_FOREACH(key, f)
	{
		resp_put_bulk(out, key->name);
		if (!im.keep) continue;
		scratch_clear(&name);
		scratch_printf(&name, REDIS_KEPT_PREFIX "%s:", im.mark);
		scratch_puts(&name, key->name);
		resp_put_bulk(out, scratch_slice(&name));
	}
	if (im.keep) {
		scratch_clear(&name);
		redis_import_put_name(&name, REDIS_KEPT_PREFIX, &im);
		scratch_puts(out, SLICE("*2\r\n$8\r\nSMEMBERS\r\n"));
		resp_put_bulk(out, scratch_slice(&name));
	}
	scratch_fini(&name);
}

/* True if the source may hold a kept copy that the EXISTS of put_for_absent() has not covered. The
 * name of a kept copy includes the mark under which it was made, and that EXISTS has used only the
 * current mark. `reply` lists the marks of all kept copies on the source. */
static bool has_other_marks(const struct transition *t, struct slice reply)
{
	struct slice marks = resp_contents(reply);
	if (!t->rules.storage) return false;
	while (marks.n > 0)
		if (!slice_eq(resp_text(resp_next_value(&marks)), slice_of(t->rules.mark)))
			return true;
	return resp_is_error(reply) || reply.n == 0;
}

static void on_absent(struct frame *frame, struct request *req, const struct answer *a)
{
	const struct run_call call = { frame->owner, true };
	struct slice rest = a->bytes;
	if (a->err || next_count(&rest) != 0 || has_other_marks(call.first->transition, rest)) {
		CALL_FOREACH(f, call)
		if (f->run.state == MEMBER_ABSENT) f->run.state = MEMBER_IMPORTS;
	}
	end_call(call, req);
}

/* --- the trips ------------------------------------------------------------------------------- */

typedef void put_fn(struct scratch *out, struct run_call call);
typedef void reply_fn(struct frame *frame, struct request *req, const struct answer *a);

static void ask_servers(struct redis_flow *leader, bool is_source, put_fn *put, reply_fn *fn)
{
	struct scratch *out = &leader->base.core->text;
	MEMBERS_FOREACH(f, leader) f->run.is_sent = !f->run.is_asked;
	MEMBERS_FOREACH(first, leader)
	{
		const struct run_call call = { first, is_source };
		if (first->run.is_sent) continue;
		CALL_FOREACH(f, call) f->run.is_sent = true;
		scratch_clear(out);
		put(out, call);
		leader->run.open_calls++;
		flow_ask(&first->base, server_of(first, is_source),
			 &resp_command_at(RESP_READ_RUN)->op, scratch_slice(out),
			 (struct frame){ .reply = fn, .owner = first });
	}
}

/* Count a key as a hit if the owner had it, and as a miss if it came from the source. These metrics
 * show how warm the new server is. */
static void count_hits(const struct redis_flow *f, uint32_t hits)
{
	if (!is_group(f)) {
		const bool is_miss = f->run.is_from_source || f->brought;
		redis_flow_count(f, is_miss ? POOL_moving_misses : POOL_moving_hits);
		return;
	}
	for (uint32_t i = 0; i < hits; i++)
		redis_flow_count(f, i < f->run.source_hits ? POOL_moving_misses : POOL_moving_hits);
}

static void answer(struct redis_flow *f)
{
	struct answer a = f->held;
	struct reply_resume resume = { .ends = f->base.parent->ends };
	struct reply reply = { .kind = REPLY_ERROR };
	if (resume.ends) resume.ends->told = 0;
	if (a.err == ERR_NONE && codec_resp.parse_reply(f->info, (struct slice){ 0 }, a.bytes.p,
							a.bytes.n, &resume, &reply) != PARSE_OK)
		a = (struct answer){ .err = ERR_DESYNC, .server = a.server };
	a.kind = reply.kind;
	a.hits = reply.hits;
	OPEN_KEYS_FOREACH(key, f)
	if (f->run.state == MEMBER_ABSENT) imports_remember(f, key, false);
	if (f->rule == REDIS_IMPORT && a.kind == REPLY_HIT) count_hits(f, a.hits);
	flow_answer(&f->base, &a);
}

/* Returns the first member that cannot be answered, or NULL. If that member is a part of an MGET,
 * returns the first part of that MGET. */
static struct redis_flow *first_to_repeat(struct redis_flow *leader)
{
	struct redis_flow *first_part = leader;
	MEMBERS_FOREACH(f, leader)
	{
		if (!flow_is_sibling(&first_part->base, &f->base)) first_part = f;
		if (f->run.state >= MEMBER_REPEATS) return first_part;
	}
	return NULL;
}

static void finish(struct redis_flow *leader)
{
	struct redis_flow *const rest = first_to_repeat(leader), *next = NULL;
	MEMBERS_FOREACH(f, rest)
	{
		const bool imports = f->run.state == MEMBER_IMPORTS && !is_group(f);
		if (f->run.state == MEMBER_IMPORTS && is_group(f)) rest->base.routes_again = true;
		f->moves_no_key &= !imports;
		if (f == leader) flow_sleep(&f->base, 0);
		else flow_await_turn(&f->base);
		if (imports && f->rule == REDIS_IMPORT) flow_begin_early(&f->base);
	}
	for (struct redis_flow *f = leader; f != rest; f = next) {
		next = f->run.next;
		answer(f);
	}
}

static void go_on(struct redis_flow *leader)
{
	leader->run.trip_us = core_now(leader->base.core);
	for (; leader->run.trip != TRIP_NONE; leader->run.trip++) {
		const enum run_trip trip = leader->run.trip;
		MEMBERS_FOREACH(f, leader) f->run.is_asked = f->run.state == (uint8_t)trip;
		if (trip == TRIP_BACK) ask_servers(leader, true, put_for_way_back, on_way_back);
		else if (trip == TRIP_SOURCES) ask_servers(leader, true, put_for_source, on_source);
		else ask_servers(leader, false, put_for_owner, on_owner);
		if (trip == TRIP_ABSENT) ask_servers(leader, true, put_for_absent, on_absent);
		if (leader->run.open_calls > 0) return;
	}
	finish(leader);
}
