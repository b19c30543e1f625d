#include "proxy/worker/client.h"

#include <assert.h>
#include <errno.h>

#include "common/base/list.h"
#include "common/base/log.h"
#include "common/net/net.h"
#include "common/proto/memcached/codec_mc_binary.h"
#include "common/proto/redis/resp_prefix.h"
#include "proxy/core/departures.h"
#include "proxy/core/inbuf.h"
#include "proxy/core/sample.h"
#include "proxy/core/trace.h"
#include "proxy/memcached/binary.h"
#include "proxy/memcached/long_read.h"
#include "proxy/memcached/meta.h"
#include "proxy/memcached/server_sums.h"
#include "proxy/redis/all_servers.h"
#include "proxy/redis/blocking/blocking.h"
#include "proxy/redis/built_names.h"
#include "proxy/redis/catalogs.h"
#include "proxy/redis/hello.h"
#include "proxy/redis/key_cursor.h"
#include "proxy/redis/server_database.h"
#include "proxy/redis/slots_wait.h"
#include "proxy/redis/tracking/tracked_commands.h"
#include "proxy/redis/tracking/tracking.h"
#include "proxy/redis/transaction/key_tags.h"
#include "proxy/redis/learning.h"
#include "proxy/redis/clients/database_fence.h"
#include "proxy/redis/clients/monitor.h"
#include "proxy/redis/transaction/own_lanes.h"
#include "proxy/redis/clients/pause.h"
#include "proxy/redis/clients/select.h"
#include "proxy/redis/prefix.h"
#include "proxy/redis/pubsub/pubsub.h"
#include "proxy/redis/transaction/queued.h"
#include "proxy/redis/transaction/rename.h"
#include "proxy/redis/transaction/watch.h"
#include "proxy/redis/transaction/watch_fetch.h"
#include "proxy/routes/moving/flow.h"
#include "proxy/routes/multi.h"
#include "proxy/session/guesses.h"
#include "proxy/session/holds.h"
#include "proxy/session/pace.h"
#include "proxy/session/replies.h"
#include "proxy/worker/dispatch.h"
#include "proxy/worker/login.h"
#include "proxy/worker/memory.h"
#include "proxy/worker/side_route.h"
#include "proxy/worker/timeouts.h"
#include "proxy/worker/store_pipe.h"

enum {
	WINDOW = 1024 * 1024, /* bytes that servers may owe one client: others wait behind them */
	CLIENT_IOV = 64,
	CORK_BYTES = 16384, /* a batch of replies that is worth sending by itself */
	CORK_US = 1000,
	READS_PER_TURN = 4,	     /* of one client, before it is the turn of the others */
	LARGE_PER_TURN = 256 * 1024, /* bytes of large requests, from all clients */
	SENT_PER_TURN = 512 * 1024,  /* bytes of replies, to one client           */
	BEHIND_WAIT = 1024 * 1024,   /* bytes that may follow a BLPOP, whatever the settings are */
	UNREAD = 1024 * 1024, /* who does not read so many bytes of replies needs no more of them */
};

/* --- requests ------------------------------------------------------------------------------ */

static inline __attribute__((always_inline)) void request_send_multi(struct client_conn *c,
								     const struct route *entry,
								     const struct command *cmd,
								     struct buf *in)
{
	struct request *req = client_request(c, entry, cmd, in);
	if (cmd->info->scripts) {
		built_names_count(c, cmd);
		request_keep_script(req);
		side_route_mark_check(c, req);
	}
	multi_send(&c->worker->core, entry, req, cmd);
}

/* One good request, found in `in`. */
static void request_start(struct client_conn *c, const struct route *entry,
			  const struct command *cmd, struct buf *in)
{
	const struct op_info *info = cmd->info;
	client_count_request(c, entry->pool, info);
	client_use_turn(c, cmd);
	c->session.last_command = (uint16_t)(info->id + 1);
	if (!c->session.unlimited && !client_may(c, entry, cmd)) return;
	if (monitors_exist(c->worker)) monitors_show(c, entry, cmd);
	if (cmd->key_count > 1 && client_refuses_keys_apart(c, entry, cmd)) return;
	/* One test for all, as nearly always none is true. */
	if ((c->session.any_state | c->session.prefix_bytes) &&
	    client_answer_in_state(c, entry, cmd))
		return;
	switch ((enum op_route)info->route) {
	case OP_LOCAL: client_answer_local(c, entry, cmd); break;
	case OP_REFUSED:
		if (side_route_take_level(c, cmd) || side_route_take_question(c, cmd)) break;
		client_count(c, POOL_client_protocol_err, 1);
		client_say(c, info, cmd->error);
		break;
	case OP_KEY:
		if (info->has_cursor) key_cursor_send(c, entry, cmd);
		else route_send(entry, client_request(c, entry, cmd, in));
		break;
	case OP_ALL:
		if (!client_all_answer(c, entry, cmd)) request_send_multi(c, entry, cmd, in);
		break;
	case OP_SAME:
	case OP_SPLIT:
		if (info->route == OP_SAME && client_rename(c, entry, cmd)) break;
		if (cmd->head.n > LONG_READ_BYTES && client_begin_long_read(c, entry, cmd)) break;
		request_send_multi(c, entry, cmd, in);
		break;
	}
	if (cmd->flags & CMD_CLOSE) client_stop_reading(c);
}

static inline bool client_is_full(const struct client_conn *c, const struct proxy_spec *limits)
{
	uint64_t coming = (uint64_t)c->in_flight << c->reply_bits;
	return c->in_flight >= limits->pipeline_max || coming >= WINDOW ||
	       c->out.bytes + c->held + coming > limits->client_output_max_bytes;
}

/* After a change of the ring, or behind a BLPOP, new requests could overtake older
 * ones of the same client. */
static inline bool client_may_overtake(struct client_conn *c)
{
	return (c->holds && client_is_held(c)) ||
	       (c->worker->core.flows.older_count > 0 && flow_is_of_older(&c->worker->core, c->id));
}

static bool client_leaves_much_unread(const struct client_conn *c)
{
	return (c->flags & CLIENT_BLOCKED) && c->out.bytes >= UNREAD;
}

static bool client_must_wait(struct client_conn *c)
{
	return client_leaves_much_unread(c) || client_is_full(c, worker_limits(c->worker)) ||
	       client_lacks_memory(c) || client_may_overtake(c);
}

static void client_pause_for_memory(struct client_conn *c)
{
	client_pause(c);
	shortage_watch(c->worker);
}

/* Where this client's requests go, and which codec and limits apply. */
struct client_way {
	const struct route *entry; /* NULL: nowhere */
	const struct codec *codec;
	const struct codec_limits *limits;
};

static struct client_way client_way(const struct client_conn *c)
{
	const struct worker *w = c->worker;
	struct client_way way = { .entry = worker_entry(w, c->listener),
				  .codec = w->codecs[c->listener],
				  .limits = &w->limits[c->listener] };
	if (c->session.side_route)
		way.entry = w->core.view->snapshot->side_entries[c->session.side_route];
	if (c->session.apart && way.codec) way.codec = &codec_mc_binary;
	return way;
}

/* The listener has never had a pool, so that nothing says which protocol its clients speak. Redis
 * clients begin each request with '*'. `limits`: memory for way->limits. */
static void client_guess_codec(const struct client_conn *c, struct client_way *way,
			       struct codec_limits *limits, char first)
{
	uint32_t max = worker_limits(c->worker)->request_max_bytes;
	way->codec = codec_of(first == '*' ? PROTOCOL_REDIS : PROTOCOL_MEMCACHED);
	*limits = (struct codec_limits){ .value_max_bytes = max,
					 .request_max_bytes = max,
					 .args_max = UINT32_MAX,
					 .allow_flush = true,
					 .meta_commands = true };
	way->limits = limits;
}

static bool client_reaches_cluster(const struct client_conn *c)
{
	const struct route *entry = worker_entry(c->worker, c->listener);
	if (!entry || !c->worker->core.view->has_cluster) return false;
	return entry->pool->slots || entry->pool->failover || entry != entry->pool->root;
}

/* Each dialect and each database of a server has its own connections, so later requests could
 * overtake. */
static bool changes_lane(const struct client_conn *c, const struct command *cmd)
{
	if (cmd->info->id == RESP_SELECT) return client_has_databases(c);
	if (cmd->info->id == RESP_RESET)
		return c->session.resp == 3 || c->session.server_database != 0;
	return cmd->info->id == RESP_HELLO && cmd->argc > 1 &&
	       slice_eq(cmd->argv[1], c->session.resp == 3 ? SLICE("2") : SLICE("3"));
}

/* In a split pool, PUBLISH goes to the old pool. It must not overtake the write that it announces.
 * If the client's last request is a PUBLISH, that one has waited already. */
static bool publishes_ahead(const struct client_conn *c, const struct command *cmd)
{
	return cmd->info->local == LOCAL_PUBLISH && client_is_in_split_pool(c) &&
	       c->last->info->local != LOCAL_PUBLISH;
}

/* For a Redis command that the proxy carries out itself, or sends to all servers. */
static __attribute__((noinline)) bool client_local_must_wait(struct client_conn *c,
							     const struct command *cmd)
{
	/* Without WATCH, a transaction takes the way of its keys. */
	const unsigned flags =
	    cmd->info->id == RESP_EXEC && !c->guard ? 0 : resp_command_of(cmd->info)->flags;
	if ((flags & RESP_AFTER_FLOWS) && c->in_flight > 0 &&
	    flow_holds_client(&c->worker->core, c->id))
		return true;
	if (c->in_flight > 0 && (changes_lane(c, cmd) || publishes_ahead(c, cmd))) return true;
	/* It would overtake a write that the gutter or a route sends later. */
	if (c->in_flight > 0 && resp_is_broadcast(cmd->info)) return true;
	if ((flags & RESP_AFTER_SLOTS) && client_reaches_cluster(c)) {
		if (c->in_flight > 0) return true;
		if (client_awaits_slots(c, cmd)) return true;
		/* It may be sent again after a failover, so later commands must not pass it either.
		 */
		c->holds |= HOLD_STEPS;
	}
	if (cmd->info->id == RESP_HELLO) return client_hello_must_wait(c, cmd);
	if (catalog_must_wait(c, cmd)) return true;
	if (cmd->info->id == RESP_CLIENT_TRACKING) return tracking_must_wait(c, cmd);
	if (cmd->info->id == RESP_EXEC) return c->guard && watch_fetch_must_wait(c, cmd);
	if (cmd->info->id != RESP_WATCH && cmd->info->local != LOCAL_REPLICAS) return false;
	/* These go by another connection, and would overtake what their client has asked for
	 * before. Each answer has the client looked at again. */
	if (c->in_flight > 0) return true;
	if (cmd->info->id == RESP_WATCH && client_awaits_slots(c, cmd)) return true;
	if (!c->guard && !c->session.in_transaction && own_lanes_must_wait(c)) return true;
	return cmd->info->id == RESP_WATCH && watch_fetch_must_wait(c, cmd);
}

/* For a client with a hold, a fence or tracking. `later` begins with the command. */
static __attribute__((cold, noinline)) bool client_command_must_wait(struct client_conn *c,
								     const struct route *entry,
								     const struct command *cmd,
								     struct later_input later)
{
	later.bytes =
	    (struct slice){ later.bytes.p + cmd->consumed, later.bytes.n - cmd->consumed };
	if ((c->holds & HOLD_WRITES) && client_pause_stops(cmd)) return true;
	if (c->meets_fence && database_fence_must_wait(c, cmd, later.bytes.n == 0 && !c->ahead))
		return true;
	return c->tracking && tracked_command_must_wait(c, entry, cmd, later);
}

/* One request at the start of data[0..n). Returns its length; 0: there is none, or no more of them
 * are wanted. */
static size_t client_parse_one(struct client_conn *c, const struct client_way *way, struct buf *b,
			       const char *data, size_t n, struct parse_resume *resume)
{
	struct command cmd;
	size_t skip = 0;
	enum parse_result r = way->codec->parse_request(&c->worker->core.parser, way->limits, data,
							n, resume, &cmd, &skip);
	if (r == PARSE_NEED) return 0;
	*resume = (struct parse_resume){ 0 };
	if ((c->holds & HOLD_SUBSCRIBING) && !(r == PARSE_OK && client_may_add_change(c, &cmd))) {
		client_pause(c);
		return 0;
	}
	if (r != PARSE_OK && store_pipe_begin(c, (struct slice){ data, n })) return 0;
	if (r != PARSE_OK && side_route_take_site(c, (struct slice){ data, n })) return n;
	if (r >= PARSE_UNSURE) {
		if (r == PARSE_BINARY) return client_parse_binary(c, data, n, resume);
		if (way->codec->protocol == PROTOCOL_MEMCACHED) {
			client_await_meta(c);
			return 0;
		}
		client_learn(c, way->entry, way->limits, &cmd);
		client_pause(c);
		return 0;
	}
	if (r == PARSE_OK && client_awaits_turn(c)) {
		client_pause(c);
		return 0;
	}
	if (r == PARSE_OK && (cmd.info->route == OP_LOCAL || cmd.info->route == OP_ALL) &&
	    (way->codec->protocol == PROTOCOL_REDIS
		 ? client_local_must_wait(c, &cmd)
		 : client_flush_must_wait(c, &cmd) || server_sums_must_wait(c, way->entry, &cmd))) {
		client_pause(c);
		return 0;
	}
	if (r == PARSE_OK && (c->any_hold || c->tracking) &&
	    client_command_must_wait(
		c, way->entry, &cmd,
		(struct later_input){ way->codec, way->limits, { data, n } })) {
		client_pause(c);
		return 0;
	}
	if (r != PARSE_OK && (cmd.flags & CMD_EMPTY)) return cmd.consumed;
	if (r != PARSE_OK) client_spoil_transaction(c);
	if (r != PARSE_OK) client_refuse(c, way->entry, r, &cmd, skip);
	else if (way->entry) request_start(c, way->entry, &cmd, b);
	else client_answer_nowhere(c, way->codec, &cmd);
	return cmd.consumed;
}

static bool client_read_rest(struct client_conn *c, struct buf *b, size_t at,
			     const struct parse_resume *resume)
{
	if (c->flags & (CLIENT_CLOSING | CLIENT_DEAD | CLIENT_PAUSED)) return false;
	size_t got = inbuf_read_rest(&c->worker->core, io_watch_fd(&c->watch), b, at, resume->need);
	if (got > 0) client_count(c, POOL_client_request_bytes, got);
	return got > 0;
}

/* A large request has begun: is there no memory for the rest of it? */
static bool client_must_not_grow(const struct client_conn *c, size_t need)
{
	enum { AT_ONCE = 1024 * 1024 };
	if (need <= INBUF_LARGE || (c->flags & (CLIENT_PAUSED | CLIENT_GRANTED))) return false;
	return core_is_short(&c->worker->core, need < AT_ONCE ? need : AT_ONCE, SHORTAGE_QUARTERS);
}

/* Start every complete request in `b`, and keep the rest. */
static void client_parse(struct client_conn *c, struct buf *b, struct parse_resume resume)
{
	struct core *core = &c->worker->core;
	const size_t start = inbuf_at(core, b);
	/* No snapshot is taken over during an event, so this stays valid. */
	struct client_way way = client_way(c);
	const struct proxy_spec *limits = worker_limits(c->worker);
	const bool guess = !way.codec;
	struct codec_limits own;
	if (c->session.prefix_bytes && !guess) {
		own = client_prefix_limits(c, way.limits);
		way = (struct client_way){ way.entry, &codec_resp_prefixed, &own };
	}
	size_t at = start;
	c->worker->sender = c;
	while (at < b->len && !(c->flags & (CLIENT_CLOSING | CLIENT_DEAD | CLIENT_PAUSED))) {
		if (c->skip > 0) {
			size_t n = b->len - at < c->skip ? b->len - at : c->skip;
			c->skip -= (uint32_t)n;
			at += n;
			continue;
		}
		/* The grant was for one request. Nearly always there is memory without it. */
		bool low = core_is_low(core);
		if (low && at > start) c->flags &= (uint8_t)~CLIENT_GRANTED;
		if (client_is_full(c, limits) || (low && client_lacks_memory(c)) ||
		    client_may_overtake(c)) {
			client_pause(c);
			client_mark_dirty(c);
			break;
		}
		if (guess) client_guess_codec(c, &way, &own, b->data[at]);
		size_t n = client_parse_one(c, &way, b, b->data + at, b->len - at, &resume);
		if (n == 0 && c->skip == 0 && !client_read_rest(c, b, at, &resume)) break;
		at += n;
	}
	c->worker->sender = NULL;
	if (at > start) c->flags &= (uint8_t)~CLIENT_GRANTED;
	if (at == b->len || (c->flags & (CLIENT_CLOSING | CLIENT_DEAD))) {
		if (b != core->rbuf) buf_unref(b);
		return;
	}
	uint32_t since_s = at == start && b->since_s ? b->since_s : client_now_s(c);
	bool moves = b == core->rbuf || at > start;
	bool waits = moves && client_must_not_grow(c, resume.need);
	inbuf_keep(core, b, at, waits ? 0 : resume.need, &c->in);
	memcpy(c->in->note, &resume, sizeof(resume));
	c->in->since_s = since_s;
	if (resume.need > BUF_READ) c->reads_much = false;
	if (waits) client_pause_for_memory(c);
}

/* Parse what was kept while it had to wait, up to where it has to wait again. */
static void client_unpause(struct client_conn *c)
{
	const int no_reading = CLIENT_DEAD | CLIENT_PAUSED | CLIENT_CLOSING;
	c->flags &= (uint8_t)~CLIENT_PAUSED;
	if (c->has_left) departure_record_progress(&c->worker->core, c->id);
	bool again = c->ahead || (c->watch.want & IO_READ);
	for (bool first = true; (c->in || c->ahead) && !(c->flags & no_reading); first = false) {
		struct parse_resume resume = client_resume(c);
		struct buf *b = c->in;
		bool last = !c->ahead;
		/* Whole requests may still be in `b`. If it grew faster than they are parsed, each
		 * pause would copy megabytes. */
		if (!last && !(first && b))
			b = ahead_take(&c->worker->core, &c->ahead, b, resume.need);
		c->in = NULL;
		client_parse(c, b, resume);
		if (last) break;
	}
	if (c->flags & CLIENT_DEAD) return;
	client_watch(c);
	/* The end of the stream may have come behind what was read ahead; the kernel does not
	 * report it twice. */
	if (again && !(c->flags & no_reading)) io_watch_again(&c->watch);
}

/* --- reading ------------------------------------------------------------------------------- */

/* A read or write has failed. If the client has closed, it gets no more replies, but the requests
 * that have arrived still run, as on a server: a script may send its writes and exit. They do not
 * run if the client has timed out, because it may have sent newer writes since. */
static __attribute__((cold, noinline)) void client_on_io_error(struct client_conn *c, int error)
{
	if (c->is_gone) return;
	if (error == EPROTO) client_count(c, POOL_client_tls_err, 1);
	client_count(c, POOL_client_err, 1);
	client_depart(c);
	if ((error != EPIPE && error != ECONNRESET) || client_has_timed_out(c) ||
	    c->session.side_route == SIDE_SITE) {
		client_close(c);
		return;
	}
	c->is_gone = true;
	c->flags &= (uint8_t)~CLIENT_BLOCKED;
	client_watch(c);
	client_mark_dirty(c);
}

/* Handles a read that has returned no bytes. Returns true if the input has ended, and the client
 * still exists. */
static bool client_meets_end(struct client_conn *c, ssize_t got)
{
	if (got < 0 && (errno == EAGAIN || errno == EINTR)) return false;
	if (got < 0) client_on_io_error(c, errno);
	return !(c->flags & CLIENT_DEAD);
}

/* The input has ended. No more requests are started. */
static void client_on_end(struct client_conn *c)
{
	if (!c->is_gone) client_count(c, POOL_client_eof, 1);
	/* A client that only shut down its side still gets its answers, but no element that it may
	 * never read. */
	client_depart(c);
	client_end_wait(c);
	if (!c->last && c->out.bytes == 0) client_close(c);
	else client_stop_reading(c);
}

static inline void client_record_read(struct client_conn *c, size_t bytes)
{
	c->read_us = (uint32_t)core_now(&c->worker->core);
	c->active_s = client_now_s(c);
	client_count(c, POOL_client_request_bytes, bytes);
}

/* Others must not wait while many clients send a large request each. */
static bool client_may_read_large(struct client_conn *c, size_t need)
{
	if (buf_room(c->in) == 0 && need > INBUF_LARGE && client_lacks_memory(c)) {
		client_pause_for_memory(c);
		return false;
	}
	if (c->worker->core.turn.large_bytes < LARGE_PER_TURN) return true;
	io_watch_again(&c->watch);
	c->worker->core.turn.left_some = true;
	return false;
}

/* Read once and parse. false: nothing was there; *full_out: perhaps there is more. */
static bool client_read(struct client_conn *c, bool *full_out)
{
	struct core *core = &c->worker->core;
	struct parse_resume resume = client_resume(c);
	const bool large = c->in && (c->in->len > INBUF_SMALL || resume.need > INBUF_LARGE);
	if (large && !client_may_read_large(c, resume.need)) return false;
	ssize_t got;
	struct buf *b =
	    c->in || c->reads_much
		? inbuf_read(core, io_watch_fd(&c->watch), &c->in, resume.need, &got, full_out)
		: inbuf_read_head(core, io_watch_fd(&c->watch), &got, full_out);
	if (!b) {
		if (client_meets_end(c, got)) client_on_end(c);
		return false;
	}
	/* The process may have been paused since the event, so check the link after the read. */
	if (c->session.side_route == SIDE_SITE && side_route_is_given_up(c)) {
		if (b != core->rbuf) buf_unref(b);
		client_close(c);
		return false;
	}
	if (large) core->turn.large_bytes += (size_t)got;
	else if (*full_out) c->reads_much = true;
	client_record_read(c, (size_t)got);
	client_parse(c, b, resume);
	return true;
}

static bool client_waiter_sends_too_much(struct client_conn *c)
{
	if (!c->waiter || !client_is_at_input_max(c) || c->ahead->bytes <= BEHIND_WAIT)
		return false;
	log_warn("client %u closed: it has sent %zu bytes behind a blocking command; "
		 "client_input_max allows no more",
		 c->id, c->ahead->bytes);
	client_count(c, POOL_client_err, 1);
	client_close(c);
	return true;
}

/* The client is paused until it reads its replies, but it may want to send all its requests first:
 * keep them. */
static __attribute__((noinline)) void client_read_ahead(struct client_conn *c)
{
	for (int i = 0; client_sends_ahead(c); i++) {
		if (i == READS_PER_TURN) {
			io_watch_again(&c->watch);
			return;
		}
		ssize_t got = ahead_read(&c->worker->core, io_watch_fd(&c->watch), &c->ahead);
		const bool has_ended = got <= 0 && client_meets_end(c, got);
		if (has_ended && c->waiter) client_on_end(c);
		else if (has_ended) client_depart(c);
		if (got <= 0 || client_waiter_sends_too_much(c)) return;
		client_record_read(c, (size_t)got);
	}
	client_watch(c);
	shortage_watch(c->worker);
}

/* What a client sends after its last answer is read and thrown away. */
static bool client_drain(struct client_conn *c, bool *full_out)
{
	struct buf *b = core_read_buffer(&c->worker->core);
	size_t room = buf_room(b);
	ssize_t got = io_read(io_watch_fd(&c->watch), b->data + b->len, room);
	if (got == 0 || (got < 0 && errno != EAGAIN && errno != EINTR)) client_close(c);
	*full_out = got == (ssize_t)room;
	return got > 0;
}

/* Read all there is, but only a few times in one turn, so that other clients get theirs. `over`:
 * the stream ends behind it. */
static void client_on_read(struct client_conn *c, bool over)
{
	const bool lingers = c->flags & CLIENT_LINGER;
	const int no_reading = lingers ? CLIENT_DEAD : CLIENT_DEAD | CLIENT_PAUSED | CLIENT_CLOSING;
	for (int i = 0; !(c->flags & no_reading); i++) {
		if (i == READS_PER_TURN) {
			io_watch_again(&c->watch);
			c->worker->core.turn.left_some = true;
			return;
		}
		bool full;
		bool any = lingers ? client_drain(c, &full) : client_read(c, &full);
		if (!any || (!full && !over)) return;
	}
}

/* --- writing ------------------------------------------------------------------------------- */

/* The rest is sent once the socket can take it, in another turn. */
static void client_send_later(struct client_conn *c)
{
	c->flags |= CLIENT_BLOCKED;
	outq_settle(&c->worker->core.bufs, &c->out, client_chunk(&c->out));
	client_watch(c);
}

/* For a client that is gone. Closes it once its writes have ended, and then returns false. */
static __attribute__((cold, noinline)) bool client_drop_replies(struct client_conn *c)
{
	outq_clear(&c->worker->core.bufs, &c->out);
	if (!(c->flags & CLIENT_CLOSING) || client_awaits_write(c)) return true;
	client_close(c);
	return false;
}

/* false: the socket is full, it was enough for one turn, or the connection has failed. */
static bool client_send(struct client_conn *c)
{
	if (c->is_gone) return client_drop_replies(c);
	while (c->out.bytes > 0) {
		struct iovec iov[CLIENT_IOV];
		int n = outq_iov(&c->out, iov, CLIENT_IOV);
		const bool much = c->out.bytes > SENT_PER_TURN;
		if (much) n = iov_cut(iov, n, SENT_PER_TURN);
		ssize_t sent = io_writev(io_watch_fd(&c->watch), iov, n);
		if (sent < 0 && errno == EINTR) continue;
		if (sent < 0 && errno == EAGAIN) {
			client_send_later(c);
			return false;
		}
		if (sent < 0) {
			client_on_io_error(c, errno);
			return false;
		}
		client_count(c, POOL_client_response_bytes, (uint64_t)sent);
		client_count_for_user(c, USER_response_bytes, (uint64_t)sent);
		outq_consume(&c->worker->core.bufs, &c->out, (size_t)sent);
		c->active_s = client_now_s(c);
		if (!much) continue;
		client_send_later(c);
		return false;
	}
	return true;
}

/* All replies are sent. Closing at once could destroy the last one on its way, if the client has
 * sent more than we have read. So stop sending, and wait a moment for the client to close. */
static void client_linger(struct client_conn *c)
{
	if (c->flags & CLIENT_LINGER) return;
	/* The next proxy can use our port only when all clients are gone. */
	if (c->worker->draining) {
		client_close(c);
		return;
	}
	c->flags |= CLIENT_LINGER;
	c->active_s = client_now_s(c);
	io_shutdown_write(io_watch_fd(&c->watch));
	client_watch(c);
}

/* It does not read: others must not wait for the replies that it asks for. */
static __attribute__((cold, noinline)) void client_hold_up(struct client_conn *c)
{
	bool reads = !(c->flags & (CLIENT_PAUSED | CLIENT_CLOSING));
	if (reads && client_leaves_much_unread(c)) client_pause(c);
}

static void client_flush(struct client_conn *c)
{
	if (c->traced) {
		trace_line(NULL, "client_flush", "%zu bytes to client %u", c->out.bytes, c->id);
		c->traced = c->last != NULL;
	}
	if (c->flags & CLIENT_BLOCKED) client_hold_up(c);
	else if (!client_send(c)) return;
	if (!(c->flags & (CLIENT_PAUSED | CLIENT_CLOSING))) return;
	if (c->long_read) client_continue_long_read(c);
	else if ((c->flags & CLIENT_CLOSING) && !c->last && c->out.bytes == 0) client_linger(c);
	else if (c->flags & CLIENT_CLOSING) return;
	else if (!client_must_wait(c)) client_unpause(c);
	else if (client_lacks_memory(c)) shortage_watch(c->worker);
}

static void client_on_writable(struct client_conn *c)
{
	c->flags &= (uint8_t)~CLIENT_BLOCKED;
	client_watch(c);
	client_mark_dirty(c);
}

/* Hold the replies of a client that waits for more: they leave together. */
static bool client_may_cork(struct client_conn *c)
{
	if (!c->last || c->out.bytes >= CORK_BYTES || (c->flags & (CLIENT_CLOSING | CLIENT_PAUSED)))
		return false;
	uint32_t now_us = (uint32_t)core_now(&c->worker->core);
	if (!(c->flags & CLIENT_CORKED)) {
		c->cork_us = now_us + CORK_US;
		return true;
	}
	return (int32_t)(c->cork_us - now_us) > 0;
}

/* Flush the list, but keep those that may wait. */
static void clients_flush_list(struct worker *w, struct client_conn *list)
{
	while (list) {
		struct client_conn *c = list;
		list = c->dirty_next;
		bool cork = !(c->flags & CLIENT_DEAD) && c->out.bytes > 0 && client_may_cork(c);
		c->flags &= (uint8_t) ~(CLIENT_DIRTY | CLIENT_CORKED);
		if (cork) {
			c->flags |= CLIENT_CORKED;
			c->dirty_next = w->output.corked;
			w->output.corked = c;
		} else if (!(c->flags & CLIENT_DEAD)) {
			client_flush(c);
		}
	}
}

void clients_flush(struct worker *w)
{
	struct client_conn *corked = w->output.corked, *dirty = w->output.dirty;
	w->output.corked = NULL;
	w->output.dirty = NULL;
	w->output.dirty_tail = &w->output.dirty;
	clients_flush_list(w, corked);
	clients_flush_list(w, dirty);
	if (w->output.corked && !io_timer_armed(&w->output.cork_timer))
		io_timer_set(&w->output.cork_timer, CORK_US);
}

/* --- life ---------------------------------------------------------------------------------- */

static void client_on_event(int fd, short what, void *owner)
{
	(void)fd;
	struct client_conn *c = owner;
	if (c->flags & CLIENT_DEAD) return;
	if (what & IO_WRITE) client_on_writable(c);
	if (!(what & IO_READ)) return;
	if ((what & IO_END) && (c->flags & (CLIENT_PAUSED | CLIENT_CLOSING))) client_depart(c);
	if (client_sends_ahead(c)) client_read_ahead(c);
	else if (c->waiter && (c->flags & CLIENT_PAUSED) && (what & IO_END)) client_on_end(c);
	else if ((what & IO_END) && side_route_is_given_up(c)) client_close(c);
	else client_on_read(c, what & IO_END);
}

static void client_end_commands(struct client_conn *c)
{
	client_end_wait(c);
	client_end_subscriptions(c);
	client_end_monitor(c);
	own_lanes_forget(c);
	client_end_slots_wait(c);
	client_end_guard(c);
	client_end_long_read(c);
	client_end_pace(c);
	tracking_end(c);
	client_end_transaction(c);
}

const struct client_hooks client_hooks = { .end_wait = client_end_wait,
					   .end_commands = client_end_commands,
					   .answer_local = client_answer_local,
					   .select = client_select,
					   .on_failed_write = tracking_on_failed_write,
					   .keep_miss = client_keep_miss };

void client_new(struct worker *w, int fd, uint16_t listener)
{
	struct client_conn *c = freelist_get(&w->client_pool);
	memset(c, 0, sizeof(*c));
	c->worker = w;
	c->listener = c->home = listener;
	c->id = w->shared->client_id_base + w->next_client_id++;
	c->since_s = c->active_s = client_now_s(c);
	c->read_us = (uint32_t)core_now(&w->core);
	c->yielded_s = (uint8_t)c->since_s;
	c->session.resp = 2;
	c->session.is_read_only = worker_role(w, listener).is_read_only;
	client_follow_restore(c);
	database_fence_follow(c);
	c->reply_bits = FIRST_BITS;
	if (w->large_bits[listener] > FIRST_BITS) c->reply_bits = w->large_bits[listener];
	const struct route *entry = worker_entry(w, listener);
	if (entry) session_begin(&c->session, entry->pool->spec);
	if (!LIST_EMPTY(&w->pauses.list)) client_join_pause(c);
	LIST_INSERT_HEAD(&w->clients, c, all);
	w->entry_clients[listener]++;
	client_count(c, POOL_client_connections, 1);
	client_count(c, POOL_client_accepted, 1);
	io_watch_init(&c->watch, &w->core.loop, fd, client_on_event, c);
	client_watch(c);
}

void client_finish(struct client_conn *c)
{
	if (c->flags & (CLIENT_DEAD | CLIENT_CLOSING)) return;
	/* Requests that have arrived already are still answered. */
	client_on_read(c, false);
	if (c->flags & CLIENT_DEAD) return;
	/* A client that has closed cannot learn which requests are missing, so all of them run. */
	if ((c->has_left || c->is_gone) && !c->waiter && !client_has_timed_out(c)) return;
	client_end_wait(c);
	if (!c->last && c->out.bytes == 0 && !c->long_read) client_close(c);
	else client_stop_reading(c);
}

void client_check(struct client_conn *c, uint32_t now_s)
{
	if (!c->worker->core.view) return;
	if (c->holds & HOLD_GUESSED) client_tell_guess(c);
	if (client_is_overdue(c, now_s)) client_close(c);
	else if ((c->flags & CLIENT_PAUSED) && !client_is_full(c, worker_limits(c->worker)))
		client_mark_dirty(c);			 /* memory may have become free */
	if (client_sends_ahead(c)) client_read_ahead(c); /* it may have waited long */
	if (client_holds_pipeline(c)) shortage_watch(c->worker);
}
