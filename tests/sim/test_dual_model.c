/* The code against the models: tests/model/table.txt says what a proxy does at which node for every
 * operation, in every step and situation. Each of its rows for memcached is played here, with two
 * small servers that write down what they are asked, and must come out the same. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/proto/memcached/codec_mc.h"
#include "tests/sim/sim.h"

#define OPTIONS "    timeout_ms: 100\n    cas_tags: true\n"
#define STATS	"STAT pid 1\r\nSTAT uptime 1\r\nSTAT time 1000\r\nEND\r\n"

enum state { ABSENT, VALUE, LEASE, DOWN, STATES };
static const char *const state_names[STATES] = { "absent", "value", "lease", "down" };

/* One server and one key. */
struct peer {
	enum state state;
	bool ours; /* LEASE: won by the proxy under test */
	uint64_t cas;
};

static struct peer peers[2]; /* the old owner, the new one */
static bool a_is_new;
static struct scratch told; /* "lease a; get b; fill a" */

static void tell(const char *what, int node)
{
	bool a = (node == 1) == a_is_new;
	scratch_printf(&told, "%s%s %c", told.n ? "; " : "", what, a ? 'a' : 'b');
}

/* --- a server that knows one key ----------------------------------------------------------- */

static void peer_mg(struct peer *n, int i, struct sock *s, const char *line)
{
	bool lease = strstr(line, " N5") != NULL, value = strstr(line, " v") != NULL;
	tell(lease ? "lease" : "get", i);
	bool won = false;
	if (n->state == ABSENT && lease) {
		n->state = LEASE;
		n->ours = won = true;
		n->cas++;
	}
	const char *mark = won ? " W" : n->state == LEASE ? " Z" : "";
	if (n->state == ABSENT) sim_send(s, "EN\r\n");
	else if (value)
		sim_send(s, "VA %d s%d f0 t5 c%" PRIu64 "%s\r\n%s\r\n", n->state == VALUE,
			 n->state == VALUE, n->cas, mark, n->state == VALUE ? "v" : "");
	else sim_send(s, "HD s%d f0 t5 c%" PRIu64 "%s\r\n", n->state == VALUE, n->cas, mark);
}

static bool peer_takes(const struct peer *n, const char *token)
{
	return n->state != ABSENT && strtoull(token, NULL, 10) == n->cas;
}

/* A line of ours carries either the value that was read (v) or the client's (w). */
static void peer_ms(struct peer *n, int i, struct sock *s, const char *line, const char *body)
{
	const char *token = strstr(line, " C");
	ck_assert_ptr_nonnull(token);
	tell(body[0] == 'v' ? "fill" : "redeem", i);
	if (!peer_takes(n, token + 2)) {
		sim_send(s, "EX\r\n");
		return;
	}
	n->state = VALUE;
	sim_send(s, "HD c%" PRIu64 "\r\n", ++n->cas);
}

static void peer_md(struct peer *n, int i, struct sock *s, const char *line)
{
	const char *token = strstr(line, " C");
	tell(token ? "release" : "delete", i);
	bool done = n->state != ABSENT && (!token || peer_takes(n, token + 2));
	if (done) n->state = ABSENT;
	sim_send(s, done ? "HD\r\n" : "NF\r\n");
}

static void peer_store(struct peer *n, int i, struct sock *s, const char *line)
{
	char verb[16] = "";
	unsigned long long token = 0;
	int got = sscanf(line, "%15s %*s %*s %*s %*s %llu", verb, &token);
	tell(verb, i);
	bool cas = strcmp(verb, "cas") == 0, add = strcmp(verb, "add") == 0;
	ck_assert(!cas || got == 2);
	if (cas && n->state == ABSENT) sim_send(s, "NOT_FOUND\r\n");
	else if (cas && (n->state == LEASE || token != n->cas)) sim_send(s, "EXISTS\r\n");
	else if (add && n->state != ABSENT) sim_send(s, "NOT_STORED\r\n");
	else {
		n->state = VALUE;
		n->cas++;
		sim_send(s, "STORED\r\n");
	}
}

static void peer_get(struct peer *n, int i, struct sock *s, const char *key, bool cas)
{
	tell("get", i);
	/* Without meta commands a placeholder would pass for a value. */
	ck_assert_int_ne(n->state, LEASE);
	if (n->state == ABSENT) sim_send(s, "END\r\n");
	else if (cas) sim_send(s, "VALUE %s 0 1 %" PRIu64 "\r\nv\r\nEND\r\n", key, n->cas);
	else sim_send(s, "VALUE %s 0 1\r\nv\r\nEND\r\n", key);
}

/* One request, if there is one. */
static bool peer_serve(int i)
{
	struct peer *n = &peers[i];
	struct sock *s = sim_server((uint32_t)i);
	if (!s || s->out_n == 0) return false;
	char line[256], body[16] = "", key[64] = "";
	char *end = memchr(s->out, '\n', s->out_n);
	ck_assert_ptr_nonnull(end);
	size_t used = (size_t)(end - s->out) + 1;
	snprintf(line, sizeof(line), "%.*s", (int)used, s->out);
	bool stores = strncmp(line, "ms ", 3) == 0 || strncmp(line, "set ", 4) == 0 ||
		      strncmp(line, "add ", 4) == 0 || strncmp(line, "cas ", 4) == 0;
	if (stores) snprintf(body, sizeof(body), "%.*s", (int)(s->out_n - used), end + 1);
	if (stores) used += 3;
	sscanf(line, "%*s %63s", key);
	sock_take(s, used);
	if (strncmp(line, "stats", 5) == 0) sim_send(s, STATS);
	else if (strncmp(line, "mg ", 3) == 0) peer_mg(n, i, s, line);
	else if (strncmp(line, "ms ", 3) == 0) peer_ms(n, i, s, line, body);
	else if (strncmp(line, "md ", 3) == 0) peer_md(n, i, s, line);
	else if (strncmp(line, "delete ", 7) == 0) {
		tell("delete", i);
		sim_send(s, n->state != ABSENT ? "DELETED\r\n" : "NOT_FOUND\r\n");
		n->state = ABSENT;
	} else if (strncmp(line, "get", 3) == 0) peer_get(n, i, s, key, line[3] == 's');
	else if (stores) peer_store(n, i, s, line);
	else ck_abort_msg("who asks %s?", line);
	return true;
}

static void serve(void)
{
	sim_settle();
	while (peer_serve(0) || peer_serve(1)) sim_settle();
}

/* --- a row of the table -------------------------------------------------------------------- */

struct row {
	char step[16], op[16], situation[64], wants[256];
	bool lost;
};

/* "PREPARE" to "prepare"; FENCED is DUAL without a lease. NULL: not a phase that DualRoute sees. */
static const char *row_phase(const struct row *r)
{
	static const char *const steps[][2] = {
		{ "PREPARE", "prepare" }, { "HOLD", "hold" },	  { "DUAL", "dual" },
		{ "DRAIN", "drain" },	  { "HOLD-R", "hold-r" }, { "DUAL-R", "dual-r" },
		{ "DRAIN-R", "drain-r" }, { "FENCED", "dual" },	  { "STABLE", "stable" },
	};
	for (size_t i = 0; i < sizeof(steps) / sizeof(steps[0]); i++)
		if (strcmp(r->step, steps[i][0]) == 0) return steps[i][1];
	return NULL;
}

static bool row_is_plain(const struct row *r)
{
	return strcmp(r->step, "STABLE") == 0 || strcmp(r->step, "PREPARE") == 0;
}

static bool row_parse(const char *line, struct row *r)
{
	char protocol[32];
	*r = (struct row){ 0 };
	if (sscanf(line, "%31s %15s %15s [%63[^]]]: %255[^\n]", protocol, r->step, r->op,
		   r->situation, r->wants) != 5) {
		r->situation[0] = '\0';
		if (sscanf(line, "%31s %15s %15[^:]: %255[^\n]", protocol, r->step, r->op,
			   r->wants) != 4)
			return false;
	}
	r->lost = strcmp(protocol, "memcached/lost") == 0;
	if (!r->lost && strcmp(protocol, "memcached") != 0) return false;
	return strcmp(r->step, "move") != 0 && row_phase(r) != NULL;
}

/* Does the situation allow this state of the node called `name`? */
static bool row_allows(const struct row *r, char name, enum state state)
{
	char word[8];
	snprintf(word, sizeof(word), "%c=", name);
	const char *p = strstr(r->situation, word);
	while (p && p != r->situation && p[-1] != ' ') p = strstr(p + 1, word);
	if (!p) return state != DOWN;
	p += 2;
	for (size_t n = 0; *p && *p != ' '; p += n + (p[n] == '|')) {
		n = strcspn(p, "| ");
		if (strlen(state_names[state]) == n && memcmp(p, state_names[state], n) == 0)
			return true;
	}
	return false;
}

static uint64_t token_of(int node)
{
	char name[64];
	snprintf(name, sizeof(name), "s%d 127.0.0.1:%d", node, SIM_PORT + node);
	return peers[node].cas ^ (uint64_t)mc_tag(SLICE(STATS), slice_of(name)) << 48;
}

static void row_ask(const struct row *r, struct sock *c, const char *key)
{
	int a = a_is_new ? 1 : 0;
	int giver = strstr(r->situation, "token=b") ? 1 - a : a;
	if (strcmp(r->op, "cas") == 0)
		sim_send(c, "cas %s 0 0 1 %" PRIu64 "\r\nw\r\n", key, token_of(giver));
	else if (strcmp(r->op, "set") == 0 || strcmp(r->op, "add") == 0)
		sim_send(c, "%s %s 0 0 1\r\nw\r\n", r->op, key);
	else sim_send(c, "%s %s\r\n", r->op, key);
}

static const char *row_answer(const struct row *r, struct sock *c)
{
	static const char *const answers[][2] = {
		{ "STORED", "ack" },	    { "DELETED", "ack" },   { "NOT_FOUND", "ack" },
		{ "NOT_STORED", "refuse" }, { "EXISTS", "refuse" }, { "SERVER_ERROR", "refuse" },
		{ "END", "miss" },	    { "VALUE", "value" },
	};
	/* A delete of nothing is done; a cas of nothing is not. */
	bool cas = strcmp(r->op, "cas") == 0;
	if (cas && c->out_n > 9 && memcmp(c->out, "NOT_FOUND", 9) == 0) return "refuse";
	for (size_t i = 0; i < sizeof(answers) / sizeof(answers[0]); i++) {
		size_t n = strlen(answers[i][0]);
		if (c->out_n > n && memcmp(c->out, answers[i][0], n) == 0) return answers[i][1];
	}
	return "nothing";
}

/* One of the alternatives behind the colon. */
static bool row_matches(const struct row *r, const char *answer)
{
	char got[300];
	bool cas = strcmp(r->op, "cas") == 0;
	snprintf(got, sizeof(got), "%.*s -> %s", told.n ? (int)told.n : 7,
		 told.n ? told.p : "nothing", answer);
	/* On the plain path it is a itself that refuses the token of another. */
	if (cas && row_is_plain(r) && strstr(r->situation, "token=b"))
		return strcmp(got, "cas a -> refuse") == 0;
	for (const char *p = r->wants; p; p = strstr(p, " | ") ? strstr(p, " | ") + 3 : NULL) {
		size_t n = strstr(p, " | ") ? (size_t)(strstr(p, " | ") - p) : strlen(p);
		if (strlen(got) == n && memcmp(p, got, n) == 0) return true;
	}
	return false;
}

static void row_play(const struct row *r, enum state a, enum state b)
{
	char rules[256];
	const char *phase = row_phase(r);
	bool fenced = strcmp(r->step, "FENCED") == 0;
	a_is_new =
	    !strstr(phase, "-r") && strcmp(phase, "stable") != 0 && strcmp(phase, "prepare") != 0;
	if (fenced) a_is_new = false; /* as the table has it */
	snprintf(rules, sizeof(rules), "\"phase\": \"%s\", \"promote\": true%s%s", phase,
		 r->lost ? ", \"lost\": [\"s0\"]" : "", fenced ? ", \"lease_ms\": 1000" : "");
	peers[a_is_new ? 1 : 0] = (struct peer){ .state = a, .cas = 11 };
	peers[a_is_new ? 0 : 1] = (struct peer){ .state = b, .cas = 11 };
	sim_start("memcached", 1, OPTIONS, "");
	sim_transition("memcached", 1, 2, OPTIONS, rules);
	struct sock *c = sim_client();
	serve();
	if (b == DOWN) {
		uint32_t down = a_is_new ? 0 : 1;
		fake_set_accept((uint16_t)(SIM_PORT + down), ACCEPT_REFUSE);
		sim_server(down)->eof = true;
		sim_settle();
	}
	scratch_clear(&told);
	row_ask(r, c, sim_moving(0, 1, 0));
	serve();
	if (c->out_n == 0) sim_pass_ms(260); /* parked */
	serve();
	const char *answer = row_answer(r, c);
	ck_assert_msg(row_matches(r, answer), "%s %s [%s], a=%s b=%s: wanted %s, got %.*s -> %s",
		      r->step, r->op, r->situation, state_names[a], state_names[b], r->wants,
		      (int)told.n, told.p, answer);
	sim_stop();
}

START_TEST(the_code_does_what_the_models_say)
{
	FILE *f = fopen("tests/model/table.txt", "r");
	char line[1024];
	uint32_t rows = 0, played = 0;
	ck_assert_ptr_nonnull(f);
	while (fgets(line, sizeof(line), f)) {
		struct row r;
		if (!row_parse(line, &r)) continue;
		rows++;
		for (enum state a = ABSENT; a < DOWN; a++)
			for (enum state b = ABSENT; b < STATES; b++) {
				if (!row_allows(&r, 'a', a) || !row_allows(&r, 'b', b)) continue;
				/* Leases are over before the last proxy leaves DRAIN, as the
				 * coordinator sees to: what is routed plainly meets none. */
				if (row_is_plain(&r) && a == LEASE) continue;
				row_play(&r, a, b);
				played++;
			}
	}
	fclose(f);
	/* The table is not empty, and not written in words that this test does not know. */
	ck_assert_uint_ge(rows, 90);
	ck_assert_uint_ge(played, 400);
	printf("%u rows, %u situations\n", rows, played);
	scratch_fini(&told);
}
END_TEST

int main(void)
{
	TCase *t = tcase_create("dual_model");
	tcase_add_test(t, the_code_does_what_the_models_say);
	return sim_run("dual_model", t);
}
