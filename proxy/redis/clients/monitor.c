#include "proxy/redis/clients/monitor.h"

#include "common/base/log.h"
#include "common/net/net.h"
#include "common/proto/redis/codec_resp.h"
#include "proxy/redis/clients/pause.h"
#include "proxy/session/replies.h"

enum {
	ARGUMENT_SHOWN_BYTES = 4096,
	/* The limit for the total size of the lines in one worker's mailbox. Above the limit, new
	 * lines are dropped, and that worker's monitors are disconnected. */
	MAILED_BYTES_MAX = 64 * 1024 * 1024,
};

struct monitor_line {
	char *pool;
	size_t n;
	char text[];
};

/* --- monitors ------------------------------------------------------------------------------ */

void client_begin_monitor(struct client_conn *c, const struct command *cmd)
{
	struct worker_monitors *m = &c->worker->monitors;
	if (!c->is_monitor) {
		c->is_monitor = true;
		m->clients = xreallocarray(m->clients, m->count + 1, sizeof(*m->clients));
		m->clients[m->count] = c;
		__atomic_add_fetch(&m->count, 1, __ATOMIC_RELAXED);
		__atomic_add_fetch(&c->worker->shared->monitor_count, 1, __ATOMIC_RELAXED);
	}
	client_say(c, cmd->info, SLICE("+OK\r\n"));
}

void client_end_monitor(struct client_conn *c)
{
	struct worker_monitors *m = &c->worker->monitors;
	if (!c->is_monitor) return;
	c->is_monitor = false;
	uint32_t at = 0;
	while (m->clients[at] != c) at++;
	m->clients[at] = m->clients[__atomic_sub_fetch(&m->count, 1, __ATOMIC_RELAXED)];
	__atomic_sub_fetch(&c->worker->shared->monitor_count, 1, __ATOMIC_RELAXED);
	if (m->count > 0) return;
	free(m->clients);
	m->clients = NULL;
}

static void monitor_take(struct client_conn *c, const struct monitor_line *line, bool has_gap)
{
	const size_t unread = c->out.bytes + c->held;
	const struct route *home = worker_entry(c->worker, c->home);
	if (!home || !home->pool->limits.allow_config) {
		client_close(c);
	} else if (has_gap || unread > worker_limits(c->worker)->client_output_max_bytes ||
		   client_is_over_limit(c, unread)) {
		log_warn("client %u closed: it has sent MONITOR, and does not keep up", c->id);
		client_close(c);
	} else if (!(c->flags & CLIENT_CLOSING) && client_is_of_pool(c, line->pool)) {
		client_push_text(c, &resp_command_at(RESP_MONITOR)->op,
				 (struct slice){ line->text, line->n });
	}
}

void monitors_on_line(struct worker *w, struct monitor_line *line)
{
	struct worker_monitors *m = &w->monitors;
	const bool has_gap = __atomic_exchange_n(&m->has_gap, false, __ATOMIC_RELAXED);
	__atomic_sub_fetch(&m->mailed_bytes, line->n, __ATOMIC_RELAXED);
	/* Go backwards, because closing a monitor moves the last one into its place in the
	 * array. */
	for (uint32_t i = w->stopping ? 0 : m->count; i > 0; i--)
		monitor_take(m->clients[i - 1], line, has_gap);
	free(line->pool);
	free(line);
}

/* --- lines --------------------------------------------------------------------------------- */

/* Append a quoted argument, escaped as Redis does. */
static void put_argument(struct slice text, struct scratch *out)
{
	static const char special[] = "\\\"\n\r\t\a\b", letters[] = "\\\"nrtab";
	const size_t shown = text.n < ARGUMENT_SHOWN_BYTES ? text.n : ARGUMENT_SHOWN_BYTES;
	scratch_puts(out, SLICE(" \""));
	for (size_t i = 0; i < shown; i++) {
		const unsigned char byte = (unsigned char)text.p[i];
		const char *at = memchr(special, byte, sizeof(special) - 1);
		if (at) scratch_printf(out, "\\%c", letters[at - special]);
		else if (byte < ' ' || byte > '~') scratch_printf(out, "\\x%02x", byte);
		else scratch_put(out, &text.p[i], 1);
	}
	if (shown < text.n) scratch_printf(out, "... (%zu more bytes)", text.n - shown);
	scratch_puts(out, SLICE("\""));
}

/* Appends the command's arguments, without passwords. For HELLO, only the protocol version is
 * shown, because any later argument may be a password. */
static void put_arguments(const struct command *cmd, struct scratch *out)
{
	struct resp_cursor rest;
	uint64_t shown = UINT64_MAX, version = 0;
	if (cmd->info->id == RESP_AUTH) shown = 1;
	if (cmd->info->id == RESP_HELLO)
		shown = cmd->argc > 1 && slice_number(cmd->argv[1], &version) ? 2 : 1;
	if (!resp_enter(cmd->head, &rest)) return;
	for (uint64_t i = 0; rest.left > 0; i++) {
		const struct slice text = resp_text(resp_next(&rest));
		put_argument(i < shown ? text : SLICE("(redacted)"), out);
	}
}

/* As in Redis, administrative commands are not shown. Their arguments may contain passwords. Here,
 * CONFIG and all commands that the proxy refuses count as administrative. */
static bool is_shown(const struct op_info *info)
{
	return info->route != OP_REFUSED && info->id != RESP_MONITOR &&
	       !slice_begins(slice_of(info->name), SLICE("config|"));
}

static void mail_line(struct worker *to, const char *pool, struct slice text)
{
	struct worker_monitors *m = &to->monitors;
	if (__atomic_load_n(&m->count, __ATOMIC_RELAXED) == 0) return;
	if (__atomic_load_n(&m->mailed_bytes, __ATOMIC_RELAXED) > MAILED_BYTES_MAX) {
		__atomic_store_n(&m->has_gap, true, __ATOMIC_RELAXED);
		return;
	}
	struct monitor_line *line = xmalloc(sizeof(*line) + text.n);
	line->pool = xstrdup(pool);
	line->n = text.n;
	memcpy(line->text, text.p, text.n);
	__atomic_add_fetch(&m->mailed_bytes, text.n, __ATOMIC_RELAXED);
	mailbox_post(&to->mail, &(struct mail){ .kind = WORKER_MONITOR, .p = line });
}

void monitors_show(struct client_conn *c, const struct route *entry, const struct command *cmd)
{
	const struct server_pool *home = client_home(c, entry)->pool;
	const struct worker_shared *shared = c->worker->shared;
	if (home->codec->protocol != PROTOCOL_REDIS || !home->limits.allow_config ||
	    !is_shown(cmd->info))
		return;
	const unsigned long long now_us = clock_wall_us();
	struct scratch text = { 0 };
	char peer[NET_NAME_MAX];
	net_peer_name(io_watch_fd(&c->watch), peer);
	scratch_printf(&text, "+%llu.%06llu [%u ", now_us / 1000000, now_us % 1000000,
		       c->session.database);
	scratch_put_printable(&text, slice_of(peer), sizeof(peer));
	scratch_puts(&text, SLICE("]"));
	put_arguments(cmd, &text);
	scratch_puts(&text, SLICE("\r\n"));
	for (uint32_t i = 0; i < shared->threads; i++)
		mail_line(shared->workers[i], home->spec->name, scratch_slice(&text));
	scratch_fini(&text);
}
