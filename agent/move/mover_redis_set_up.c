#include "agent/move/mover_redis_set_up.h"

#include <stdio.h>

#include "agent/move/mover_nodes.h"
#include "agent/move/mover_redis_events.h"
#include "agent/move/mover_redis_functions.h"
#include "common/proto/redis/redis_replies.h"

/* A mark is "EPOCH.STEP", and the epoch stays for the whole transition. */
static void note_text(const struct mover *m, char out[MOVER_NOTE_SIZE])
{
	snprintf(out, MOVER_NOTE_SIZE, "--twinring: set up for pool %.256s in epoch %.*s",
		 m->pools->pools[0].name, (int)strcspn(m->mark, "."), m->mark);
}

static bool has_note(const struct mover_node *n)
{
	char text[MOVER_NOTE_SIZE];
	note_text(n->m, text);
	return mover_notes_have(&n->set_up.note, text);
}

/* --- other users of a new server ----------------------------------------------------------- */

/* INFO keyspace has a line "db3:keys=1,..." for each database with keys. */
static bool has_other_database(struct slice info, uint32_t own_db)
{
	for (struct info_database db; redis_info_next_database(&info, &db);)
		if (db.number != own_db) return true;
	return false;
}

static void on_keyspace(void *ctx, const struct server_answer *a)
{
	struct mover_node *n = ctx;
	const struct mover *m = n->m;
	n->set_up.is_asked = false;
	if (a->why != NULL || redis_must_ask_again(a->bytes)) return;
	n->set_up.knows_use = true;
	n->set_up.use = m->events->use_of ? m->events->use_of(m->ctx, n->spec) : USE_ALONE;
	const struct slice info = resp_text(a->bytes);
	if (info.n > 0 && has_other_database(info, n->login.db)) n->set_up.use = USE_SHARED;
	else if (resp_is_error(a->bytes) && n->set_up.use == USE_ALONE) n->set_up.use = USE_UNKNOWN;
}

/* Asks if necessary. */
static bool is_use_known(struct mover_node *n)
{
	if (!n->set_up.knows_use && !n->set_up.is_asked && server_conn_up(n->conn)) {
		n->set_up.is_asked = true;
		server_conn_ask(n->conn, SERVER_RESP, SLICE("INFO keyspace\r\n"), on_keyspace, n);
	}
	return n->set_up.knows_use;
}

/* --- roles --------------------------------------------------------------------------------- */

static bool are_notes_known(struct mover *m)
{
	char text[MOVER_NOTE_SIZE];
	bool all_known = true;
	note_text(m, text);
	for (uint32_t i = 0; i < m->node_count; i++) {
		struct mover_node *n = &m->nodes[i];
		if (n->conn == NULL || n->lost) continue;
		if (n->set_up.note.digests.n == 0) mover_notes_want(&n->set_up.note, text);
		all_known &= mover_notes_turn(&n->set_up.note, n->conn);
	}
	return all_known;
}

/* An ejected server of a cache comes back. It may have restarted meanwhile. */
static bool is_returning(const struct mover_node *n)
{
	return n->conn != NULL && !n->m->back && n->names[0] != NULL && !n->in[0] && n->in[1];
}

static enum set_up_role role_in_prepare(const struct mover_node *n)
{
	if (is_returning(n)) return ROLE_GETS_MISSING;
	if (mover_node_is_old(n)) return ROLE_GIVES;
	return mover_node_is_new(n) ? ROLE_GETS_EXACTLY : ROLE_NONE;
}

/* `old_notes`, `new_notes`: how many servers of the first ring, and how many others, have a note.
 */
static enum set_up_role role_in_move(const struct mover_node *n, uint32_t old_notes,
				     uint32_t new_notes)
{
	const bool is_old = n->names[0] != NULL, is_target = n->names[!n->m->back] != NULL;
	if (n->conn == NULL) return ROLE_NONE;
	if (n->lost) return is_target && n->identity[0] ? ROLE_GETS_MISSING : ROLE_NONE;
	if (old_notes + new_notes == 0) {
		if (is_old && !is_returning(n)) return ROLE_GIVES;
		return is_target ? ROLE_GETS_MISSING : ROLE_NONE;
	}
	if (has_note(n)) return is_old || old_notes == 0 ? ROLE_GIVES : ROLE_NONE;
	if (!is_target) return ROLE_NONE;
	return is_old ? ROLE_GETS_MISSING : ROLE_GETS_EXACTLY;
}

static void choose_roles(struct mover *m)
{
	uint32_t old_notes = 0, new_notes = 0;
	for (uint32_t i = 0; i < m->node_count; i++) {
		if (!has_note(&m->nodes[i])) continue;
		if (m->nodes[i].names[0] != NULL) old_notes++;
		else new_notes++;
	}
	for (uint32_t i = 0; i < m->node_count; i++) {
		struct mover_node *n = &m->nodes[i];
		n->set_up.role = m->kind == MOVER_MOVE ? role_in_move(n, old_notes, new_notes)
						       : role_in_prepare(n);
	}
	m->has_roles = true;
}

/* --- the job ------------------------------------------------------------------------------- */

/* After a broken connection another process may answer, which has got nothing. */
static void write_notes(struct mover *m)
{
	char text[MOVER_NOTE_SIZE];
	note_text(m, text);
	for (uint32_t i = 0; i < m->node_count; i++) {
		const struct mover_node *n = &m->nodes[i];
		if (n->set_up.role == ROLE_NONE || n->set_up.has_broken || has_note(n)) continue;
		if (server_conn_up(n->conn)) mover_note_write(n->conn, text);
	}
}

bool mover_redis_set_up_turn(struct mover *m)
{
	if (!m->has_roles) {
		if (m->kind == MOVER_MOVE && !are_notes_known(m)) return false;
		choose_roles(m);
	}
	bool any_gets = false, all_known = true;
	for (uint32_t i = 0; i < m->node_count; i++) {
		struct mover_node *n = &m->nodes[i];
		/* The job does not wait for a lost server. */
		if (n->lost && n->set_up.has_broken) n->set_up.role = ROLE_NONE;
		if (n->set_up.role == ROLE_GETS_EXACTLY) all_known &= is_use_known(n);
		any_gets |= mover_node_gets_set_up(n);
	}
	if (any_gets && !(all_known && mover_events_turn(m) && mover_functions_turn(m)))
		return false;
	write_notes(m);
	return true;
}
