/* failure.h - says why the coordinator's work on a server has failed: a code for programs, and a
 * text for people.
 *
 * Programs must use the code and the server's name, because the wording of the text may change.
 *
 * Threads:   any.
 * Ownership: plain data. A zeroed struct says that nothing has failed.
 * Errors:    a text that is too long is cut.
 */
#ifndef TWINRING_AGENT_SERVER_FAILURE_H
#define TWINRING_AGENT_SERVER_FAILURE_H

#include <jansson.h>
#include <stdarg.h>

#include "common/base/slice.h"
#include "common/model/pool/topology.h"

enum failure_code {
	FAILURE_NONE,
	FAILURE_OTHER, /* any failure that no program needs to recognize */
	/* The server has lost the transition's mark, or has a different one. The mark is a key with
	 * the transition's epoch and phase (epoch_mark.h). */
	FAILURE_MARK_GONE,
	/* the server refuses to store a mark, because it already has a later mark */
	FAILURE_LATER_MARK,
	/* the server has no working replica, so it refuses writes, or WAIT fails */
	FAILURE_NO_REPLICA,
	FAILURE_INDEX, /* moving the server's keys would leave their search index behind */
};

enum { FAILURE_TEXT_SIZE = 600 };

struct failure {
	enum failure_code code;
	/* The server's name in the ring; "" if the failure is not about a single server. */
	char server[LOST_ENTRY_MAX];
	char text[FAILURE_TEXT_SIZE]; /* printable; begins with "SERVER: " if `server` is set */
};

/* `server` may be NULL. */
struct failure failure_of(enum failure_code code, const char *server, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
struct failure failure_of_args(enum failure_code code, const char *server, const char *format,
			       va_list args) __attribute__((format(printf, 3, 0)));
/* The text of `f`; "" for NULL. */
const char *failure_text(const struct failure *f);
/* The code for a server's error reply. */
enum failure_code failure_code_of_reply(struct slice reply);
/* Sets "error_code" in `doc` if something has failed, and "error_server" if `f` names a server. */
void failure_add_to(json_t *doc, const struct failure *f);
/* If the "error_code" of `doc` is `code`, returns its "error_server". Otherwise returns NULL. */
const char *failure_server_in(const json_t *doc, enum failure_code code);

#endif
