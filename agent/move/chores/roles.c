#include "agent/move/chores/roles.h"

#include <stdio.h>
#include <stdlib.h>

#include "agent/move/chores/script_markers.h"
#include "common/proto/redis/redis_replies.h"

struct roles_server {
	struct mover_roles *chore;
	struct mover_job *m;
	struct mover_node *node;
	enum set_up_role role;
	enum server_use use; /* set only with ROLE_GETS_EXACTLY */
	bool is_asked, knows_use;
	struct mover_markers marker;
};

struct mover_roles {
	struct mover_job *m;
	server_use_fn use_of;
	void *ctx;
	bool are_chosen;
	struct roles_server servers[]; /* indexed by mover_node.index */
};

/* The text of the marker. It contains the transition's epoch (its number), which is the first part
 * of m->mark, "EPOCH.STEP". The step is left out because it changes during the transition. */
static void marker_text(const struct mover_job *m, char out[MOVER_MARKER_SIZE])
{
	snprintf(out, MOVER_MARKER_SIZE, "--twinring: set up for pool %.256s in epoch %.*s",
		 m->pools->pools[0].name, (int)strcspn(m->mark, "."), m->mark);
}

static bool has_marker(const struct roles_server *n)
{
	char text[MOVER_MARKER_SIZE];
	marker_text(n->m, text);
	return mover_markers_have(&n->marker, text);
}

/* --- other users of a new server ----------------------------------------------------------- */

/* True if a database other than `own_db` has keys. `info` is INFO keyspace, which has a line
 * "db3:keys=1,..." for each such database. */
static bool has_other_database(struct slice info, uint32_t own_db)
{
	for (struct info_database db; redis_info_next_database(&info, &db);)
		if (db.number != own_db) return true;
	return false;
}

static void on_keyspace(void *ctx, const struct server_answer *a)
{
	struct roles_server *n = ctx;
	const struct mover_roles *c = n->chore;
	n->is_asked = false;
	if (a->why != NULL || redis_must_ask_again(a->bytes)) return;
	n->knows_use = true;
	n->use = c->use_of ? c->use_of(c->ctx, n->node->spec) : USE_ALONE;
	const struct slice info = resp_text(a->bytes);
	if (info.n > 0 && has_other_database(info, n->node->login.db)) n->use = USE_SHARED;
	else if (resp_is_error(a->bytes) && n->use == USE_ALONE) n->use = USE_UNKNOWN;
}

/* True once it is known whether anybody besides this pool uses the server. Until then, the call
 * sends the query if needed. */
static bool is_use_known(struct roles_server *n)
{
	if (!n->knows_use && !n->is_asked && server_conn_up(n->node->conn)) {
		n->is_asked = true;
		server_conn_ask(n->node->conn, SERVER_RESP, SLICE("INFO keyspace\r\n"), on_keyspace,
				n);
	}
	return n->knows_use;
}

/* --- roles --------------------------------------------------------------------------------- */

static bool are_markers_known(struct mover_roles *c)
{
	char text[MOVER_MARKER_SIZE];
	bool all_known = true;
	marker_text(c->m, text);
	for (uint32_t i = 0; i < c->m->node_count; i++) {
		struct roles_server *n = &c->servers[i];
		if (n->node->conn == NULL || n->node->lost) continue;
		if (n->marker.digests.n == 0) mover_markers_want(&n->marker, text);
		all_known &= mover_markers_turn(&n->marker, n->node->conn);
	}
	return all_known;
}

/* True for an ejected cache server that is returning to the ring. It may have restarted
 * meanwhile. */
static bool is_returning(const struct roles_server *n)
{
	return n->node->conn != NULL && !n->m->back && n->node->names[0] != NULL &&
	       !n->node->in[0] && n->node->in[1];
}

static enum set_up_role role_in_prepare(const struct roles_server *n)
{
	if (is_returning(n)) return ROLE_GETS_MISSING;
	if (mover_node_is_old(n->node)) return ROLE_GIVES;
	return mover_node_is_new(n->node) ? ROLE_GETS_EXACTLY : ROLE_NONE;
}

/* The server's role in a job that moves keys. The two counts are of servers that have their marker:
 * `old_markers` in the old ring, and `new_markers` outside it. */
static enum set_up_role role_in_move(const struct roles_server *n, uint32_t old_markers,
				     uint32_t new_markers)
{
	const bool is_old = n->node->names[0] != NULL,
		   is_target = n->node->names[!n->m->back] != NULL;
	if (n->node->conn == NULL) return ROLE_NONE;
	if (n->node->lost) return is_target && n->node->identity[0] ? ROLE_GETS_MISSING : ROLE_NONE;
	if (old_markers + new_markers == 0) {
		if (is_old && !is_returning(n)) return ROLE_GIVES;
		return is_target ? ROLE_GETS_MISSING : ROLE_NONE;
	}
	if (has_marker(n)) return is_old || old_markers == 0 ? ROLE_GIVES : ROLE_NONE;
	if (!is_target) return ROLE_NONE;
	return is_old ? ROLE_GETS_MISSING : ROLE_GETS_EXACTLY;
}

static void choose_roles(struct mover_roles *c)
{
	uint32_t old_markers = 0, new_markers = 0;
	for (uint32_t i = 0; i < c->m->node_count; i++) {
		if (!has_marker(&c->servers[i])) continue;
		if (c->m->nodes[i].names[0] != NULL) old_markers++;
		else new_markers++;
	}
	for (uint32_t i = 0; i < c->m->node_count; i++) {
		struct roles_server *n = &c->servers[i];
		n->role = c->m->kind == MOVER_MOVE ? role_in_move(n, old_markers, new_markers)
						   : role_in_prepare(n);
	}
	c->are_chosen = true;
}

/* --- the job ------------------------------------------------------------------------------- */

enum chore_result mover_roles_turn(struct mover_roles *c)
{
	if (!c->are_chosen) {
		if (c->m->kind == MOVER_MOVE && !are_markers_known(c)) return CHORE_RUNS;
		choose_roles(c);
	}
	bool all_known = true;
	for (uint32_t i = 0; i < c->m->node_count; i++) {
		struct roles_server *n = &c->servers[i];
		/* A `lost` server is one that the transition has given up on. If the connection to
		 * such a server breaks, clear the server's role, so that the job does not wait for
		 * it. */
		if (n->node->lost && n->node->has_broken) n->role = ROLE_NONE;
		if (n->role == ROLE_GETS_EXACTLY) all_known &= is_use_known(n);
	}
	return chore_result_of(c->m, all_known);
}

struct server_role mover_role_of(const struct mover_roles *c, const struct mover_node *node)
{
	const struct roles_server *n = &c->servers[node->index];
	return (struct server_role){ n->role, n->use,
				     n->role == ROLE_GETS_MISSING || n->role == ROLE_GETS_EXACTLY };
}

bool mover_roles_any_gets(const struct mover_roles *c)
{
	for (uint32_t i = 0; i < c->m->node_count; i++)
		if (mover_role_of(c, &c->m->nodes[i]).gets) return true;
	return false;
}

void mover_roles_leave_out(struct mover_roles *c, const struct mover_node *node)
{
	c->servers[node->index].role = ROLE_NONE;
}

/* Skip a server whose connection has broken: it may have restarted, and lost what it received. */
void mover_roles_write_markers(struct mover_roles *c)
{
	char text[MOVER_MARKER_SIZE];
	marker_text(c->m, text);
	for (uint32_t i = 0; i < c->m->node_count; i++) {
		const struct roles_server *n = &c->servers[i];
		if (n->role == ROLE_NONE || n->node->has_broken || has_marker(n)) continue;
		if (server_conn_up(n->node->conn)) mover_marker_write(n->node->conn, text);
	}
}

struct mover_roles *mover_roles_new(struct mover_job *m, server_use_fn use_of, void *ctx)
{
	struct mover_roles *c = CHORE_NEW(struct mover_roles, m);
	c->use_of = use_of;
	c->ctx = ctx;
	return c;
}

void mover_roles_free(struct mover_roles *c)
{
	for (uint32_t i = 0; i < c->m->node_count; i++) mover_markers_fini(&c->servers[i].marker);
	free(c);
}
