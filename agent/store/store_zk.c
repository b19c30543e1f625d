/* store_zk.c - the tree in ZooKeeper.
 *
 *	opening -> connecting <-> connected -> ready (the chroot exists, the caller was told)
 *	              ^ lost ________________/
 *
 * The library reconnects by itself and keeps the session while it can. When it cannot (expired, the
 * digest was refused, or each connection breaks) the handle is dropped with all its calls, and
 *after a while of jitter the next one is opened. The chroot is put before every path here, not by
 *the library, so that it can be made over the same handle.
 */
#include "agent/store/store_zk.h"

#ifdef WITHOUT_ZOOKEEPER

#include <stdio.h>

enum err store_zk_new(struct io_loop *l, const char *servers, const char *digest,
		      uint32_t session_ms, const struct store_events *events,
		      struct store **store_out, struct err_at *where_out)
{
	(void)l, (void)servers, (void)digest, (void)session_ms, (void)events;
	*store_out = NULL;
	if (where_out != NULL)
		*where_out = (struct err_at){
			"source",
			"this program was built without ZooKeeper's client (ZOOKEEPER=0), "
			"so it cannot use 'zk:'; use 'file:', or build it again"
		};
	return ERR_INVALID;
}

void store_zk_share_open_tree(struct store *s)
{
	(void)s;
}

void store_zk_look_for_tree(struct store *s)
{
	(void)s;
}

void store_zk_follow(struct store *s, struct store *found)
{
	(void)s, (void)found;
}

#else

#include <errno.h>
#include <netdb.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <zookeeper/zookeeper.h>

#include "agent/store/store_backend.h"
#include "agent/store/zk_addresses.h"
#include "agent/store/zk_choice.h"
#include "agent/store/zk_open_tree.h"
#include "agent/store/zk_watches.h"
#include "common/base/clock.h"
#include "common/base/crash.h"
#include "common/base/list.h"
#include "common/base/log.h"
#include "common/base/memory.h"
#include "common/net/mailbox.h"

/* --- handles, kept away from the loop ------------------------------------------------------ */

/* A handle is the library's: it takes seconds to close, and it
 * calls back on threads of its own until it is closed. So opening and closing are jobs of one
 * keeper thread, and whatever a handle has to say is copied and posted to the loop as mail, with
 * the handle's generation in mail.number. A handle that was dropped posts nothing any more; mail
 * that was on its way is told by its generation.
 *
 * The functions run on the loop's thread, unless they say otherwise. The keeper owns all handles; a
 * caller borrows one between open and drop. Tickets belong to the handle until their mail is
 * delivered, then to the receiver. */

enum zk_mail {
	ZK_OPENED,    /* p: zhandle_t *, or NULL with an errno in fd */
	ZK_SESSION,   /* fd: the new state (ZOO_*_STATE); id: of the session       */
	ZK_CHANGED,   /* p: the path, malloc'ed: now the receiver's; fd: ZOO_*_EVENT */
	ZK_REPLY,     /* p: struct zk_ticket, now the receiver's                    */
	ZK_ADDRESSES, /* p: see zk_addresses.h; of no generation */
};

struct zk_config {
	char *digest; /* "user:password" or NULL        */
	uint32_t session_ms;
};

struct zk_keeper;
struct zk_handle;

/* One request that the library has, and then its result. */
struct zk_ticket {
	LIST_ENTRY(zk_ticket) entry;
	struct zk_handle *handle;
	struct store_call *call; /* only good while its handle is not dropped; NULL: of a parent */
	int rc;			 /* ZOK, ... */
	struct Stat stat;
	bool has_stat;
	enum store_access access;
	char *data; /* or the path that was created */
	size_t data_bytes;
	char **names;
	uint32_t name_count;
};

/* Copies the configuration. The box must live until zk_keeper_end(). NULL: no thread. */
static struct zk_keeper *zk_keeper_new(const struct zk_config *config, struct mailbox *box);
/* The handle must have been dropped. Waits for its closing at most `wait_us`; the thread ends by
 * itself, and frees what it has. */
static void zk_keeper_end(struct zk_keeper *k, uint64_t wait_us);

/* Begin to open; ZK_OPENED follows, and maybe ZK_SESSION before it. */
static struct zk_handle *zk_handle_open(struct zk_keeper *k, const char *addresses,
					uint32_t generation);
/* Close it some time later. */
static void zk_handle_drop(struct zk_handle *h);
/* Log a line of the library's. Any thread. */
static void zk_log(const char *line);

static struct zk_ticket *zk_ticket_new(struct zk_handle *h, struct store_call *c);
/* Of one whose request was not accepted, or whose mail has come. */
static void zk_ticket_free(struct zk_ticket *t);

/* The library's completions and watcher: ticket or handle in data. Library threads. */
static void zk_on_data(int rc, const char *value, int n, const struct Stat *stat,
		       const void *ticket);
static void zk_on_names(int rc, const struct String_vector *names, const void *ticket);
static void zk_on_stat(int rc, const struct Stat *stat, const void *ticket);
static void zk_on_made(int rc, const char *path, const struct Stat *stat, const void *ticket);
static void zk_on_acl(int rc, struct ACL_vector *acl, struct Stat *stat, const void *ticket);
static void zk_on_void(int rc, const void *ticket);
static void zk_on_path(int rc, const char *path, const void *ticket);
static void zk_on_changed(zhandle_t *zh, int type, int state, const char *path, void *handle);

enum {
	ZK_RETRY_MIN_US = 100000,
	ZK_RETRY_MAX_US = 10000000,
	ZK_CLOSE_WAIT_US = 1500000,
	ZK_DOUBT_US = 700000,	/* store_zk_follow(): the own server must answer so soon */
	ZK_FOLLOW_US = 1000000, /* store_zk_follow(): then the other servers count again */
	ZK_ADDRESS_MAX = NI_MAXHOST + NI_MAXSERV,
	ZK_STALE_SESSIONS = 3,	  /* session timeouts without connection; see zk_lost() */
	ZK_BRIEF_CONNECTIONS = 5, /* in a row; see zk_is_unsteady() */
	ZK_PARENT_ROUNDS = 3,	  /* somebody may be deleting what we make */
	ZK_PATH_MAX = 2 * STORE_PATH_MAX,
	ZK_QUOTA_EXCEEDED = -125, /* servers send it since 3.7; the library has no name for it */
};

struct store_zk {
	struct store s;		     /* first */
	char chroot[STORE_PATH_MAX]; /* "" or "/a/b" */
	bool digest;
	bool shares;		/* store_zk_share_open_tree(), until the tree is found closed */
	bool is_asking;		/* a CREATE waits to hear whether its node is to be open */
	uint64_t asking_number; /* of that call */
	bool told_refusal;	/* the log has said that a node is closed to us */
	bool told_full;		/* the log has said that the quota is full */
	bool is_parent_full;	/* the quota has refused a parent of the next reply's node */
	struct mailbox box;
	struct zk_keeper *keeper;
	struct zk_addresses *lookup;
	char *addresses;	/* of the servers; NULL: none is known yet */
	bool addresses_are_new; /* the handle has others */
	struct zk_handle *h;	/* NULL between handles */
	zhandle_t *zh;		/* NULL until it is opened */
	uint32_t generation;
	bool connected; /* as the library says */
	bool fresh;	/* this session was not told of yet */
	bool ready;	/* calls are let through */
	bool told;	/* the caller believes to be connected */
	int64_t session;
	uint32_t failures; /* since a session was made */
	uint32_t session_ms;
	uint64_t connected_us;	 /* when the present connection began */
	uint32_t brief_count;	 /* connections in a row that broke soon */
	uint64_t brief_since_us; /* when the first of them began */
	struct zk_watches *watches;
	struct io_timer retry, stale, tick;

	/* store_zk_follow() */
	char found[ZK_ADDRESS_MAX];
	struct io_timer doubt, follow;

	/* store_zk_look_for_tree() */
	bool looks_for_tree;
	char *treeless; /* the lone servers without the tree, in this search; or NULL */
	bool told_treeless;
	struct io_timer search; /* the handle is to be replaced: it has no connection, or no tree */
};

static void zk_begin(struct store_zk *z, struct store_call *c);
static void zk_prepare(struct store_zk *z);
static void zk_ask_sharing(struct store_zk *z, struct store_call *c);

/* --- sessions ------------------------------------------------------------------------------ */

static void zk_tell(struct store_zk *z, enum store_session what)
{
	z->told = what != STORE_LOST;
	if (z->s.events.on_session) z->s.events.on_session(z->s.events.ctx, what);
}

static void zk_on_woken(int rc, const struct Stat *stat, const void *data)
{
	(void)rc, (void)stat, (void)data;
}

/* The library may close its socket here, but its thread would go on polling that. A call wakes it.
 */
static bool zk_set_servers(struct store_zk *z, const char *addresses)
{
	char *list = zk_choice_odd(addresses);
	const bool is_set = zoo_set_servers(z->zh, list) == ZOK;
	free(list);
	if (is_set) zoo_aexists(z->zh, "/", 0, zk_on_woken, NULL);
	return is_set;
}

/* False: there is no connection. */
static bool zk_server_in_use(const struct store_zk *z, char out[ZK_ADDRESS_MAX])
{
	struct sockaddr_storage peer;
	socklen_t len = sizeof(peer);
	char host[NI_MAXHOST], port[NI_MAXSERV];
	if (!z->zh || !zookeeper_get_connected_host(z->zh, (struct sockaddr *)&peer, &len) ||
	    getnameinfo((struct sockaddr *)&peer, len, host, sizeof(host), port, sizeof(port),
			NI_NUMERICHOST | NI_NUMERICSERV) != 0)
		return false;
	snprintf(out, ZK_ADDRESS_MAX, "%s:%s", host, port);
	return true;
}

/* A connection that works is left alone, whatever DNS says. */
static void zk_pass_addresses(struct store_zk *z)
{
	if (!z->zh || z->connected || !z->addresses_are_new) return;
	z->addresses_are_new = !zk_set_servers(z, z->addresses);
}

static void zk_lost(struct store_zk *z)
{
	z->connected = z->ready = false;
	zk_addresses_set_connected(z->lookup, false);
	if (!z->told) return;
	/* An ensemble that was wiped or restored refuses, silently and for ever, a handle that has
	 * seen later transactions. A session this old has expired, or its servers were all down. */
	uint64_t session_us = z->session_ms * 1000ull;
	io_timer_set(&z->stale,
		     session_us * ZK_STALE_SESSIONS + random_below((uint32_t)session_us));
	log_warn("lost the connection to ZooKeeper");
	zk_tell(z, STORE_LOST);
}

static void zk_open(struct store_zk *z)
{
	z->generation++;
	z->fresh = true;
	z->addresses_are_new = false;
	char *others = zk_choice_others(z->addresses, z->treeless);
	z->h = zk_handle_open(z->keeper, others ? others : z->addresses, z->generation);
	free(others);
}

/* From here on nothing of this handle is heard. */
static void zk_drop(struct store_zk *z)
{
	io_timer_stop(&z->stale);
	io_timer_stop(&z->doubt);
	io_timer_stop(&z->follow);
	zk_handle_drop(z->h);
	z->h = NULL;
	z->zh = NULL;
	z->session = 0;
	z->brief_count = 0;
	zk_watches_clear(z->watches);
	z->generation++;
	z->connected = z->ready = z->told_refusal = z->told_full = z->is_parent_full = false;
	store_calls_fail(&z->s);
}

/* Full jitter: an ensemble that comes back meets every agent at another moment. */
static void zk_retry_later(struct store_zk *z)
{
	uint32_t limit = ZK_RETRY_MIN_US;
	for (uint32_t i = 0; i < z->failures && limit < ZK_RETRY_MAX_US; i++) limit *= 2;
	if (limit > ZK_RETRY_MAX_US) limit = ZK_RETRY_MAX_US;
	z->failures++;
	io_timer_set(&z->retry, random_below(limit));
}

static void zk_renew(struct store_zk *z, const char *why)
{
	log_warn("ZooKeeper: %s: a new session is needed", why);
	zk_lost(z);
	zk_drop(z);
	zk_retry_later(z);
}

/* The connection has just broken. Each new one keeps the session alive, and with it our place in
 * the election, even if it breaks before any work is done. True: that has lasted too long. */
static bool zk_is_unsteady(struct store_zk *z)
{
	const uint64_t now = clock_now_us(), session_us = z->session_ms * 1000ull;
	if (now - z->connected_us >= session_us / 2) z->brief_count = 0;
	else if (z->brief_count++ == 0) z->brief_since_us = z->connected_us;
	return z->brief_count >= ZK_BRIEF_CONNECTIONS &&
	       now - z->brief_since_us >= ZK_STALE_SESSIONS * session_us;
}

static void zk_on_stale(int fd, short what, void *owner)
{
	(void)fd, (void)what;
	zk_renew(owner, "not connected for too long");
}

static void zk_on_retry(int fd, short what, void *owner)
{
	(void)fd, (void)what;
	struct store_zk *z = owner;
	if (!z->h) zk_open(z);
	else zk_prepare(z);
}

static void zk_ready(struct store_zk *z)
{
	bool fresh = z->fresh;
	z->ready = true;
	z->fresh = false;
	z->failures = 0;
	log_notice("connected to ZooKeeper: %s session %#llx", fresh ? "new" : "same",
		   (unsigned long long)z->session);
	zk_tell(z, fresh ? STORE_NEW_SESSION : STORE_CONNECTED);
}

/* --- the chroot ---------------------------------------------------------------------------- */

static void zk_on_chroot_made(void *ctx, enum store_rc rc, const struct store_stat *stat,
			      const char *path)
{
	(void)stat, (void)path;
	struct store_zk *z = ctx;
	if (!z->connected) return; /* again when it is */
	if (rc == STORE_AWAY) {
		zk_retry_later(z);
		return;
	}
	if (rc != STORE_OK && rc != STORE_NODE_EXISTS)
		log_error("ZooKeeper: cannot create %s: %s", z->chroot, store_rc_text(rc));
	zk_ready(z);
}

static void zk_on_chroot_seen(void *ctx, enum store_rc rc, struct slice data,
			      const struct store_stat *stat)
{
	(void)data;
	struct store_zk *z = ctx;
	if (rc != STORE_NO_NODE || !z->connected) {
		/* one that we may not read exists all the same */
		zk_on_chroot_made(ctx, rc == STORE_REFUSED ? STORE_OK : rc, stat, NULL);
		return;
	}
	struct store_call *c = store_call_new(&z->s, STORE_CREATE, "");
	c->flags = STORE_PARENTS;
	c->fn.done = zk_on_chroot_made;
	c->ctx = z;
	zk_begin(z, c);
}

static void zk_prepare_chroot(struct store_zk *z)
{
	if (!z->fresh || !*z->chroot) {
		zk_ready(z);
		return;
	}
	struct store_call *c = store_call_new(&z->s, STORE_GET, "");
	c->fn.data = zk_on_chroot_seen;
	c->ctx = z;
	zk_begin(z, c);
}

/* --- which server -------------------------------------------------------------------------- */

static void zk_end_search(struct store_zk *z)
{
	io_timer_stop(&z->search);
	z->addresses_are_new |= z->treeless != NULL; /* the handle lacks those */
	free(z->treeless);
	z->treeless = NULL;
}

static void zk_on_search(int fd, short what, void *owner)
{
	(void)fd, (void)what;
	struct store_zk *z = owner;
	/* When the others do not answer, all are tried again: one may have got the tree. */
	if (z->connected) io_timer_set(&z->search, z->session_ms * 1000ull);
	else zk_end_search(z);
	io_timer_stop(&z->retry);
	zk_addresses_set_connected(z->lookup, false);
	if (z->h) zk_drop(z);
	zk_open(z);
}

/* False: no other server is left to try. */
static bool zk_leave_treeless(struct store_zk *z, const char *address)
{
	zk_choice_add(&z->treeless, address);
	char *others = zk_choice_others(z->addresses, z->treeless);
	if (!others) return false;
	if (!z->told_treeless)
		log_warn("ZooKeeper: %s does not have the tree; trying %s", address, others);
	z->told_treeless = true;
	free(others);
	io_timer_set(&z->search, 0);
	return true;
}

static void zk_stay(struct store_zk *z)
{
	z->told_treeless = false;
	zk_end_search(z);
	zk_prepare_chroot(z);
}

/* If a member of an ensemble lacks the tree, so does its majority: the tree is really lost. */
static void zk_on_members_seen(void *ctx, enum store_rc rc, struct slice members,
			       const struct store_stat *stat)
{
	(void)stat;
	struct store_zk *z = ctx;
	char address[ZK_ADDRESS_MAX];
	if (!z->connected || z->ready) return; /* again when it is connected */
	if (rc == STORE_AWAY || !zk_server_in_use(z, address)) zk_retry_later(z);
	else if (zk_choice_is_ensemble(members) || !zk_leave_treeless(z, address)) zk_stay(z);
}

static void zk_on_tree_seen(void *ctx, enum store_rc rc, struct slice data,
			    const struct store_stat *stat)
{
	(void)data, (void)stat;
	struct store_zk *z = ctx;
	if (!z->connected || z->ready) return; /* again when it is connected */
	if (rc == STORE_AWAY) {
		zk_retry_later(z);
	} else if (rc != STORE_NO_NODE) {
		zk_stay(z);
	} else {
		struct store_call *c = store_call_new(&z->s, STORE_GET, "zookeeper/config");
		c->skips_chroot = true;
		c->fn.data = zk_on_members_seen;
		c->ctx = z;
		zk_begin(z, c);
	}
}

/* Connected, but the caller does not know yet. */
static void zk_prepare(struct store_zk *z)
{
	if (!z->zh || !z->connected || z->ready) return;
	if (!z->fresh || !z->looks_for_tree || !strchr(z->addresses, ',')) {
		zk_end_search(z);
		zk_prepare_chroot(z);
		return;
	}
	struct store_call *c = store_call_new(&z->s, STORE_GET, "cluster");
	c->fn.data = zk_on_tree_seen;
	c->ctx = z;
	zk_begin(z, c);
}

static void zk_move_to_found(struct store_zk *z)
{
	char *only = zk_choice_only(z->addresses, z->found);
	if (zk_set_servers(z, only)) io_timer_set(&z->follow, ZK_FOLLOW_US);
	free(only);
}

/* The open call gets no answer at the new server either. The library then fails all calls, reports
 * the loss, and connects once more. */
static void zk_on_doubt(int fd, short what, void *owner)
{
	(void)fd, (void)what;
	zk_move_to_found(owner);
}

static void zk_on_sign_of_life(void *ctx, enum store_rc rc, struct slice data,
			       const struct store_stat *stat)
{
	(void)data, (void)stat;
	struct store_zk *z = ctx;
	if (rc != STORE_AWAY) io_timer_stop(&z->doubt);
}

static void zk_on_followed(int fd, short what, void *owner)
{
	(void)fd, (void)what;
	struct store_zk *z = owner;
	z->addresses_are_new = !zk_set_servers(z, z->addresses);
}

/* --- calls --------------------------------------------------------------------------------- */

static enum store_rc zk_rc(int rc)
{
	switch (rc) {
	case ZOK: return STORE_OK;
	case ZNONODE: return STORE_NO_NODE;
	case ZNODEEXISTS: return STORE_NODE_EXISTS;
	case ZBADVERSION: return STORE_BAD_VERSION;
	case ZNOTEMPTY: return STORE_NOT_EMPTY;
	case ZNOAUTH:
	case ZINVALIDACL:
	case ZAUTHFAILED:
	case ZNOTREADONLY: return STORE_REFUSED;
	case ZK_QUOTA_EXCEEDED: return STORE_FULL;
	case ZBADARGUMENTS:
	case ZNOCHILDRENFOREPHEMERALS:
	case ZUNIMPLEMENTED: return STORE_INVALID;
	default: return STORE_AWAY; /* connection, session and whatever the server could not do */
	}
}

/* `n` bytes of the call's path, behind the chroot. */
static void zk_path(const struct store_zk *z, const struct store_call *c, char out[ZK_PATH_MAX])
{
	const char *slash = *c->path || !*z->chroot ? "/" : "";
	snprintf(out, ZK_PATH_MAX, "%s%s%s", c->skips_chroot ? "" : z->chroot, slash, c->path);
}

/* A path of the library's as the caller knows it. */
static const char *zk_strip(const struct store_zk *z, const char *path)
{
	path += strlen(z->chroot);
	return *path == '/' ? path + 1 : path;
}

static const struct ACL_vector *zk_acl(const struct store_zk *z, const struct store_call *c)
{
	return z->digest && !c->makes_open ? &ZOO_CREATOR_ALL_ACL : &ZOO_OPEN_ACL_UNSAFE;
}

static int zk_create(struct store_zk *z, struct store_call *c, const char *path,
		     struct zk_ticket *t)
{
	int mode = c->flags & STORE_SEQUENTIAL
		       ? (c->flags & STORE_EPHEMERAL ? ZOO_EPHEMERAL_SEQUENTIAL
						     : ZOO_PERSISTENT_SEQUENTIAL)
		       : (c->flags & STORE_EPHEMERAL ? ZOO_EPHEMERAL : ZOO_PERSISTENT);
	return zoo_acreate2(z->zh, path, c->input ? c->input : "", (int)c->input_bytes,
			    zk_acl(z, c), mode, zk_on_made, t);
}

/* --- watches ------------------------------------------------------------------------------- */

static enum zk_watch_kind zk_kind_of(const struct store_call *c)
{
	return c->op == STORE_LIST ? ZK_WATCH_CHILDREN : ZK_WATCH_DATA;
}

static void zk_admit_watch(struct store_zk *z, struct store_call *c)
{
	char path[ZK_PATH_MAX];
	zk_path(z, c, path);
	c->watch = zk_watches_admit(z->watches, zk_kind_of(c), path);
}

/* The call has ended. After an error an earlier watch may still be set, so that stays noted. */
static void zk_note_watch(struct store_zk *z, const struct store_call *c, int rc)
{
	char path[ZK_PATH_MAX];
	zk_path(z, c, path);
	if (rc == ZOK) zk_watches_record(z->watches, zk_kind_of(c), path);
	if (rc != ZNONODE) return;
	zk_watches_forget(z->watches, ZK_WATCH_CHILDREN, path);
	zk_watches_record(z->watches, ZK_WATCH_DATA, path);
}

static void zk_tell_change(void *ctx, const char *path)
{
	struct store_zk *z = ctx;
	if (z->s.events.on_change) z->s.events.on_change(z->s.events.ctx, zk_strip(z, path));
}

static void zk_on_fired(struct store_zk *z, int event, const char *path)
{
	if (event != ZOO_CHILD_EVENT) zk_watches_forget(z->watches, ZK_WATCH_DATA, path);
	if (event == ZOO_CHILD_EVENT || event == ZOO_DELETED_EVENT)
		zk_watches_forget(z->watches, ZK_WATCH_CHILDREN, path);
	zk_tell_change(z, path);
}

static void zk_on_removed(int rc, const void *data)
{
	(void)rc, (void)data;
}

static void zk_remove_watch(void *ctx, enum zk_watch_kind kind, const char *path)
{
	struct store_zk *z = ctx;
	/* The header has one `*` too many: the library calls this pointer as the function. */
	void_completion_t *done = (void_completion_t *)(void *)zk_on_removed;
	zoo_aremove_all_watches(
	    z->zh, path, kind == ZK_WATCH_DATA ? ZWATCHTYPE_DATA : ZWATCHTYPE_CHILD, 0, done, NULL);
}

static void zk_on_tick(int fd, short what, void *owner)
{
	(void)fd, (void)what;
	struct store_zk *z = owner;
	if (z->ready) zk_watches_tick(z->watches);
	io_timer_set(&z->tick, ZK_WATCHES_TICK_US);
}

/* --- sending calls, and their replies ------------------------------------------------------ */

static void zk_begin(struct store_zk *z, struct store_call *c)
{
	char path[ZK_PATH_MAX];
	zk_path(z, c, path);
	struct zk_ticket *t = zk_ticket_new(z->h, c);
	watcher_fn watcher = c->watch ? zk_on_changed : NULL;
	int rc = ZBADARGUMENTS;
	switch (c->op) {
	case STORE_GET: rc = zoo_awget(z->zh, path, watcher, z->h, zk_on_data, t); break;
	case STORE_LIST: rc = zoo_awget_children(z->zh, path, watcher, z->h, zk_on_names, t); break;
	case STORE_PUT:
		rc =
		    zoo_aset(z->zh, path, c->input, (int)c->input_bytes, c->version, zk_on_stat, t);
		break;
	case STORE_CREATE: rc = zk_create(z, c, path, t); break;
	case STORE_DELETE: rc = zoo_adelete(z->zh, path, c->version, zk_on_void, t); break;
	case STORE_SYNC: rc = zoo_async(z->zh, path, zk_on_path, t); break;
	case STORE_GET_ACCESS: rc = zoo_aget_acl(z->zh, path, zk_on_acl, t); break;
	case STORE_RESTRICT:
		rc = zoo_aset_acl(z->zh, path, -1, &ZOO_CREATOR_ALL_ACL, zk_on_void, t);
		break;
	}
	if (rc == ZOK) return;
	zk_ticket_free(t);
	store_call_finish(&z->s, c, zk_rc(rc));
}

static void zk_start(struct store *s, struct store_call *c)
{
	struct store_zk *z = (struct store_zk *)s;
	c->is_held = z->ready && z->is_asking; /* calls keep their order */
	if (c->is_held) return;
	if (z->ready && c->watch) zk_admit_watch(z, c);
	if (!z->ready) store_call_finish(s, c, STORE_AWAY);
	else if (z->shares && c->op == STORE_CREATE && zk_open_tree_may_share(c->path))
		zk_ask_sharing(z, c);
	else zk_begin(z, c);
}

/* --- new nodes in a tree that began open ---------------------------------------------------- */

/* A question of zk_open_tree.h: it goes before the calls that are held. */
static void zk_start_own(void *ctx, enum zk_own_call op, const char *path, store_done_fn fn,
			 void *fn_ctx)
{
	struct store_zk *z = ctx;
	struct store_call *c =
	    store_call_new(&z->s, op == ZK_RESTRICT ? STORE_RESTRICT : STORE_GET_ACCESS, path);
	c->fn.done = fn;
	c->ctx = fn_ctx;
	if (z->ready && !z->s.is_closed) zk_begin(z, c);
	else store_call_finish(&z->s, c, STORE_AWAY);
}

static void zk_on_sharing(void *ctx, enum zk_sharing answer)
{
	struct store_zk *z = ctx;
	struct store_call *c, *next;
	const uint64_t number = z->asking_number;
	z->is_asking = false;
	if (answer == ZK_TREE_CLOSED) z->shares = false;
	/* When the handle is dropped, the call has ended before its question. */
	TAILQ_FOREACH_SAFE (c, &z->s.pending, entry, next) {
		if (c->number == number) {
			c->makes_open = answer == ZK_NODE_OPEN;
			if (z->ready && answer != ZK_NO_ANSWER) zk_begin(z, c);
			else store_call_finish(&z->s, c, STORE_AWAY);
		} else if (c->is_held) {
			zk_start(&z->s, c);
		}
	}
}

static void zk_ask_sharing(struct store_zk *z, struct store_call *c)
{
	z->is_asking = true;
	z->asking_number = c->number;
	zk_open_tree_ask(&(struct zk_caller){ zk_start_own, z }, c->path, zk_on_sharing);
}

void store_zk_share_open_tree(struct store *s)
{
	struct store_zk *z = (struct store_zk *)s;
	if (s->ops->start == zk_start) z->shares = z->digest;
}

/* --- replies -------------------------------------------------------------------------------- */

/* Everything above the call's path, then the call again. The server keeps the order, so nothing
 * needs to wait; those that exist, or may not be made, say so, and only a full quota is noted. */
static void zk_make_parents(struct store_zk *z, struct store_call *c)
{
	char path[ZK_PATH_MAX];
	zk_path(z, c, path);
	for (char *p = strchr(path + 1, '/'); p; p = strchr(p + 1, '/')) {
		*p = '\0';
		struct zk_ticket *t = zk_ticket_new(z->h, NULL);
		if (zoo_acreate(z->zh, path, "", 0, zk_acl(z, c), 0, zk_on_path, t) != ZOK)
			zk_ticket_free(t);
		*p = '/';
	}
	zk_begin(z, c);
}

/* A read of a missing node leaves no watch; asking whether it exists does. */
static void zk_watch_missing(struct store_zk *z, struct store_call *c)
{
	char path[ZK_PATH_MAX];
	zk_path(z, c, path);
	struct zk_ticket *t = zk_ticket_new(z->h, c);
	int rc = zoo_awexists(z->zh, path, zk_on_changed, z->h, zk_on_stat, t);
	if (rc == ZOK) return;
	zk_ticket_free(t);
	store_call_finish(&z->s, c, zk_rc(rc));
}

/* The answer was not the last word: true when the call goes on. */
static bool zk_go_on(struct store_zk *z, struct store_call *c, int rc)
{
	bool asked_existence = c->watch && c->round % 2 == 1;
	if (c->watch && rc == ZNONODE && !asked_existence) {
		c->round++;
		zk_watch_missing(z, c);
		return true;
	}
	if (asked_existence && rc == ZOK) { /* it has been made in between */
		c->round++;
		zk_begin(z, c);
		return true;
	}
	if (rc == ZNONODE && c->flags & STORE_PARENTS && c->round < ZK_PARENT_ROUNDS) {
		c->round++;
		zk_make_parents(z, c);
		return true;
	}
	return false;
}

static void zk_tell_refusal(struct store_zk *z, const struct store_call *c)
{
	char path[ZK_PATH_MAX];
	if (z->told_refusal) return;
	z->told_refusal = true;
	zk_path(z, c, path);
	log_warn("ZooKeeper: %s is closed, and %s", path,
		 z->digest ? "the digest in `digest_file` is not the one that may use it"
			   : "this agent has no digest: set `digest_file`");
}

static void zk_tell_full(struct store_zk *z, const struct store_call *c)
{
	char path[ZK_PATH_MAX];
	if (z->told_full) return;
	z->told_full = true;
	zk_path(z, c, path);
	log_warn("ZooKeeper: %s cannot be written, because the quota is full: raise it", path);
}

static void zk_on_reply(struct store_zk *z, struct zk_ticket *t)
{
	struct store_call *c = t->call;
	if (!c) {
		z->is_parent_full |= t->rc == ZK_QUOTA_EXCEEDED;
		zk_ticket_free(t);
		return;
	}
	if (z->is_parent_full && t->rc == ZNONODE) t->rc = ZK_QUOTA_EXCEEDED;
	z->is_parent_full = false;
	if (!zk_go_on(z, c, t->rc)) {
		enum store_rc rc = zk_rc(t->rc);
		if (c->watch) zk_note_watch(z, c, t->rc);
		/* the parents were asked for: only a refusal keeps them away */
		if (rc == STORE_NO_NODE && c->flags & STORE_PARENTS) rc = STORE_REFUSED;
		if (t->has_stat)
			c->stat = (struct store_stat){
				.version = t->stat.version,
				.mzxid = t->stat.mzxid,
				.czxid = t->stat.czxid,
				.mine =
				    t->stat.ephemeralOwner && t->stat.ephemeralOwner == z->session,
				.children = (uint32_t)t->stat.numChildren,
			};
		c->stat.access = t->access;
		if (t->rc == ZNOAUTH) zk_tell_refusal(z, c);
		if (rc == STORE_FULL) zk_tell_full(z, c);
		if (c->makes_open)
			zk_open_tree_recheck(&(struct zk_caller){ zk_start_own, z },
					     t->data ? zk_strip(z, t->data) : c->path);
		if (c->op == STORE_CREATE && t->data) {
			c->made = xstrdup(zk_strip(z, t->data));
		} else {
			c->data = t->data;
			c->data_bytes = t->data_bytes;
			t->data = NULL;
		}
		c->names = t->names;
		c->name_count = t->name_count;
		t->names = NULL;
		t->name_count = 0;
		store_names_sort(c);
		store_call_run(&z->s, c, rc);
	}
	zk_ticket_free(t);
}

/* --- mail ---------------------------------------------------------------------------------- */

static void zk_on_opened(struct store_zk *z, const struct mail *m)
{
	if (!m->p) {
		log_error("ZooKeeper: cannot begin to connect: %s", strerror(m->fd));
		zk_drop(z);
		zk_retry_later(z);
		return;
	}
	z->zh = m->p;
	zk_pass_addresses(z);
	zk_prepare(z);
}

static void zk_on_state(struct store_zk *z, const struct mail *m)
{
	if (m->fd == ZOO_CONNECTED_STATE) {
		io_timer_stop(&z->stale);
		io_timer_stop(&z->doubt);
		z->connected = true;
		z->connected_us = clock_now_us();
		zk_addresses_set_connected(z->lookup, true);
		z->session = (int64_t)m->id;
		zk_prepare(z);
	} else if (m->fd == ZOO_EXPIRED_SESSION_STATE) {
		zk_renew(z, "the session has expired");
	} else if (m->fd == ZOO_AUTH_FAILED_STATE) {
		zk_renew(z, "the digest was refused");
	} else if (z->connected && zk_is_unsteady(z)) {
		zk_renew(z, "each connection breaks at once");
	} else {
		zk_lost(z);
		zk_pass_addresses(z);
	}
}

static void zk_on_addresses(struct store_zk *z, char *addresses)
{
	const bool first = !z->addresses;
	free(z->addresses);
	z->addresses = addresses;
	z->addresses_are_new = true;
	if (!z->lookup) return; /* the store is being freed */
	if (first) zk_open(z);
	else zk_pass_addresses(z);
}

static void zk_on_mail(void *owner, const struct mail *m)
{
	struct store_zk *z = owner;
	bool old = m->number != z->generation;
	switch ((enum zk_mail)m->kind) {
	case ZK_ADDRESSES: zk_on_addresses(z, m->p); return;
	case ZK_OPENED:
		if (!old) zk_on_opened(z, m);
		return;
	case ZK_SESSION:
		if (!old) zk_on_state(z, m);
		return;
	case ZK_CHANGED:
		if (!old) zk_on_fired(z, m->fd, m->p);
		free(m->p);
		return;
	case ZK_REPLY:
		if (old) zk_ticket_free(m->p);
		else zk_on_reply(z, m->p);
		return;
	}
}

/* --- lifetime ------------------------------------------------------------------------------ */

static void zk_free(struct store *s)
{
	struct store_zk *z = (struct store_zk *)s;
	io_timer_stop(&z->retry);
	io_timer_stop(&z->stale);
	io_timer_stop(&z->tick);
	if (z->h) zk_drop(z);
	zk_end_search(z);
	zk_addresses_free(&z->lookup);
	if (z->keeper) zk_keeper_end(z->keeper, ZK_CLOSE_WAIT_US);
	mailbox_fini(&z->box);
	zk_watches_free(&z->watches);
	free(z->addresses);
}

static const struct store_ops zk_ops = { zk_start, zk_free };

static enum err zk_bad(struct err_at *at, const char *where, const char *why)
{
	snprintf(at->where, sizeof(at->where), "%.150s", where);
	snprintf(at->why, sizeof(at->why), "%s", why);
	return ERR_INVALID;
}

/* HOST:PORT[,...][/chroot] into its two halves. */
static enum err zk_split(const char *servers, char **hosts_out, char chroot[STORE_PATH_MAX],
			 struct err_at *at)
{
	if (strncmp(servers, "zk:", 3) == 0) servers += 3;
	size_t n = strcspn(servers, "/");
	size_t rest = strlen(servers + n);
	while (rest && servers[n + rest - 1] == '/') rest--; /* "/" alone is none */
	if (rest >= STORE_PATH_MAX) return zk_bad(at, servers, "the path is too long");
	memcpy(chroot, servers + n, rest);
	chroot[rest] = '\0';
	if (rest && !store_path_ok(chroot + 1)) return zk_bad(at, servers, "not a path");
	for (const char *p = servers;; p++) {
		size_t len = strcspn(p, ",/");
		const char *colon = memrchr(p, ':', len);
		size_t digits = colon ? strspn(colon + 1, "0123456789") : 0;
		if (!colon || colon == p || !digits || colon + 1 + digits != p + len)
			return zk_bad(at, servers, "each server is HOST:PORT");
		p += len;
		if (*p != ',') break;
	}
	*hosts_out = strndup(servers, n);
	return *hosts_out ? ERR_NONE : ERR_NOMEM;
}

enum err store_zk_new(struct io_loop *l, const char *servers, const char *digest,
		      uint32_t session_ms, const struct store_events *events,
		      struct store **store_out, struct err_at *where_out)
{
	if (digest && !strchr(digest, ':'))
		return zk_bad(where_out, "digest", "it is user:password");
	struct store_zk *z = calloc(1, sizeof(*z));
	if (!z) return ERR_NOMEM;
	char *hosts = NULL;
	enum err e = zk_split(servers, &hosts, z->chroot, where_out);
	if (e == ERR_NONE && !mailbox_init(&z->box, l, zk_on_mail, z)) {
		zk_bad(where_out, "eventfd", strerror(errno));
		e = ERR_IO;
	}
	if (e != ERR_NONE) {
		free(hosts);
		free(z);
		return e;
	}
	store_init(&z->s, &zk_ops, l, events);
	z->session_ms = session_ms;
	io_timer_init(&z->retry, l, zk_on_retry, z);
	io_timer_init(&z->stale, l, zk_on_stale, z);
	io_timer_init(&z->tick, l, zk_on_tick, z);
	io_timer_init(&z->doubt, l, zk_on_doubt, z);
	io_timer_init(&z->follow, l, zk_on_followed, z);
	io_timer_init(&z->search, l, zk_on_search, z);
	io_timer_set(&z->tick, ZK_WATCHES_TICK_US);
	z->watches =
	    zk_watches_new(&(struct zk_watches_events){ zk_remove_watch, zk_tell_change, z });
	z->digest = digest != NULL;
	z->keeper = zk_keeper_new(&(struct zk_config){ (char *)digest, session_ms }, &z->box);
	if (z->keeper) z->lookup = zk_addresses_new(l, hosts, &z->box, ZK_ADDRESSES);
	free(hosts);
	*store_out = &z->s;
	if (z->lookup) return ERR_NONE;
	zk_bad(where_out, "thread", "cannot be started");
	store_free(store_out);
	return ERR_IO;
}

void store_zk_look_for_tree(struct store *s)
{
	if (s->ops == &zk_ops) ((struct store_zk *)s)->looks_for_tree = true;
}

void store_zk_follow(struct store *s, struct store *found)
{
	struct store_zk *z = (struct store_zk *)s;
	const struct store_zk *other = (const struct store_zk *)found;
	char own[ZK_ADDRESS_MAX];
	if (s->ops != &zk_ops || !z->zh || !strchr(z->addresses, ',') ||
	    !zk_server_in_use(other, z->found))
		return;
	if (!zk_server_in_use(z, own)) {
		zk_move_to_found(z);
	} else if (z->ready && z->session_ms > other->session_ms && strcmp(own, z->found) != 0) {
		io_timer_set(&z->doubt, ZK_DOUBT_US);
		store_get(s, "", false, zk_on_sign_of_life, z);
	}
}

bool store_zk_session(struct store *s, int64_t *id_out, char password_out[16])
{
	struct store_zk *z = (struct store_zk *)s;
	if (s->ops != &zk_ops || !z->ready) return false;
	*id_out = z->session;
	memcpy(password_out, zoo_client_id(z->zh)->passwd, 16);
	return true;
}

enum { ZK_LOG_EVERY_US = 5000000, ZK_RESOLVE_MS = 1000 };

struct zk_handle {
	struct zk_keeper *keeper;
	uint32_t generation;
	char *addresses;
	zhandle_t *zh;	 /* keeper's thread only */
	bool has_digest; /* the library's thread of callbacks only */
	pthread_mutex_t lock;
	struct mailbox *box; /* NULL once dropped */
	LIST_HEAD(zk_tickets, zk_ticket) tickets;
};

struct zk_job {
	STAILQ_ENTRY(zk_job) entry;
	struct zk_handle *handle;
	bool close;
};

struct zk_keeper {
	struct zk_config config;
	struct mailbox *box; /* loop only */
	pthread_mutex_t lock;
	pthread_cond_t more, ended;
	STAILQ_HEAD(zk_jobs, zk_job) jobs;
	bool quit;	/* no more jobs will come                    */
	bool done;	/* the thread has nothing left to do         */
	bool abandoned; /* nobody waits: the thread frees the keeper */
};

/* --- what the library says ----------------------------------------------------------------- */

/* Post, unless the handle was dropped; tells whether `m->p` was taken. */
static bool zk_handle_post(struct zk_handle *h, struct mail *m)
{
	m->number = h->generation;
	pthread_mutex_lock(&h->lock);
	bool open = h->box != NULL;
	if (open) mailbox_post(h->box, m);
	pthread_mutex_unlock(&h->lock);
	return open;
}

static void zk_on_auth(int rc, const void *data)
{
	(void)data;
	if (rc != ZOK && rc != ZCLOSING) log_warn("adding the digest: %s", zerror(rc));
}

/* The library refuses a digest between two connections. Once it has one, it sends it on each. */
static void zk_add_digest(struct zk_handle *h, zhandle_t *zh)
{
	const char *digest = h->keeper->config.digest;
	if (!digest || h->has_digest) return;
	h->has_digest =
	    zoo_add_auth(zh, "digest", digest, (int)strlen(digest), zk_on_auth, NULL) == ZOK;
}

static void zk_on_session(zhandle_t *zh, int type, int state, const char *path, void *handle)
{
	(void)path;
	if (type != ZOO_SESSION_EVENT) return;
	if (state == ZOO_CONNECTED_STATE) zk_add_digest(handle, zh);
	zk_handle_post(handle, &(struct mail){ .kind = ZK_SESSION,
					       .fd = state,
					       .id = (uint64_t)zoo_client_id(zh)->client_id });
}

static void zk_on_changed(zhandle_t *zh, int type, int state, const char *path, void *handle)
{
	(void)zh, (void)state;
	/* every watcher hears of the session too; zk_on_session has told that */
	if (type == ZOO_SESSION_EVENT || type == ZOO_NOTWATCHING_EVENT) return;
	char *copy = xstrdup(path);
	if (!zk_handle_post(handle, &(struct mail){ .kind = ZK_CHANGED, .fd = type, .p = copy }))
		free(copy);
}

static void zk_log(const char *line)
{
	static _Atomic uint64_t next_us;
	/* "2024-01-31 12:00:00,000:PID(0xTHREAD):ZOO_WARN@function@LINE: text" */
	const char *level = strstr(line, ":ZOO_");
	const char *text = level ? strstr(level, ": ") : NULL;
	text = text ? text + 2 : line;
	/* an outage makes dozens a second, for hours, on every host */
	uint64_t now = clock_now_us(), next = next_us;
	if (now >= next && atomic_compare_exchange_strong(&next_us, &next, now + ZK_LOG_EVERY_US))
		log_warn("zookeeper: %s", text);
	else log_info("zookeeper: %s", text);
}

#ifdef __SANITIZE_ADDRESS__
/* The library forgets what was outstanding when a handle is closed: a few hundred bytes each time.
 * What it passes to us is in the handle's list of tickets. */
const char *__lsan_default_suppressions(void)
{
	return "leak:libzookeeper_mt";
}
#endif

/* --- tickets ------------------------------------------------------------------------------- */

static struct zk_ticket *zk_ticket_new(struct zk_handle *h, struct store_call *c)
{
	struct zk_ticket *t = xcalloc(1, sizeof(*t));
	t->handle = h;
	t->call = c;
	pthread_mutex_lock(&h->lock);
	LIST_INSERT_HEAD(&h->tickets, t, entry);
	pthread_mutex_unlock(&h->lock);
	return t;
}

static void zk_ticket_release(struct zk_ticket *t)
{
	for (uint32_t i = 0; i < t->name_count; i++) free(t->names[i]);
	free(t->names);
	free(t->data);
	free(t);
}

static void zk_ticket_free(struct zk_ticket *t)
{
	struct zk_handle *h = t->handle;
	if (h) { /* the library has not taken it */
		pthread_mutex_lock(&h->lock);
		LIST_REMOVE(t, entry);
		pthread_mutex_unlock(&h->lock);
	}
	zk_ticket_release(t);
}

static void zk_ticket_data(struct zk_ticket *t, const char *data, size_t n)
{
	t->data = xmalloc(n + 1);
	memcpy(t->data, data, n);
	t->data[n] = '\0';
	t->data_bytes = n;
}

static void zk_ticket_done(struct zk_ticket *t, int rc, const struct Stat *stat)
{
	struct zk_handle *h = t->handle;
	t->rc = rc;
	if (stat) t->stat = *stat;
	t->has_stat = stat != NULL;
	pthread_mutex_lock(&h->lock);
	LIST_REMOVE(t, entry);
	t->handle = NULL;
	pthread_mutex_unlock(&h->lock);
	if (!zk_handle_post(h, &(struct mail){ .kind = ZK_REPLY, .p = t })) zk_ticket_release(t);
}

static void zk_on_data(int rc, const char *value, int n, const struct Stat *stat,
		       const void *ticket)
{
	struct zk_ticket *t = (struct zk_ticket *)ticket;
	/* -1: a node without data, not even empty data */
	if (rc == ZOK) zk_ticket_data(t, value ? value : "", n > 0 ? (size_t)n : 0);
	zk_ticket_done(t, rc, rc == ZOK ? stat : NULL);
}

static void zk_on_names(int rc, const struct String_vector *names, const void *ticket)
{
	struct zk_ticket *t = (struct zk_ticket *)ticket;
	if (rc == ZOK && names && names->count > 0) {
		t->names = xcalloc((size_t)names->count, sizeof(*t->names));
		for (int i = 0; i < names->count; i++) {
			t->names[t->name_count] = strdup(names->data[i]);
			if (!t->names[t->name_count++]) abort();
		}
	}
	zk_ticket_done(t, rc, NULL);
}

static void zk_on_stat(int rc, const struct Stat *stat, const void *ticket)
{
	zk_ticket_done((struct zk_ticket *)ticket, rc, rc == ZOK ? stat : NULL);
}

static void zk_on_made(int rc, const char *path, const struct Stat *stat, const void *ticket)
{
	struct zk_ticket *t = (struct zk_ticket *)ticket;
	if (rc == ZOK && path) zk_ticket_data(t, path, strlen(path));
	zk_ticket_done(t, rc, rc == ZOK ? stat : NULL);
}

static enum store_access zk_access_of(const struct ACL_vector *acl)
{
	int32_t everybody = 0;
	for (int32_t i = 0; i < acl->count; i++)
		if (strcmp(acl->data[i].id.scheme, "world") == 0) everybody |= acl->data[i].perms;
	if (everybody == ZOO_PERM_ALL || acl->count == 0) return STORE_ACCESS_OPEN;
	if (everybody != 0) return STORE_ACCESS_PUBLIC;
	const bool is_digest = acl->count == 1 && strcmp(acl->data[0].id.scheme, "digest") == 0;
	return is_digest ? STORE_ACCESS_DIGEST : STORE_ACCESS_NAMED;
}

/* cppcheck-suppress constParameterCallback ; the library's type */
static void zk_on_acl(int rc, struct ACL_vector *acl, struct Stat *stat, const void *ticket)
{
	struct zk_ticket *t = (struct zk_ticket *)ticket;
	if (rc == ZOK) t->access = zk_access_of(acl);
	zk_ticket_done(t, rc, rc == ZOK ? stat : NULL);
}

static void zk_on_void(int rc, const void *ticket)
{
	zk_ticket_done((struct zk_ticket *)ticket, rc, NULL);
}

static void zk_on_path(int rc, const char *path, const void *ticket)
{
	(void)path;
	zk_ticket_done((struct zk_ticket *)ticket, rc, NULL);
}

/* --- the keeper's thread ------------------------------------------------------------------- */

static void zk_keeper_open(struct zk_keeper *k, struct zk_handle *h)
{
	pthread_mutex_lock(&h->lock);
	bool wanted = h->box != NULL;
	pthread_mutex_unlock(&h->lock);
	if (!wanted) return;
	const struct zk_config *c = &k->config;
	errno = 0;
	h->zh = zookeeper_init2(h->addresses, zk_on_session, (int)c->session_ms, NULL, h,
				ZOO_NO_LOG_CLIENTENV, zk_log);
	int problem = errno ? errno : EINVAL;
	/* By default the library calls getaddrinfo() for each packet, even for IP addresses. */
	if (h->zh) zoo_set_servers_resolution_delay(h->zh, ZK_RESOLVE_MS);
	zk_handle_post(h, &(struct mail){ .kind = ZK_OPENED, .fd = problem, .p = h->zh });
}

static void zk_keeper_close(struct zk_handle *h)
{
	if (h->zh) zookeeper_close(h->zh);
	/* the library owes every completion a call, but old versions lose some when they close */
	struct zk_ticket *t;
	while ((t = LIST_FIRST(&h->tickets))) {
		LIST_REMOVE(t, entry);
		zk_ticket_release(t);
	}
	pthread_mutex_destroy(&h->lock);
	free(h->addresses);
	free(h);
}

static void zk_keeper_free(struct zk_keeper *k)
{
	pthread_mutex_destroy(&k->lock);
	pthread_cond_destroy(&k->more);
	pthread_cond_destroy(&k->ended);
	free(k->config.digest);
	free(k);
}

static void *zk_keeper_main(void *arg)
{
	struct zk_keeper *k = arg;
	crash_prepare_thread();
	pthread_mutex_lock(&k->lock);
	for (;;) {
		struct zk_job *job = STAILQ_FIRST(&k->jobs);
		if (!job && k->quit) break;
		if (!job) {
			pthread_cond_wait(&k->more, &k->lock);
			continue;
		}
		STAILQ_REMOVE_HEAD(&k->jobs, entry);
		pthread_mutex_unlock(&k->lock);
		if (job->close) zk_keeper_close(job->handle);
		else zk_keeper_open(k, job->handle);
		free(job);
		pthread_mutex_lock(&k->lock);
	}
	k->done = true;
	bool mine = k->abandoned;
	pthread_cond_signal(&k->ended);
	pthread_mutex_unlock(&k->lock);
	if (mine) zk_keeper_free(k);
	return NULL;
}

static bool zk_keeper_start(struct zk_keeper *k)
{
	sigset_t all, before;
	sigfillset(&all);
	pthread_attr_t attr;
	pthread_attr_init(&attr);
	pthread_attr_setdetachstate(&attr, PTHREAD_CREATE_DETACHED);
	/* signals are the loop's; the library's threads inherit the mask */
	pthread_sigmask(SIG_SETMASK, &all, &before);
	pthread_t thread;
	int rc = pthread_create(&thread, &attr, zk_keeper_main, k);
	pthread_sigmask(SIG_SETMASK, &before, NULL);
	pthread_attr_destroy(&attr);
	return rc == 0;
}

static struct zk_keeper *zk_keeper_new(const struct zk_config *config, struct mailbox *box)
{
	struct zk_keeper *k = xcalloc(1, sizeof(*k));
	k->config = (struct zk_config){ config->digest ? strdup(config->digest) : NULL,
					config->session_ms };
	k->box = box;
	STAILQ_INIT(&k->jobs);
	pthread_mutex_init(&k->lock, NULL);
	pthread_cond_init(&k->more, NULL);
	pthread_condattr_t attr;
	pthread_condattr_init(&attr);
	pthread_condattr_setclock(&attr, CLOCK_MONOTONIC);
	pthread_cond_init(&k->ended, &attr);
	pthread_condattr_destroy(&attr);
	/* never debug: its lines read freed memory when a handle is closed (ZOOKEEPER-4809) */
	zoo_set_debug_level(ZOO_LOG_LEVEL_WARN);
	if (zk_keeper_start(k)) return k;
	zk_keeper_free(k);
	return NULL;
}

static void zk_keeper_end(struct zk_keeper *k, uint64_t wait_us)
{
	struct timespec until;
	clock_gettime(CLOCK_MONOTONIC, &until);
	uint64_t ns = (uint64_t)until.tv_nsec + wait_us % 1000000 * 1000;
	until.tv_sec += (time_t)(wait_us / 1000000 + ns / 1000000000);
	until.tv_nsec = (long)(ns % 1000000000);
	pthread_mutex_lock(&k->lock);
	k->quit = true;
	pthread_cond_signal(&k->more);
	int rc = 0;
	while (!k->done && rc == 0) rc = pthread_cond_timedwait(&k->ended, &k->lock, &until);
	bool done = k->done;
	k->abandoned = !done;
	pthread_mutex_unlock(&k->lock);
	if (done) zk_keeper_free(k);
}

static void zk_keeper_do(struct zk_keeper *k, struct zk_handle *h, bool closing)
{
	struct zk_job *job = xcalloc(1, sizeof(*job));
	job->handle = h;
	job->close = closing;
	pthread_mutex_lock(&k->lock);
	STAILQ_INSERT_TAIL(&k->jobs, job, entry);
	pthread_cond_signal(&k->more);
	pthread_mutex_unlock(&k->lock);
}

static struct zk_handle *zk_handle_open(struct zk_keeper *k, const char *addresses,
					uint32_t generation)
{
	struct zk_handle *h = xcalloc(1, sizeof(*h));
	h->keeper = k;
	h->addresses = zk_choice_odd(addresses);
	h->generation = generation;
	h->box = k->box;
	LIST_INIT(&h->tickets);
	pthread_mutex_init(&h->lock, NULL);
	zk_keeper_do(k, h, false);
	return h;
}

static void zk_handle_drop(struct zk_handle *h)
{
	pthread_mutex_lock(&h->lock);
	h->box = NULL;
	pthread_mutex_unlock(&h->lock);
	zk_keeper_do(h->keeper, h, true);
}

#endif
