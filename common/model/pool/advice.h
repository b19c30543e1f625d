/* advice.h - format the advice messages of advice.def, so that their commands can be pasted into a
 * shell.
 *
 * All messages that suggest a command to operators are in advice.def. A test enforces this.
 *
 * Threads:   any; the functions are pure.
 * Ownership: names are borrowed.
 * Errors:    none; a NULL name is printed as an empty string.
 */
#ifndef TWINRING_COMMON_MODEL_POOL_ADVICE_H
#define TWINRING_COMMON_MODEL_POOL_ADVICE_H

#include "common/base/scratch.h"

enum advice {
#define ADVICE(id, effect, text) ADVICE_##id,
#include "common/model/pool/advice.def"
#undef ADVICE
};

struct advice_names {
	const char *pool, *server, *address, *host, *file;
	const char *redis_cli; /* the command with its options, already quoted */
	const char *options;   /* already quoted; each word is preceded by a space */
	uint32_t number;
};

void advice_put(enum advice which, const struct advice_names *names, struct scratch *out);

enum { ADVICE_TEXT_SIZE = 2048 };

struct advice_text {
	char text[ADVICE_TEXT_SIZE];
};

struct advice_text advice_text_of(enum advice which, const struct advice_names *names);

/* The advice as a C string, for use as a function argument: ADVISE(RESUME, .pool = name). The
 * string is valid only until the end of the statement. */
#define ADVISE(id, ...) (advice_text_of(ADVICE_##id, &(struct advice_names){ __VA_ARGS__ }).text)

/* Does `text` contain a twinringctl command? This looks only for the program's name. */
bool advice_has_ctl_command(const char *text);

/* True if `text` contains a command that edits a pool's spec (its configuration in the tree). The
 * result is false for `pool rollback`, and for commands that force a server in or out of the
 * ring. */
bool advice_edits_spec(const char *text);
/* How many bytes of `text` come before its first command of twinringctl or redis-cli. */
size_t advice_prose_length(const char *text);

/* Append `word` so that a shell reads it as one word. */
void advice_put_word(struct slice word, struct scratch *out);

#endif
