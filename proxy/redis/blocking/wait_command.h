/* wait_command.h - a client's blocking command, and the nonblocking commands that servers get
 * instead.
 *
 * Threads:   the worker's own.
 * Ownership: a struct wait_command has a copy of the arguments. The caller frees it with free().
 * Errors:    a wrong timeout becomes a reply for the client.
 */
#ifndef TWINRING_PROXY_REDIS_BLOCKING_WAIT_COMMAND_H
#define TWINRING_PROXY_REDIS_BLOCKING_WAIT_COMMAND_H

#include "common/proto/redis/codec_resp.h"

enum wait_form {
	WAIT_POP,     /* BLPOP key ... seconds: LPOP for one of the keys */
	WAIT_MPOP,    /* BLMPOP seconds keys key ... LEFT: LMPOP 1 key LEFT for one of the keys */
	WAIT_MOVE,    /* BLMOVE from to LEFT LEFT seconds: the same without the seconds */
	WAIT_STREAMS, /* XREAD BLOCK ms STREAMS key ... id ...: the same without BLOCK ms */
};

/* The first three fields are enum resp_id. RESP_COUNT: there is no such command. */
struct wait_kind {
	uint16_t id;	 /* the client's command */
	uint16_t takes;	 /* what servers get instead */
	uint16_t counts; /* the command that counts the key's elements */
	uint8_t form;	 /* enum wait_form */
};

struct wait_command {
	const struct wait_kind *kind;
	uint64_t timeout_us; /* 0: for ever */
	/* The keys are `key_count` arguments from argv[first_key] on. */
	uint32_t first_key, key_count;
	/* XREAD: one key has changed its type, so each stream is read separately. */
	bool reads_singly;
	uint32_t argc;
	struct slice argv[]; /* without the name and the timeout */
};

/* A command for a server: its name, and the arguments after the name. */
struct wait_question {
	enum resp_id id;
	const struct slice *argv;
	uint32_t argc, first_key, key_count;
	uint32_t popped_count; /* it pops from this many of its first keys */
	bool ends_with_client; /* it is dropped if its client disconnects while it is queued */
	uint8_t retry_mode;    /* enum retry_mode */
};

/* Returns NULL if the timeout is invalid; *error_out is then the reply. */
struct wait_command *wait_command_new(const struct command *cmd, const char **error_out);

static inline struct slice wait_command_key(const struct wait_command *c, uint32_t i)
{
	return c->argv[c->first_key + i];
}

/* The number of leading keys that the command waits for. BLMOVE does not wait for its
 * destination. */
static inline uint32_t wait_command_awaited_count(const struct wait_command *c)
{
	return c->kind->form == WAIT_MOVE ? 1 : c->key_count;
}

/* True if the command is sent with all its keys in one request. What such a request takes cannot
 * simply be pushed back. */
static inline bool wait_command_is_whole(const struct wait_command *c)
{
	return c->kind->form == WAIT_MOVE || c->kind->form == WAIT_STREAMS;
}

/* XREAD only reads. All others take elements. */
static inline bool wait_command_takes(const struct wait_command *c)
{
	return c->kind->takes != RESP_XREAD;
}

/* The request that takes an element of key `i` without blocking. It may point into `room`. */
struct wait_question wait_command_question(const struct wait_command *c, uint32_t i,
					   struct scratch *room);
/* True if both commands would send the same request for a key that they share. */
bool wait_commands_ask_alike(const struct wait_command *a, const struct wait_command *b);
/* Append a text that identifies what the command waits for in key `i`. If two commands have the
 * same text, the key is empty either for both or for neither. */
void wait_command_put_interest(const struct wait_command *c, uint32_t i, struct scratch *out);
/* True if the command can find something although no key has changed, as XREADGROUP with CLAIM
 * can. */
bool wait_command_needs_polls(const struct wait_command *c);

/* True for an XREAD whose id for key `i` is still '$'. */
bool wait_command_lacks_id(const struct wait_command *c, uint32_t i);
/* Replace that '$'. False: `id` is not an id. */
bool wait_command_set_id(struct wait_command *c, uint32_t i, struct slice id);

/* At least the size of what wait_command_put() appends. */
size_t wait_command_bytes(const struct wait_command *c);
/* Append the command as a client sends it: with this timeout, and keys without their prefix. */
void wait_command_put(const struct wait_command *c, uint64_t timeout_us, size_t prefix_bytes,
		      struct scratch *out);

#endif
