#include "agent/move/chores/functions.h"

#include <stdio.h>
#include <stdlib.h>
#include <xxhash.h>

#include "agent/move/chores/script_markers.h"
#include "common/base/log.h"
#include "common/proto/redis/redis_replies.h"

/* A round lists the libraries of all servers, and then deletes and loads. Clients may change
 * libraries meanwhile, so rounds follow until one has nothing to do. Servers before 7.0 have no
 * functions. */

enum { ROUNDS_MAX = 8, NAME_SHOWN = 60 };

struct library {
	struct slice name, code; /* in functions_server.functions */
};

struct functions_server {
	struct mover_functions *chore;
	struct mover_job *m;
	struct mover_node *node;
	struct scratch functions; /* its answer to FUNCTION LIST */
	bool functions_known;
	uint32_t functions_asked; /* questions without an answer */
	struct mover_markers functions_notes;
};

struct mover_functions {
	struct mover_job *m;
	struct mover_roles *roles;
	uint32_t rounds;
	struct functions_server servers[]; /* by mover_node.index */
};

static struct server_role role_of(const struct functions_server *n)
{
	return mover_role_of(n->chore->roles, n->node);
}

/* An element of the answer to FUNCTION LIST WITHCODE has names and values in turn. */
static struct library library_read(struct slice element)
{
	struct library l = { 0 };
	struct resp_cursor rest;
	for (resp_enter(element, &rest); rest.left >= 2;) {
		const struct slice name = resp_text(resp_next(&rest)), value = resp_next(&rest);
		if (slice_eq(name, SLICE("library_name"))) l.name = resp_text(value);
		if (slice_eq(name, SLICE("library_code"))) l.code = resp_text(value);
	}
	return l;
}

/* For library_next(). */
static struct slice libraries_of(const struct functions_server *n)
{
	return resp_elements(scratch_slice(&n->functions));
}

/* Cut the next library off *rest. False: there is no other one. */
static bool library_next(struct slice *rest, struct library *out)
{
	while (rest->n > 0) {
		*out = library_read(resp_next_value(rest));
		if (out->name.n > 0) return true;
	}
	return false;
}

/* The library of this name at `n`; with an empty name: there is none. */
static struct library library_find(const struct functions_server *n, struct slice name)
{
	struct library l;
	for (struct slice rest = libraries_of(n); library_next(&rest, &l);)
		if (slice_eq(l.name, name)) return l;
	return (struct library){ 0 };
}

static int shown(struct slice name)
{
	return name.n < NAME_SHOWN ? (int)name.n : NAME_SHOWN;
}

/* --- whose library is it? ------------------------------------------------------------------ */

static void given_note(const struct mover_job *m, const struct library *l,
		       char out[MOVER_MARKER_SIZE])
{
	snprintf(out, MOVER_MARKER_SIZE, "--twinring: pool %.256s gave library %016llx",
		 m->pools->pools[0].name, (unsigned long long)XXH3_64bits(l->code.p, l->code.n));
}

/* Operators write this note, too: the manual has its text. */
static void kept_note(const struct library *l, char out[MOVER_MARKER_SIZE])
{
	snprintf(out, MOVER_MARKER_SIZE, "--keep %.*s", (int)l->name.n, l->name.p);
}

static bool is_kept(const struct functions_server *n, const struct library *l)
{
	char text[MOVER_MARKER_SIZE];
	kept_note(l, text);
	return mover_markers_have(&n->functions_notes, text);
}

static bool was_given(const struct functions_server *n, const struct library *l)
{
	char text[MOVER_MARKER_SIZE];
	given_note(n->m, l, text);
	return mover_markers_have(&n->functions_notes, text);
}

/* The first server that gives a library of this name, or NULL. */
static const struct functions_server *giver_of(const struct mover_functions *c, struct slice name)
{
	for (uint32_t i = 0; i < c->m->node_count; i++) {
		const struct functions_server *n = &c->servers[i];
		if (role_of(n).role != ROLE_GIVES) continue;
		const struct library l = library_find(n, name);
		if (l.name.n > 0 && !is_kept(n, &l)) return n;
	}
	return NULL;
}

static bool are_pools_libraries_known(const struct mover_functions *c)
{
	for (uint32_t i = 0; i < c->m->node_count; i++)
		if (role_of(&c->servers[i]).role == ROLE_GIVES && c->servers[i].functions.n > 0)
			return true;
	return false;
}

/* True if `n` may be the promoted replica of a store's lost server, with that server's libraries.
 */
static bool replaces_lost_server(const struct functions_server *n)
{
	for (uint32_t i = 0; n->m->storage && i < n->m->node_count; i++) {
		const struct mover_node *old = &n->m->nodes[i];
		if (old->lost && strcmp(old->name, n->node->name) == 0) return true;
	}
	return false;
}

/* --- deleting and loading ------------------------------------------------------------------ */

/* An old server must not hold the change up: on the way back that would stop the abort. */
static bool must_match(const struct functions_server *n)
{
	return !n->m->back && n->node->names[0] == NULL;
}

static void change_on_answer(void *ctx, const struct server_answer *a)
{
	struct functions_server *n = ctx;
	n->functions_asked--;
	if (a->why || !resp_is_error(a->bytes) || redis_must_ask_again(a->bytes)) return;
	const struct slice text = mover_text(a->bytes);
	if (slice_eq(text, SLICE("-ERR Library not found"))) return; /* a client was faster */
	if (must_match(n)) {
		mover_fail(n->m, n->node,
			   "a function library cannot be loaded or deleted there: %.*s",
			   (int)text.n, text.p);
	} else {
		log_warn("%s is missing a function library of the pool: %.*s", n->node->name,
			 (int)text.n, text.p);
		mover_roles_leave_out(n->chore->roles, n->node);
	}
}

static void change_ask(struct functions_server *n, struct slice verb, struct slice argument)
{
	server_conn_ask_words(n->node->conn, change_on_answer, n,
			      RESP_WORDS(SLICE("FUNCTION"), verb, argument));
	n->functions_asked++;
}

static void fail_by_other_code(struct functions_server *n, const struct library *l,
			       const struct functions_server *giver)
{
	mover_fail(n->m, n->node,
		   "its function library %.*s is not the one of %s. If nobody else needs it, send "
		   "that server FUNCTION DELETE %.*s",
		   shown(l->name), l->name.p, giver->node->name, shown(l->name), l->name.p);
}

static void fail_by_extra(struct functions_server *n, const struct library *l)
{
	const int length = shown(l->name);
	mover_fail(n->m, n->node,
		   "the pool does not have its function library %.*s. If nobody else needs it, "
		   "send that server FUNCTION DELETE %.*s; to keep it: SCRIPT LOAD \"--keep %.*s\"",
		   length, l->name.p, length, l->name.p, length, l->name.p);
}

/* `l` is at `n`, and the pool has no library of this name. */
static void extra_check(struct functions_server *n, const struct library *l)
{
	char text[MOVER_MARKER_SIZE];
	if (is_kept(n, l)) return;
	const bool has_other_owner = role_of(n).use == USE_SHARED || replaces_lost_server(n) ||
				     !n->m->pools->pools[1].allow_scripts;
	if (are_pools_libraries_known(n->chore) && (was_given(n, l) || !has_other_owner)) {
		fail_by_extra(n, l);
	} else if (role_of(n).use == USE_SHARED) {
		kept_note(l, text); /* so that `n` never gives it to a restarted server */
		mover_marker_write(n->node->conn, text);
	}
}

static bool may_delete(const struct functions_server *n, const struct library *l)
{
	return role_of(n).role == ROLE_GETS_EXACTLY && role_of(n).use == USE_ALONE &&
	       was_given(n, l) && !is_kept(n, l) && are_pools_libraries_known(n->chore);
}

/* Deals with each library of `n` that the pool does not have in this form. */
static void outdated_delete(struct functions_server *n)
{
	struct library l;
	for (struct slice rest = libraries_of(n); !n->m->over && library_next(&rest, &l);) {
		const struct functions_server *giver = giver_of(n->chore, l.name);
		if (giver && slice_eq(library_find(giver, l.name).code, l.code)) continue;
		if (may_delete(n, &l)) {
			log_notice("%s: its function library %.*s is outdated, and is deleted",
				   n->node->name, shown(l.name), l.name.p);
			change_ask(n, SLICE("DELETE"), l.name);
		} else if (giver && must_match(n)) {
			fail_by_other_code(n, &l, giver);
		} else if (giver) {
			log_warn("%s: its function library %.*s is not the one of %s",
				 n->node->name, shown(l.name), l.name.p, giver->node->name);
		} else if (role_of(n).role == ROLE_GETS_EXACTLY) {
			extra_check(n, &l);
		}
	}
}

static void missing_load(struct functions_server *n)
{
	const struct mover_functions *c = n->chore;
	char text[MOVER_MARKER_SIZE];
	struct library l;
	for (uint32_t i = 0; i < c->m->node_count; i++) {
		for (struct slice rest = libraries_of(&c->servers[i]); library_next(&rest, &l);) {
			if (giver_of(c, l.name) != &c->servers[i] ||
			    library_find(n, l.name).name.n > 0)
				continue;
			change_ask(n, SLICE("LOAD"), l.code);
			given_note(c->m, &l, text);
			mover_marker_write(n->node->conn, text);
		}
	}
}

/* --- listing ------------------------------------------------------------------------------- */

static void notes_want(struct functions_server *n)
{
	char text[MOVER_MARKER_SIZE];
	struct library l;
	for (struct slice rest = libraries_of(n); library_next(&rest, &l);) {
		given_note(n->m, &l, text);
		mover_markers_want(&n->functions_notes, text);
		kept_note(&l, text);
		mover_markers_want(&n->functions_notes, text);
	}
}

static void list_on_answer(void *ctx, const struct server_answer *a)
{
	struct functions_server *n = ctx;
	n->functions_asked--;
	if (a->why || redis_must_ask_again(a->bytes)) return;
	struct slice text = mover_text(a->bytes);
	scratch_clear(&n->functions);
	mover_markers_fini(&n->functions_notes);
	n->functions_known = true;
	if (text.n && text.p[0] != '-') scratch_puts(&n->functions, a->bytes);
	else if (!memmem(text.p, text.n, "unknown command", 15))
		log_warn("%s: its function libraries are not known: %.*s", n->node->name,
			 (int)text.n, text.p);
	if (n->node->names[0] == NULL || role_of(n).role == ROLE_GETS_EXACTLY) notes_want(n);
}

/* Asks if necessary. */
static bool is_listed(struct functions_server *n)
{
	if (n->functions_asked > 0 || !server_conn_up(n->node->conn)) return false;
	if (n->functions_known) return mover_markers_turn(&n->functions_notes, n->node->conn);
	n->functions_asked++;
	server_conn_command(n->node->conn, list_on_answer, n, "FUNCTION", "LIST", "WITHCODE");
	return false;
}

enum chore_result mover_functions_turn(struct mover_functions *c)
{
	bool all_listed = true;
	struct functions_server *changed = NULL;
	for (uint32_t i = 0; i < c->m->node_count; i++)
		if (role_of(&c->servers[i]).role != ROLE_NONE)
			all_listed &= is_listed(&c->servers[i]);
	if (!all_listed) return CHORE_RUNS;
	for (uint32_t i = 0; i < c->m->node_count && !c->m->over; i++) {
		struct functions_server *n = &c->servers[i];
		if (!role_of(n).gets) continue;
		outdated_delete(n);
		/* A library may have the functions of one that is deleted only in this round. */
		if (!c->m->over && n->functions_asked == 0) missing_load(n);
		if (n->functions_asked > 0) changed = n;
	}
	if (changed == NULL) return chore_result_of(c->m, true);
	if (++c->rounds == ROUNDS_MAX)
		mover_fail(c->m, changed->node, "the function libraries change while it gets them");
	for (uint32_t i = 0; i < c->m->node_count; i++) c->servers[i].functions_known = false;
	return chore_result_of(c->m, false);
}

struct mover_functions *mover_functions_new(struct mover_job *m, struct mover_roles *roles)
{
	struct mover_functions *c = CHORE_NEW(struct mover_functions, m);
	c->roles = roles;
	return c;
}

void mover_functions_free(struct mover_functions *c)
{
	for (uint32_t i = 0; i < c->m->node_count; i++) {
		scratch_fini(&c->servers[i].functions);
		mover_markers_fini(&c->servers[i].functions_notes);
	}
	free(c);
}
