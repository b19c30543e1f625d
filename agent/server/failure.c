#include "agent/server/failure.h"

#include <stdio.h>
#include <string.h>

#include "common/base/scratch.h"

static const char *const code_names[] = {
	[FAILURE_NONE] = "",
	[FAILURE_OTHER] = "other",
	[FAILURE_MARK_GONE] = "mark-gone",
	[FAILURE_LATER_MARK] = "later-mark",
	[FAILURE_NO_REPLICA] = "no-replica",
	[FAILURE_INDEX] = "search-index",
};

struct failure failure_of_args(enum failure_code code, const char *server, const char *format,
			       va_list args)
{
	struct failure f = { .code = code };
	if (server != NULL) {
		snprintf(f.server, sizeof(f.server), "%s", server);
		snprintf(f.text, sizeof(f.text), "%s: ", f.server);
	}
	const size_t at = strlen(f.text);
	vsnprintf(f.text + at, sizeof(f.text) - at, format, args);
	text_make_printable(f.text);
	return f;
}

struct failure failure_of(enum failure_code code, const char *server, const char *format, ...)
{
	va_list args;
	va_start(args, format);
	const struct failure f = failure_of_args(code, server, format, args);
	va_end(args);
	return f;
}

const char *failure_text(const struct failure *f)
{
	return f != NULL ? f->text : "";
}

/* Search the whole reply, because Redis 6 wraps the error of a script's command in a longer
 * message. The -EPOCH errors are about the transition's mark. They come from the scripts
 * later_mark.lua and wrong_mark.lua. */
enum failure_code failure_code_of_reply(struct slice reply)
{
	const struct slice no_replicas = SLICE("NOREPLICAS");
	if (reply.n > 0 && memmem(reply.p, reply.n, no_replicas.p, no_replicas.n) != NULL)
		return FAILURE_NO_REPLICA;
	if (slice_begins(reply, SLICE("-EPOCH is not "))) return FAILURE_OTHER;
	return slice_begins(reply, SLICE("-EPOCH is ")) ? FAILURE_LATER_MARK : FAILURE_OTHER;
}

void failure_add_to(json_t *doc, const struct failure *f)
{
	if (f->code == FAILURE_NONE) return;
	json_object_set_new(doc, "error_code", json_string(code_names[f->code]));
	if (f->server[0] != '\0') json_object_set_new(doc, "error_server", json_string(f->server));
}

const char *failure_server_in(const json_t *doc, enum failure_code code)
{
	const char *name = json_string_value(json_object_get(doc, "error_code"));
	if (name == NULL || strcmp(name, code_names[code]) != 0) return NULL;
	return json_string_value(json_object_get(doc, "error_server"));
}
