#include "proxy/redis/pubsub/pubsub.h"

#include <sys/param.h>
#include <xxhash.h>

#include "common/base/list.h"
#include "common/base/log.h"
#include "common/model/pool/replication.h"
#include "common/proto/redis/codec_resp.h"
#include "common/proto/redis/redis_import.h"
#include "proxy/core/split_pools.h"
#include "proxy/redis/pubsub/channel_home.h"
#include "proxy/redis/pubsub/feed.h"
#include "proxy/redis/pubsub/hidden_channel.h"
#include "proxy/redis/pubsub/kept_messages.h"
#include "proxy/redis/pubsub/notification.h"
#include "proxy/redis/pubsub/shard_census.h"
#include "proxy/redis/pubsub/subscriber_move.h"
#include "proxy/redis/users.h"
#include "proxy/routes/cluster.h"
#include "proxy/server/base/redirection.h"
#include "proxy/session/replies.h"

/* Redis has three kinds of channels with names of their own. */
static const struct channel_kind {
	uint16_t subscribe, unsubscribe; /* enum resp_id */
	struct slice message;
} kinds[] = {
	{ RESP_SUBSCRIBE, RESP_UNSUBSCRIBE, { "message", 7 } },
	{ RESP_PSUBSCRIBE, RESP_PUNSUBSCRIBE, { "pmessage", 8 } },
	{ RESP_SSUBSCRIBE, RESP_SUNSUBSCRIBE, { "smessage", 8 } },
};

enum { KINDS = sizeof(kinds) / sizeof(kinds[0]) };
enum { HOME_WAIT_MS = 5000, HOME_LOOK_US = 50000 };
enum { CHANGES_MAX = 16384 }; /* that one client may have waiting */

struct channel {
	UT_hash_handle hh; /* hub.channels[kind], by name */
	LIST_HEAD(, subscription) subscriptions;
	const struct channel_kind *kind;
	uint32_t refs;		  /* subscriptions, and other holders */
	struct channel *quiet;	  /* it holds REDIS_QUIET_CHANNEL; NULL: it has no notifications */
	struct channel *source;	  /* it holds NOTIFICATION_PATTERN, too; or NULL */
	struct subscriber *mover; /* this is the channel of that subscriber's move; or NULL */
	uint64_t serial;	  /* hub.serial when servers were asked for it       */
	char *refused;		  /* what a server said that does not allow it; NULL: none does */
	uint64_t home;		  /* channel_home() when servers were asked for it */
	uint64_t counter;	  /* channel_home() now: that node answers PUBLISH and PUBSUB */
	bool is_astray;		  /* its home has turned it away: hub_follow_slots() asks again */
	struct slice name;
	char text[]; /* name.p */
};

/* A client and a channel. It takes messages from the client's request on. */
struct subscription {
	UT_hash_handle hh; /* hub.subscriptions, by `of` */
	struct {
		struct subscriber *subscriber;
		struct channel *channel;
	} of;
	LIST_ENTRY(subscription) by_channel;
	TAILQ_ENTRY(subscription) by_client; /* if it is confirmed */
	uint32_t asked_count;		     /* how often waiting changes ask for it */
	bool is_confirmed;		     /* the client knows of it */
};

/* A SUBSCRIBE, an UNSUBSCRIBE or their like, which is not answered yet. */
struct change {
	TAILQ_ENTRY(change) entry;
	const struct channel_kind *kind;
	const struct op_info *info;
	struct scratch names; /* as bulk strings */
	uint64_t serial;      /* servers must confirm it: the last of its channels' */
	uint64_t asked_us;
};

struct subscriber {
	LIST_ENTRY(subscriber) entry;
	struct hub *hub;
	struct client_conn *client; /* NULL: it has gone to a new process, see `move` */
	TAILQ_HEAD(, subscription) subscriptions;
	uint32_t counts[KINDS];
	uint32_t notified;	      /* subscriptions that may get keyspace notifications */
	uint32_t database;	      /* the client's, when it last subscribed */
	struct database_set allowed;  /* of its user, at the same time */
	struct subscriber_move *move; /* during an upgrade; else NULL */
	bool has_missed;	      /* hub_close_missed() closes it */
	/* While there are changes, it is in hub.waiting and has HOLD_SUBSCRIBING. */
	TAILQ_HEAD(, change) changes;
	uint32_t change_count;
	TAILQ_ENTRY(subscriber) waiting;
	struct scratch early; /* kept_messages.h: these wait for a confirmation */
	size_t early_at;
};

/* The subscribers of one pool. With `distribution: single` each has a hub of its own, so that the
 * server counts it. */
struct hub {
	LIST_ENTRY(hub) entry;
	struct worker *worker;
	char *pool;
	LIST_HEAD(, feed) feeds;
	LIST_HEAD(, subscriber) subscribers;
	TAILQ_HEAD(, subscriber) waiting;
	struct channel *channels[KINDS];
	struct subscription *subscriptions;
	uint64_t serial;	    /* counts the commands for servers */
	bool has_missed;	    /* some subscriber has */
	bool is_single;		    /* its pool was when the hub was made */
	bool translates;	    /* notifications_differ() */
	bool has_other_feeds;	    /* some client has asked for notifications: see feed.database */
	bool was_in_transition;	    /* in the last snapshot */
	struct snapshot_view *held; /* an old view, while hub_joins_split_pool(); or NULL */
	struct io_timer home_wait;  /* runs while a subscriber waits for a primary */
};

/* --- feeds --------------------------------------------------------------------------------- */

static void hub_answer_waiting(struct hub *h);

static uint64_t feed_key(const struct feed *f)
{
	return XXH3_64bits_withSeed(&f->server_id, sizeof(f->server_id), f->database);
}

static bool feed_has_messages(const struct feed *f)
{
	return f->database == 0 || f->is_of_split_pool;
}

static bool feed_serves(const struct feed *f, const struct subscriber *s)
{
	return feed_has_messages(f) || s->notified > 0;
}

static bool channel_is_sharded(const struct channel *ch)
{
	return ch->kind->subscribe == RESP_SSUBSCRIBE;
}

/* In a Cluster, other nodes than a channel's home have only notifications, and words of a move. */
static bool feed_has_channel(const struct feed *f, const struct channel *ch)
{
	if (!feed_has_messages(f) && channel_is_sharded(ch)) return false;
	if (ch->home == 0 || ch->home == f->server_id) return true;
	return !channel_is_sharded(ch) &&
	       (channel_may_notify(ch->name, ch->kind->subscribe == RESP_PSUBSCRIBE) ||
		channel_is_hidden(ch->name));
}

static bool feed_has_subscriber(const struct feed *f, const struct subscriber *s)
{
	const struct subscription *x;
	TAILQ_FOREACH (x, &s->subscriptions, by_client)
		if (feed_has_channel(f, x->of.channel)) return feed_serves(f, s);
	return false;
}

static bool feed_is_early(const struct feed *f);
static const struct server_pool *hub_pool(const struct hub *h);

/* The feed's subscribers may have missed a message. They are closed when nothing uses them. */
static void feed_note_loss(const struct feed *f)
{
	struct subscriber *s;
	if (feed_is_early(f)) return;
	LIST_FOREACH (s, &f->hub->subscribers, entry) {
		if (!feed_has_subscriber(f, s)) continue;
		s->has_missed = f->hub->has_missed = true;
	}
}

/* The proxy also subscribes where clients count subscribers, and drops that node's messages. */
static bool feed_subscribes_to(const struct feed *f, const struct channel *ch)
{
	return feed_has_channel(f, ch) || (f->database == 0 && ch->counter == f->server_id);
}

static void feed_put_channel(struct feed *f, enum resp_id id, const struct channel *ch)
{
	if (!feed_subscribes_to(f, ch)) return;
	if (ch->kind->subscribe != RESP_SUBSCRIBE || !slice_eq(ch->name, SLICE(REDIS_COPIES_KEY)))
		feed_put(f, id, ch->name);
}

static void feed_on_up(struct feed *f)
{
	for (uint32_t i = 0; i < KINDS; i++)
		for (const struct channel *ch = f->hub->channels[i]; ch; ch = ch->hh.next)
			feed_put_channel(f, (enum resp_id)kinds[i].subscribe, ch);
}

/* --- channels ------------------------------------------------------------------------------ */

static struct channel *channel_find(const struct hub *h, const struct channel_kind *kind,
				    struct slice name)
{
	struct channel *ch;
	HASH_FIND(hh, h->channels[kind - kinds], name.p, name.n, ch);
	return ch;
}

/* Tell all servers. */
static void channel_ask(struct hub *h, const struct channel *ch, enum resp_id id)
{
	struct feed *f;
	h->serial++;
	LIST_FOREACH (f, &h->feeds, entry) {
		if (f->state != FEED_UP) continue; /* it gets all channels when it is */
		feed_put_channel(f, id, ch);
		feed_go_on(f);
	}
}

/* Sends PING on all feeds. A feed that has confirmed the returned serial has delivered all messages
 * that were published before. */
static uint64_t hub_ping(struct hub *h)
{
	struct feed *f;
	h->serial++;
	LIST_FOREACH (f, &h->feeds, entry) {
		if (f->state != FEED_UP) continue;
		feed_put(f, RESP_PING, (struct slice){ 0 });
		feed_go_on(f);
	}
	return h->serial;
}

static struct channel *channel_ref(struct hub *h, const struct channel_kind *kind,
				   struct slice name)
{
	struct channel *ch = channel_find(h, kind, name);
	if (!ch) {
		ch = xcalloc(1, sizeof(*ch) + name.n);
		ch->kind = kind;
		ch->name = (struct slice){ ch->text, name.n };
		memcpy(ch->text, name.p, name.n);
		HASH_ADD_KEYPTR(hh, h->channels[kind - kinds], ch->name.p, name.n, ch);
		ch->home = ch->counter = channel_home(hub_pool(h), name, channel_is_sharded(ch));
		channel_ask(h, ch, (enum resp_id)kind->subscribe);
		ch->serial = h->serial;
	}
	ch->refs++;
	return ch;
}

static void channel_unref(struct hub *h, struct channel *ch)
{
	if (--ch->refs > 0) return;
	HASH_DELETE(hh, h->channels[ch->kind - kinds], ch);
	if (!ch->is_astray) channel_ask(h, ch, (enum resp_id)ch->kind->unsubscribe);
	free(ch->refused);
	free(ch);
}

static void hub_add_other_feeds(struct hub *h);

/* For a client. Servers get the quiet channel before a channel with notifications, and lose it
 * afterwards. Where clients know notifications by other names, servers send all of them. */
static struct channel *channel_hold(struct hub *h, const struct channel_kind *kind,
				    struct slice name)
{
	struct channel *quiet = NULL, *source = NULL;
	if (channel_may_notify(name, kind->subscribe == RESP_PSUBSCRIBE))
		quiet = channel_ref(h, &kinds[0], SLICE(REDIS_QUIET_CHANNEL));
	if (quiet && h->translates) {
		source = channel_ref(h, &kinds[1], SLICE(NOTIFICATION_PATTERN));
		hub_add_other_feeds(h);
	}
	struct channel *ch = channel_ref(h, kind, name);
	ch->quiet = quiet;
	ch->source = source;
	return ch;
}

static void channel_release(struct hub *h, struct channel *ch)
{
	struct channel *quiet = ch->quiet, *source = ch->source;
	channel_unref(h, ch);
	if (source) channel_unref(h, source);
	if (quiet) channel_unref(h, quiet);
}

/* --- subscriptions ------------------------------------------------------------------------- */

static struct subscription *subscription_find(struct subscriber *s, const struct channel_kind *kind,
					      struct slice name)
{
	struct subscription *x, key = { .of = { s, channel_find(s->hub, kind, name) } };
	HASH_FIND(hh, s->hub->subscriptions, &key.of, sizeof(key.of), x);
	return x;
}

/* The caller lowers `asked_count` later, and then calls subscription_end_if_unused(). */
static struct subscription *subscription_ask(struct subscriber *s, const struct channel_kind *kind,
					     struct slice name)
{
	struct subscription *x = subscription_find(s, kind, name);
	if (!x) {
		x = xcalloc(1, sizeof(*x));
		x->of.subscriber = s;
		x->of.channel = channel_hold(s->hub, kind, name);
		HASH_ADD(hh, s->hub->subscriptions, of, sizeof(x->of), x);
		LIST_INSERT_HEAD(&x->of.channel->subscriptions, x, by_channel);
	}
	x->asked_count++;
	return x;
}

static void subscription_set_confirmed(struct subscription *x, bool is_confirmed)
{
	struct subscriber *s = x->of.subscriber;
	const struct channel *ch = x->of.channel;
	const uint32_t step = is_confirmed ? 1 : UINT32_MAX;
	if (x->is_confirmed == is_confirmed) return;
	x->is_confirmed = is_confirmed;
	if (is_confirmed) TAILQ_INSERT_TAIL(&s->subscriptions, x, by_client);
	else TAILQ_REMOVE(&s->subscriptions, x, by_client);
	s->counts[ch->kind - kinds] += step;
	if (ch->quiet) s->notified += step;
}

static void subscription_end_if_unused(struct subscription *x)
{
	struct hub *h = x->of.subscriber->hub;
	struct channel *ch = x->of.channel;
	if (x->is_confirmed || x->asked_count > 0) return;
	HASH_DELETE(hh, h->subscriptions, x);
	LIST_REMOVE(x, by_channel);
	free(x);
	channel_release(h, ch);
}

/* --- subscribers --------------------------------------------------------------------------- */

static struct hub *hub_of(struct worker *w, const struct server_pool *pool);

static struct subscriber *subscriber_of(struct client_conn *c, const struct route *entry)
{
	if (c->subscriber) return c->subscriber;
	struct subscriber *s = c->subscriber = xcalloc(1, sizeof(*s));
	s->hub = hub_of(c->worker, entry->pool);
	s->client = c;
	TAILQ_INIT(&s->subscriptions);
	TAILQ_INIT(&s->changes);
	LIST_INSERT_HEAD(&s->hub->subscribers, s, entry);
	return s;
}

static bool change_subscribes(const struct change *change)
{
	return change->info->id == change->kind->subscribe;
}

static void subscriber_drop_change(struct subscriber *s)
{
	struct change *change = TAILQ_FIRST(&s->changes);
	struct slice rest = scratch_slice(&change->names);
	while (change_subscribes(change) && rest.n > 0) {
		struct subscription *x =
		    subscription_find(s, change->kind, resp_text(resp_next_value(&rest)));
		x->asked_count--;
		subscription_end_if_unused(x);
	}
	TAILQ_REMOVE(&s->changes, change, entry);
	scratch_fini(&change->names);
	free(change);
	if (--s->change_count > 0) return;
	TAILQ_REMOVE(&s->hub->waiting, s, waiting);
	s->client->holds &= (uint8_t)~HOLD_SUBSCRIBING;
}

static struct channel *move_channel(const struct subscriber *s)
{
	return channel_find(s->hub, &kinds[0], slice_of(s->move->channel));
}

/* The caller frees the move. */
static struct subscriber_move *subscriber_take_move(struct subscriber *s)
{
	struct subscriber_move *m = s->move;
	struct channel *ch = move_channel(s);
	io_timer_stop(&m->timer);
	if (m->step == MOVE_RECORDS) s->hub->worker->waits.takes--;
	if (m->step == MOVE_AWAITS) s->client->holds &= (uint8_t)~HOLD_SUBSCRIBING;
	s->move = NULL;
	ch->mover = NULL;
	channel_unref(s->hub, ch);
	return m;
}

static void subscriber_free(struct subscriber *s)
{
	if (s->move) subscriber_move_free(subscriber_take_move(s));
	while (s->change_count > 0) subscriber_drop_change(s);
	while (!TAILQ_EMPTY(&s->subscriptions)) {
		struct subscription *x = TAILQ_FIRST(&s->subscriptions);
		subscription_set_confirmed(x, false);
		subscription_end_if_unused(x);
	}
	scratch_fini(&s->early);
	database_set_fini(&s->allowed);
	LIST_REMOVE(s, entry);
	free(s);
}

void client_end_subscriptions(struct client_conn *c)
{
	if (!c->subscriber) return;
	subscriber_free(c->subscriber);
	c->subscriber = NULL;
	c->session.subscribed = false;
}

static void subscriber_close(struct subscriber *s)
{
	if (s->client) client_close(s->client);
	else subscriber_free(s);
}

static void subscriber_note_loss(struct subscriber *s)
{
	s->has_missed = s->hub->has_missed = true;
}

/* --- moving to a new process: subscriber_move.h --------------------------------------------- */

static void move_on_timer(int fd, short what, void *owner)
{
	struct subscriber *s = owner;
	(void)fd, (void)what;
	subscriber_note_loss(s);
	hub_answer_waiting(s->hub);
}

static void move_on_failure(struct worker *w, const char *channel)
{
	struct hub *h;
	LIST_FOREACH (h, &w->pubsub.hubs, entry) {
		const struct channel *ch = channel_find(h, &kinds[0], slice_of(channel));
		if (ch && ch->mover) io_timer_set(&ch->mover->move->timer, 0);
	}
}

static void move_begin(struct subscriber *s, uint64_t token)
{
	s->move = subscriber_move_new(token);
	io_timer_init(&s->move->timer, &s->hub->worker->core.loop, move_on_timer, s);
	io_timer_set(&s->move->timer, MOVE_US);
	channel_ref(s->hub, &kinds[0], slice_of(s->move->channel))->mover = s;
}

/* A feed with a gap does not count: its subscribers are closed when it is back. */
static bool move_needs_feed(const struct subscriber *s, const struct feed *f)
{
	return !f->has_gap && feed_serves(f, s);
}

/* The new process would take the messages of some channel from another node, in another order. */
static bool subscriber_has_old_home(const struct subscriber *s)
{
	const struct server_pool *pool = hub_pool(s->hub);
	const struct subscription *x;
	TAILQ_FOREACH (x, &s->subscriptions, by_client) {
		const struct channel *ch = x->of.channel;
		if (ch->home != channel_home(pool, ch->name, channel_is_sharded(ch))) return true;
	}
	return false;
}

bool subscriber_may_leave(struct client_conn *c)
{
	struct subscriber *s = c->subscriber;
	const struct feed *f;
	if (!s || (!s->move && TAILQ_EMPTY(&s->subscriptions))) return true;
	if (!s->move) move_begin(s, 0);
	const struct channel *ch = move_channel(s);
	const bool has_failed = ch->refused || (ch->home != 0 && subscriber_has_old_home(s));
	if (has_failed) io_timer_set(&s->move->timer, 0);
	if (s->move->step != MOVE_PREPARES || s->has_missed || has_failed) return false;
	LIST_FOREACH (f, &s->hub->feeds, entry)
		if (move_needs_feed(s, f) && (f->state != FEED_UP || f->confirmed < ch->serial))
			return false;
	return true;
}

uint64_t subscriber_leave(struct client_conn *c)
{
	struct subscriber *s = c->subscriber;
	const struct feed *f;
	if (!s || !s->move) return 0;
	const uint64_t token = s->move->token;
	LIST_FOREACH (f, &s->hub->feeds, entry)
		if (move_needs_feed(s, f)) break;
	if (!f) return token; /* there is nothing to record, and no way to send it */
	s->move->step = MOVE_RECORDS;
	s->client = NULL;
	c->subscriber = NULL;
	c->worker->waits.takes++;
	return token;
}

void subscriber_arrive(struct client_conn *c, uint64_t token)
{
	const struct route *home = worker_entry(c->worker, c->home);
	if (token == 0 || !home || home->pool->codec->protocol != PROTOCOL_REDIS) return;
	move_begin(subscriber_of(c, home), token);
}

/* A Cluster passes CUT on to all its nodes. The old process may have left before a second CUT is
 * published, and that would look like a failure. */
static bool move_has_cut_cluster(const struct subscriber *s, const struct feed *f)
{
	const struct feed *earlier = LIST_FIRST(&s->hub->feeds);
	for (; earlier != f; earlier = LIST_NEXT(earlier, entry))
		if (earlier->database == f->database && move_needs_feed(s, earlier)) return true;
	return false;
}

/* The servers have confirmed all that it had subscribed to. */
static void move_cut(struct subscriber *s)
{
	const struct feed *f;
	s->move->step = MOVE_AWAITS;
	s->client->holds |= HOLD_SUBSCRIBING;
	LIST_FOREACH (f, &s->hub->feeds, entry) {
		struct dest *d = move_needs_feed(s, f) ? feed_dest(f) : NULL;
		if (d && !(d->pool->slots && move_has_cut_cluster(s, f)))
			subscriber_move_send_cut(s->move, d, move_on_failure);
	}
}

static void move_on_word(struct subscriber *s, const struct feed *by, struct slice text)
{
	const struct feed *f;
	subscriber_move_on_word(s->move, feed_key(by), text);
	if (s->has_missed) return;
	LIST_FOREACH (f, &s->hub->feeds, entry)
		if (move_needs_feed(s, f) && !subscriber_move_is_cut(s->move, feed_key(f))) return;
	struct dest *d = feed_dest(by);
	if (s->move->step == MOVE_RECORDS && d) {
		subscriber_move_send_rest(s->move, d);
		subscriber_free(s);
	} else if (s->move->has_rest) {
		struct client_conn *c = s->client;
		struct subscriber_move *m = subscriber_take_move(s);
		client_look_again(c);
		subscriber_move_deliver(m, c);
		subscriber_move_free(m);
	}
}

/* --- subscribing --------------------------------------------------------------------------- */

/* "subscribe", the channel, and how many there are now: of this client, shard channels apart. */
static void put_change(struct scratch *out, const struct client_conn *c, enum resp_id id,
		       const struct channel_kind *kind, struct slice name)
{
	static const uint32_t none[KINDS] = { 0 };
	const uint32_t *counts = c->subscriber ? c->subscriber->counts : none;
	uint32_t n = kind == &kinds[2] ? counts[2] : counts[0] + counts[1];
	resp_put_head(out, c->session.resp == 3 ? '>' : '*', 3);
	resp_put_bulk(out, slice_of(resp_command_at(id)->op.name));
	if (name.p) resp_put_bulk(out, name);
	else scratch_puts(out, c->session.resp == 3 ? SLICE("_\r\n") : SLICE("$-1\r\n"));
	resp_put_head(out, ':', n);
}

/* The servers have confirmed the change, or `failed`: none can be reached. Returns true if the
 * client has all its channels. */
static bool subscribe(struct subscriber *s, const struct change *change, bool failed,
		      struct scratch *out)
{
	const struct server_pool *pool = hub_pool(s->hub);
	bool good = !failed;
	if (failed && pool && pool->slots)
		scratch_puts(out, SLICE("-ERR no node of the Cluster serves this channel now\r\n"));
	else if (failed)
		scratch_printf(out, "-ERR no server of pool '%s' can be reached\r\n", s->hub->pool);
	for (struct slice rest = scratch_slice(&change->names); rest.n > 0 && !failed;) {
		const struct slice name = resp_text(resp_next_value(&rest));
		struct subscription *x = subscription_find(s, change->kind, name);
		if (x->of.channel->refused) {
			scratch_puts(out, slice_of(x->of.channel->refused));
			good = false;
			continue;
		}
		subscription_set_confirmed(x, true);
		put_change(out, s->client, (enum resp_id)change->info->id, change->kind, name);
	}
	return good;
}

static void unsubscribe(const struct client_conn *c, const struct change *change,
			struct scratch *out)
{
	const struct channel_kind *kind = change->kind;
	const enum resp_id id = (enum resp_id)kind->unsubscribe;
	struct subscriber *s = c->subscriber;
	struct subscription *x, *next;
	for (struct slice rest = scratch_slice(&change->names); rest.n > 0;) {
		const struct slice name = resp_text(resp_next_value(&rest));
		x = s ? subscription_find(s, kind, name) : NULL;
		if (x) subscription_set_confirmed(x, false);
		put_change(out, c, id, kind, name);
		if (x) subscription_end_if_unused(x);
	}
	if (change->names.n == 0 && s) {
		TAILQ_FOREACH_SAFE (x, &s->subscriptions, by_client, next) {
			if (x->of.channel->kind != kind) continue;
			subscription_set_confirmed(x, false);
			put_change(out, c, id, kind, x->of.channel->name);
			subscription_end_if_unused(x);
		}
	}
	if (out->n == 0) put_change(out, c, id, kind, (struct slice){ 0 });
}

static const struct channel_kind *message_kind(struct slice value, struct slice *name_out);

/* Passes on the early messages, up to the first whose channel is not confirmed yet. That may close
 * the client. */
static void client_pass_early(struct client_conn *c)
{
	for (struct subscriber *s; (s = c->subscriber) && s->early.n > 0;) {
		size_t at = s->early_at;
		struct slice name = { 0 };
		const struct slice message = kept_messages_next(scratch_slice(&s->early), &at);
		if (message.n == 0) {
			scratch_fini(&s->early);
			s->early_at = 0;
			return;
		}
		const struct channel_kind *kind = message_kind(message, &name);
		const struct subscription *x = subscription_find(s, kind, name);
		if (x && !x->is_confirmed) return;
		s->early_at = at;
		if (x) client_pass_message(c, message, NULL);
	}
}

/* Answers the oldest change. That may free the subscriber. */
static void subscriber_answer(struct subscriber *s, bool failed)
{
	const struct change *change = TAILQ_FIRST(&s->changes);
	const struct op_info *info = change->info;
	const bool subscribes = change_subscribes(change);
	struct client_conn *c = s->client;
	struct scratch out = { 0 };
	const bool good = !subscribes || subscribe(s, change, failed, &out);
	if (!subscribes) unsubscribe(c, change, &out);
	subscriber_drop_change(s);
	c->session.subscribed = !TAILQ_EMPTY(&s->subscriptions);
	client_look_again(c);
	if (c->session.silent == 0) client_push_text(c, info, scratch_slice(&out));
	else if (!good) client_close(c); /* it would wait for messages that do not come */
	else if (--c->session.silent == 0 && s->move) move_cut(s); /* it was told already */
	scratch_fini(&out);
	client_pass_early(c);
	/* It is an ordinary client again, which may stay when its listener gets another pool. */
	if (!subscribes && c->subscriber && !c->session.subscribed && s->change_count == 0)
		client_end_subscriptions(c);
}

static void subscriber_follow_session(struct subscriber *s)
{
	const struct session *session = &s->client->session;
	s->database = session->database;
	database_set_fini(&s->allowed);
	if (session->user) s->allowed = database_set_copy(redis_user_databases(session->user));
}

static void subscriber_add_change(struct subscriber *s, const struct change *asked)
{
	struct change *change = xcalloc(1, sizeof(*change));
	*change = *asked;
	change->asked_us = core_now(&s->hub->worker->core);
	change->serial = s->move ? move_channel(s)->serial : 0;
	struct slice rest = scratch_slice(&change->names);
	while (change_subscribes(change) && rest.n > 0) {
		const struct subscription *x =
		    subscription_ask(s, change->kind, resp_text(resp_next_value(&rest)));
		change->serial = MAX(change->serial, x->of.channel->serial);
	}
	if (change_subscribes(change)) subscriber_follow_session(s);
	else change->serial = hub_ping(s->hub);
	TAILQ_INSERT_TAIL(&s->changes, change, entry);
	if (s->change_count++ == 0) TAILQ_INSERT_TAIL(&s->hub->waiting, s, waiting);
	s->client->holds |= HOLD_SUBSCRIBING;
}

void client_subscribe(struct client_conn *c, const struct route *entry, const struct command *cmd)
{
	struct change change = { .kind = kinds, .info = cmd->info };
	while (change.kind->subscribe != cmd->info->id && change.kind->unsubscribe != cmd->info->id)
		change.kind++;
	for (uint32_t i = 1; i < cmd->argc; i++) resp_put_bulk(&change.names, cmd->argv[i]);
	if (change_subscribes(&change) || c->subscriber) {
		struct subscriber *s = subscriber_of(c, entry);
		subscriber_add_change(s, &change);
		hub_answer_waiting(s->hub);
		return;
	}
	struct scratch out = { 0 };
	unsubscribe(c, &change, &out);
	client_push_text(c, cmd->info, scratch_slice(&out));
	scratch_fini(&out);
	scratch_fini(&change.names);
}

bool client_may_add_change(struct client_conn *c, const struct command *cmd)
{
	const struct subscriber *s = c->subscriber;
	const struct server_pool *pool = hub_pool(s->hub);
	if (cmd->info->local != LOCAL_SUBSCRIBE || cmd->key_count > 1 || !pool || s->move ||
	    c->session.silent > 0 || c->session.muted || s->change_count >= CHANGES_MAX)
		return false;
	/* A refusal would overtake the waiting answers. */
	scratch_clear(&c->worker->core.text);
	return local_redis_may(&c->session, pool->spec, cmd, &c->worker->core.text);
}

bool client_answer_subscribed(struct client_conn *c, const struct command *cmd)
{
	struct scratch out = { 0 };
	if (c->session.resp == 3 || cmd->info->route == OP_REFUSED ||
	    cmd->info->local == LOCAL_SUBSCRIBE || cmd->info->id == RESP_QUIT ||
	    cmd->info->id == RESP_RESET)
		return false;
	if (cmd->info->id == RESP_PING) {
		resp_put_command(
		    &out, RESP_WORDS(SLICE("pong"), cmd->argc > 1 ? cmd->argv[1] : SLICE("")));
	} else {
		scratch_printf(&out,
			       "-ERR Can't execute '%s': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / "
			       "PING / QUIT / RESET are allowed in this context\r\n",
			       cmd->info->name);
	}
	client_say(c, cmd->info, scratch_slice(&out));
	scratch_fini(&out);
	return true;
}

bool client_has_channel(const struct client_conn *c, struct slice name)
{
	const struct subscription *x;
	if (!c->subscriber) return false;
	TAILQ_FOREACH (x, &c->subscriber->subscriptions, by_client) {
		if (slice_eq(x->of.channel->name, name)) return true;
	}
	return false;
}

uint8_t client_put_subscriptions(const struct client_conn *c, struct scratch *out)
{
	const struct subscriber *s = c->subscriber;
	const struct subscription *x;
	uint8_t commands = 0;
	for (uint32_t i = 0; s && i < KINDS; i++) {
		if (s->counts[i] == 0) continue;
		commands++;
		resp_put_head(out, '*', 1 + s->counts[i]);
		resp_put_bulk(out, slice_of(resp_command_at(kinds[i].subscribe)->op.name));
		TAILQ_FOREACH (x, &s->subscriptions, by_client) {
			if (x->of.channel->kind == &kinds[i])
				resp_put_bulk(out, x->of.channel->name);
		}
	}
	return commands;
}

/* --- what servers send --------------------------------------------------------------------- */

/* NULL: the value is no message but an answer. */
static const struct channel_kind *message_kind(struct slice value, struct slice *name_out)
{
	struct resp_cursor rest;
	if (!resp_enter(value, &rest) || rest.left < 3) return NULL;
	struct slice word = resp_text(resp_next(&rest));
	*name_out = resp_text(resp_next(&rest));
	for (uint32_t i = 0; i < KINDS; i++)
		if (slice_eq(word, kinds[i].message)) return &kinds[i];
	return NULL;
}

/* May close the subscriber's client. */
static void subscription_take(const struct subscription *x, const struct feed *f,
			      struct slice message, struct buf *in)
{
	struct subscriber *s = x->of.subscriber;
	if (s->has_missed) return;
	if (s->move && s->move->step != MOVE_PREPARES) {
		if (!subscriber_move_keep(s->move, feed_key(f), message)) subscriber_note_loss(s);
	} else if (x->is_confirmed && s->early.n == 0) {
		client_pass_message(s->client, message, in);
	} else if (s->early.n <= KEPT_BYTES_MAX) {
		kept_messages_add(&s->early, message);
	} else {
		subscriber_note_loss(s);
	}
}

/* A pattern that matches several forms gets one: that of the client's database, else the first. */
static const struct notification_form *form_for(const struct notification_forms *forms,
						const struct subscription *x)
{
	const struct channel *ch = x->of.channel;
	const struct notification_form *found = NULL;
	for (const struct notification_form *f = forms->at; f < forms->at + forms->count; f++) {
		const struct slice name = scratch_slice(&f->channel);
		if (!database_set_has(&x->of.subscriber->allowed, f->selected)) continue;
		if (ch->kind == kinds ? !slice_eq(ch->name, name)
				      : !glob_matches(ch->name, name, GLOB_EXACT))
			continue;
		if (!found || f->database == x->of.subscriber->database) found = f;
	}
	return found;
}

/* The caller holds the channel. */
static void channel_notify(const struct channel *ch, const struct feed *f,
			   const struct notification_forms *forms)
{
	struct subscription *x, *next;
	struct scratch message = { 0 };
	const bool is_pattern = ch->kind != kinds;
	LIST_FOREACH_SAFE (x, &ch->subscriptions, by_channel, next) {
		const struct notification_form *form = form_for(forms, x);
		if (!form) continue;
		scratch_clear(&message);
		resp_put_head(&message, '*', 3 + is_pattern);
		resp_put_bulk(&message, ch->kind->message);
		if (is_pattern) resp_put_bulk(&message, ch->name);
		resp_put_bulk(&message, scratch_slice(&form->channel));
		resp_put_bulk(&message, scratch_slice(&form->text));
		subscription_take(x, f, scratch_slice(&message), NULL);
	}
	scratch_fini(&message);
}

/* The proxy itself matches the notification, under the names that clients know. */
static void feed_notify(const struct feed *f, const struct notification *n)
{
	struct hub *h = f->hub;
	const struct server_pool *home = hub_pool(h);
	if (!home) return;
	struct notification_forms forms = notification_forms_new(n, home->spec, f->database);
	for (uint32_t i = 0; i < forms.count; i++) {
		struct channel *ch = channel_find(h, kinds, scratch_slice(&forms.at[i].channel));
		if (!ch) continue;
		ch->refs++;
		channel_notify(ch, f, &forms);
		channel_unref(h, ch);
	}
	for (struct channel *ch = h->channels[1], *next; ch; ch = next) {
		ch->refs++;
		if (ch->quiet) channel_notify(ch, f, &forms);
		next = ch->hh.next;
		channel_unref(h, ch);
	}
	notification_forms_free(&forms);
}

static bool feed_has_all_databases(const struct feed *f)
{
	return f->database == 0 && f->hub->is_single;
}

static const struct server_pool *database_pool(const struct hub *h, const struct server_pool *home,
					       uint64_t number);

/* False for another pool's database, and for the old copy of a database that was split off. */
static bool feed_has_database(const struct feed *f, uint64_t number)
{
	if (!feed_has_all_databases(f)) return number == f->redis_db;
	const struct server_pool *home = hub_pool(f->hub);
	return !home || !(pool_database(home->spec, number) || database_pool(f->hub, home, number));
}

/* True: the message is a notification that must not go to the subscribers of `ch` as it is. */
static bool feed_takes_notification(const struct feed *f, const struct channel *ch,
				    struct slice channel, struct slice text)
{
	struct notification n;
	if (ch->kind == &kinds[2] || !notification_read(channel, text, &n)) return false;
	if (!feed_has_database(f, n.database)) return true;
	const struct channel *source =
	    f->hub->translates ? channel_find(f->hub, &kinds[1], SLICE(NOTIFICATION_PATTERN))
			       : NULL;
	if (!source || source->refused) return false;
	if (ch == source) feed_notify(f, &n);
	return true;
}

static bool is_notification(const struct channel_kind *kind, struct slice message,
			    struct notification *out)
{
	const uint64_t at = kind == &kinds[1] ? 2 : 1;
	return kind != &kinds[2] &&
	       notification_read(resp_text(resp_element(message, at)),
				 resp_text(resp_element(message, at + 1)), out);
}

static void feed_on_message(struct feed *f, const struct channel_kind *kind, struct slice name,
			    struct slice message, struct buf *in)
{
	struct subscription *x, *next;
	const bool is_hidden = channel_hides_message(message, &f->is_quiet);
	const struct channel *ch = channel_find(f->hub, kind, name);
	if (!ch) return; /* nobody is left who listens to it */
	if (ch->mover || ch->quiet || slice_eq(name, SLICE(NOTIFICATION_PATTERN))) {
		struct slice rest = resp_elements(message);
		resp_next_value(&rest);
		if (kind == &kinds[1]) resp_next_value(&rest);
		const struct slice channel = resp_text(resp_next_value(&rest));
		if (ch->mover) move_on_word(ch->mover, f, resp_text(rest));
		if (is_hidden || feed_takes_notification(f, ch, channel, resp_text(rest))) return;
	}
	if (is_hidden || !feed_has_messages(f)) return;
	struct notification n;
	if (ch->home != 0 && ch->home != f->server_id && !is_notification(kind, message, &n))
		return;
	LIST_FOREACH_SAFE (x, &ch->subscriptions, by_channel, next) {
		const struct database_set *allowed = &x->of.subscriber->allowed;
		if (allowed->is_confined && is_notification(kind, message, &n) &&
		    !database_set_has(allowed,
				      feed_has_all_databases(f) ? n.database : f->database))
			continue;
		subscription_take(x, f, message, in);
	}
}

/* The channel's home does not bring its messages any more. */
static void channel_note_loss(const struct channel *ch)
{
	const struct subscription *x;
	LIST_FOREACH (x, &ch->subscriptions, by_channel)
		if (x->is_confirmed) subscriber_note_loss(x->of.subscriber);
}

static void feed_lose_channel(const struct feed *f, struct channel *ch)
{
	struct dest *d = feed_dest(f);
	if (d) dest_recheck_role(d);
	if (!ch || ch->home != f->server_id) return;
	ch->is_astray = true;
	channel_note_loss(ch);
}

/* A node that gives a slot away ends the subscriptions of its shard channels unasked. */
static bool feed_take_dismissal(const struct feed *f, struct slice value)
{
	const struct slice name = resp_text(resp_element(value, 1));
	if (!slice_eq(resp_text(resp_element(value, 0)), SLICE("sunsubscribe")) ||
	    feed_awaits(f, RESP_SUNSUBSCRIBE, name))
		return false;
	feed_lose_channel(f, channel_find(f->hub, &kinds[2], name));
	return true;
}

/* False: the value is no message but an answer. */
static bool feed_take_message(struct feed *f, struct slice value, struct buf *in)
{
	struct slice name;
	const struct channel_kind *kind = message_kind(value, &name);
	if (kind) feed_on_message(f, kind, name, value, in);
	return kind != NULL || feed_take_dismissal(f, value);
}

static void feed_on_refusal(struct feed *f, struct slice command, struct slice error)
{
	struct resp_cursor words;
	if (!resp_enter(command, &words) || words.left != 2) return;
	const struct slice verb = resp_text(resp_next(&words)), name = resp_text(resp_next(&words));
	for (uint32_t i = 0; i < KINDS; i++) {
		if (resp_command_find(verb) != resp_command_at(kinds[i].subscribe)) continue;
		struct channel *ch = channel_find(f->hub, &kinds[i], name);
		if (ch && ch->home != 0 && redirection_read(error).kind != REDIRECTION_NONE)
			feed_lose_channel(f, ch);
		else if (ch && !ch->refused) ch->refused = strndup(error.p, error.n);
	}
}

/* Repeat an UNSUBSCRIBE that got -BUSY. Otherwise PUBLISH would still count the subscription. */
static void feed_on_put_off(struct feed *f, struct slice command)
{
	const struct slice verb = resp_text(resp_element(command, 0));
	const struct slice name = resp_text(resp_element(command, 1));
	for (const struct channel_kind *kind = kinds; kind < kinds + KINDS; kind++)
		if (resp_command_find(verb) == resp_command_at(kind->unsubscribe) &&
		    !channel_find(f->hub, kind, name))
			feed_put(f, (enum resp_id)kind->unsubscribe, name);
}

/* --- hubs ---------------------------------------------------------------------------------- */

/* As with one Redis, a subscriber learns of a gap by the end of its connection. */
static void hub_close_missed(struct hub *h)
{
	struct subscriber *s, *next;
	uint32_t count = 0;
	while (h->has_missed) {
		h->has_missed = false;
		LIST_FOREACH_SAFE (s, &h->subscribers, entry, next) {
			if (!s->has_missed) continue;
			if (s->client) client_count(s->client, POOL_subscribers_cut_off, 1);
			count += s->client != NULL;
			subscriber_close(s);
		}
	}
	if (count > 0)
		log_notice("pool %s: subscribers that may have missed a message are closed: %u",
			   h->pool, count);
}

static bool hub_has_home(const struct hub *h, const struct channel *ch)
{
	const struct feed *f;
	LIST_FOREACH (f, &h->feeds, entry)
		if (f->server_id == ch->home && f->database == 0) break;
	return f && !ch->is_astray && f->state == FEED_UP && f->confirmed >= ch->serial &&
	       !f->has_gap;
}

/* In a Cluster, no other node can stand in for the home of a channel. */
static bool subscriber_lacks_home(const struct subscriber *s)
{
	const struct server_pool *pool = hub_pool(s->hub);
	if (!pool || !pool->slots) return false;
	const struct change *change = TAILQ_FIRST(&s->changes);
	for (struct slice rest = scratch_slice(&change->names); rest.n > 0;)
		if (!hub_has_home(s->hub, channel_find(s->hub, change->kind,
						       resp_text(resp_next_value(&rest)))))
			return true;
	return false;
}

enum change_state {
	CHANGE_DONE,
	CHANGE_FAILED,
	CHANGE_AWAITS_PRIMARY,
	CHANGE_AWAITS_FEED, /* and so do later changes of all subscribers */
};

/* It waits for a failover as other requests do, and is refused when its time is over. */
static enum change_state change_await_primary(struct hub *h, const struct change *change)
{
	const uint32_t timeout_ms = hub_pool(h)->spec->timeout_ms;
	if (core_now(&h->worker->core) >=
	    change->asked_us + (timeout_ms > 0 ? timeout_ms : HOME_WAIT_MS) * UINT64_C(1000))
		return CHANGE_FAILED;
	if (!io_timer_armed(&h->home_wait)) io_timer_set(&h->home_wait, HOME_LOOK_US);
	return CHANGE_AWAITS_PRIMARY;
}

/* The oldest change is done when every server that can be reached has confirmed it. A server that
 * accepts connections but hangs holds up nobody twice: it is awaited only if there is no other. */
static enum change_state subscriber_check_change(const struct subscriber *s)
{
	const struct change *change = TAILQ_FIRST(&s->changes);
	struct hub *h = s->hub;
	const struct feed *f;
	bool any = false, perhaps = false;
	const bool subscribes = change_subscribes(change);
	if (subscribes && subscriber_lacks_home(s)) return change_await_primary(h, change);
	LIST_FOREACH (f, &h->feeds, entry) {
		if (f->state == FEED_DOWN) continue;
		bool good = f->state == FEED_UP && f->confirmed >= change->serial;
		if (!good && !f->doubtful) return CHANGE_AWAITS_FEED;
		any |= good && f->database == 0;
		perhaps |= !good && f->database == 0;
	}
	if (any || !subscribes) return CHANGE_DONE;
	if (perhaps) return CHANGE_AWAITS_FEED;
	const bool has_replicas = hub_pool(h) && hub_pool(h)->has_replicas;
	return has_replicas ? change_await_primary(h, change) : CHANGE_FAILED;
}

/* True while a feed subscribes at a pool that is about to get a database. The proxy acknowledges
 * the topology only afterwards, so that no other proxy publishes there before. */
static bool hub_joins_split_pool(const struct hub *h)
{
	const struct feed *f;
	LIST_FOREACH (f, &h->feeds, entry)
		if (f->awaits_mapping && f->has_gap && !f->doubtful && f->state != FEED_DOWN)
			return !LIST_EMPTY(&h->subscribers);
	return false;
}

static void hub_release_view(struct hub *h)
{
	if (!h->held || hub_joins_split_pool(h)) return;
	view_unref(h->held);
	h->held = NULL;
}

static void hub_answer_waiting(struct hub *h)
{
	hub_release_view(h);
	hub_close_missed(h);
	for (struct subscriber *s = TAILQ_FIRST(&h->waiting), *next; s; s = next) {
		const struct client_conn *c = s->client;
		const enum change_state state = subscriber_check_change(s);
		next = TAILQ_NEXT(s, waiting);
		if (state == CHANGE_AWAITS_FEED) return;
		if (state == CHANGE_AWAITS_PRIMARY) continue;
		subscriber_answer(s, state == CHANGE_FAILED);
		if (!c->subscriber || s->change_count == 0) continue;
		/* Its next change must not hold up the other subscribers. */
		TAILQ_REMOVE(&h->waiting, s, waiting);
		TAILQ_INSERT_TAIL(&h->waiting, s, waiting);
		if (!next) next = s;
	}
}

static const struct server_pool *redis_pool(const struct hub *h, const char *name)
{
	const struct route *root = name ? view_pool_root(h->worker->core.view, name) : NULL;
	return root && root->pool->codec->protocol == PROTOCOL_REDIS ? root->pool : NULL;
}

static const struct server_pool *hub_pool(const struct hub *h)
{
	return redis_pool(h, h->pool);
}

static bool ring_has_server(const struct server_pool *ring, uint64_t id)
{
	for (uint32_t i = 0; ring && i < ring->spec->server_count; i++)
		if (ring->servers[i].id == id) return true;
	return false;
}

static bool has_mark(const struct transition_rules *rules)
{
	return rules->mark != NULL && rules->mark[0] != 0;
}

/* The other pool that has this database of `home`; or NULL. For a fenced database it is the pool
 * that is about to take it over: other proxies may publish there before this one has the mapping.
 */
static const struct server_pool *database_pool(const struct hub *h, const struct server_pool *home,
					       uint64_t number)
{
	const struct snapshot_view *view = h->worker->core.view;
	const struct database_spec *d = pool_database(home->spec, number);
	if (d) return redis_pool(h, d->pool);
	for (uint32_t i = 0; pool_closes_database(home->spec, number) && i < view->pool_count; i++)
		if (pool_is_split_from(view->pools[i]->spec, home->spec) &&
		    view->pools[i]->spec->redis_db == number)
			return view->pools[i];
	return NULL;
}

/* The pool of the feed's database; NULL: it is gone. */
static const struct server_pool *feed_pool(const struct feed *f, const struct server_pool *home)
{
	return home && f->database != 0 ? database_pool(f->hub, home, f->database) : home;
}

static bool feed_is_needed(const struct feed *f, const struct server_pool *home)
{
	const struct server_pool *pool = feed_pool(f, home);
	return pool &&
	       (ring_has_server(pool, f->server_id) || ring_has_server(pool->next, f->server_id)) &&
	       !feed_is_astray(f);
}

/* The server is new, and no proxy sends it anything yet: while one is in PREPARE, the others are
 * at most in HOLD. */
static bool feed_is_early(const struct feed *f)
{
	if (f->awaits_mapping) return true;
	const struct server_pool *pool = feed_pool(f, hub_pool(f->hub));
	if (!pool || !ring_has_server(pool->next, f->server_id)) return false;
	const struct transition *t = pool->spec->transition;
	return !ring_has_server(pool, f->server_id) && t->rules.phases[0] == PHASE_PREPARE &&
	       !has_mark(&t->rules) && !core_is_fenced(f->core, t);
}

static void hub_end_if_unused(struct hub *h);

static void hub_after_timer(struct hub *h)
{
	hub_answer_waiting(h);
	hub_end_if_unused(h);
}

static const struct feed_events feed_events = {
	.on_up = feed_on_up,
	.on_loss = feed_note_loss,
	.take_message = feed_take_message,
	.on_refusal = feed_on_refusal,
	.on_put_off = feed_on_put_off,
	.after_event = hub_answer_waiting,
	.after_timer = hub_after_timer,
};

/* For the servers of one ring. `has_gap`: they may take messages already. */
static void hub_add_ring(struct hub *h, const struct server_pool *ring, uint32_t database,
			 bool has_gap)
{
	const struct pool_spec *home = hub_pool(h)->spec;
	for (uint32_t i = 0; ring && i < ring->spec->server_count; i++) {
		struct feed *f;
		LIST_FOREACH (f, &h->feeds, entry)
			if (f->server_id == ring->servers[i].id && f->database == database) break;
		const bool is_idle = ring->slots && ring->slots->are_known &&
				     ring->slots->moving_count == 0 &&
				     ring->servers[i].copy->slot_count == 0;
		const bool is_new = !f;
		if (is_new)
			f = feed_new(&h->worker->core, &ring->servers[i], &feed_events, h,
				     &h->serial);
		f->is_idle = is_idle;
		f->timeout_ms = ring->spec->timeout_ms;
		f->is_of_split_pool = database != 0 && pool_is_split_from(ring->label_spec, home);
		f->awaits_mapping = database != 0 && !pool_database(home, database);
		if (!is_new) continue;
		LIST_INSERT_HEAD(&h->feeds, f, entry);
		f->database = database;
		f->redis_db = ring->spec->redis_db;
		/* A node that has just joined a Cluster has no keys to tell of. */
		f->has_gap = has_gap && !(ring->slots && ring->servers[i].copy->slot_count == 0);
		feed_connect(f);
	}
}

enum feed_start {
	FEEDS_FIRST,   /* no subscriber has counted on these servers yet */
	FEEDS_JOIN,    /* only the new servers of a ring change take no messages yet */
	FEEDS_REPLACE, /* they stand in for others, as after a promotion */
};

static void hub_add_pool(struct hub *h, const struct server_pool *pool, uint32_t database,
			 enum feed_start start)
{
	if (!pool) return;
	h->was_in_transition |= pool->in_transition;
	hub_add_ring(h, pool, database, start != FEEDS_FIRST);
	hub_add_ring(h, pool->next, database, start == FEEDS_REPLACE);
}

static void hub_add_database(struct hub *h, const struct server_pool *home, uint32_t number,
			     enum feed_start start)
{
	const struct server_pool *pool = database_pool(h, home, number);
	if (pool && (h->has_other_feeds || pool_is_split_from(pool->spec, home->spec)))
		hub_add_pool(h, pool, number, start);
}

static void hub_add_feeds(struct hub *h, const struct server_pool *home, enum feed_start start)
{
	const struct pool_spec *spec = home->spec;
	h->was_in_transition = false;
	hub_add_pool(h, home, 0, start);
	for (uint32_t i = 0; i < spec->database_count; i++)
		hub_add_database(h, home, spec->databases[i].number, start);
	if (pool_has_fence(spec)) hub_add_database(h, home, (uint32_t)spec->fenced_database, start);
}

static void hub_add_other_feeds(struct hub *h)
{
	const struct server_pool *home = hub_pool(h);
	if (h->has_other_feeds || !home) return;
	h->has_other_feeds = true;
	hub_add_feeds(h, home, FEEDS_FIRST);
}

/* A node that has the channel before and afterwards gets no command, so it loses no message. */
static void channel_set_nodes(struct hub *h, struct channel *ch, uint64_t home, uint64_t counter)
{
	const struct channel was = *ch;
	struct feed *f;
	ch->home = home;
	ch->counter = counter;
	ch->is_astray = false;
	ch->serial = ++h->serial;
	LIST_FOREACH (f, &h->feeds, entry) {
		if (f->state != FEED_UP) continue;
		if (was.is_astray || !feed_subscribes_to(f, &was))
			feed_put_channel(f, (enum resp_id)ch->kind->subscribe, ch);
		else if (!feed_subscribes_to(f, ch))
			feed_put_channel(f, (enum resp_id)ch->kind->unsubscribe, &was);
		feed_go_on(f);
	}
}

/* A channel keeps its home as long as that node brings its messages. */
static void hub_follow_slots(struct hub *h, const struct server_pool *pool)
{
	for (uint32_t i = 0; i < KINDS; i++) {
		for (struct channel *ch = h->channels[i]; ch; ch = ch->hh.next) {
			const uint64_t home = channel_home(pool, ch->name, channel_is_sharded(ch));
			const bool stays =
			    ch->home == home || (home != 0 && !channel_is_sharded(ch) &&
						 ring_has_server(pool, ch->home));
			if (!stays || ch->is_astray) {
				channel_note_loss(ch);
				channel_set_nodes(h, ch, home, home);
			} else if (ch->counter != home) {
				channel_set_nodes(h, ch, ch->home, home);
			}
		}
	}
}

static void hub_on_home_wait(int fd, short what, void *owner)
{
	(void)fd, (void)what;
	struct hub *h = owner;
	if (hub_pool(h)) hub_follow_slots(h, hub_pool(h));
	hub_answer_waiting(h);
}

static struct hub *hub_of(struct worker *w, const struct server_pool *pool)
{
	struct hub *h;
	LIST_FOREACH (h, &w->pubsub.hubs, entry)
		if ((!h->is_single || LIST_EMPTY(&h->subscribers)) &&
		    strcmp(h->pool, pool->spec->name) == 0)
			return h;
	h = xcalloc(1, sizeof(*h));
	h->is_single = pool_is_single(pool->spec);
	h->worker = w;
	h->pool = xstrdup(pool->spec->name);
	TAILQ_INIT(&h->waiting);
	io_timer_init(&h->home_wait, &w->core.loop, hub_on_home_wait, h);
	LIST_INSERT_HEAD(&w->pubsub.hubs, h, entry);
	h->translates = notifications_differ(w->core.view, pool->spec);
	hub_add_feeds(h, pool, FEEDS_FIRST);
	return h;
}

static void hub_end_if_unused(struct hub *h)
{
	if (!LIST_EMPTY(&h->subscribers)) return;
	while (!LIST_EMPTY(&h->feeds)) feed_free(LIST_FIRST(&h->feeds));
	hub_release_view(h);
	io_timer_stop(&h->home_wait);
	LIST_REMOVE(h, entry);
	free(h->pool);
	free(h);
}

/* At the end of a ring change, the servers that leave have long had no messages. Any other server
 * may go with messages that it has not sent yet. */
static void hub_follow_servers(struct hub *h, const struct server_pool *pool)
{
	const bool was_in_transition = h->was_in_transition;
	struct feed *f, *next;
	bool has_lost = false;
	LIST_FOREACH_SAFE (f, &h->feeds, entry, next) {
		if (feed_is_needed(f, pool)) continue;
		if (!was_in_transition && !f->has_gap && !f->is_idle) feed_note_loss(f);
		has_lost |= !f->is_idle;
		feed_free(f);
	}
	hub_add_feeds(h, pool, has_lost ? FEEDS_REPLACE : FEEDS_JOIN);
}

void pubsub_adopt(struct worker *w, struct snapshot_view *old)
{
	struct hub *h, *next_hub;
	struct subscriber *s, *next;
	LIST_FOREACH_SAFE (h, &w->pubsub.hubs, entry, next_hub) {
		const struct server_pool *pool = hub_pool(h);
		const bool translates = pool && notifications_differ(w->core.view, pool->spec);
		const bool has_changed_kind = pool && pool_is_single(pool->spec) != h->is_single;
		LIST_FOREACH_SAFE (s, &h->subscribers, entry, next) {
			const struct route *entry =
			    s->client ? worker_entry(w, s->client->home) : NULL;
			const bool has_left =
			    s->client && (!entry || strcmp(entry->pool->spec->name, h->pool) != 0);
			/* Their channels hold other channels than they would now. */
			const bool is_outdated =
			    translates != h->translates && (s->notified > 0 || s->change_count > 0);
			if (!pool || has_left || is_outdated || has_changed_kind)
				subscriber_close(s);
		}
		h->translates = translates;
		if (pool) hub_follow_servers(h, pool);
		if (pool) hub_follow_slots(h, pool);
		if (!h->held && hub_joins_split_pool(h)) {
			h->held = old;
			old->refs++;
		}
		hub_answer_waiting(h);
		hub_end_if_unused(h);
	}
}

void pubsub_close(struct worker *w)
{
	while (!LIST_EMPTY(&w->pubsub.hubs)) {
		struct hub *h = LIST_FIRST(&w->pubsub.hubs);
		while (!LIST_EMPTY(&h->subscribers)) subscriber_free(LIST_FIRST(&h->subscribers));
		hub_end_if_unused(h);
	}
}

/* --- publishing ---------------------------------------------------------------------------- */

/* Proxies that are a step behind or ahead subscribe to the servers of both rings. But an abort
 * before the first DUAL waits for no proxy: some leave the new servers while others are still in
 * HOLD. A transition gets its first mark with the first DUAL. */
static bool publishes_at_new_ring(const struct transition_rules *rules)
{
	return phase_is_forward(rules->phases[0]) &&
	       (rules->phases[0] != PHASE_HOLD || has_mark(rules));
}

/* Every server would do. The same one for all messages of a channel, while it is up. */
static struct dest *choose_server(const struct snapshot_view *v, const struct server_pool *pool,
				  struct slice channel)
{
	const struct transition *t = pool->spec->transition;
	struct dest *best = NULL;
	uint64_t most = 0;
	if (pool->next && publishes_at_new_ring(&t->rules)) pool = pool->next;
	for (uint32_t i = 0; i < pool->spec->server_count; i++) {
		struct dest *d = v->dests[pool->dest_base + i];
		const char *name = pool->servers[i].spec->ring_name;
		uint64_t weight =
		    XXH3_64bits_withSeed(name, strlen(name), XXH3_64bits(channel.p, channel.n)) >>
		    1;
		if (dest_state(d) == DEST_READY) weight += UINT64_C(1) << 63;
		if (best && weight < most) continue;
		best = d;
		most = weight;
	}
	return best;
}

static void publish_in_cluster(struct request *req, const struct command *cmd)
{
	const uint16_t id = cmd->info->id;
	const uint32_t slot = channel_slot(req->pool->slots, cmd->argv[1], id == RESP_SPUBLISH);
	if (id == RESP_PUBSUB_SHARDCHANNELS || id == RESP_PUBSUB_SHARDNUMSUB)
		shard_census_send(req);
	else route_send(route_cluster_slot(req->pool->slots_route, slot), req);
}

void client_publish(struct client_conn *c, const struct route *entry, const struct command *cmd)
{
	struct core *core = &c->worker->core;
	/* One server carries all messages, so that they stay in order. SPUBLISH is sharded. */
	const bool spreads = cmd->info->id == RESP_SPUBLISH;
	struct dest *d = choose_server(core->view, entry->pool, spreads ? cmd->argv[1] : SLICE(""));
	struct request *req = client_request(c, entry, cmd, NULL);
	if (cmd->info->id == RESP_PUBSUB_CHANNELS || cmd->info->id == RESP_PUBSUB_NUMSUB)
		req->bottom.reply = channel_hide_in_answer;
	if (entry->pool->slots) publish_in_cluster(req, cmd);
	else if (d) dest_send(d, req);
	else request_fail_later(core, req, ERR_NO_SERVER, NULL);
}
