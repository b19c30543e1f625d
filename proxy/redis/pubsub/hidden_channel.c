#include "proxy/redis/pubsub/hidden_channel.h"

#include <string.h>

#include "common/model/pool/replication.h"
#include "common/proto/redis/codec_resp.h"
#include "common/proto/redis/redis_import.h"
#include "proxy/redis/pubsub/notification.h"
#include "proxy/session/replies.h"

bool channel_is_hidden(struct slice name)
{
	return slice_eq(name, SLICE(REDIS_COPIES_CHANNEL)) ||
	       slice_eq(name, SLICE(REDIS_QUIET_CHANNEL)) ||
	       slice_begins(name, SLICE(REDIS_CONFIRM_PREFIX)) ||
	       slice_begins(name, SLICE(MOVE_CHANNEL_PREFIX));
}

bool channel_may_notify(struct slice name, bool is_pattern)
{
	if (slice_begins(name, SLICE("__"))) return true;
	const size_t at = slice_begins(name, SLICE("_")) ? 1 : 0;
	return is_pattern && at < name.n && memchr("*?[\\", name.p[at], 4) != NULL;
}

/* True for an expiry event. While a script moves keys, all notifications except expiries are
 * hidden. When the script accesses a key whose TTL has run out, Redis expires the key. Clients must
 * hear of that, because the key would have expired without the script too. */
static bool is_expiry(struct slice event)
{
	return slice_begins(event, SLICE("expired")) || slice_begins(event, SLICE("hexpired"));
}

bool channel_hides_message(struct slice message, bool *is_quiet)
{
	struct resp_cursor rest;
	if (!resp_enter(message, &rest)) return false;
	const bool is_shard = slice_eq(resp_text(resp_next(&rest)), SLICE("smessage"));
	if (is_shard) return false;
	if (rest.left > 2) resp_next(&rest); /* skip the pattern of a pmessage */
	const struct slice channel = resp_text(resp_next(&rest));
	const struct slice text = resp_text(resp_next(&rest));
	if (slice_eq(channel, SLICE(REDIS_QUIET_CHANNEL)))
		*is_quiet = slice_eq(text, SLICE("begin"));
	if (channel_is_hidden(channel)) return true;
	struct notification n;
	if (!notification_read(channel, text, &n)) return false;
	return resp_key_is_ours(n.key) || (*is_quiet && !is_expiry(n.event));
}

/* Appends the reply to PUBSUB CHANNELS, without the hidden channels. */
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

/* Appends the reply to PUBSUB NUMSUB, with 0 subscribers for each hidden channel. */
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
	struct resp_cursor values;
	if (a->err || !memmem(a->bytes.p, a->bytes.n, RESP_OWN_PREFIX, strlen(RESP_OWN_PREFIX)) ||
	    !resp_enter(a->bytes, &values)) {
		client_on_answer(f, req, a);
		return;
	}
	struct scratch text = { 0 };
	if (req->info->id == RESP_PUBSUB_CHANNELS) put_channels(values.bytes, values.left, &text);
	else put_counts(values.bytes, values.left, &text);
	struct answer shown = *a;
	shown.bytes = scratch_slice(&text);
	shown.buf = NULL;
	client_on_answer(f, req, &shown);
	scratch_fini(&text);
}
