#include "agent/move/mover_redis_events.h"

#include <ctype.h>
#include <stdio.h>

#include "agent/move/mover_nodes.h"
#include "agent/server/redis_settings.h"
#include "common/base/log.h"

/* Each flag is a letter or '$', and stands in `flags` once. */
static void add_flags(char flags[MOVER_EVENT_FLAGS_SIZE], struct slice more)
{
	size_t n = strlen(flags);
	for (size_t i = 0; i < more.n && n + 1 < MOVER_EVENT_FLAGS_SIZE; i++) {
		const char flag = more.p[i];
		if ((!isalpha((unsigned char)flag) && flag != '$') || strchr(flags, flag)) continue;
		flags[n++] = flag;
		flags[n] = '\0';
	}
}

static void on_flags(void *ctx, const struct server_answer *a)
{
	struct mover_node *n = ctx;
	size_t head = 0;
	uint64_t count = 0;
	n->events_step = a->why != NULL ? EVENTS_UNKNOWN : EVENTS_KNOWN;
	if (a->why != NULL || !resp_array(a->bytes, &head, &count) || count != 2) return;
	struct slice rest = { a->bytes.p + head, a->bytes.n - head };
	resp_next_value(&rest);
	add_flags(n->event_flags, resp_text(rest));
}

/* Asks if necessary. */
static bool is_known(struct mover_node *n)
{
	if (n->events_step == EVENTS_UNKNOWN && server_conn_up(n->conn)) {
		n->events_step = EVENTS_ASKED;
		n->event_flags[0] = '\0';
		server_conn_ask(n->conn, SERVER_RESP,
				SLICE("CONFIG GET " REDIS_EVENTS_SETTING "\r\n"), on_flags, n);
	}
	return n->events_step >= EVENTS_KNOWN;
}

static void on_given(void *ctx, const struct server_answer *a)
{
	struct mover_node *n = ctx;
	n->events_step = a->why != NULL ? EVENTS_UNKNOWN : EVENTS_GIVEN;
	if (a->why != NULL) return;
	const struct slice text = slice_trim_newline(a->bytes);
	if (resp_is_error(text))
		log_warn("%s does not take the pool's " REDIS_EVENTS_SETTING ": %.*s", n->name,
			 (int)text.n, text.p);
	else log_notice("%s has got " REDIS_EVENTS_SETTING " %s", n->name, n->event_flags);
}

/* True: it has all of `flags`, or has refused them. */
static bool new_server_turn(struct mover_node *n, const char *flags)
{
	if (!is_known(n)) return false;
	const size_t had = strlen(n->event_flags);
	add_flags(n->event_flags, slice_of(flags));
	if (strlen(n->event_flags) == had) return true;
	char request[MOVER_EVENT_FLAGS_SIZE + 48];
	snprintf(request, sizeof(request), "CONFIG SET " REDIS_EVENTS_SETTING " %s\r\n",
		 n->event_flags);
	n->events_step = EVENTS_ASKED;
	server_conn_ask(n->conn, SERVER_RESP, slice_of(request), on_given, n);
	return false;
}

bool mover_events_turn(struct mover *m)
{
	char flags[MOVER_EVENT_FLAGS_SIZE] = "";
	bool is_done = true, any_new = false;
	for (uint32_t i = 0; i < m->node_count; i++) any_new |= mover_node_is_new(&m->nodes[i]);
	if (!any_new || !m->pools->pools[!m->back].allow_config) return true;
	/* A server that has restarted has lost the setting, so all servers count. */
	for (uint32_t i = 0; i < m->node_count; i++) {
		struct mover_node *n = &m->nodes[i];
		if (!mover_node_is_old(n)) continue;
		is_done &= is_known(n);
		add_flags(flags, slice_of(n->event_flags));
	}
	if (!is_done) return false;
	for (uint32_t i = 0; i < m->node_count; i++)
		if (mover_node_is_new(&m->nodes[i]))
			is_done &= new_server_turn(&m->nodes[i], flags);
	return is_done;
}
