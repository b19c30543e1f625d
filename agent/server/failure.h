/* failure.h - why work at a server has failed: a code for programs, and a text for people.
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
	/* the server has lost the transition's mark (epoch_mark.h), or has another one */
	FAILURE_MARK_GONE,
	FAILURE_LATER_MARK, /* it refuses a new mark, because it has a later one */
	FAILURE_NO_REPLICA, /* it takes or confirms no write without a replica */
	FAILURE_INDEX,	    /* its keys would leave a search index behind */
};

enum { FAILURE_TEXT_SIZE = 600 };

struct failure {
	enum failure_code code;
	/* its ring name; "": the failure is not about a single server */
	char server[LOST_ENTRY_MAX];
	char text[FAILURE_TEXT_SIZE]; /* printable; begins with "SERVER: " if there is one */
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
/* Sets "error_code" and "error_server" in `doc`, as far as `f` has them. */
void failure_add_to(json_t *doc, const struct failure *f);
/* The "error_server" of `doc` if its failure has this code; else NULL. */
const char *failure_server_in(const json_t *doc, enum failure_code code);

#endif
