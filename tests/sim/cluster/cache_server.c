#include "tests/sim/cluster/cache_server.h"

#include <check.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/base/clock.h"
#include "common/base/memory.h"
#include "common/base/scratch.h"
#include "tests/sim/fake_io.h"

enum { WORDS_MAX = 24, RELATIVE_TIME_MAX_S = 30 * 24 * 3600 };

struct item {
	char *key, *value;
	size_t bytes;
	uint64_t cas, flags;
	uint64_t expires_s; /* since 1970; 0: never */
	bool leased;	    /* made by `mg ... N`: somebody is about to store it */
	UT_hash_handle hh;
};

struct cache_server {
	uint16_t port;
	enum cache_health health;
	struct item *items;
	uint64_t cas, started_s;
};

/* One command: its words, and the block of data behind it. */
struct order {
	char *words[WORDS_MAX];
	uint32_t count;
	const char *data;
	size_t bytes;
};

/* --- items --------------------------------------------------------------------------------- */

static uint64_t now_s(void)
{
	return clock_wall_us() / 1000000;
}

static void item_free(struct cache_server *s, struct item *it)
{
	HASH_DEL(s->items, it);
	free(it->key);
	free(it->value);
	free(it);
}

static void items_free(struct cache_server *s)
{
	struct item *it, *next;
	HASH_ITER (hh, s->items, it, next) {
		item_free(s, it);
	}
}

static struct item *item_find(struct cache_server *s, const char *key)
{
	struct item *it;
	HASH_FIND_STR(s->items, key, it);
	if (!it || !it->expires_s || it->expires_s > now_s()) return it;
	item_free(s, it);
	return NULL;
}

static void item_expire(struct item *it, const char *exptime)
{
	uint64_t t = strtoull(exptime, NULL, 10);
	it->expires_s = t && t <= RELATIVE_TIME_MAX_S ? now_s() + t : t;
}

static struct item *item_store(struct cache_server *s, const char *key, const char *value,
			       size_t bytes)
{
	struct item *it = item_find(s, key);
	if (!it) {
		it = calloc(1, sizeof(*it));
		if (!it || !(it->key = strdup(key))) abort();
		HASH_ADD_KEYPTR(hh, s->items, it->key, strlen(it->key), it);
	}
	free(it->value);
	it->value = calloc(1, bytes + 1);
	if (!it->value) abort();
	if (bytes) memcpy(it->value, value, bytes);
	it->bytes = bytes;
	it->cas = ++s->cas;
	it->flags = it->expires_s = 0;
	it->leased = false;
	return it;
}

/* --- commands of clients ------------------------------------------------------------------- */

static void do_get(struct cache_server *s, const struct order *o, struct scratch *out)
{
	for (uint32_t i = 1; i < o->count; i++) {
		const struct item *it = item_find(s, o->words[i]);
		if (!it) continue;
		scratch_printf(out, "VALUE %s %llu %zu", it->key, (unsigned long long)it->flags,
			       it->bytes);
		if (strcmp(o->words[0], "gets") == 0)
			scratch_printf(out, " %llu", (unsigned long long)it->cas);
		scratch_printf(out, "\r\n%s\r\n", it->value);
	}
	scratch_puts(out, SLICE("END\r\n"));
}

static void do_set(struct cache_server *s, const struct order *o, struct scratch *out)
{
	struct item *it = item_store(s, o->words[1], o->data, o->bytes);
	it->flags = strtoull(o->words[2], NULL, 10);
	item_expire(it, o->words[3]);
	scratch_puts(out, SLICE("STORED\r\n"));
}

static void do_delete(struct cache_server *s, const struct order *o, struct scratch *out)
{
	struct item *it = item_find(s, o->words[1]);
	scratch_puts(out, it ? SLICE("DELETED\r\n") : SLICE("NOT_FOUND\r\n"));
	if (it) item_free(s, it);
}

static void do_flush(struct cache_server *s, const struct order *o, struct scratch *out)
{
	(void)o;
	items_free(s);
	scratch_puts(out, SLICE("OK\r\n"));
}

/* --- meta commands ------------------------------------------------------------------------- */

/* What follows the flag; NULL: it is not there. */
static const char *flag(const struct order *o, uint32_t from, char name)
{
	for (uint32_t i = from; i < o->count; i++)
		if (o->words[i][0] == name) return o->words[i] + 1;
	return NULL;
}

static void put_flags(const struct order *o, const struct item *it, struct scratch *out)
{
	for (uint32_t i = 2; i < o->count; i++) {
		unsigned long long left = it->expires_s ? it->expires_s - now_s() : 0;
		switch (o->words[i][0]) {
		case 'c': scratch_printf(out, " c%llu", (unsigned long long)it->cas); break;
		case 'f': scratch_printf(out, " f%llu", (unsigned long long)it->flags); break;
		case 's': scratch_printf(out, " s%zu", it->bytes); break;
		case 't':
			if (it->expires_s) scratch_printf(out, " t%llu", left);
			else scratch_puts(out, SLICE(" t-1"));
			break;
		default: break;
		}
	}
}

static void do_mg(struct cache_server *s, const struct order *o, struct scratch *out)
{
	struct item *it = item_find(s, o->words[1]);
	const char *lease = flag(o, 2, 'N'), *touch = flag(o, 2, 'T');
	bool won = !it && lease;
	if (won) {
		it = item_store(s, o->words[1], "", 0);
		item_expire(it, lease);
		it->leased = true;
	}
	if (!it) {
		scratch_puts(out, SLICE("EN\r\n"));
		return;
	}
	if (touch) item_expire(it, touch);
	bool value = flag(o, 2, 'v');
	if (value) scratch_printf(out, "VA %zu", it->bytes);
	else scratch_puts(out, SLICE("HD"));
	put_flags(o, it, out);
	if (it->leased) scratch_puts(out, won ? SLICE(" W") : SLICE(" Z"));
	scratch_puts(out, SLICE("\r\n"));
	if (value) scratch_printf(out, "%s\r\n", it->value);
}

/* Does the command's condition forbid it? Then the answer says so. */
static bool refused(const struct order *o, uint32_t from, const struct item *it,
		    struct scratch *out)
{
	const char *cas = flag(o, from, 'C');
	if (!cas || (it && it->cas == strtoull(cas, NULL, 10))) return false;
	scratch_puts(out, it ? SLICE("EX\r\n") : SLICE("NF\r\n"));
	return true;
}

static void do_ms(struct cache_server *s, const struct order *o, struct scratch *out)
{
	const char *flags = flag(o, 3, 'F'), *exptime = flag(o, 3, 'T');
	if (refused(o, 3, item_find(s, o->words[1]), out)) return;
	struct item *it = item_store(s, o->words[1], o->data, o->bytes);
	if (flags) it->flags = strtoull(flags, NULL, 10);
	if (exptime) item_expire(it, exptime);
	scratch_puts(out, SLICE("HD"));
	put_flags(o, it, out);
	scratch_puts(out, SLICE("\r\n"));
}

static void do_md(struct cache_server *s, const struct order *o, struct scratch *out)
{
	struct item *it = item_find(s, o->words[1]);
	if (refused(o, 2, it, out)) return;
	scratch_puts(out, it ? SLICE("HD\r\n") : SLICE("NF\r\n"));
	if (it) item_free(s, it);
}

/* --- what the agent asks ------------------------------------------------------------------- */

static void do_version(struct cache_server *s, const struct order *o, struct scratch *out)
{
	(void)s, (void)o;
	scratch_puts(out, SLICE("VERSION 1.6.18\r\n"));
}

static void do_stats(struct cache_server *s, const struct order *o, struct scratch *out)
{
	if (o->count > 1) scratch_puts(out, SLICE("STAT cas_enabled yes\r\n"));
	else
		scratch_printf(out,
			       "STAT pid %u\r\nSTAT uptime %llu\r\nSTAT time %llu\r\n"
			       "STAT version 1.6.18\r\nSTAT curr_items %u\r\n",
			       s->port, (unsigned long long)(now_s() - s->started_s),
			       (unsigned long long)now_s(), HASH_COUNT(s->items));
	scratch_puts(out, SLICE("END\r\n"));
}

static void do_list(struct cache_server *s, const struct order *o, struct scratch *out)
{
	ck_assert_str_eq(o->words[1], "metadump");
	for (const struct item *it = s->items; it; it = it->hh.next)
		scratch_printf(out, "key=%s exp=-1 la=1 cas=%llu fetch=no cls=1 size=%zu\r\n",
			       it->key, (unsigned long long)it->cas, it->bytes + 50);
	scratch_puts(out, SLICE("END\r\n"));
}

/* --- orders -------------------------------------------------------------------------------- */

static const struct command {
	const char *name;
	void (*fn)(struct cache_server *s, const struct order *o, struct scratch *out);
	uint32_t words; /* at least      */
	uint32_t bytes; /* which word says how much data follows; 0: none does */
} commands[] = {
	{ "get", do_get, 2, 0 },	 { "gets", do_get, 2, 0 },
	{ "set", do_set, 5, 4 },	 { "delete", do_delete, 2, 0 },
	{ "mg", do_mg, 2, 0 },		 { "ms", do_ms, 3, 2 },
	{ "md", do_md, 2, 0 },		 { "stats", do_stats, 1, 0 },
	{ "version", do_version, 1, 0 }, { "lru_crawler", do_list, 3, 0 },
	{ "flush_all", do_flush, 1, 0 },
};

static const struct command *command_of(const struct order *o)
{
	for (size_t i = 0; i < sizeof(commands) / sizeof(commands[0]); i++)
		if (strcmp(commands[i].name, o->words[0]) == 0 && o->count >= commands[i].words)
			return &commands[i];
	ck_abort_msg("a command that the simulated memcached does not know: %s", o->words[0]);
}

/* The first command of `in`; how long it is, or 0 when it is not all there. */
static size_t order_do(struct cache_server *s, const char *in, size_t n, struct scratch *out)
{
	char line[2048], *rest = line, *word;
	const char *end = memchr(in, '\n', n);
	struct order o = { 0 };
	if (!end) return 0;
	size_t length = (size_t)(end + 1 - in);
	snprintf(line, sizeof(line), "%.*s", (int)length, in);
	while ((word = strsep(&rest, " \r\n")))
		if (*word && o.count < WORDS_MAX) o.words[o.count++] = word;
	const struct command *c = command_of(&o);
	if (c->bytes) {
		o.bytes = strtoull(o.words[c->bytes], NULL, 10);
		o.data = in + length;
		length += o.bytes + 2;
		if (length > n) return 0;
	}
	c->fn(s, &o, out);
	return length;
}

void cache_server_set_health(struct cache_server *s, enum cache_health health)
{
	if (s->health == CACHE_DEAD) s->started_s = now_s();
	s->health = health;
	fake_set_accept(s->port, health == CACHE_DEAD ? ACCEPT_REFUSE : ACCEPT_LATER);
	if (health != CACHE_DEAD) return;
	items_free(s);
	for (int fd = FAKE_FD; fd < FAKE_FD + (int)fake_sock_count(); fd++)
		if (fake_sock(fd)->port == s->port && !fake_sock(fd)->closed)
			fake_cut(fake_sock(fd));
}

bool cache_server_turn(struct cache_server *s)
{
	if (s->health != CACHE_WELL) return false;
	bool any = false;
	struct scratch out = { 0 };
	for (int fd = FAKE_FD; fd < FAKE_FD + (int)fake_sock_count(); fd++) {
		struct sock *c = fake_sock(fd);
		size_t n;
		if (c->port != s->port || c->closed) continue;
		while (c->out_n && (n = order_do(s, c->out, c->out_n, &out))) sock_take(c, n);
		if (out.n) sock_send(c, out.p, out.n);
		any |= out.n > 0;
		scratch_clear(&out);
	}
	scratch_fini(&out);
	return any;
}

/* --- life ---------------------------------------------------------------------------------- */

struct cache_server *cache_server_new(uint16_t port)
{
	struct cache_server *s = calloc(1, sizeof(*s));
	if (!s) abort();
	s->port = port;
	s->started_s = now_s();
	return s;
}

void cache_server_free(struct cache_server **s)
{
	items_free(*s);
	free(*s);
	*s = NULL;
}

const char *cache_server_value(const struct cache_server *s, const char *key)
{
	const struct item *it;
	HASH_FIND_STR(s->items, key, it);
	return it ? it->value : NULL;
}

uint32_t cache_server_count(const struct cache_server *s)
{
	return HASH_COUNT(s->items);
}
