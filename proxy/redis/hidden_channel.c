#include "proxy/redis/hidden_channel.h"

#include <string.h>

#include "common/model/pool/replication.h"
#include "common/proto/redis/codec_resp.h"
#include "proxy/session/replies.h"

bool channel_is_hidden(struct slice name)
{
	return slice_eq(name, SLICE(REDIS_COPIES_KEY));
}

bool channel_hides_message(struct slice message)
{
	/* The proxy's messages are empty, and end with the channel. */
	const struct slice end = SLICE("\r\n$15\r\n" REDIS_COPIES_KEY "\r\n$0\r\n\r\n");
	_Static_assert(sizeof(REDIS_COPIES_KEY) - 1 == 15, "the length in `end`");
	size_t head = 0;
	uint64_t count = 0;
	if (message.n < end.n || memcmp(message.p + message.n - end.n, end.p, end.n) != 0 ||
	    !resp_array(message, &head, &count))
		return false;
	/* A client's own text may end in the same way. */
	struct slice rest = { message.p + head, message.n - head };
	for (; count > 2; count--) resp_next_value(&rest);
	return channel_is_hidden(resp_text(resp_next_value(&rest)));
}

bool channel_hides_notification(struct slice message)
{
	size_t head = 0;
	uint64_t count = 0;
	if (!resp_array(message, &head, &count)) return false;
	struct slice rest = { message.p + head, message.n - head };
	for (; count > 2; count--) resp_next_value(&rest);
	const struct slice channel = resp_text(resp_next_value(&rest));
	if (slice_begins(channel, SLICE("__keyevent@"))) return resp_key_is_ours(resp_text(rest));
	if (!slice_begins(channel, SLICE("__keyspace@"))) return false;
	const char *colon = memchr(channel.p, ':', channel.n);
	return colon && resp_key_is_ours((struct slice){
			    colon + 1, channel.n - (size_t)(colon + 1 - channel.p) });
}

/* A list of channels, without the hidden one. */
static void put_channels(struct slice names, uint64_t count, struct scratch *out)
{
	struct scratch shown = { 0 };
	while (names.n > 0) {
		const struct slice name = resp_next_value(&names);
		if (channel_is_hidden(resp_text(name))) count--;
		else scratch_puts(&shown, name);
	}
	resp_put_head(out, '*', count);
	scratch_puts(out, scratch_slice(&shown));
	scratch_fini(&shown);
}

/* Each channel with its subscribers; the hidden one has none. */
static void put_counts(struct slice pairs, uint64_t count, struct scratch *out)
{
	resp_put_head(out, '*', count);
	while (pairs.n > 0) {
		const struct slice name = resp_next_value(&pairs);
		const struct slice subscribers = resp_next_value(&pairs);
		scratch_puts(out, name);
		scratch_puts(out,
			     channel_is_hidden(resp_text(name)) ? SLICE(":0\r\n") : subscribers);
	}
}

void channel_hide_in_answer(struct frame *f, struct request *req, const struct answer *a)
{
	size_t head = 0;
	uint64_t count = 0;
	if (a->err || !memmem(a->bytes.p, a->bytes.n, REDIS_COPIES_KEY, strlen(REDIS_COPIES_KEY)) ||
	    !resp_array(a->bytes, &head, &count)) {
		client_on_answer(f, req, a);
		return;
	}
	const struct slice values = { a->bytes.p + head, a->bytes.n - head };
	struct scratch text = { 0 };
	if (req->info->id == RESP_PUBSUB_CHANNELS) put_channels(values, count, &text);
	else put_counts(values, count, &text);
	struct answer shown = *a;
	shown.bytes = scratch_slice(&text);
	shown.buf = NULL;
	client_on_answer(f, req, &shown);
	scratch_fini(&text);
}
