/* Forwards writes to other sites. site_link.h explains "link", "forwarder" and "straight". */
#include "proxy/server/site_link.h"

#include <stdio.h>

#include "common/base/list.h"
#include "common/base/log.h"
#include "common/proto/memcached/codec_mc.h"
#include "common/proto/redis/resp_commands.h"
#include "proxy/server/conn/conn_close.h"
#include "proxy/server/conn/conn_socket.h"
#include "proxy/server/dest_direct.h"
#include "proxy/server/dest_health.h"
#include "proxy/server/dest_lanes.h"

enum {
	CHECK_US = 2000, /* the polling interval while the path changes */
	/* The timeout of LINK_HANDSHAKE. Within this time the node must agree to forward, and all
	 * writes that went straight must be answered. */
	CHANGE_US = 3000000,
	/* How long a former forwarder is given to deliver the writes that it still has. */
	SETTLE_US = 200000,
	/* The delay before the next attempt to forward, if no node could be asked. */
	BUSY_US = 100000,
	FAILED_US = 1000000, /* replaces BUSY_US if the handshake failed */
	/* Replaces BUSY_US if the node has refused to forward. */
	REFUSED_US = 5000000,
	STRAIGHT_US = 5000000, /* no forwarding for this long after site_mark_straight() */
	/* Forwarding does not start while a straight write has been unanswered for longer than
	 * this. */
	LATE_US = 1000000,
	/* The value of via.own in a write that went straight. That field is otherwise unused on
	 * shared connections. */
	WENT_STRAIGHT = 1,
};

enum site_link_state {
	LINK_STRAIGHT,
	/* A node has been asked to forward. New writes are held until the node has agreed and all
	 * straight writes are answered. */
	LINK_HANDSHAKE,
	LINK_FORWARDS,
	LINK_DRAINING, /* new writes are held until the forwarded ones are answered */
};

enum consent { CONSENT_OPEN, CONSENT_GIVEN, CONSENT_REFUSED, CONSENT_FAILED };

/* One write, and its requests for the racks of the site. */
struct site_write {
	TAILQ_ENTRY(site_write) entry; /* in site_link.held */
	struct site_link *link;
	uint32_t count;
	uint32_t held_bytes;
	struct {
		struct request *req;
		struct dest *dest; /* holds a reference */
	} racks[];
};

struct site_link {
	struct site_link *next;
	struct core *core;
	char *site;
	/* The site's digest and its number of racks, as of the newest write. */
	uint32_t digest, rack_count;
	enum site_link_state state;
	enum consent consent;
	struct dest *forwarder; /* holds a reference; NULL in LINK_STRAIGHT */
	/* How many nodes choose_forwarder() skips, starting at the preferred node. It grows each
	 * time a node does not agree to forward, so that the next attempt asks another node. */
	uint32_t skip;
	uint32_t forwarded; /* forwarded writes that are not answered yet */
	/* In LINK_STRAIGHT: when to try forwarding again. In LINK_HANDSHAKE: the handshake's
	 * deadline. */
	uint64_t until_us;
	uint64_t lost_us;     /* when the link last stopped forwarding */
	uint64_t straight_us; /* writes must go straight until this time */
	TAILQ_HEAD(, site_write) held;
	uint64_t held_bytes;
	uint32_t held_count;
	bool holds_straight; /* one of the held requests must go straight */
	/* The newest write and its number. `newest` is NULL if that write has gone straight or has
	 * ended. */
	uint32_t number;
	struct site_write *newest;
	struct io_timer timer;
};

struct slice site_link_words(uint32_t digest, char room[SITE_WORDS_MAX])
{
	const int n = snprintf(room, SITE_WORDS_MAX, "twinring_site %u\r\n", digest);
	return (struct slice){ room, (size_t)n };
}

const struct op_info *site_link_op(const struct codec *codec)
{
	return codec->protocol == PROTOCOL_REDIS ? &resp_command_at(RESP_SELECT)->op
						 : &mc_ops[MC_FLUSH_ALL];
}

/* --- the nodes of the site ------------------------------------------------------------------- */

static struct lane_choice link_lane(void)
{
	return dest_own_choice(0, 2);
}

static bool is_in_site(const struct site_link *l, const struct server_pool *pool)
{
	return pool->spec->site_digest != 0 && strcmp(pool->spec->site, l->site) == 0;
}

/* Iterate over the site's nodes; `*place` is the cursor. Returns NULL at the end. */
static struct dest *next_node(const struct site_link *l, uint32_t *place)
{
	struct dest *d = view_next_dest(l->core->view, place);
	while (d != NULL && !is_in_site(l, d->pool)) d = view_next_dest(l->core->view, place);
	return d;
}

/* Returns the first node that is up, starting `skip` nodes after the preferred forwarder. Returns
 * NULL if no node is up. */
static struct dest *choose_forwarder(const struct site_link *l)
{
	uint32_t count = 0, first = 0, nearest = UINT32_MAX, place = 0;
	struct dest *chosen = NULL;
	for (const struct dest *d; (d = next_node(l, &place)) != NULL; count++)
		if (d->server->spec->is_first_forwarder) first = count;
	place = 0;
	for (uint32_t i = 0; i < count; i++) {
		struct dest *d = next_node(l, &place);
		const uint32_t distance = (i + count - (first + l->skip) % count) % count;
		if (dest_state(d) != DEST_READY || distance >= nearest) continue;
		nearest = distance;
		chosen = d;
	}
	return chosen;
}

static uint64_t older_straight_us(const struct conn *c, uint64_t oldest_us)
{
	const struct request *req = c != NULL ? c->head : NULL;
	while (req != NULL && (req->via.kind != LANE_SHARED || req->via.own != WENT_STRAIGHT))
		req = req->dest_next;
	return req != NULL && req->start_us < oldest_us ? req->start_us : oldest_us;
}

/* Returns the start time of the oldest unanswered straight write, or UINT64_MAX if there is
 * none. */
static uint64_t oldest_straight_us(const struct site_link *l)
{
	uint64_t oldest_us = UINT64_MAX;
	uint32_t place = 0;
	for (const struct dest *d; (d = next_node(l, &place)) != NULL;) {
		const struct conn *c;
		for (uint32_t i = 0; i < d->lane_count; i++)
			oldest_us = older_straight_us(d->lanes[i], oldest_us);
		LIST_FOREACH (c, &d->quarantine, quarantine)
			oldest_us = older_straight_us(c, oldest_us);
		oldest_us = older_straight_us(d->probe, oldest_us);
	}
	return oldest_us;
}

/* True if the connection on which the forwarder agreed is still open. The agreement applies only to
 * that connection. On a new connection, the node would write only to its own server, not to the
 * other racks. */
static bool has_connection(const struct site_link *l)
{
	const struct conn *c = dest_own_conn(l->forwarder, link_lane());
	return c != NULL && c->is_site_link && l->forwarder->last_snapshot == NULL;
}

/* Close with a TCP reset, because otherwise the kernel or the forwarder could still deliver writes
 * that we have reported as failed. */
static void close_connection(struct conn *c)
{
	if (c == NULL || !c->is_site_link) return;
	if (conn_fd(c) >= 0) io_forget_unsent(conn_fd(c));
	conn_close(c, ERR_NONE);
}

static void leave_forwarder(struct site_link *l)
{
	struct conn *c, *next;
	if (l->forwarder == NULL) return;
	close_connection(dest_own_conn(l->forwarder, link_lane()));
	LIST_FOREACH_SAFE (c, &l->forwarder->quarantine, quarantine, next) close_connection(c);
	dest_unref(l->forwarder);
	l->forwarder = NULL;
}

/* --- one write ------------------------------------------------------------------------------- */

static void link_set_state(struct site_link *l, enum site_link_state state)
{
	if (l->state == LINK_FORWARDS) l->lost_us = core_now(l->core);
	l->state = state;
	if (state != LINK_STRAIGHT && state != LINK_FORWARDS && !io_timer_armed(&l->timer))
		io_timer_set(&l->timer, CHECK_US);
}

static void write_free(struct site_write *w)
{
	if (w->link->newest == w) w->link->newest = NULL;
	for (uint32_t i = 0; i < w->count; i++) dest_unref(w->racks[i].dest);
	free(w);
}

/* Give the answer to the request of each rack. */
static void write_answer(struct site_write *w, const struct answer *a)
{
	if (w->link->newest == w) w->link->newest = NULL;
	for (uint32_t i = 0; i < w->count; i++) {
		struct request *req = w->racks[i].req;
		struct answer own = *a;
		if (!request_release(w->link->core, req)) continue;
		own.server = w->racks[i].dest->server->spec->ring_name;
		own.in_doubt = a->in_doubt != NULL ? req : NULL;
		request_reply(req, &own);
	}
	write_free(w);
}

static bool has_text(struct slice reply, const char *text)
{
	return reply.n > 0 && memmem(reply.p, reply.n, text, strlen(text)) != NULL;
}

static void on_forwarded(struct frame *f, struct request *req, const struct answer *a)
{
	struct site_write *w = f->owner;
	struct site_link *l = w->link;
	const bool is_error = a->kind == REPLY_ERROR;
	const bool is_lost =
	    is_error && (a->err ? a->err != ERR_QUEUE_FULL : has_text(a->bytes, " Dynomite: "));
	l->forwarded--;
	if (is_lost && l->state == LINK_FORWARDS) link_set_state(l, LINK_DRAINING);
	if (is_error && slice_begins(a->bytes, SLICE("-ERR written to 0 of ")))
		write_answer(w, &(struct answer){ .kind = REPLY_ERROR, .err = ERR_NO_SERVER });
	else write_answer(w, a);
	request_drop(l->core, req);
}

static void write_forward(struct site_write *w)
{
	struct site_link *l = w->link;
	const struct request *first = w->racks[0].req;
	const struct frame bottom = { .reply = on_forwarded, .owner = w };
	struct request *req = request_new_own(l->core, first->info, bottom, first->head);
	request_enter_view(req, first->pool, first->view);
	req->body = first->body;
	req->in = first->in;
	req->key_count = first->key_count;
	req->unheard_bytes = (uint32_t)(req->head.n + req->body.n);
	req->via = link_lane();
	l->forwarded++;
	dest_send_direct(l->forwarder, req);
}

static void take_shared_lane(struct request *req)
{
	req->via.kind = LANE_SHARED;
	req->via.own = WENT_STRAIGHT;
}

/* Send a held write to each rack. Only the write's first request has a copy of the bytes, which all
 * its requests then use. */
static void write_send_straight(struct site_write *w)
{
	struct request *first = w->racks[0].req;
	struct buf *bytes = first->sent_buf;
	const struct slice head = first->head;
	first->sent_buf = NULL;
	first->sent = (struct slice){ 0 };
	for (uint32_t i = 0; i < w->count; i++) {
		struct request *req = w->racks[i].req;
		request_release_to_send(req);
		req->head = head;
		req->body = (struct slice){ 0 };
		req->in = bytes;
		take_shared_lane(req);
		dest_send_direct(w->racks[i].dest, req);
	}
	buf_unref(bytes);
	write_free(w);
}

/* --- changing the path ----------------------------------------------------------------------- */

static struct site_write *take_held(struct site_link *l)
{
	struct site_write *w = TAILQ_FIRST(&l->held);
	if (w == NULL) return NULL;
	TAILQ_REMOVE(&l->held, w, entry);
	l->held_bytes -= w->held_bytes;
	l->held_count--;
	return w;
}

static void go_straight(struct site_link *l, uint64_t for_us)
{
	leave_forwarder(l);
	link_set_state(l, LINK_STRAIGHT);
	l->until_us = core_now(l->core) + for_us;
	l->holds_straight = false;
	for (struct site_write *w; (w = take_held(l)) != NULL;) write_send_straight(w);
}

static void go_forward(struct site_link *l)
{
	log_notice("writes for site %s go through its node %s", l->site,
		   l->forwarder->server->spec->ring_name);
	link_set_state(l, LINK_FORWARDS);
	for (struct site_write *w; (w = take_held(l)) != NULL;) write_forward(w);
}

static void on_handshake(struct frame *f, struct request *req, const struct answer *a)
{
	struct site_link *l = f->owner;
	if (a->err) l->consent = CONSENT_FAILED;
	else l->consent = a->kind == REPLY_ERROR ? CONSENT_REFUSED : CONSENT_GIVEN;
	request_drop(l->core, req);
}

/* Ask a node to forward. Returns false if no node can be asked now. */
static bool begin_handshake(struct site_link *l)
{
	char words[SITE_WORDS_MAX];
	const uint64_t now_us = core_now(l->core), oldest_us = oldest_straight_us(l);
	struct dest *d = choose_forwarder(l);
	if (d == NULL || now_us < l->straight_us || l->holds_straight ||
	    (oldest_us < now_us && now_us - oldest_us > LATE_US))
		return false;
	const struct frame bottom = { .reply = on_handshake, .owner = l };
	struct request *req = request_new_own(l->core, site_link_op(d->pool->codec), bottom,
					      site_link_words(d->pool->spec->site_digest, words));
	req->via = link_lane();
	dest_ref(d);
	l->forwarder = d;
	l->consent = CONSENT_OPEN;
	l->until_us = now_us + CHANGE_US;
	link_set_state(l, LINK_HANDSHAKE);
	dest_send_direct(d, req);
	struct conn *c = dest_own_conn(d, link_lane());
	if (c != NULL) c->is_site_link = true;
	return true;
}

static void check_handshake(struct site_link *l)
{
	const uint64_t now_us = core_now(l->core);
	const bool has_agreed = l->consent == CONSENT_GIVEN && has_connection(l);
	if (has_agreed && oldest_straight_us(l) == UINT64_MAX) {
		go_forward(l);
	} else if (now_us < l->until_us && (has_agreed || l->consent == CONSENT_OPEN)) {
		io_timer_set(&l->timer, CHECK_US);
	} else {
		log_info("writes for site %s go to each rack: node %s does not forward them",
			 l->site, l->forwarder->server->spec->ring_name);
		l->skip += !has_agreed;
		go_straight(l, l->consent == CONSENT_REFUSED ? REFUSED_US : FAILED_US);
	}
}

static void check_drain(struct site_link *l)
{
	if (l->forwarded == 0) leave_forwarder(l);
	if (l->forwarded > 0 || core_now(l->core) < l->lost_us + SETTLE_US)
		io_timer_set(&l->timer, CHECK_US);
	else if (!begin_handshake(l)) go_straight(l, BUSY_US);
}

static void link_on_timer(int fd, short what, void *owner)
{
	(void)fd, (void)what;
	struct site_link *l = owner;
	if (l->state == LINK_HANDSHAKE) check_handshake(l);
	else if (l->state == LINK_DRAINING) check_drain(l);
}

static void on_barrier(struct frame *f, struct request *req, const struct answer *a)
{
	(void)a;
	struct site_link *l = f->owner;
	l->forwarded--;
	request_drop(l->core, req);
}

/* Send SCRIPT EXISTS as a barrier. The forwarder passes this command to every node of its site,
 * behind any writes that are still queued for that node. So the reply shows that those writes have
 * arrived. For memcached no barrier is sent, because memcached has no such command. */
static void send_barrier(struct site_link *l)
{
	if (l->forwarder->pool->codec->protocol != PROTOCOL_REDIS || !has_connection(l)) return;
	const struct frame bottom = { .reply = on_barrier, .owner = l };
	struct request *req = request_new_own(l->core, &resp_command_at(RESP_SCRIPT_EXISTS)->op,
					      bottom, SLICE(RESP_REQUEST_SCRIPT_EXISTS_0));
	req->via = link_lane();
	l->forwarded++;
	dest_send_direct(l->forwarder, req);
}

/* --- requests -------------------------------------------------------------------------------- */

static struct site_link *link_of(struct core *core, const char *site)
{
	struct site_link *l = core->sites.links;
	while (l != NULL && strcmp(l->site, site) != 0) l = l->next;
	if (l != NULL) return l;
	l = xcalloc(1, sizeof(*l));
	l->next = core->sites.links;
	l->core = core;
	l->site = xstrdup(site);
	l->number = UINT32_MAX;
	TAILQ_INIT(&l->held);
	io_timer_init(&l->timer, &core->loop, link_on_timer, l);
	core->sites.links = l;
	return l;
}

/* Change the path if necessary. Called before each new write. */
static void check_way(struct site_link *l, const struct server_pool *pool,
		      const struct snapshot_view *view)
{
	const bool has_other_racks = l->digest != pool->spec->site_digest;
	if (has_other_racks) {
		l->digest = pool->spec->site_digest;
		l->rack_count = 0;
		for (uint32_t i = 0; i < view->pool_count; i++)
			l->rack_count += is_in_site(l, view->pools[i]);
	}
	const uint64_t now_us = core_now(l->core);
	const bool must_change = has_other_racks || now_us < l->straight_us;
	if (l->state == LINK_STRAIGHT) {
		if (now_us >= l->until_us && !begin_handshake(l)) l->until_us = now_us + BUSY_US;
	} else if (l->state == LINK_FORWARDS && (must_change || !has_connection(l))) {
		send_barrier(l);
		link_set_state(l, LINK_DRAINING);
	} else if (must_change) {
		link_set_state(l, LINK_DRAINING);
	}
}

static void write_add(struct site_write *w, struct dest *d, struct request *req)
{
	dest_ref(d);
	request_hold(req);
	w->racks[w->count].req = req;
	w->racks[w->count++].dest = d;
}

static void write_begin(struct site_link *l, struct dest *d, struct request *req)
{
	struct site_write *w = xmalloc(sizeof(*w) + l->rack_count * sizeof(w->racks[0]));
	*w = (struct site_write){ .link = l };
	l->newest = w;
	write_add(w, d, req);
	if (l->state == LINK_FORWARDS) {
		write_forward(w);
		return;
	}
	request_keep_bytes(l->core, req);
	w->held_bytes = (uint32_t)req->head.n;
	l->held_bytes += w->held_bytes;
	l->held_count++;
	l->holds_straight |= req->via.own == SITE_STRAIGHT;
	TAILQ_INSERT_TAIL(&l->held, w, entry);
}

static bool is_full(const struct site_link *l, const struct server_pool *pool)
{
	return l->held_bytes >= pool->unheard_max_bytes ||
	       l->held_count >= pool->spec->inflight_max ||
	       (l->held_count > 0 && core_is_short(l->core, 0, 2));
}

bool site_link_take(struct dest *d, struct request *req)
{
	/* After a reload the site may have only one rack, and then needs no link. */
	if (d->pool->spec->site_digest == 0 || d->core->view == NULL) {
		take_shared_lane(req);
		return false;
	}
	struct site_link *l = link_of(d->core, d->pool->spec->site);
	if (req->via.own == SITE_STRAIGHT) l->straight_us = core_now(d->core) + STRAIGHT_US;
	if (l->number != req->via.own || req->via.own == SITE_STRAIGHT) {
		l->number = req->via.own;
		l->newest = NULL;
		check_way(l, d->pool, d->core->view);
		if (l->state != LINK_STRAIGHT && l->rack_count > 0 && !is_full(l, d->pool)) {
			write_begin(l, d, req);
			return true;
		}
	}
	if (l->state == LINK_STRAIGHT) {
		take_shared_lane(req);
		return false;
	}
	if (l->newest != NULL && l->newest->count < l->rack_count) write_add(l->newest, d, req);
	else request_fail_later(d->core, req, ERR_QUEUE_FULL, d->server->spec->ring_name);
	return true;
}

bool site_link_lags(struct core *core, const char *site)
{
	const struct site_link *l = core->sites.links;
	while (l != NULL && strcmp(l->site, site) != 0) l = l->next;
	if (l == NULL || l->forwarder == NULL) return false;
	const struct conn *c = dest_own_conn(l->forwarder, link_lane());
	return l->held_count > 0 ||
	       (c != NULL && c->head != NULL && core_now(core) - c->head->start_us > LATE_US);
}

bool site_links_hold_writes(const struct core *core)
{
	for (const struct site_link *l = core->sites.links; l != NULL; l = l->next)
		if (l->held_count > 0) return true;
	return false;
}

void site_links_close(struct core *core)
{
	requests_tell_deferred(core);
	while (core->sites.links != NULL) {
		struct site_link *l = core->sites.links;
		core->sites.links = l->next;
		for (struct site_write *w; (w = take_held(l)) != NULL;)
			write_answer(w,
				     &(struct answer){ .kind = REPLY_ERROR, .err = ERR_SHUTDOWN });
		leave_forwarder(l);
		io_timer_stop(&l->timer);
		free(l->site);
		free(l);
	}
}
