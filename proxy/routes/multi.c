#include "proxy/routes/multi.h"

#include <assert.h>
#include <stdlib.h>

#include "common/base/memory.h"
#include "common/proto/redis/codec_resp.h"
#include "proxy/core/trace.h"
#include "proxy/routes/late_parts.h"
#include "proxy/routes/multi_all.h"

enum { PARTS_MAX = 65535 };
/* A Cluster has a part for each slot. From so many parts on, short replies share their buffers. */
enum { MANY_PARTS = 16, SHORT_REPLY_BYTES = 256, SHARED_BUF_BYTES = 4096 - 64 };

/* What a part's reply stands in until the merge. */
struct multi_hold {
	struct multi *multi;
	struct buf *reply, *sent; /* references, or NULL */
};

/* Lives in one buf, so that splitting allocates nothing when the free lists are warm. */
struct multi {
	struct buf *memory;
	struct core *core;
	struct request *parent;
	uint32_t key_count, part_count, pending, hits;
	enum err err; /* of a part; or none */
	bool was_down;
	uint32_t late_count;	   /* parts that are not sent yet: late_parts.h */
	struct scratch *late_text; /* [part_count], empty for the others; or NULL */
	const struct route *again; /* in the first of two rounds of an all_plan: the entry */
	struct buf *shared;	   /* takes the next short reply; the holds own it; or NULL */
	struct merge_part *parts;
	struct multi_hold *holds;
	uint32_t *ends; /* of each key's value in its part's reply, grouped by part */
	uint16_t *part_of;
};

/* --- who gets which key -------------------------------------------------------------------- */

struct multi_slot {
	const struct route *leaf;
	uint32_t stamp;
	uint16_t part;
};

/* Working memory for splitting: core.multi.scratch. A part may go to a route that splits it again,
 * which then uses the next one. */
struct multi_scratch {
	struct multi_scratch *next;
	struct multi_slot *slots; /* leaf -> part, of the request with this stamp */
	uint32_t slot_count;	  /* a power of two */
	uint32_t stamp;
	const struct route **located; /* of each key */
	uint32_t *index;	      /* keys, grouped by part */
	uint16_t *part_of;	      /* of each key           */
	uint32_t key_cap;
	const struct route **leaves; /* of each part    */
	uint32_t *starts;	     /* its first place in index */
	uint32_t part_cap;
};

static void *grown(void *p, size_t bytes)
{
	p = xrealloc(p, bytes);
	return p;
}

static void multi_reserve_keys(struct multi_scratch *s, uint32_t n)
{
	if (n <= s->key_cap) return;
	s->key_cap = n < 128 ? 128 : n;
	s->located = grown(s->located, s->key_cap * sizeof(*s->located));
	s->index = grown(s->index, s->key_cap * sizeof(*s->index));
	s->part_of = grown(s->part_of, s->key_cap * sizeof(*s->part_of));
}

static inline uint32_t multi_first_slot(const struct route *leaf, uint32_t slot_count)
{
	return (uint32_t)((uintptr_t)leaf >> 4) & (slot_count - 1);
}

/* Room for one part more than there are, in a table at most half full. */
static void multi_reserve_parts(struct multi_scratch *s, uint32_t n)
{
	if (n < s->part_cap) return;
	s->part_cap = s->part_cap ? s->part_cap * 2 : 32;
	s->leaves = grown(s->leaves, s->part_cap * sizeof(*s->leaves));
	s->starts = grown(s->starts, (s->part_cap + 1) * sizeof(*s->starts));
	uint32_t old_count = s->slot_count;
	struct multi_slot *old = s->slots;
	s->slot_count = s->part_cap * 2;
	s->slots = xcalloc(s->slot_count, sizeof(*s->slots));
	for (uint32_t i = 0; i < old_count; i++) {
		if (old[i].stamp != s->stamp) continue;
		uint32_t at = multi_first_slot(old[i].leaf, s->slot_count);
		while (s->slots[at].leaf) at = (at + 1) & (s->slot_count - 1);
		s->slots[at] = old[i];
	}
	free(old);
}

/* `alone`: later keys of the leaf get parts of their own, too. */
static __attribute__((noinline)) uint16_t
multi_new_part(struct multi_scratch *s, const struct route *leaf, bool alone, uint32_t *count)
{
	multi_reserve_parts(s, *count + 1);
	uint32_t part = (*count)++;
	s->leaves[part] = leaf;
	s->starts[part + 1] = 0;
	if (alone) return (uint16_t)part;
	uint32_t at = multi_first_slot(leaf, s->slot_count);
	while (s->slots[at].stamp == s->stamp) at = (at + 1) & (s->slot_count - 1);
	s->slots[at] = (struct multi_slot){ leaf, s->stamp, (uint16_t)part };
	return (uint16_t)part;
}

/* The part for a key of `leaf`, a new one if there is none yet. */
static inline uint16_t multi_part(struct multi_scratch *s, const struct route *leaf,
				  enum op_route route, uint32_t *count)
{
	const struct multi_slot *slots = s->slots;
	const uint32_t stamp = s->stamp, slot_count = s->slot_count;
	uint32_t at = multi_first_slot(leaf, slot_count);
	for (; slots[at].stamp == stamp; at = (at + 1) & (slot_count - 1))
		if (slots[at].leaf == leaf) return slots[at].part;
	return multi_new_part(s, leaf, leaf->per_key && route == OP_SPLIT, count);
}

static void multi_locate(const struct snapshot_view *view, struct multi_scratch *s,
			 const struct route *root, const struct command *cmd)
{
	if (root->type->locate_keys) {
		root->type->locate_keys(root, cmd, view, s->located);
		return;
	}
	for (uint32_t i = 0; i < cmd->key_count; i++)
		s->located[i] = route_locate(root, command_key(cmd, i), &view->core->rng);
}

/* Give each key its part, and count those of part p in starts[p + 1]; returns how many parts there
 * are. */
static uint32_t multi_assign(const struct snapshot_view *view, struct multi_scratch *s,
			     const struct route *root, const struct command *cmd)
{
	uint32_t parts = 0;
	multi_reserve_keys(s, cmd->key_count);
	multi_reserve_parts(s, 0);
	if (++s->stamp == 0) {
		memset(s->slots, 0, s->slot_count * sizeof(*s->slots));
		s->stamp = 1;
	}
	multi_locate(view, s, root, cmd);
	const struct route *const *located = s->located;
	uint16_t *part_of = s->part_of;
	for (uint32_t i = 0, keys = cmd->key_count; i < keys; i++) {
		uint16_t part = multi_part(s, located[i], cmd->info->route, &parts);
		part_of[i] = part;
		s->starts[part + 1]++;
	}
	return parts;
}

/* index[starts[p] .. starts[p + 1]) are the keys of part p, in the client's order. */
static void multi_group(struct multi_scratch *s, uint32_t keys, uint32_t parts)
{
	uint32_t *starts = s->starts, *index = s->index;
	const uint16_t *part_of = s->part_of;
	starts[0] = 0;
	for (uint32_t p = 0; p < parts; p++) starts[p + 1] += starts[p];
	for (uint32_t i = 0; i < keys; i++) index[starts[part_of[i]]++] = i;
	/* Filling moved each start to its end, which is the next one's start. */
	memmove(starts + 1, starts, parts * sizeof(*starts));
	starts[0] = 0;
}

/* --- the way back -------------------------------------------------------------------------- */

struct multi_sink {
	struct merge_sink base;
	struct multi *multi;
	struct outq out;
	char *begin; /* what the codec wrote behind `out` */
	size_t chunk;
	int last;	      /* the part whose reply was not held ... */
	struct buf *last_buf; /* ... and lies here                     */
};

/* Count in what the codec has written by itself. */
static void multi_settle(struct multi_sink *s)
{
	outq_add(&s->out, (size_t)(s->base.at - s->begin));
	s->begin = s->base.at;
}

static void multi_emit(struct merge_sink *base, int part, struct slice bytes)
{
	struct multi_sink *s = (struct multi_sink *)base;
	struct buf *in = part < 0 ? NULL : s->multi->holds[part].reply;
	if (!in && part == s->last) in = s->last_buf;
	multi_settle(s);
	outq_put(&s->multi->core->bufs, &s->out, in, bytes, s->chunk);
	s->begin = base->at = outq_room(&s->out, &base->room);
}

static void multi_free(struct multi *m)
{
	for (uint32_t i = 0; i < m->part_count; i++) {
		if (m->holds[i].reply) buf_unref(m->holds[i].reply);
		if (m->holds[i].sent) buf_unref(m->holds[i].sent);
	}
	buf_unref(m->memory);
}

/* Has this part changed nothing, for certain? Other errors leave that open. */
static bool part_has_not_run(const struct merge_part *part)
{
	return answer_says_try_again(part->err, part->reply);
}

/* With replicas, and for one command while keys move, -TRYAGAIN promises that no part of the
 * request has run. If one may have, the parts that were refused say so instead. */
static __attribute__((noinline)) void multi_tell_partial_run(struct multi *m)
{
	const struct request *parent = m->parent;
	bool is_promised = pool_tells_outcome(parent->pool), may_have_run = false;
	is_promised |= parent->pool->in_transition && parent->info->route == OP_SPLIT &&
		       parent->pool->codec->protocol == PROTOCOL_REDIS &&
		       parent->info->id != RESP_TRANSACTION_PARTS;
	for (uint32_t i = 0; i < m->part_count; i++) {
		const enum err e = m->parts[i].err;
		is_promised |= err_is_not_run(e) || err_is_unconfirmed(e); /* behind a route */
		may_have_run |= !part_has_not_run(&m->parts[i]);
	}
	if (!is_promised || !may_have_run || parent->info->id == RESP_WATCH) return;
	if (parent->pool->slots && parent->info->id == RESP_DBSIZE) return;
	for (uint32_t i = 0; i < m->part_count; i++) {
		if (part_has_not_run(&m->parts[i])) m->parts[i].err = ERR_UNCONFIRMED_PART;
		if (err_is_unconfirmed(m->parts[i].err)) m->err = m->parts[i].err;
	}
}

/* `server`: whose part was the last. */
static void multi_finish(struct multi *m, uint32_t last, struct buf *last_buf, const char *server)
{
	struct request *parent = m->parent;
	struct core *core = m->core;
	if (!(parent->flags & REQ_AWAITED)) {
		multi_free(m);
		request_unqueue(core, parent);
		return;
	}
	const struct server_pool *pool = parent->pool;
	if (m->key_count == 0 && all_ignore_failures(parent, m->parts, m->part_count))
		m->err = ERR_NONE;
	if ((m->err || pool->has_replicas || pool->in_transition) &&
	    parent->info->access != OP_READ)
		multi_tell_partial_run(m);
	struct multi_sink sink = { .base = { .emit = multi_emit, .short_max = BUF_REF_MIN - 1 },
				   .multi = m,
				   .last = (int)last,
				   .last_buf = last_buf };
	for (uint32_t i = 0; i < m->part_count; i++) sink.chunk += m->parts[i].reply.n;
	sink.chunk += 64;
	if (sink.chunk > BUF_READ) sink.chunk = BUF_READ;
	struct answer a = { .hits = m->hits,
			    .chain = &sink.out,
			    .server = server,
			    .part_err = m->err,
			    .was_down = m->was_down };
	a.kind = pool->codec->merge(parent->info, m->part_of, m->key_count, m->parts, m->part_count,
				    pool->on_failure, &sink.base);
	multi_settle(&sink);
	multi_free(m);
	parent->multi = NULL;
	if (request_release(core, parent)) request_reply(parent, &a);
	outq_clear(&core->bufs, &sink.out);
}

/* The name is good only during the call: a newer snapshot may take over the destination, and the
 * one that the name lies in go, before the last part is there. */
static void multi_keep_name(struct multi *m, uint32_t i, const char *server)
{
	struct slice kept;
	m->holds[i].reply =
	    buf_hold(&m->core->bufs, NULL, (struct slice){ server, strlen(server) + 1 }, &kept);
	m->parts[i].server = kept.p;
}

/* Keep the reply of a part until the merge. Returns a reference to what it lies in. */
static struct buf *multi_keep_reply(struct multi *m, const struct answer *a, struct slice *kept_out)
{
	const size_t n = a->bytes.n;
	if (m->part_count < MANY_PARTS || n > SHORT_REPLY_BYTES)
		return buf_hold(&m->core->bufs, a->buf, a->bytes, kept_out);
	const bool has_room = m->shared && m->shared->cap - m->shared->len >= n;
	struct buf *b = has_room ? buf_ref(m->shared) : buf_get(&m->core->bufs, SHARED_BUF_BYTES);
	*kept_out = (struct slice){ memcpy(b->data + b->len, a->bytes.p, n), n };
	b->len += (uint32_t)n;
	m->shared = b;
	return b;
}

static void multi_send_late(struct multi *m);
static void multi_send_second_round(struct multi *m);

static void multi_on_answer(struct frame *f, struct request *req, const struct answer *a)
{
	struct multi_hold *hold = f->owner;
	struct multi *m = hold->multi;
	uint32_t i = (uint32_t)(hold - m->holds);
	struct merge_part *part = &m->parts[i];
	struct core *core = m->core;
	part->err = a->err;
	part->server = a->err ? a->server : NULL;
	part->reply = a->bytes;
	part->sent = req->sent;
	m->hits += a->hits;
	if (req->sent_buf) hold->sent = buf_ref(req->sent_buf);
	bool last = --m->pending == 0;
	if (a->chain) hold->reply = outq_join(&core->bufs, a->chain, &part->reply);
	else if (!last && !a->err) hold->reply = multi_keep_reply(m, a, &part->reply);
	if (!last && part->server) multi_keep_name(m, i, part->server);
	const enum err e = a->err ? a->err : a->part_err;
	if (e && !err_is_final(m->err)) {
		m->err = e;
		m->was_down = a->was_down;
	}
	struct buf *buf = a->buf;
	request_take_waits(m->parent, req, core_now(core));
	request_drop(core, req);
	if (last && m->again && !m->err && !all_find_noscript(m->parts, m->part_count))
		multi_send_second_round(m);
	else if (last) multi_finish(m, i, buf, a->server);
	else if (m->pending == m->late_count) multi_send_late(m);
}

/* --- the way down -------------------------------------------------------------------------- */

static struct multi *multi_new(struct core *core, struct request *parent, uint32_t keys,
			       uint32_t parts)
{
	size_t size = sizeof(struct multi) +
		      parts * (sizeof(struct merge_part) + sizeof(struct multi_hold)) +
		      keys * (sizeof(uint32_t) + sizeof(uint16_t));
	struct buf *memory = buf_get(&core->bufs, size);
	memset(memory->data, 0, size);
	struct multi *m = (struct multi *)memory->data;
	m->memory = memory;
	m->core = core;
	m->parent = parent;
	m->key_count = keys;
	m->part_count = m->pending = parts;
	m->parts = (struct merge_part *)(m + 1);
	m->holds = (struct multi_hold *)(m->parts + parts);
	m->ends = (uint32_t *)(m->holds + parts);
	m->part_of = (uint16_t *)(m->ends + keys);
	parent->multi = m;
	request_keep_key(parent);
	request_hold(parent);
	metric_add(&parent->pool->stats->slots[core->index].m[POOL_fragments], parts);
	return m;
}

static struct request *multi_child(struct multi *m, uint32_t part)
{
	struct request *parent = m->parent;
	const struct frame bottom = { .reply = multi_on_answer, .owner = &m->holds[part] };
	struct request *child = request_new_child(parent, parent->info, bottom);
	m->holds[part].multi = m;
	child->start_us = parent->start_us;
	child->unheard_bytes = parent->unheard_bytes;
	request_trace(child, "multi_send", "part %u of %p", part, (const void *)parent);
	return child;
}

/* The late parts go by the newest snapshot. In an older one they would keep a ring change waiting,
 * for which they may have to wait themselves. */
static __attribute__((noinline)) void multi_send_late(struct multi *m)
{
	struct core *core = m->core;
	struct request *parent = m->parent;
	struct snapshot_view *old = parent->view;
	const struct route *root = view_pool_root(core->view, parent->pool->spec->name);
	enum err err = m->err == ERR_SHUTDOWN ? ERR_SHUTDOWN : ERR_NONE;
	if (!root || root->pool->codec != parent->pool->codec) err = ERR_NO_POOL;
	if (!err) request_enter_view(parent, root->pool, core->view);
	for (uint32_t p = 0; p < m->part_count; p++) {
		if (m->late_text[p].n == 0) continue;
		struct request *child = multi_child(m, p);
		struct parser parser;
		struct command cmd;
		child->head = scratch_slice(&m->late_text[p]);
		child->key_count = m->parts[p].ends.count;
		child->ends = &m->parts[p].ends;
		const bool is_allowed = multi_read_again(child, child->head, &parser, &cmd);
		child->key = cmd.key;
		if (!err && is_allowed) multi_send(core, root, child, &cmd);
		else request_fail_later(core, child, err ? err : ERR_INVALID, NULL);
		parser_fini(&parser);
		scratch_fini(&m->late_text[p]);
	}
	free(m->late_text);
	m->late_text = NULL;
	m->late_count = 0;
	if (!err) view_unref(old);
}

/* Keep the late parts of a client's transaction back, and the client's next request with them. */
static __attribute__((noinline)) void multi_keep_late(struct multi *m, struct multi_scratch *s,
						      const struct command *cmd)
{
	bool *late = xcalloc(m->part_count, sizeof(*late));
	m->late_count = late_parts_find(m->parent, cmd, s->part_of, s->leaves, m->part_count, late);
	if (m->late_count > 0) {
		m->late_text = xcalloc(m->part_count, sizeof(*m->late_text));
		m->core->routes.hold_client(m->parent);
	}
	for (uint32_t p = 0; m->late_count > 0 && p < m->part_count; p++)
		if (late[p])
			m->parent->pool->codec->encode_part(cmd, s->index + s->starts[p],
							    s->starts[p + 1] - s->starts[p],
							    &m->late_text[p]);
	free(late);
}

static void multi_split(struct core *core, struct multi_scratch *s, struct request *req,
			const struct command *cmd, uint32_t parts)
{
	multi_group(s, cmd->key_count, parts);
	struct multi *m = multi_new(core, req, cmd->key_count, parts);
	memcpy(m->part_of, s->part_of, cmd->key_count * sizeof(*m->part_of));
	if (req->cmd && req->info == &resp_command_at(RESP_TRANSACTION_PARTS)->op)
		multi_keep_late(m, s, cmd);
	for (uint32_t p = 0; p < parts; p++) {
		const uint32_t *index = s->index + s->starts[p];
		uint32_t count = s->starts[p + 1] - s->starts[p];
		m->parts[p].ends =
		    (struct value_ends){ .at = m->ends + s->starts[p], .count = count };
		if (m->late_text && m->late_text[p].n > 0) continue;
		struct request *child = multi_child(m, p);
		scratch_clear(&core->text);
		req->pool->codec->encode_part(cmd, index, count, &core->text);
		child->head = scratch_slice(&core->text);
		child->key = command_key(cmd, index[0]);
		child->key_count = count;
		child->ends = &m->parts[p].ends;
		route_send(s->leaves[p], child);
	}
}

/* A part that is another command than the client's. */
static void multi_send_beside(struct multi *m, uint32_t part, const struct route *leaf,
			      const struct op_info *info, const struct scratch *head)
{
	struct request *child = multi_child(m, part);
	child->info = info;
	child->head = scratch_slice(head);
	route_send(leaf, child);
}

static void multi_send_question(struct core *core, const struct all_plan *plan, struct request *req)
{
	struct multi *m = multi_new(core, req, 0, plan->leaf_count);
	struct scratch head = { 0 };
	const struct op_info *info = all_put_question(req->head, &head);
	request_keep_bytes(core, req);
	for (uint32_t p = 0; p < plan->leaf_count; p++)
		multi_send_beside(m, p, plan->leaves[p], info, &head);
	scratch_fini(&head);
}

static void multi_send_planned(struct core *core, const struct all_plan *plan, struct request *req)
{
	uint32_t count = plan->leaf_count + (plan->ejected != NULL);
	for (uint32_t p = 0; p < plan->leaf_count; p++)
		count += all_drops_gutter_values(plan->leaves[p]->pool, req->info);
	struct multi *m = multi_new(core, req, 0, count);
	struct scratch head = { 0 };
	for (uint32_t p = 0; p < plan->leaf_count; p++) {
		const struct route *leaf = plan->leaves[p];
		scratch_clear(&head);
		if (all_drops_gutter_values(leaf->pool, req->info))
			multi_send_beside(m, --count, leaf,
					  all_put_drop_gutter_values(leaf->pool, &head), &head);
		struct request *child = multi_child(m, p);
		scratch_clear(&head);
		if (!all_put_beside_hints(core, leaf->pool, req->info, &head) &&
		    !all_put_known_scripts(core, leaf->pool, req, &head))
			all_put_command(leaf->pool, req->info, req->head, &head);
		child->head = scratch_slice(&head);
		child->body = req->body;
		if (req->info->slow) {
			child->via.kind = LANE_SLOW;
			child->deadline_us = core_now(core) + SLOW_REQUEST_MS * 1000ull;
		}
		route_send(leaf, child);
	}
	if (plan->ejected)
		request_fail_later(core, multi_child(m, plan->leaf_count), ERR_TKO, plan->ejected);
	scratch_fini(&head);
}

static __attribute__((noinline)) void multi_send_all(struct core *core, const struct route *root,
						     struct request *req)
{
	struct all_plan plan;
	all_plan_init(&plan, root, req->view, req->info, req->head);
	if (plan.leaf_count > PARTS_MAX) plan.err = ERR_NO_SERVER;
	if (!all_plan_refuses(&plan, req)) {
		if (plan.asks_first) multi_send_question(core, &plan, req);
		else multi_send_planned(core, &plan, req);
		if (plan.is_sent_twice || plan.asks_first) {
			req->multi->again = root;
			core->routes.hold_client(req);
		}
	}
	all_plan_fini(&plan);
}

/* The request has kept its snapshot, so the servers are the same as in the first round. */
static __attribute__((cold, noinline)) void multi_send_second_round(struct multi *m)
{
	struct request *req = m->parent;
	struct core *core = m->core;
	struct all_plan plan;
	req->head = resp_is_broadcast(req->info) ? req->sent : SLICE("flush_all\r\n");
	req->key = req->body = (struct slice){ 0 };
	all_plan_init(&plan, m->again, req->view, req->info, req->head);
	multi_free(m);
	multi_send_planned(core, &plan, req);
	all_plan_fini(&plan);
}

/* Not inline: a request with one key would pay for the registers that this needs. */
static __attribute__((noinline)) void multi_send_keys(struct core *core, const struct route *root,
						      struct request *req,
						      const struct command *cmd)
{
	struct multi_scratch *s = core->multi.scratch;
	if (!s) s = xcalloc(1, sizeof(*s));
	core->multi.scratch = s->next;
	core->multi.splits++;
	uint32_t parts = multi_assign(req->view, s, root, cmd);
	if (parts == 1) route_send(s->leaves[0], req);
	else if (cmd->info->route == OP_SAME) request_fail_later(core, req, ERR_CROSS_SLOT, NULL);
	else if (parts > PARTS_MAX) request_fail_later(core, req, ERR_QUEUE_FULL, NULL);
	else multi_split(core, s, req, cmd, parts);
	core->multi.splits--;
	s->next = core->multi.scratch;
	core->multi.scratch = s;
}

void multi_send(struct core *core, const struct route *root, struct request *req,
		const struct command *cmd)
{
	if (root->type->send_keys && root->type->send_keys(root, req, cmd)) return;
	if (cmd->info->route == OP_ALL) multi_send_all(core, root, req);
	else if (cmd->key_count > 1) multi_send_keys(core, root, req, cmd);
	else route_send(root, req);
}

struct request *multi_parent(const struct request *part)
{
	const struct multi_hold *hold = part->bottom.owner;
	return part->bottom.reply == multi_on_answer ? hold->multi->parent : NULL;
}

bool multi_read_again(const struct request *req, struct slice head, struct parser *p,
		      struct command *cmd_out)
{
	const struct codec_limits *limits = &req->pool->limits; /* as when it came */
	struct parse_resume resume = { 0 };
	size_t skip = 0;
	/* The worker's parser may hold the command of which this request is a part. */
	*p = (struct parser){ .learnt = req->view->core->parser.learnt };
	*cmd_out = (struct command){ 0 };
	const bool is_transaction = req->info == &resp_command_at(RESP_TRANSACTION)->op ||
				    req->info == &resp_command_at(RESP_TRANSACTION_PARTS)->op;
	const bool good = is_transaction
			      ? resp_read_transaction(p, limits, head, req->info->id, cmd_out)
			      : req->pool->codec->parse_request(p, limits, head.p, head.n, &resume,
								cmd_out, &skip) == PARSE_OK;
	return good && cmd_out->info == req->info;
}

void multi_send_again(struct core *core, const struct route *root, struct request *req)
{
	struct parser p;
	struct command cmd;
	/* The head may lie in core.text, which is written again when the request is split. */
	struct scratch head = { 0 };
	scratch_puts(&head, req->head);
	req->head = scratch_slice(&head);
	if (multi_read_again(req, req->head, &p, &cmd)) multi_send(core, root, req, &cmd);
	else request_fail_later(core, req, ERR_INVALID, NULL);
	parser_fini(&p);
	scratch_fini(&head);
}

void multi_fini(struct core *core)
{
	for (struct multi_scratch *s; (s = core->multi.scratch);) {
		core->multi.scratch = s->next;
		free(s->slots);
		free(s->located);
		free(s->index);
		free(s->part_of);
		free(s->leaves);
		free(s->starts);
		free(s);
	}
}
