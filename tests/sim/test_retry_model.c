/* The rules of proxy/retry at random, against a model of one Redis. Two instances share their data,
 * as if every promotion were a planned one. Each client writes rising numbers to a key of its own,
 * and reads that key. A writer behind the proxy's back raises two more keys together, which all
 * clients read. The rounds take turns with replica reads and the local cache. SIM_SEED=n plays
 * one. */
#include <arpa/inet.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/base/clock.h"
#include "common/base/memory.h"
#include "common/proto/redis/codec_resp.h"
#include "proxy/core/departures.h"
#include "tests/sim/sim.h"

enum { CLIENTS = 4, STEPS = 2500, OPS_MAX = 8 * STEPS, OPEN_MAX = 40, NOBODY = -1 };
enum { KEYS = CLIENTS + 2, LAG_US = 500000, LINKS_MAX = 512 };
enum { READS_REPLICA = 1, HAS_CACHE = 2, SETUPS = 4 };

enum outcome { OPEN, DONE, NOT_RUN, IN_DOUBT };

struct op {
	bool is_write;
	bool is_shared; /* it reads a key of the other writer */
	bool has_run;
	bool is_forbidden; /* its client gave up before it had left the proxy */
	bool has_left;
	enum outcome outcome;
	uint32_t seen; /* by a read: the number of a write, or 0 */
	uint32_t session;
	uint32_t pipeline; /* the first operation that was sent with it */
	uint64_t asked_us, ran_us;
};

struct model_client {
	struct sock *sock;
	uint32_t session, asked, answered; /* operations count from 1 */
	uint32_t value;			   /* of its key */
	struct op ops[OPS_MAX];
};

/* A connection with CLIENT TRACKING. Each has a bit for each key. */
struct model_link {
	struct sock *sock;
	uint32_t tracked, changed;
};

static struct {
	uint64_t rng;
	uint32_t setup;
	uint32_t shared_value;
	struct model_link links[LINKS_MAX];
	uint32_t link_count;
	uint16_t replica_port;		    /* as the proxy is told; 0: it reads none */
	bool is_to_replica[FAKE_SOCKS_MAX]; /* by connection */
	struct model_client clients[CLIENTS];
	int master; /* the copy that takes writes */
	int found;  /* what the proxy is told; or NOBODY */
	uint32_t term;
	bool refuses, holds_waits;
	uint32_t done_count, dropped_count, bypassed_count;
} model;

static uint32_t roll(uint32_t sides)
{
	model.rng ^= model.rng << 13;
	model.rng ^= model.rng >> 7;
	model.rng ^= model.rng << 17;
	return (uint32_t)(model.rng >> 20) % sides;
}

static void edit_pool(struct pool_spec *pool)
{
	struct replica_list *replicas = &pool->servers[0].replicas;
	*replicas = (struct replica_list){ xcalloc(1, sizeof(*replicas->items)), 1 };
	ck_assert_ptr_null(replica_spec_parse("127.0.0.1:2000", replicas->items));
	pool->promoted_by = PROMOTED_BY_AGENT;
	pool->write_copies = 2;
	pool->servers[0].endpoint.port =
	    (uint16_t)(SIM_PORT + (model.found == NOBODY ? 2 : model.found));
}

static void edit_server(struct pool_server *server)
{
	server->copy = xcalloc(1, sizeof(*server->copy));
	server->copy->search = 1;
	server->copy->term = model.term;
	snprintf(server->copy->process, sizeof(server->copy->process), "copy%d", model.found);
	if (model.found == NOBODY) server->addr.len = 0;
}

static void find(int instance)
{
	static const char *const options[SETUPS] = {
		"", "    reads: replicas\n", "    local_cache: {memory: 1m}\n",
		"    reads: replicas\n    local_cache: {memory: 1m}\n"
	};
	static struct found_instance replica = { .spec.endpoint.host = "127.0.0.1",
						 .role = FOUND_REPLICA,
						 .addr.len = sizeof(struct sockaddr_in) };
	static const struct search_result result = { .instances = &replica };
	const struct sockaddr_in at = { .sin_family = AF_INET,
					.sin_port = htons((uint16_t)(SIM_PORT + 1 - model.master)),
					.sin_addr.s_addr = htonl(INADDR_LOOPBACK) };
	char text[128];
	memcpy(&replica.addr.ss, &at, sizeof(at));
	snprintf(replica.probe.facts.role.process, LABEL_PROCESS_MAX, "copy%d", 1 - model.master);
	snprintf(text, sizeof(text), "    timeout_ms: 0\n%s", options[model.setup]);
	sim.found = model.setup & READS_REPLICA ? &result : NULL;
	model.replica_port = sim.found != NULL ? ntohs(at.sin_port) : 0;
	model.found = instance;
	sim_swap("redis", 1, text, "");
}

/* --- the server ---------------------------------------------------------------------------- */

static uint32_t number_at(struct slice command, uint32_t index)
{
	uint64_t number = 0;
	ck_assert(slice_number(resp_text(resp_element(command, index)), &number));
	return (uint32_t)number;
}

static bool word_is(struct slice command, uint32_t index, const char *word)
{
	const struct slice text = resp_text(resp_element(command, index));
	return text.n == strlen(word) && strncasecmp(text.p, word, text.n) == 0;
}

static struct model_link *link_of(const struct sock *s)
{
	for (uint32_t i = 0; i < model.link_count; i++)
		if (model.links[i].sock == s) return &model.links[i];
	return NULL;
}

static void record_change(uint32_t key)
{
	for (uint32_t i = 0; i < model.link_count; i++) {
		model.links[i].changed |= model.links[i].tracked & 1U << key;
		model.links[i].tracked &= ~(1U << key);
	}
}

/* Reports may be slow, but they come before the next reply on their connection. */
static void send_reports(struct sock *s)
{
	struct model_link *link = link_of(s);
	for (uint32_t key = 0; link != NULL && key < KEYS; key++)
		if (link->changed & 1U << key)
			sim_feed(s, ">2\r\n$10\r\ninvalidate\r\n*1\r\n$1\r\n%u\r\n", key);
	if (link != NULL) link->changed = 0;
}

static void write_shared_keys(void)
{
	model.shared_value++;
	for (uint32_t key = CLIENTS; key < KEYS; key++) record_change(key);
}

/* A replica may lack the writes of the last LAG_US. */
static uint32_t value_at(const struct sock *s, uint32_t key)
{
	if (key >= CLIENTS) return model.shared_value;
	const struct model_client *c = &model.clients[key];
	uint32_t number = c->value;
	if (!model.is_to_replica[s->fd - FAKE_FD] || roll(2) == 0) return number;
	while (number > 0 &&
	       (!c->ops[number].has_run || c->ops[number].ran_us + LAG_US > clock_now_us()))
		number--;
	return number;
}

static void run_write(struct slice command, struct scratch *reply)
{
	struct model_client *c = &model.clients[number_at(command, 1)];
	const uint32_t number = number_at(command, 2);
	struct op *op = &c->ops[number];
	ck_assert_msg(!op->has_run, "write %u has run twice", number);
	/* A write that had left may run after those of its client's next connection. */
	ck_assert_msg(number > c->value || op->session != c->ops[c->value].session,
		      "write %u has run after write %u", number, c->value);
	op->has_run = true;
	op->ran_us = clock_now_us();
	record_change(number_at(command, 1));
	if (number > c->value) c->value = number;
	scratch_puts(reply, SLICE("+OK\r\n"));
}

static void put_text(struct scratch *reply, struct scratch *text)
{
	resp_put_bulk(reply, scratch_slice(text));
	scratch_fini(text);
}

static void run_own(int instance, struct slice command, struct scratch *reply)
{
	struct scratch text = { 0 };
	if (word_is(command, 0, "INFO")) {
		scratch_printf(&text, "run_id:copy%d\r\nrole:%s\r\n", instance,
			       instance == model.master ? "master" : "slave");
		put_text(reply, &text);
	} else if (word_is(command, 0, "GET") && word_is(command, 1, "twinring:label")) {
		struct label label = { .pool = "p", .server = "s0", .term = model.term };
		snprintf(label.process, sizeof(label.process), "copy%d", model.master);
		snprintf(label.heir_of, sizeof(label.heir_of), "copy%d", 1 - model.master);
		label_print(&label, &text);
		put_text(reply, &text);
	} else if (word_is(command, 0, "GET")) {
		scratch_puts(reply, SLICE("$1\r\n2\r\n"));
	} else if (word_is(command, 0, "WAIT") && instance != model.master) {
		scratch_puts(reply, SLICE("-ERR WAIT cannot be used with replica instances.\r\n"));
	} else if (word_is(command, 0, "WAIT")) {
		scratch_puts(reply, slice_of(roll(30) == 0 ? ":0\r\n" : ":1\r\n"));
	} else {
		scratch_puts(reply, slice_of(word_is(command, 0, "PING") ? "+PONG\r\n" : ":1\r\n"));
	}
}

static void run_on_link(struct sock *s, struct slice command, struct scratch *reply)
{
	if (word_is(command, 0, "HELLO")) {
		ck_assert_uint_lt(model.link_count, LINKS_MAX);
		model.links[model.link_count++] = (struct model_link){ .sock = s };
		scratch_puts(reply, SLICE("%1\r\n$5\r\nproto\r\n:3\r\n"));
	} else if (word_is(command, 0, "PTTL")) {
		if (!word_is(command, 1, "twinring:"))
			link_of(s)->tracked |= 1U << number_at(command, 1);
		scratch_puts(reply, SLICE(":-1\r\n"));
	} else {
		scratch_puts(reply,
			     slice_of(word_is(command, 0, "PING") ? "+PONG\r\n" : "+OK\r\n"));
	}
}

/* False: the connection is blocked, or has sent nothing. */
static bool serve_one(int instance, struct sock *s)
{
	struct scratch reply = { 0 };
	if (s->closed || s->eof) return false;
	send_reports(s);
	if (s->out_n == 0) return false;
	const struct slice command = resp_value(s->out, s->out_n);
	if (word_is(command, 0, "WAIT")) {
		ck_assert_msg(memmem(s->out, s->out_n, "\nSET\r", 5) == NULL,
			      "a write behind WAIT");
		if (model.holds_waits) return false;
	}
	if (word_is(command, 0, "HELLO") || link_of(s) != NULL) {
		run_on_link(s, command, &reply);
	} else if (word_is(command, 0, "STRLEN")) {
		scratch_printf(&reply, ":%u\r\n", value_at(s, number_at(command, 1)));
		model.bypassed_count += model.holds_waits;
	} else if (!word_is(command, 0, "SET")) {
		run_own(instance, command, &reply);
	} else if (instance != model.master) {
		scratch_puts(&reply,
			     SLICE("-READONLY You can't write against a read only replica.\r\n"));
	} else if (model.refuses) {
		scratch_puts(&reply, SLICE("-NOREPLICAS Not enough good replicas to write.\r\n"));
	} else {
		run_write(command, &reply);
	}
	sock_take(s, command.n);
	sock_send(s, reply.p, reply.n);
	scratch_fini(&reply);
	return true;
}

/* Each connection gets on by `most` commands at most. */
static void serve(uint32_t most)
{
	for (int instance = 0; instance < 2; instance++)
		for (uint32_t n = 0; n < fake_connection_count((uint16_t)(SIM_PORT + instance));
		     n++) {
			struct sock *s = fake_connection((uint16_t)(SIM_PORT + instance), n);
			uint32_t left = s->closed ? 0 : roll(most + 1);
			while (left > 0 && serve_one(instance, s)) left--;
		}
	sim_settle();
}

static void record_departing_writes(const struct sock *s, const char *bytes, size_t n)
{
	struct slice rest = { bytes, n };
	if (s->reads == 0) model.is_to_replica[s->fd - FAKE_FD] = s->port == model.replica_port;
	while (s->port != 0 && rest.n > 0) {
		const struct slice command = resp_next_value(&rest);
		if (!word_is(command, 0, "SET")) continue;
		struct op *op = &model.clients[number_at(command, 1)].ops[number_at(command, 2)];
		ck_assert_msg(!op->is_forbidden, "an abandoned write was sent");
		op->has_left = true;
	}
}

/* --- the clients --------------------------------------------------------------------------- */

static void ask(uint32_t index)
{
	struct model_client *c = &model.clients[index];
	const uint32_t pipeline = c->asked + 1;
	/* Replicas and the cache answer only clients that have not written for a while. */
	const uint32_t writes_one_in = index == 1 ? 60 : 2;
	for (uint32_t left = 1 + roll(6); left > 0 && c->asked - c->answered < OPEN_MAX; left--) {
		struct op *op = &c->ops[++c->asked];
		*op = (struct op){ .is_write = index > 0 && roll(writes_one_in) == 0,
				   .session = c->session,
				   .pipeline = pipeline,
				   .asked_us = clock_now_us() };
		op->is_shared = !op->is_write && roll(3) > index;
		if (op->is_write) sim_feed(c->sock, "SET %u %u\r\n", index, c->asked);
		else sim_feed(c->sock, "STRLEN %u\r\n", op->is_shared ? CLIENTS + roll(2) : index);
	}
}

static void take_replies(struct model_client *c)
{
	while (c->sock->out_n > 0) {
		const struct slice reply = resp_value(c->sock->out, c->sock->out_n);
		struct op *op = &c->ops[++c->answered];
		int64_t seen = 0;
		op->outcome = DONE;
		if (slice_begins(reply, SLICE("-TRYAGAIN "))) op->outcome = NOT_RUN;
		else if (slice_begins(reply, SLICE("-UNCONFIRMED "))) op->outcome = IN_DOUBT;
		else ck_assert(op->is_write ? reply.p[0] == '+' : resp_integer(reply, &seen));
		op->seen = (uint32_t)seen;
		model.done_count += op->outcome == DONE;
		sock_take(c->sock, reply.n);
	}
}

static void give_up(struct model_client *c)
{
	sim_pass_ms(2);
	take_replies(c);
	if (c->answered == c->asked ||
	    clock_now_us() < c->ops[c->answered + 1].asked_us + GAVE_UP_AFTER_US + 100000)
		return;
	while (c->answered < c->asked) {
		struct op *op = &c->ops[++c->answered];
		op->is_forbidden = true;
		model.dropped_count += op->is_write && !op->has_left;
	}
	c->sock->eof = true;
	sim_send_bytes(c->sock, "", 0);
	c->sock = sim_client();
	c->session++;
}

/* No read of a pipeline is older than the one before it, unless another instance answers it. */
static void check_shared_reads(const struct model_client *c)
{
	const struct op *last = NULL;
	for (uint32_t i = 1; i <= c->asked && !(model.setup & READS_REPLICA); i++) {
		const struct op *op = &c->ops[i];
		if (!op->is_shared || op->outcome != DONE) continue;
		if (last != NULL && last->pipeline == op->pipeline)
			ck_assert_msg(op->seen >= last->seen, "read %u has gone back in time", i);
		last = op;
	}
}

/* A read sees the last write of its connection that has run, and no later one. */
static void check_client(const struct model_client *c)
{
	uint32_t last_run = 0;
	ck_assert_uint_eq(c->answered, c->asked);
	for (uint32_t i = 1; i <= c->asked; i++) {
		const struct op *op = &c->ops[i];
		if (op->has_run) last_run = i;
		if (op->is_write && (op->outcome == DONE || op->outcome == NOT_RUN))
			ck_assert_msg(op->has_run == (op->outcome == DONE), "the answer to %u", i);
		if (op->is_write || op->is_shared || op->outcome != DONE) continue;
		ck_assert_msg(op->seen < i, "read %u has seen write %u", i, op->seen);
		if (c->ops[last_run].session == op->session)
			ck_assert_msg(op->seen == last_run, "read %u has seen %u, not %u", i,
				      op->seen, last_run);
	}
}

/* --- a round ------------------------------------------------------------------------------- */

static void cause_trouble(void)
{
	struct sock *s = sim_server(roll(2));
	switch (roll(7)) {
	case 0:
		if (s != NULL) s->eof = true;
		if (s != NULL) sim_send_bytes(s, "", 0);
		break;
	case 1:
		model.master = 1 - model.master;
		model.term += 2;
		break;
	case 2: find(NOBODY); break;
	case 3: model.refuses = true; break;
	case 4:
	case 5: model.holds_waits = true; break;
	default: sim_pass_ms(250); break;
	}
}

static void end_trouble(void)
{
	model.refuses = model.holds_waits = false;
	if (model.found != model.master) find(model.master);
}

static void play_step(void)
{
	const uint32_t what = roll(100);
	if (what < 30) ask(roll(CLIENTS));
	else if (what < 34) cause_trouble();
	else if (what < 40) end_trouble();
	else if (what < 50) give_up(&model.clients[roll(CLIENTS)]);
	else if (what < 65) sim_pass_ms(1 + roll(30));
	else if (what < 70) write_shared_keys();
	serve(12);
	for (uint32_t i = 0; i < CLIENTS; i++) take_replies(&model.clients[i]);
}

START_TEST(clients_see_one_redis)
{
	const char *text = getenv("SIM_SEED");
	const uint64_t seed = text != NULL ? strtoull(text, NULL, 0) : (uint64_t)_i;
	memset(&model, 0, sizeof(model));
	model.rng = seed * 7919 + 88172645463325252;
	model.setup = (uint32_t)(seed % SETUPS);
	model.term = 5;
	sim_start("redis", 1, "", "");
	sim.checks_labels = true;
	sim.edit_pool = edit_pool;
	sim.edit_server = edit_server;
	fake_on_write = record_departing_writes;
	find(0);
	for (uint32_t i = 0; i < CLIENTS; i++) model.clients[i].sock = sim_client();
	for (uint32_t step = 0; step < STEPS; step++) play_step();
	end_trouble();
	for (uint32_t i = 0; i < 600; i++) {
		serve(100);
		sim_pass_ms(20);
	}
	for (uint32_t i = 0; i < CLIENTS; i++) {
		take_replies(&model.clients[i]);
		check_client(&model.clients[i]);
		check_shared_reads(&model.clients[i]);
	}
	ck_assert((sim_pool_metric(POOL_replica_reads) > 0) == !!(model.setup & READS_REPLICA));
	ck_assert((sim_pool_metric(POOL_local_cache_hits) > 0) == !!(model.setup & HAS_CACHE));
	ck_assert(model.done_count > 300 && model.dropped_count + model.bypassed_count > 0);
	ck_assert_ptr_null(sim.w->core.retry.queues);
	ck_assert_ptr_null(sim.w->core.departures);
	fake_on_write = NULL;
	sim_stop();
}
END_TEST

int main(void)
{
	TCase *t = tcase_create("retry_model");
	tcase_add_loop_test(t, clients_see_one_redis, 0, getenv("SIM_SEED") != NULL ? 1 : 80);
	return sim_run("retry_model", t);
}
