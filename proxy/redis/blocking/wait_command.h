/* wait_command.h - a client's blocking command, such as BLPOP, and the nonblocking command that the
 * proxy sends to servers instead, such as LPOP.
 *
 * Threads:   the worker's own.
 * Ownership: a struct wait_command has a copy of the arguments. The caller frees it with free().
 * Errors:    an invalid timeout becomes an error reply for the client.
 */
#ifndef TWINRING_PROXY_REDIS_BLOCKING_WAIT_COMMAND_H
#define TWINRING_PROXY_REDIS_BLOCKING_WAIT_COMMAND_H

#include "common/proto/redis/codec_resp.h"

enum wait_form {
	WAIT_POP,     /* such as BLPOP; the server gets LPOP for one key at a time */
	WAIT_MPOP,    /* such as BLMPOP; the server gets LMPOP for one key at a time */
	WAIT_MOVE,    /* such as BLMOVE; the server gets LMOVE with the same keys */
	WAIT_STREAMS, /* XREAD or XREADGROUP; the server gets the command without BLOCK */
};

/* Describes one blocking command. The first three fields are values of enum resp_id. */
struct wait_kind {
	uint16_t id;	/* the client's command */
	uint16_t takes; /* its nonblocking form */
	/* The command that counts a key's elements, or RESP_COUNT if there is none. */
	uint16_t counts;
	uint8_t form; /* enum wait_form */
};

struct wait_command {
	const struct wait_kind *kind;
	uint64_t timeout_us; /* 0 means no timeout */
	/* The keys are `key_count` arguments from argv[first_key] on. */
	uint32_t first_key, key_count;
	/* For XREAD: true if each key is read in a separate request. It is set when one of the keys
	 * has been replaced by a value of another type, because a request for all keys would then
	 * fail. */
	bool reads_singly;
	uint32_t argc;
	struct slice argv[]; /* the arguments, without the command's name and the timeout */
};

/* A command for a server: its name, and the arguments after the name. */
struct wait_question {
	enum resp_id id;
	const struct slice *argv;
	uint32_t argc, first_key, key_count;
	/* The command removes elements from its first `popped_count` keys. */
	uint32_t popped_count;
	bool expects_element;  /* so its confirmation is sent together with it */
	bool ends_with_client; /* drop the request if its client disconnects while it is queued */
	uint8_t retry_mode;    /* enum retry_mode */
};

/* Returns NULL if the timeout is invalid; *error_out is then the reply. */
struct wait_command *wait_command_new(const struct command *cmd, const char **error_out);

static inline struct slice wait_command_key(const struct wait_command *c, uint32_t i)
{
	return c->argv[c->first_key + i];
}

/* Returns how many keys the command waits for, counted from the first. That is all keys, except for
 * the destination of a move such as BLMOVE. */
static inline uint32_t wait_command_awaited_count(const struct wait_command *c)
{
	return c->kind->form == WAIT_MOVE ? 1 : c->key_count;
}

/* True if the command is sent with all its keys in one request, as LMOVE and XREAD are.
 *
 * put_back.c also uses it to recognize the commands that a plain push cannot undo, such as LMOVE
 * and XREADGROUP. */
static inline bool wait_command_is_whole(const struct wait_command *c)
{
	return c->kind->form == WAIT_MOVE || c->kind->form == WAIT_STREAMS;
}

/* True if the command consumes elements. All do except XREAD, which only reads. */
static inline bool wait_command_takes(const struct wait_command *c)
{
	return c->kind->takes != RESP_XREAD;
}

/* Returns the request that takes an element of key `i` without blocking. The result may point into
 * the buffer `room`. */
struct wait_question wait_command_question(const struct wait_command *c, uint32_t i,
					   struct scratch *room);
/* True if both commands would send the same request for a key that they share. */
bool wait_commands_ask_alike(const struct wait_command *a, const struct wait_command *b);
/* Append a string that identifies what the command waits for in key `i`. Examples are "an element
 * of this list" and "an entry for this consumer group". If two commands get the same string, an
 * empty result for one of them applies to the other too. */
void wait_command_put_interest(const struct wait_command *c, uint32_t i, struct scratch *out);
/* True if the command may find something even though no key has changed, so that it must be polled.
 * An example is XREADGROUP with CLAIM. */
bool wait_command_needs_polls(const struct wait_command *c);

/* True for an XREAD whose '$' for key `i` has not been replaced by a real id yet. */
bool wait_command_lacks_id(const struct wait_command *c, uint32_t i);
/* Replace the '$' of key `i` with `id`. Returns false if `id` is not a valid id. */
bool wait_command_set_id(struct wait_command *c, uint32_t i, struct slice id);

/* Returns an upper bound for the size of what wait_command_put() appends. */
size_t wait_command_bytes(const struct wait_command *c);
/* Append the blocking command as a client would send it, with the timeout `timeout_us`. If the
 * proxy emulates the client's database by prefixing its keys, `prefix_bytes` is the length of that
 * prefix. The prefix is removed from each key. */
void wait_command_put(const struct wait_command *c, uint64_t timeout_us, size_t prefix_bytes,
		      struct scratch *out);

#endif
