/* commands.h - answers one request to a Sentinel listener. It does no I/O.
 *
 * Threads:   main only.
 * Ownership: the reply is appended to the caller's buffer.
 * Errors:    are replies.
 */
#ifndef TWINRING_PROXY_SENTINEL_COMMANDS_H
#define TWINRING_PROXY_SENTINEL_COMMANDS_H

#include "proxy/sentinel/announcer.h"
#include "proxy/sentinel/subscriptions.h"

/* What a client has chosen. Zero it, and set session.resp to 2. */
struct sentinel_session {
	struct session session;
	struct subscriptions subscriptions;
	uint64_t id;
};

/* For INFO. */
struct sentinel_figures {
	uint64_t started_us; /* clock_now_us() */
	uint64_t client_count, connection_count, command_count;
	uint16_t port;
};

struct sentinel_request {
	const struct announcer *announcer;
	const struct sentinel_figures *figures;
	struct sentinel_session *client;
	struct parser *parser; /* the one that has made `cmd` */
	struct command *cmd;
};

/* Never returns LOCAL_ASK. */
enum local_result sentinel_answer(const struct sentinel_request *r, struct scratch *out);

void sentinel_session_fini(struct sentinel_session *s);

#endif
