#include "common/proto/redis/redis_text_read.h"

enum {
	/* The longest "short" string. For a longer one, we read this many bytes in vain, and then
	 * run the dump script. */
	TEXT_MAX_BYTES = 4096,
	RDB_STRING = 0, /* the first byte of a dump is its type */
};

static uint64_t longest_text(uint64_t max_bytes)
{
	return max_bytes > 0 && max_bytes < TEXT_MAX_BYTES ? max_bytes : TEXT_MAX_BYTES;
}

/* Ask for one byte more than the limit, so that a longer string can be recognized. */
void redis_text_read_put_key(struct scratch *out, struct slice key, const struct text_read *how)
{
	scratch_puts(out, SLICE("*4\r\n$8\r\nGETRANGE\r\n"));
	resp_put_bulk(out, key);
	resp_put_bulk(out, SLICE("0"));
	redis_import_put_number(out, (int64_t)longest_text(how->max_bytes));
	scratch_puts(out, SLICE("*2\r\n$4\r\nPTTL\r\n"));
	resp_put_bulk(out, key);
	if (how->asks_bless) resp_put_command(out, RESP_WORDS(SLICE("BLESS"), SLICE("GET"), key));
}

void redis_text_read_put_end(struct scratch *out)
{
	scratch_puts(out, SLICE("*2\r\n$3\r\nGET\r\n"));
	resp_put_bulk(out, SLICE(REDIS_EPOCH_KEY));
}

bool redis_text_read_has_mark(struct slice replies, const char *mark)
{
	struct slice last = { 0 };
	while (replies.n > 0) last = resp_next_value(&replies);
	return last.n > 0 && mark[0] && slice_eq(resp_text(last), slice_of(mark));
}

/* An empty string does not count as short, because GETRANGE returns the same for an absent key. A
 * PTTL of -2 also rules the key out: the key has vanished after the GETRANGE. */
bool redis_text_read_next(struct slice *replies, struct text_read *how, struct redis_dump *dump_out)
{
	const struct slice reply = resp_next_value(replies), left = resp_next_value(replies);
	const struct slice flags = how->asks_bless ? resp_next_value(replies) : SLICE("*0\r\n");
	how->lacks_bless |= slice_begins(flags, SLICE("-ERR unknown command"));
	const struct slice text = slice_begins(reply, SLICE("$")) ? resp_text(reply) : SLICE("");
	*dump_out = (struct redis_dump){ .value = { text.p, text.n + 2 }, .is_plain = true };
	return text.n > 0 && text.n <= longest_text(how->max_bytes) &&
	       resp_elements(flags).n == 0 && resp_integer(left, &dump_out->left_ms) &&
	       dump_out->left_ms >= -1;
}

bool redis_text_read_would_do(const struct redis_dump *dump, uint64_t max_bytes)
{
	const bool is_string = dump->is_plain || dump->value.p[0] == RDB_STRING;
	return !dump->absent && is_string && dump->value.n <= longest_text(max_bytes);
}
