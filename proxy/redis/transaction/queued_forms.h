/* queued_forms.h - says which commands may be part of a transaction, and in which form they run.
 *
 * Most commands go to the server as they are. Some, such as BLPOP, KEYS and INFO, are rewritten, or
 * the proxy has to change their result. Commands that concern only the proxy, such as CLIENT ID,
 * are not sent to a server. The proxy runs them itself, after the servers have run the other
 * commands (results.h).
 *
 * In the functions below, `entry` is the first route that the client's requests take.
 *
 * Threads:   the worker's own.
 * Ownership: nothing is kept; texts are appended to the caller's buffer.
 * Errors:    are sent to the client as error replies.
 */
#ifndef TWINRING_PROXY_REDIS_TRANSACTION_QUEUED_FORMS_H
#define TWINRING_PROXY_REDIS_TRANSACTION_QUEUED_FORMS_H

#include "proxy/session/client_state.h"

enum queued_form {
	QUEUED_PLAIN,
	QUEUED_EDITED, /* rewritten by queued_put_request() and queued_put_result() */
	QUEUED_OWN,    /* the proxy runs the command itself */
};

/* True if every request at `entry` goes to the same server. */
bool queued_has_one_server(const struct route *entry);
/* True for commands such as KEYS or FLUSHALL, which need all servers of a pool. A transaction may
 * contain them only if queued_has_one_server() is true. */
bool queued_needs_one_server(const struct op_info *info);
/* Returns why the command cannot be part of a transaction, or NULL if it can. */
const char *queued_refusal(const struct client_conn *c, const struct route *entry,
			   const struct op_info *info);

/* Returns how the command runs in a transaction. queued_refusal() must have accepted it. */
enum queued_form queued_form_of(const struct route *entry, const struct op_info *info);
/* Appends the command, rewritten if its form requires that. */
void queued_put_request(const struct client_conn *c, const struct route *entry,
			const struct command *cmd, struct scratch *out);
/* For QUEUED_EDITED: appends what the client gets for the server's `result`. `exec` is the request
 * of the EXEC. */
void queued_put_result(const struct request *exec, const struct command *cmd, struct slice result,
		       struct scratch *out);

#endif
