#include "proxy/redis/blocking/put_back.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/base/list.h"
#include "common/base/log.h"
#include "common/base/memory.h"
#include "proxy/redis/blocking/element_file.h"
#include "proxy/redis/blocking/pop_undo.h"
#include "proxy/retry/failover_policy.h"

enum {
	PUT_BACK_US = 100000,
	PUT_BACK_TRIES = 600, /* with PUT_BACK_US between the tries, that is a minute */
	WRITE_CHECK_US = 500000,
	KEY_SHOWN_MAX = 100, /* the log shows at most this many bytes of a key */
};

static int key_shown(struct slice key)
{
	return key.n < KEY_SHOWN_MAX ? (int)key.n : KEY_SHOWN_MAX;
}

/* Elements that are being put back. */
struct put_back {
	struct write_check check; /* must be first */
	LIST_ENTRY(put_back) entry;
	struct wait_sender by;
	struct io_timer timer;
	struct wait_question q;
	const char *pool; /* the pop's pool; its listener may lead to another pool later */
	/* If not 0, only the primary with this pool_server.id may get the elements. A replica may
	 * have missed the pop, and still have the elements. If that replica were promoted, the push
	 * would duplicate them. */
	uint64_t primary_id;
	/* If not NULL, this names a server. The push waits until a check has shown that the
	 * server's current primary has run the pop (retry/write_check.h). */
	char *unproven_at;
	struct write_origin origin;
	uint32_t tries;
	bool is_stray; /* no listener is known for the pop, so the pool is found by its name */
	bool is_new;   /* the push has not been sent yet */
	struct slice argv[];
};

static void put_back_free(struct put_back *b)
{
	io_timer_stop(&b->timer);
	LIST_REMOVE(b, entry);
	free(b->unproven_at);
	free(b);
}

static void put_back_lose(struct put_back *b, const char *why)
{
	const struct core *core = &b->by.worker->core;
	const struct route *root = core->view ? view_pool_root(core->view, b->pool) : NULL;
	if (root) wait_count(b->by.worker, root->pool, POOL_pops_lost);
	const struct slice key = b->q.argv[b->q.first_key];
	log_warn("an element of '%.*s' %s, and %s", key_shown(key), key.p,
		 b->primary_id || b->unproven_at
		     ? "may be lost: no replica confirmed its pop"
		     : "is lost: the client that popped it has disconnected",
		 why);
	put_back_free(b);
}

/* True if the failed push has not run, and a later attempt can succeed.
 *
 * A push to a server that was marked down (`was_down`) counts as not run, because the proxy
 * normally fails such a push without sending it. There is one exception: when the proxy sends a
 * probe to test whether the server is back, the push may follow on the same connection, and may
 * run. The retry then duplicates the element, which is better than losing it. */
static bool was_not_done(const struct request *req, const struct answer *a)
{
	if (slice_begins(a->bytes, SLICE("-WRONGTYPE ")) ||
	    slice_begins(a->bytes, SLICE("-NOPERM ")))
		return false;
	if (err_is_unconfirmed(a->err) && a->err != ERR_UNCONFIRMED_READ) return false;
	return a->was_down || !wait_request_in_doubt(req, a);
}

/* True if the push is retried without a time limit. That applies to failures that an operator can
 * fix, such as a server that is out of memory. */
static bool waits_without_limit(const struct put_back *b, const struct request *req,
				const struct answer *a)
{
	if (slice_begins(a->bytes, SLICE("-OOM ")) || slice_begins(a->bytes, SLICE("-MISCONF ")))
		return true;
	if (a->err == ERR_SPLITTING) return true;
	return a->err && req->pool->has_replicas && !b->primary_id;
}

static void on_put_back(struct frame *f, struct request *req, const struct answer *a)
{
	struct put_back *b = f->owner;
	struct worker *w = b->by.worker;
	struct request *sent = wait_request_in_doubt(req, a);
	if (wait_request_may_come_late(sent)) {
		wait_request_await_late(w, req, sent, *f);
		return;
	}
	if (a->err == ERR_UNCONFIRMED && !b->primary_id)
		log_warn("an element of '%.*s' was put back, but no replica confirmed that",
			 key_shown(b->q.argv[b->q.first_key]), b->q.argv[b->q.first_key].p);
	if (a->err == ERR_UNCONFIRMED || (!a->err && a->kind != REPLY_ERROR)) {
		wait_count(w, req->pool, POOL_put_back);
		put_back_free(b);
	} else if (was_not_done(req, a) &&
		   (waits_without_limit(b, req, a) || ++b->tries < PUT_BACK_TRIES)) {
		w->waits.takes++; /* keeps the worker from exiting before the retry */
		io_timer_set(&b->timer, PUT_BACK_US);
	} else {
		put_back_lose(b, sent ? "the attempt to put it back was not confirmed"
				      : "its server did not take it back");
	}
	wait_request_drop(w, req);
}

static bool pool_has_primary(const struct server_pool *pool, uint64_t id)
{
	for (uint32_t i = 0; i < pool->spec->server_count; i++)
		if (pool->servers[i].id == id) return true;
	return (pool->next && pool_has_primary(pool->next, id)) ||
	       (pool->failover && pool_has_primary(pool->failover->pool, id));
}

static void put_back_send(struct put_back *b);

static void put_back_on_write_check(struct write_check *q, const struct write_findings *found)
{
	struct put_back *b = (struct put_back *)q;
	struct worker *w = b->by.worker;
	if (!found || w->stopping) {
		io_timer_set(&b->timer, WRITE_CHECK_US);
		return;
	}
	w->waits.takes--;
	if (!write_check_proves(found, &b->origin)) {
		put_back_lose(b, "its server has another primary");
		return;
	}
	free(b->unproven_at);
	b->unproven_at = NULL;
	put_back_send(b);
}

static struct dest *pool_find_server(const struct snapshot_view *view,
				     const struct server_pool *pool, const char *name)
{
	for (; pool; pool = pool->next)
		for (uint32_t i = 0; i < pool->spec->server_count; i++)
			if (strcmp(pool->spec->servers[i].ring_name, name) == 0)
				return view->dests[pool->dest_base + i];
	return NULL;
}

static void put_back_ask_proof(struct put_back *b)
{
	struct worker *w = b->by.worker;
	const struct route *root = view_pool_root(w->core.view, b->pool);
	struct dest *d = root ? pool_find_server(w->core.view, root->pool, b->unproven_at) : NULL;
	if (!d) {
		put_back_lose(b, "its server is gone");
		return;
	}
	w->waits.takes++; /* keeps the worker from exiting until the check has a result */
	b->check.on_end = put_back_on_write_check;
	if (d->server->addr.len > 0) write_check_begin(&b->check, d, b->by.lane);
	else io_timer_set(&b->timer, WRITE_CHECK_US);
}

/* The pop's database may have been split off `entry` since. While its new pool is missing, the push
 * fails at `entry` with ERR_SPLITTING, and is tried again. */
static bool put_back_push(struct put_back *b, const struct route *entry)
{
	struct wait_sender by = b->by;
	const struct database_spec *d = pool_database(entry->pool->spec, by.database);
	const struct route *split =
	    d && d->pool ? view_pool_root(by.worker->core.view, d->pool) : NULL;
	if (split) by.database = 0;
	return wait_request_send_to(&by, split ? split : entry, &b->q,
				    (struct frame){ .reply = on_put_back, .owner = b });
}

static void put_back_send(struct put_back *b)
{
	const struct route *entry = b->is_stray ? view_pool_root(b->by.worker->core.view, b->pool)
						: worker_entry(b->by.worker, b->by.listener);
	if (entry && b->primary_id && !pool_has_primary(entry->pool, b->primary_id))
		put_back_lose(b, "its server has another primary");
	else if (!entry || strcmp(entry->pool->spec->name, b->pool) != 0 ||
		 !put_back_push(b, entry))
		put_back_lose(b, "its pool is gone");
}

/* Sends the push. If `unproven_at` is set, this function first checks that the server has run the
 * pop. */
static void put_back_resume(struct put_back *b)
{
	struct worker *w = b->by.worker;
	b->is_new = false;
	io_timer_stop(&b->timer);
	if (b->unproven_at) put_back_ask_proof(b);
	else put_back_send(b);
	w->waits.takes--;
}

static void put_back_on_timer(int fd, short what, void *owner)
{
	(void)fd, (void)what;
	struct put_back *b = owner;
	if (b->is_new) put_backs_send(b->by.worker);
	else put_back_resume(b);
}

void put_backs_send(struct worker *w)
{
	struct put_back *b, *next;
	LIST_FOREACH_SAFE (b, &w->waits.put_backs, entry, next) {
		if (!b->is_new) break;
		/* An exiting worker leaves the entries with `unproven_at` to put_backs_close().
		 * Those entries need a check first, and the worker would exit before the check's
		 * reply arrives. */
		if (!w->stopping || (w->core.view && !b->unproven_at)) put_back_resume(b);
	}
}

/* Saves the remaining elements, oldest first. Returns true if it has written a file. Elements with
 * a `primary_id` are not saved. They may go back only to that primary, and the primary's id means
 * nothing to the next process. */
static bool put_backs_save(const struct worker *w)
{
	char name[NAME_MAX];
	const struct put_back *b = NULL;
	json_t *newest_first = json_array(), *list = json_array();
	LIST_FOREACH (b, &w->waits.put_backs, entry) {
		const struct kept_elements kept = { b->pool, b->unproven_at, b->origin, b->q,
						    b->by.database };
		if (!b->primary_id) element_list_add(newest_first, &kept);
	}
	for (size_t i = json_array_size(newest_first); i > 0; i--)
		json_array_append(list, json_array_get(newest_first, i - 1));
	snprintf(name, sizeof(name), "%s-%u", w->shared->client_name, w->core.index);
	const bool is_saved =
	    json_array_size(list) > 0 && element_file_write(w->shared->element_folder, name, list);
	json_decref(newest_first);
	json_decref(list);
	return is_saved;
}

void put_backs_close(struct worker *w)
{
	const bool is_saved = w->shared->element_folder && put_backs_save(w);
	struct put_back *b, *next;
	LIST_FOREACH_SAFE (b, &w->waits.put_backs, entry, next) {
		w->waits.takes--;
		if (is_saved && !b->primary_id) put_back_free(b);
		else put_back_lose(b, "the proxy is shutting down");
	}
}

/* Queues the push `q`. It copies `q` and its arguments. */
static struct put_back *put_back_new(const struct wait_sender *by, const char *pool,
				     const struct wait_question *q, uint64_t primary_id)
{
	size_t bytes = strlen(pool) + 1;
	for (uint32_t i = 0; i < q->argc; i++) bytes += q->argv[i].n;
	struct put_back *b = xcalloc(1, sizeof(*b) + q->argc * sizeof(b->argv[0]) + bytes);
	char *text = (char *)(b->argv + q->argc);
	b->by = *by;
	b->q = *q;
	b->primary_id = primary_id;
	b->q.retry_mode = primary_id ? RETRY_MODE_NONE : RETRY_MODE_WAIT;
	b->q.argv = b->argv;
	for (uint32_t i = 0; i < q->argc; i++) {
		b->argv[i] = (struct slice){ text, q->argv[i].n };
		text = mempcpy(text, q->argv[i].p, q->argv[i].n);
	}
	b->pool = strcpy(text, pool);
	io_timer_init(&b->timer, &by->worker->core.loop, put_back_on_timer, b);
	LIST_INSERT_HEAD(&by->worker->waits.put_backs, b, entry);
	b->is_new = true;
	by->worker->waits.takes++; /* keeps the worker from exiting until the push is sent */
	return b;
}

static struct pop pop_of(const struct wait_command *c, const struct request *req)
{
	struct pop pop = { .id = (enum resp_id)c->kind->takes, .key = req->key };
	if (c->kind->form == WAIT_MPOP)
		pop.is_right = resp_is(c->argv[c->first_key + c->key_count], "right");
	if (c->kind->form != WAIT_MOVE) return pop;
	const struct slice *argv = c->argv + c->first_key;
	pop.key = argv[0];
	pop.destination = argv[1];
	pop.is_right = pop.id == RESP_RPOPLPUSH || resp_is(argv[2], "right");
	pop.is_to_right = pop.id == RESP_LMOVE && resp_is(argv[3], "right");
	return pop;
}

/* Queues the push that undoes the pop with this `reply`. If `primary_id` is not 0, only that
 * primary may get the push. */
static void put_back_reply(const struct wait_sender *by, const struct wait_command *c,
			   const struct request *req, struct slice reply, uint64_t primary_id)
{
	struct pop_undo undo;
	const bool undoes_move = c->kind->form == WAIT_MOVE && req->pool->has_replicas;
	if (wait_command_is_whole(c) && !undoes_move) {
		/* Nothing is pushed back for streams, or for a move in a pool without replicas.
		 * After XREADGROUP, the entry stays among the group's pending entries. After
		 * BLMOVE, the element stays in the destination list. */
		if (wait_command_takes(c)) wait_count(by->worker, req->pool, POOL_pops_lost);
		return;
	}
	const struct pop pop = pop_of(c, req);
	if (!pop_undo_init(&undo, &pop, reply)) return;
	put_back_new(by, req->pool->spec->name, &undo.question, primary_id);
	pop_undo_fini(&undo);
}

void put_back(const struct wait_sender *by, const struct wait_command *command,
	      const struct request *req, const struct answer *a)
{
	put_back_reply(by, command, req, a->bytes, 0);
}

void put_back_in_doubt(const struct wait_sender *by, const struct wait_command *command,
		       const struct request *req, const struct answer *a)
{
	const struct dest *primary = a->bytes.n > 0 ? wait_request_server(req, a) : NULL;
	if (primary) {
		put_back_reply(by, command, req, a->bytes, primary->id);
		return;
	}
	wait_count(by->worker, req->pool, POOL_pops_lost);
	log_warn("an element of '%.*s' may be lost: server %s did not answer a pop: %s",
		 key_shown(req->key), req->key.p, a->server, err_text(a->err));
}

static void put_back_kept(void *ctx, const struct kept_elements *kept)
{
	const struct wait_sender by = { .worker = ctx, .resp = 2, .database = kept->database };
	struct put_back *b = put_back_new(&by, kept->pool, &kept->undo, 0);
	b->is_stray = true;
	b->unproven_at = kept->server ? xstrdup(kept->server) : NULL;
	b->origin = kept->origin;
	io_timer_set(&b->timer, 0);
}

void put_backs_adopt(struct worker *w, const json_t *list)
{
	const size_t bad_count = element_list_each(list, put_back_kept, w);
	if (bad_count > 0)
		log_error("the elements of %zu pops are lost: their file is damaged", bad_count);
}

void put_back_stray(struct core *core, const struct stray_pop *stray)
{
	struct worker *w = (struct worker *)((char *)core - offsetof(struct worker, core));
	const struct wait_sender by = {
		.worker = w, .resp = 2, .lane = stray->lane, .database = stray->database
	};
	const struct pop pop = pop_read(stray->command);
	struct pop_undo undo;
	if (!pop_undo_init(&undo, &pop, stray->reply)) return;
	const struct wait_question *q = &undo.question;
	if (stray->fate == STRAY_IN_DOUBT) {
		wait_count(w, stray->pool, POOL_pops_lost);
		log_warn("an element of '%.*s' may be lost: no primary has confirmed its pop",
			 key_shown(q->argv[q->first_key]), q->argv[q->first_key].p);
	} else if (stray->fate == STRAY_UNPROVEN) {
		put_back_kept(w, &(struct kept_elements){ stray->pool->spec->name, stray->server,
							  *stray->origin, *q, stray->database });
	} else {
		struct put_back *b =
		    put_back_new(&by, stray->pool->spec->name, q,
				 stray->fate == STRAY_AT_PRIMARY ? stray->primary_id : 0);
		b->is_stray = true;
		io_timer_set(&b->timer, 0);
	}
	pop_undo_fini(&undo);
}
