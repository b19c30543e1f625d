#include "tests/sim/fake_redis.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/model/pool/own_names.h"
#include "common/proto/redis/codec_resp.h"

struct fake_redis instances[INSTANCES];

void fake_redis_start(void)
{
	instances[0] = (struct fake_redis){ .process = "old", .history = "aaaa" };
	instances[1] = (struct fake_redis){ .process = "new", .history = "bbbb" };
}

void fake_redis_stop(void)
{
	for (uint32_t i = 0; i < INSTANCES; i++) {
		scratch_fini(&instances[i].log);
		scratch_fini(&instances[i].own_log);
	}
}

void set_replies(uint32_t index, const char *const *list)
{
	memcpy((void *)instances[index].replies, (const void *)list,
	       sizeof(instances[index].replies));
	instances[index].next_reply = 0;
}

static bool begins(const char *line, const char *start)
{
	return slice_begins(slice_of(line), slice_of(start));
}

/* Returns the command's name in the log. NULL: it is a client's command. */
static const char *own_name(const char *line)
{
	static const char *const names[] = { "INFO replication",
					     "INFO",
					     "GET twinring:label",
					     "GET twinring:copies",
					     "INCR twinring:progress",
					     "PUBLISH twinring:copies",
					     "SPUBLISH twinring:confirm",
					     "WAIT",
					     "CLIENT",
					     "HELLO",
					     "SSUBSCRIBE",
					     "PING" };
	for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++)
		if (begins(line, names[i])) return names[i];
	return begins(line, "EVAL") && strstr(line, " 1 " REDIS_PROGRESS_KEY) ? "EVAL" : NULL;
}

static const char *override_of(const struct fake_redis *r, const char *name)
{
	for (size_t i = 0; i < sizeof(r->overrides) / sizeof(r->overrides[0]); i++)
		if (r->overrides[i][0] != NULL && begins(name, r->overrides[i][0]))
			return r->overrides[i][1];
	return NULL;
}

static void put_own_reply(struct fake_redis *r, struct sock *s, const char *line,
			  struct scratch *out)
{
	struct scratch text = { 0 };
	const char *override = override_of(r, own_name(line));
	if (override != NULL) {
		scratch_puts(out, slice_of(override));
	} else if (begins(line, "INFO")) {
		scratch_printf(&text, "run_id:%s\r\nrole:%s\r\nmaster_replid:%s\r\n", r->process,
			       r->is_replica ? "slave" : "master", r->history);
		if (r->more_info != NULL) scratch_puts(&text, slice_of(r->more_info));
		resp_put_bulk(out, scratch_slice(&text));
	} else if (begins(line, "GET twinring:label")) {
		label_print(&r->label, &text);
		resp_put_bulk(out, scratch_slice(&text));
	} else if (begins(line, "GET")) {
		scratch_puts(out, slice_of(r->is_alone ? "$1\r\n1\r\n" : "$1\r\n2\r\n"));
	} else if (begins(line, "INCR") || begins(line, "EVAL")) {
		scratch_puts(out, slice_of(r->is_replica ? READONLY : ":7\r\n"));
	} else if (begins(line, "WAIT")) {
		const char *count = r->lacks_replica ? ":0\r\n" : ":1\r\n";
		if (r->is_replica) count = "-ERR WAIT cannot be used with replica instances.\r\n";
		if (!r->holds_wait) scratch_puts(out, slice_of(count));
	} else if (begins(line, "HELLO")) {
		scratch_puts(out, SLICE("%1\r\n+proto\r\n:3\r\n"));
	} else if (begins(line, "SSUBSCRIBE")) {
		r->subscriber = s;
		snprintf(r->channel, sizeof(r->channel), "%s", strchr(line, ' ') + 1);
		scratch_printf(out, ">3\r\n+subscribe\r\n+%s\r\n:1\r\n", r->channel);
	} else {
		if (begins(line, "SPUBLISH " REDIS_CONFIRM_PREFIX))
			r->published = strtoull(strrchr(line, ' '), NULL, 10);
		scratch_puts(out, begins(line, "PING") ? SLICE("+PONG\r\n") : SLICE(":1\r\n"));
	}
	scratch_fini(&text);
}

void deliver(uint32_t index, uint64_t number)
{
	const struct fake_redis *r = &instances[index];
	struct scratch text = { 0 }, message = { 0 };
	scratch_printf(&text, "%llu", (unsigned long long)number);
	scratch_puts(&message, SLICE(">3\r\n$8\r\nsmessage\r\n"));
	resp_put_bulk(&message, slice_of(r->channel));
	resp_put_bulk(&message, scratch_slice(&text));
	sim_send_bytes(r->subscriber, message.p, message.n);
	scratch_fini(&text);
	scratch_fini(&message);
}

void serve_connection(struct fake_redis *r, struct sock *s)
{
	while (!s->closed && !r->is_silent && s->out_n > 0) {
		struct scratch line = { 0 }, reply = { 0 };
		struct slice rest = { s->out, s->out_n };
		const struct slice command = resp_next_value(&rest);
		struct resp_cursor words;
		ck_assert(resp_enter(command, &words) && words.left > 0);
		while (words.left > 0) {
			scratch_puts(&line, resp_text(resp_next(&words)));
			scratch_put(&line, words.left > 0 ? " " : "", 1);
		}
		if (line.p == NULL) abort();
		const char *own = own_name(line.p);
		if (own != NULL) put_own_reply(r, s, line.p, &reply);
		else if (r->replies[r->next_reply] != NULL)
			scratch_puts(&reply, slice_of(r->replies[r->next_reply++]));
		/* A WAIT that fails takes time. */
		const bool goes_on = reply.n > 0 && !(r->lacks_replica && line.p[0] == 'W');
		if (reply.n > 0) {
			scratch_printf(own ? &r->own_log : &r->log, "%s|", own ? own : line.p);
			sock_take(s, command.n);
			sim_send_bytes(s, reply.p, reply.n);
		}
		scratch_fini(&line);
		scratch_fini(&reply);
		if (!goes_on) return;
	}
}

void serve(uint32_t index)
{
	for (uint32_t n = 0; n < fake_connection_count(SIM_PORT + index); n++)
		serve_connection(&instances[index], fake_connection(SIM_PORT + index, n));
}

void pass_ms(uint32_t ms)
{
	for (uint32_t i = 0; i < ms; i++) {
		sim_pass_ms(1);
		for (uint32_t k = 0; k < INSTANCES; k++) serve(k);
	}
}
