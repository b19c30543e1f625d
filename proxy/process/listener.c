#include "proxy/process/listener.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <sys/stat.h>

#include "common/base/log.h"
#include "common/base/memory.h"
#include "common/net/net.h"
#include "common/net/tls.h"
#include "proxy/sentinel/service.h"
#include "proxy/worker/client.h"
#include "proxy/worker/handover.h"

enum {
	ACCEPTS_PER_TURN = 64,
	RESUME_US = 100000,
	KEEPALIVE_IDLE_S = 60,
};

/* --- accepting ----------------------------------------------------------------------------- */

static struct worker *listeners_choose(const struct listeners *l)
{
	struct worker *best = l->workers[0];
	uint32_t fewest = UINT32_MAX;
	for (uint32_t i = 0; i < l->worker_count; i++) {
		uint32_t n = __atomic_load_n(&l->workers[i]->client_count, __ATOMIC_RELAXED);
		if (n >= fewest) continue;
		fewest = n;
		best = l->workers[i];
	}
	return best;
}

/* How many clients there are, of all listeners. */
static uint32_t listeners_clients(const struct listeners *l)
{
	uint32_t sum = 0;
	for (uint32_t i = 0; i < l->worker_count; i++)
		sum += __atomic_load_n(&l->workers[i]->client_count, __ATOMIC_RELAXED);
	for (uint32_t i = 0; i < l->count; i++)
		if (l->by_number[i] && l->by_number[i]->sentinel)
			sum += __atomic_load_n(&l->shared->listener_clients[i], __ATOMIC_RELAXED);
	return sum;
}

/* Have they the same listener in the configuration? No two listeners share an address. */
static bool listener_is_sibling(const struct listener *a, const struct listener *b)
{
	return listen_spec_compare(&a->spec.listen.items[0], &b->spec.listen.items[0]) == 0;
}

/* How many clients there are on all addresses of this listener. */
static uint32_t listener_clients(const struct listener *l)
{
	const struct listeners *set = l->set;
	const uint32_t *open = set->shared->listener_clients;
	uint32_t sum = 0;
	if (l->spec.listen.count == 1) return __atomic_load_n(&open[l->number], __ATOMIC_RELAXED);
	for (uint32_t i = 0; i < set->count; i++)
		if (set->by_number[i] && listener_is_sibling(l, set->by_number[i]))
			sum += __atomic_load_n(&open[i], __ATOMIC_RELAXED);
	return sum;
}

static void listener_drop(const struct listener *l, int fd)
{
	io_close(fd);
	if (l->set->on_refused) l->set->on_refused(l->set->ctx, l->number);
}

static void listener_tell_full(const struct listener *l, enum fault limit)
{
	if (l->set->on_full) l->set->on_full(l->set->ctx, l->number, limit);
}

static bool listener_allows(const struct listener *l, int fd)
{
	struct net_addr peer = { .len = sizeof(peer.ss) };
	if (l->spec.allow.count == 0) return true;
	if (io_peer_addr(fd, (struct sockaddr *)&peer.ss, &peer.len) != 0) return false;
	return peer.ss.ss_family == AF_UNIX || networks_have(&l->spec.allow, &peer.ss);
}

static void listener_refuse(const struct listener *l, int fd, uint32_t limit, const char *whose)
{
	static const struct slice texts[PROTOCOL_MAX] = {
		[PROTOCOL_MEMCACHED] = { "ERROR Too many open connections\r\n", 33 },
		[PROTOCOL_REDIS] = { "-ERR max number of clients reached\r\n", 36 },
	};
	struct slice text = texts[l->spec.protocol];
	struct iovec iov = { (char *)text.p, text.n };
	if (!l->tls && io_writev(fd, &iov, 1) < 0) log_debug("refused client is gone already");
	listener_drop(l, fd);
	log_warn("%s: over %s limit of %u clients", l->address->text, whose, limit);
}

static void listener_post(const struct listener *l, const struct mail *client)
{
	__atomic_add_fetch(&l->set->shared->listener_clients[l->number], 1, __ATOMIC_RELAXED);
	if (l->sentinel) {
		if (client->kind == WORKER_MOVED) sentinel_service_adopt(l->sentinel, client->p);
		else sentinel_service_accept(l->sentinel, client->fd);
		return;
	}
	struct worker *w = listeners_choose(l->set);
	__atomic_add_fetch(&w->client_count, 1, __ATOMIC_RELAXED);
	mailbox_post(&w->mail, client);
}

static void listener_hand_over(struct listener *l, int fd)
{
	struct listeners *set = l->set;
	uint32_t limit = l->spec.client_connections;
	if (!listener_allows(l, fd)) {
		char peer[NET_NAME_MAX];
		net_peer_name(fd, peer);
		log_warn("%s: %s is in no network that 'allow' names", l->address->text, peer);
		listener_drop(l, fd);
		return;
	}
	if (limit && listener_clients(l) >= limit) {
		listener_refuse(l, fd, limit, "its");
		listener_tell_full(l, FAULT_CLIENT_LIMIT);
		return;
	}
	if (listeners_clients(set) >= set->clients_max) {
		listener_refuse(l, fd, set->clients_max, "the process's (ulimit -n)");
		listener_tell_full(l, FAULT_FILE_LIMIT);
		return;
	}
	net_nodelay(fd);
	if (l->spec.break_ms > 0) io_outlast_break(fd, l->spec.break_ms);
	if (l->tls) tls_accept(l->tls, fd, l->spec.break_ms);
	listener_post(l, &(struct mail){ .kind = WORKER_CLIENT, .fd = fd, .number = l->number });
}

static void listeners_watch(struct listeners *l, short want)
{
	for (uint32_t i = 0; i < l->count; i++)
		if (l->by_number[i] && l->by_number[i]->started)
			io_watch_set(&l->by_number[i]->watch, want);
}

static void listener_on_event(int fd, short what, void *owner)
{
	(void)what;
	struct listener *l = owner;
	for (int i = 0; i < ACCEPTS_PER_TURN; i++) {
		int client = io_accept(fd);
		if (client >= 0) {
			listener_hand_over(l, client);
			continue;
		}
		if (errno == EAGAIN) return;
		if (errno == EMFILE || errno == ENFILE || errno == ENOBUFS || errno == ENOMEM) {
			if (errno == EMFILE || errno == ENFILE)
				listener_tell_full(l, FAULT_FILE_LIMIT);
			/* The client waits in the backlog. Asking again at once would spin. */
			log_warn("%s: cannot accept: %s", l->address->text, strerror(errno));
			listeners_watch(l->set, IO_NONE);
			io_timer_set(&l->set->resume, RESUME_US);
			return;
		}
	}
}

static void listeners_on_resume(int fd, short what, void *owner)
{
	(void)fd;
	(void)what;
	listeners_watch(owner, IO_READ);
}

/* --- the set ------------------------------------------------------------------------------- */

void listeners_init(struct listeners *l, struct io_loop *loop, struct worker_shared *shared,
		    struct worker **workers, uint32_t worker_count)
{
	*l = (struct listeners){ .loop = loop,
				 .shared = shared,
				 .workers = workers,
				 .worker_count = worker_count,
				 .clients_max = UINT32_MAX };
	io_timer_init(&l->resume, loop, listeners_on_resume, l);
}

void listeners_reserve(struct listeners *l, uint32_t fds)
{
	struct rlimit limit;
	if (getrlimit(RLIMIT_NOFILE, &limit) != 0 || limit.rlim_cur >= UINT32_MAX) return;
	uint32_t all = (uint32_t)limit.rlim_cur;
	/* With too few for the servers alone, some clients and some servers are better than none.
	 */
	l->clients_max = fds < all / 4 * 3 ? all - fds : all / 4;
}

bool listener_is_first(const struct listener *l)
{
	return l->address == l->spec.listen.items;
}

/* Without a mode in the new configuration the file keeps the one that it has. */
static void listener_change_mode(const struct listener *l, const struct listen_spec *wanted)
{
	if (wanted->mode == 0 || wanted->mode == l->address->mode) return;
	if (chmod(wanted->host, wanted->mode) != 0)
		log_error("%s: chmod: %s", wanted->text, strerror(errno));
}

/* `index`: the place of this socket's address in `spec`. */
static void listener_follow(struct listener *l, const struct listener_spec *spec, uint32_t index)
{
	if (l->address) listener_change_mode(l, &spec->listen.items[index]);
	settings_fini(&listener_settings, &l->spec);
	l->spec = *spec;
	settings_copy(&listener_settings, &l->spec, spec);
	l->address = &l->spec.listen.items[index];
	struct tls_context *had = l->tls;
	l->tls = tls_context_get(&spec->tls, TLS_SERVER);
	tls_context_unref(&had);
}

static const json_t *listener_recall(const struct listener *l)
{
	for (size_t i = 0; i < json_array_size(l->set->memory); i++) {
		const json_t *item = json_array_get(l->set->memory, i);
		const char *address = json_string_value(json_object_get(item, "sentinel_at"));
		if (address && strcmp(address, l->address->text) == 0) return item;
	}
	return NULL;
}

static void listener_follow_sentinel(struct listener *l)
{
	const struct listeners *set = l->set;
	if (!l->spec.sentinel) {
		sentinel_service_free(&l->sentinel);
	} else if (l->sentinel) {
		sentinel_service_configure(l->sentinel, l->spec.sentinel);
	} else {
		const struct sentinel_env env = { set->loop, set->topology,
						  &set->shared->listener_clients[l->number],
						  net_local_port(l->fd) };
		l->sentinel = sentinel_service_new(&env, l->spec.sentinel, listener_recall(l));
	}
}

static struct listener *listeners_find(const struct listeners *l, const struct listen_spec *address)
{
	for (uint32_t i = 0; i < l->count; i++)
		if (l->by_number[i] && listen_spec_compare(l->by_number[i]->address, address) == 0)
			return l->by_number[i];
	return NULL;
}

/* `remove`: also the file of a Unix socket. */
static void listener_close(struct listener *l, bool remove)
{
	sentinel_service_free(&l->sentinel);
	if (l->fd < 0) return;
	io_watch_stop(&l->watch);
	if (remove) net_unlisten(l->fd, l->address);
	io_close(l->fd);
	l->fd = -1;
}

static void listeners_remove(struct listeners *l, struct listener *gone)
{
	listener_close(gone, true);
	l->by_number[gone->number] = NULL;
	l->specs[gone->number] = NULL;
	settings_fini(&listener_settings, &gone->spec);
	tls_context_unref(&gone->tls);
	free(gone);
}

/* A number whose old clients, if it had any, are gone. */
static uint32_t listeners_free_number(const struct listeners *l)
{
	for (uint32_t i = 0; i < LISTENERS_MAX; i++)
		if (!l->by_number[i] &&
		    __atomic_load_n(&l->shared->listener_clients[i], __ATOMIC_RELAXED) == 0)
			return i;
	return LISTENERS_MAX;
}

static enum err listeners_add(struct listeners *l, const struct listener_spec *spec, uint32_t index,
			      struct err_at *where_out)
{
	const struct listen_spec *address = &spec->listen.items[index];
	uint32_t number = listeners_free_number(l);
	if (number == LISTENERS_MAX) {
		snprintf(where_out->where, sizeof(where_out->where), "%.100s", address->text);
		snprintf(where_out->why, sizeof(where_out->why), "more than %d addresses",
			 LISTENERS_MAX);
		return ERR_INVALID;
	}
	int fd;
	enum err e = net_listen(address, (int)spec->backlog, spec->reuseport, &fd, where_out);
	if (e != ERR_NONE) return e;
	struct listener *n = xcalloc(1, sizeof(*n));
	listener_follow(n, spec, index);
	n->number = (uint16_t)number;
	n->fd = fd;
	n->set = l;
	io_watch_init(&n->watch, l->loop, fd, listener_on_event, n);
	l->by_number[number] = n;
	l->specs[number] = &n->spec;
	if (number >= l->count) l->count = number + 1;
	return ERR_NONE;
}

/* Open those addresses of a listener that are not open yet, and mark them in `added`. */
static enum err listeners_add_missing(struct listeners *l, const struct listener_spec *spec,
				      bool added[LISTENERS_MAX], struct err_at *where_out)
{
	for (uint32_t i = 0; i < spec->listen.count; i++) {
		const struct listen_spec *address = &spec->listen.items[i];
		if (listeners_find(l, address)) continue;
		enum err e = listeners_add(l, spec, i, where_out);
		if (e != ERR_NONE) return e;
		added[listeners_find(l, address)->number] = true;
	}
	return ERR_NONE;
}

/* The sockets of a listener take its options, and the log tells of new ones. */
static void listeners_follow(struct listeners *l, const struct listener_spec *spec,
			     const bool added[LISTENERS_MAX])
{
	bool any_new = false;
	for (uint32_t i = 0; i < spec->listen.count; i++) {
		struct listener *at = listeners_find(l, &spec->listen.items[i]);
		listener_follow(at, spec, i);
		listener_follow_sentinel(at);
		net_keepalive(at->fd, spec->tcpkeepalive ? KEEPALIVE_IDLE_S : 0);
		any_new |= added[at->number];
	}
	if (!any_new) return;
	char *text = listener_spec_text(spec);
	log_notice("%s", text);
	free(text);
}

/* Can the files of its `tls` be used? */
static enum err listener_check_tls(const struct listener_spec *spec, struct err_at *where_out)
{
	struct tls_context *c = tls_context_get(&spec->tls, TLS_SERVER);
	const char *fault = c ? tls_context_fault(c) : NULL;
	const enum err e = fault ? ERR_INVALID : ERR_NONE;
	if (fault) {
		snprintf(where_out->where, sizeof(where_out->where), "%.100s",
			 spec->listen.items[0].text);
		snprintf(where_out->why, sizeof(where_out->why), "tls: %s", fault);
	}
	tls_context_unref(&c);
	return e;
}

enum err listeners_open(struct listeners *l, const struct config *c, struct err_at *where_out)
{
	bool added[LISTENERS_MAX] = { false };
	for (uint32_t i = 0; i < c->listener_count; i++) {
		enum err e = listener_check_tls(&c->listeners[i], where_out);
		if (e != ERR_NONE) return e;
	}
	for (uint32_t i = 0; i < c->listener_count; i++) {
		enum err e = listeners_add_missing(l, &c->listeners[i], added, where_out);
		if (e == ERR_NONE) continue;
		for (uint32_t k = 0; k < LISTENERS_MAX; k++)
			if (added[k]) listeners_remove(l, l->by_number[k]);
		return e;
	}
	for (uint32_t i = 0; i < c->listener_count; i++)
		listeners_follow(l, &c->listeners[i], added);
	return ERR_NONE;
}

static bool config_has_address(const struct config *c, const struct listen_spec *address)
{
	for (uint32_t i = 0; i < c->listener_count; i++)
		for (uint32_t k = 0; k < c->listeners[i].listen.count; k++)
			if (listen_spec_compare(&c->listeners[i].listen.items[k], address) == 0)
				return true;
	return false;
}

void listeners_prune(struct listeners *l, const struct config *c)
{
	for (uint32_t i = 0; i < l->count; i++) {
		struct listener *have = l->by_number[i];
		if (!have || config_has_address(c, have->address)) continue;
		log_notice("listener %s is closed", have->address->text);
		listeners_remove(l, have);
	}
}

json_t *listeners_to_json(const struct listeners *l)
{
	json_t *out = json_object();
	char name[NET_NAME_MAX];
	for (uint32_t i = 0; i < l->count; i++) {
		if (!l->by_number[i]) continue;
		net_local_name(l->by_number[i]->fd, name);
		json_object_set_new(out, l->by_number[i]->address->text, json_string(name));
	}
	return out;
}

void listeners_check_pools(struct listeners *l)
{
	for (uint32_t i = 0; i < l->count; i++) {
		const struct listener *at = l->by_number[i];
		if (at && at->sentinel) sentinel_service_check_pools(at->sentinel, &at->spec);
	}
}

json_t *listeners_memory(const struct listeners *l)
{
	json_t *list = json_array();
	for (uint32_t i = 0; i < l->count; i++) {
		const struct listener *at = l->by_number[i];
		if (!at || !at->sentinel) continue;
		json_t *item = sentinel_service_memory(at->sentinel);
		json_object_set_new(item, "sentinel_at", json_string(at->address->text));
		json_array_append_new(list, item);
	}
	return list;
}

void listener_start(struct listener *l)
{
	l->started = true;
	io_watch_set(&l->watch, IO_READ);
}

void listeners_start(struct listeners *l)
{
	for (uint32_t i = 0; i < l->count; i++)
		if (l->by_number[i]) listener_start(l->by_number[i]);
}

void listeners_close(struct listeners *l)
{
	io_timer_stop(&l->resume);
	for (uint32_t i = 0; i < l->count; i++)
		if (l->by_number[i]) listeners_remove(l, l->by_number[i]);
}

void listeners_leave(struct listeners *l)
{
	io_timer_stop(&l->resume);
	for (uint32_t i = 0; i < l->count; i++)
		if (l->by_number[i]) listener_close(l->by_number[i], false);
}

void listeners_take(struct listeners *l, const char *address, struct moved_client *m)
{
	for (uint32_t i = 0; i < l->count; i++) {
		const struct listener *at = l->by_number[i];
		if (!at || strcmp(at->address->text, address) != 0) continue;
		/* A login at a Sentinel listener does not count for a pool, nor the reverse. */
		if (m->is_of_sentinel != (at->sentinel != NULL)) break;
		m->listener = at->number;
		if (at->spec.tcpkeepalive) net_keepalive(m->fd, KEEPALIVE_IDLE_S);
		listener_post(at, &(struct mail){ .kind = WORKER_MOVED, .number = i, .p = m });
		return;
	}
	log_warn("a client of the old process is closed: nothing listens on %s here", address);
	moved_client_free(&m);
}

void listeners_fini(struct listeners *l)
{
	listeners_close(l);
}
