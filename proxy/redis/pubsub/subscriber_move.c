#include "proxy/redis/pubsub/subscriber_move.h"

#include <unistd.h>
#include <xxhash.h>

#include "common/proto/redis/codec_resp.h"
#include "proxy/redis/pubsub/hidden_channel.h"
#include "proxy/redis/pubsub/kept_messages.h"
#include "proxy/session/replies.h"

struct subscriber_move *subscriber_move_new(uint64_t token)
{
	struct subscriber_move *m = xcalloc(1, sizeof(*m));
	const uint64_t unique[] = { clock_wall_us(), (uint64_t)getpid(), (uintptr_t)m };
	m->step = token ? MOVE_SUBSCRIBES : MOVE_PREPARES;
	/* The token is passed on as a JSON integer, so it must be positive and fit into 63 bits. */
	m->token = token ? token : XXH3_64bits(unique, sizeof(unique)) >> 1 | 1;
	snprintf(m->channel, sizeof(m->channel), MOVE_CHANNEL_PREFIX "%016llx",
		 (unsigned long long)m->token);
	return m;
}

void subscriber_move_free(struct subscriber_move *m)
{
	scratch_fini(&m->rest);
	scratch_fini(&m->kept);
	free(m->cut);
	free(m);
}

/* --- messages ------------------------------------------------------------------------------ */

bool subscriber_move_is_cut(const struct subscriber_move *m, uint64_t feed)
{
	for (uint32_t i = 0; i < m->cut_count; i++)
		if (m->cut[i] == feed) return true;
	return false;
}

void subscriber_move_on_word(struct subscriber_move *m, uint64_t feed, struct slice text)
{
	const struct slice rest = SLICE(MOVE_REST);
	if (slice_eq(text, SLICE(MOVE_CUT)) && !subscriber_move_is_cut(m, feed)) {
		m->cut = xreallocarray(m->cut, m->cut_count + 1, sizeof(*m->cut));
		m->cut[m->cut_count++] = feed;
	} else if (slice_begins(text, rest) && m->step == MOVE_AWAITS && !m->has_rest) {
		scratch_put(&m->rest, text.p + rest.n, text.n - rest.n);
		m->has_rest = true;
	}
}

bool subscriber_move_keep(struct subscriber_move *m, uint64_t feed, struct slice message)
{
	if (subscriber_move_is_cut(m, feed) == (m->step == MOVE_RECORDS)) return true;
	if (m->kept.n + message.n > KEPT_BYTES_MAX) return false;
	kept_messages_add(&m->kept, message);
	return true;
}

static void deliver(struct slice all, struct client_conn *c)
{
	size_t at = 0;
	struct slice message;
	while (!(c->flags & CLIENT_DEAD) && (message = kept_messages_next(all, &at)).n > 0)
		client_pass_message(c, message, NULL);
}

void subscriber_move_deliver(const struct subscriber_move *m, struct client_conn *c)
{
	deliver(scratch_slice(&m->rest), c);
	deliver(scratch_slice(&m->kept), c);
}

/* --- publishing ---------------------------------------------------------------------------- */

struct move_word {
	struct request_state base;
	move_failure_fn *on_failure; /* or NULL */
	char channel[MOVE_CHANNEL_BYTES];
};

/* Handles the reply to PUBLISH. CUT must reach two subscribers, the old and the new process. If
 * PUBLISH reports fewer receivers, the move has failed. */
static void on_published(struct frame *f, struct request *req, const struct answer *a)
{
	struct worker *w = f->owner;
	const struct move_word *word = (const struct move_word *)req->state;
	int64_t listeners = 0;
	if (word->on_failure && (a->err || !resp_integer(a->bytes, &listeners) || listeners < 2))
		word->on_failure(w, word->channel);
	w->waits.takes--;
	request_drop(&w->core, req);
}

static void publish(const struct subscriber_move *m, struct dest *d, struct slice text,
		    move_failure_fn *on_failure)
{
	struct core *core = d->core;
	struct scratch head = { 0 };
	resp_put_command(&head, RESP_WORDS(SLICE("PUBLISH"), slice_of(m->channel), text));
	const struct frame bottom = { .reply = on_published, .owner = worker_of(core) };
	struct request *req =
	    request_new_own(core, &resp_command_at(RESP_PUBLISH)->op, bottom, scratch_slice(&head));
	struct move_word *word = request_new_state(req, sizeof(*word), NULL);
	word->on_failure = on_failure;
	memcpy(word->channel, m->channel, sizeof(word->channel));
	request_enter_view(req, d->pool, core->view);
	req->retry_mode = RETRY_MODE_NONE;
	worker_of(core)->waits.takes++;
	dest_send(d, req);
	scratch_fini(&head);
}

void subscriber_move_send_cut(const struct subscriber_move *m, struct dest *d,
			      move_failure_fn *on_failure)
{
	publish(m, d, SLICE(MOVE_CUT), on_failure);
}

void subscriber_move_send_rest(const struct subscriber_move *m, struct dest *d)
{
	struct scratch text = { 0 };
	scratch_puts(&text, SLICE(MOVE_REST));
	scratch_puts(&text, scratch_slice(&m->kept));
	publish(m, d, scratch_slice(&text), NULL);
	scratch_fini(&text);
}
