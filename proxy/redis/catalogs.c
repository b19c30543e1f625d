#include "proxy/redis/catalogs.h"

#include "common/proto/redis/resp_value.h"
#include "proxy/redis/leaves.h"
#include "proxy/redis/server_poll.h"

enum { KEEP_US = 1000000, KEEP_PER_SERVER_US = 100000, UNUSED_US = 60000000 };

enum catalog_step {
	CATALOG_IDLE,
	/* Asks for all commands by sending COMMAND INFO without arguments. This is tried before
	 * plain COMMAND, because the server's ACL may allow the proxy to run COMMAND INFO, but not
	 * COMMAND. */
	CATALOG_ASKS_ALL,
	/* Asks for all commands with plain COMMAND. Servers older than Redis 7 need this: if
	 * COMMAND INFO has no arguments, they return an empty list. */
	CATALOG_ASKS_ALL_OLD,
	CATALOG_ASKS_NAMES,
};

struct kept_catalog {
	LIST_ENTRY(kept_catalog) link;
	struct worker *worker;
	uint16_t listener;
	enum catalog_step step;
	uint64_t servers; /* a digest of the servers that were asked */
	uint64_t keep_us, until_us;
	struct resp_catalog *catalog; /* NULL until a server has returned its commands */
	/* These fields are used only while the servers are being asked. */
	struct resp_catalog *next;
	bool has_list, has_old_server;
	struct scratch question;
};

static struct kept_catalog *find(const struct client_conn *c)
{
	struct kept_catalog *k = NULL;
	LIST_FOREACH (k, &c->worker->catalogs, link)
		if (k->listener == c->listener) break;
	return k;
}

static bool on_reply(void *owner, struct slice reply)
{
	struct kept_catalog *k = owner;
	if (k->step == CATALOG_ASKS_NAMES) {
		resp_catalog_add_answer(k->catalog, scratch_slice(&k->question), reply);
		return false;
	}
	k->has_list |= resp_catalog_add(k->next, reply);
	k->has_old_server |= slice_eq(reply, SLICE("*0\r\n"));
	return false;
}

static void on_end(void *owner);

static bool ask(struct kept_catalog *k, enum catalog_step step, struct slice question)
{
	static const struct poll_ops ops = { on_reply, on_end, .is_optional = true };
	const struct route *entry = worker_entry(k->worker, k->listener);
	k->step = step;
	return entry != NULL && entry->pool->codec->protocol == PROTOCOL_REDIS &&
	       server_poll_begin(k->worker, entry, question, &ops, k);
}

static void on_end(void *owner)
{
	struct kept_catalog *k = owner;
	if (k->step == CATALOG_ASKS_ALL && k->has_old_server &&
	    ask(k, CATALOG_ASKS_ALL_OLD, SLICE("*1\r\n$7\r\nCOMMAND\r\n")))
		return;
	if (k->has_list) {
		resp_catalog_free(&k->catalog);
		k->catalog = k->next;
		k->next = NULL;
	}
	resp_catalog_free(&k->next);
	scratch_fini(&k->question);
	k->has_list = k->has_old_server = false;
	k->step = CATALOG_IDLE;
	k->until_us = core_now(&k->worker->core) + k->keep_us;
}

static void renew_if_old(struct kept_catalog *k, const struct route *entry)
{
	struct core *core = &k->worker->core;
	struct scan_leaves leaves = { .view = core->view, .at = UINT32_MAX };
	entry->type->each(entry, scan_leaf, &leaves);
	if (core_now(core) < k->until_us && k->servers == leaves.digest) return;
	k->servers = leaves.digest;
	k->keep_us = (uint64_t)leaves.count * KEEP_PER_SERVER_US;
	if (k->keep_us < KEEP_US) k->keep_us = KEEP_US;
	k->next = resp_catalog_new();
	if (!ask(k, CATALOG_ASKS_ALL, SLICE("*2\r\n$7\r\nCOMMAND\r\n$4\r\nINFO\r\n"))) on_end(k);
}

bool catalog_must_wait(struct client_conn *c, const struct command *cmd)
{
	const unsigned local = cmd->info->local;
	const bool has_names = local == LOCAL_COMMAND_INFO || local == LOCAL_COMMAND_DOCS;
	if (!has_names && local != LOCAL_COMMAND && local != LOCAL_COMMAND_COUNT &&
	    local != LOCAL_COMMAND_LIST)
		return false;
	const struct route *entry = worker_entry(c->worker, c->listener);
	const bool has_logged_in = c->session.unlimited || c->session.user != NULL;
	if (entry == NULL || !has_logged_in) return false;
	struct kept_catalog *k = find(c);
	if (k == NULL) {
		k = xcalloc(1, sizeof(*k));
		*k = (struct kept_catalog){ .worker = c->worker, .listener = c->listener };
		LIST_INSERT_HEAD(&c->worker->catalogs, k, link);
	}
	if (k->step == CATALOG_IDLE) renew_if_old(k, entry);
	if (k->step == CATALOG_IDLE && has_names && k->catalog != NULL &&
	    resp_catalog_put_question(k->catalog, cmd->argv + 2, cmd->argc - 2, &k->question) &&
	    !ask(k, CATALOG_ASKS_NAMES, scratch_slice(&k->question)))
		on_end(k);
	return k->step != CATALOG_IDLE;
}

const struct resp_catalog *catalog_of(const struct client_conn *c)
{
	const struct kept_catalog *k = find(c);
	return k != NULL ? k->catalog : NULL;
}

static void kept_free(struct kept_catalog *k)
{
	LIST_REMOVE(k, link);
	resp_catalog_free(&k->catalog);
	free(k);
}

void catalogs_on_second(struct worker *w)
{
	struct kept_catalog *k = NULL, *next = NULL;
	LIST_FOREACH_SAFE (k, &w->catalogs, link, next)
		if (k->step == CATALOG_IDLE && core_now(&w->core) >= k->until_us + UNUSED_US)
			kept_free(k);
}

void catalogs_free(struct worker *w)
{
	struct kept_catalog *k = NULL, *next = NULL;
	LIST_FOREACH_SAFE (k, &w->catalogs, link, next) kept_free(k);
}
