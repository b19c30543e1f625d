#include "agent/move/mover_redis_functions.h"

#include <stdio.h>
#include <xxhash.h>

#include "agent/move/mover_impl.h"
#include "agent/move/mover_nodes.h"
#include "agent/move/mover_outcome.h"
#include "agent/move/mover_redis.h"
#include "common/base/log.h"
#include "common/proto/redis/redis_replies.h"

/* A round lists the libraries of all servers, and then deletes and loads. Clients may change
 * libraries meanwhile, so rounds follow until one has nothing to do. Servers before 7.0 have no
 * functions. */

enum { ROUNDS_MAX = 8, NAME_SHOWN = 60 };

struct library {
	struct slice name, code; /* in mover_node.functions */
};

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
static struct slice libraries_of(const struct mover_node *n)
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
static struct library library_find(const struct mover_node *n, struct slice name)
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

static void given_note(const struct mover *m, const struct library *l, char out[MOVER_NOTE_SIZE])
{
	snprintf(out, MOVER_NOTE_SIZE, "--twinring: pool %.256s gave library %016llx",
		 m->pools->pools[0].name, (unsigned long long)XXH3_64bits(l->code.p, l->code.n));
}

/* Operators write this note, too: the manual has its text. */
static void kept_note(const struct library *l, char out[MOVER_NOTE_SIZE])
{
	snprintf(out, MOVER_NOTE_SIZE, "--keep %.*s", (int)l->name.n, l->name.p);
}

static bool is_kept(const struct mover_node *n, const struct library *l)
{
	char text[MOVER_NOTE_SIZE];
	kept_note(l, text);
	return mover_notes_have(&n->functions_notes, text);
}

static bool was_given(const struct mover_node *n, const struct library *l)
{
	char text[MOVER_NOTE_SIZE];
	given_note(n->m, l, text);
	return mover_notes_have(&n->functions_notes, text);
}

/* The first server that gives a library of this name, or NULL. */
static const struct mover_node *giver_of(const struct mover *m, struct slice name)
{
	for (uint32_t i = 0; i < m->node_count; i++) {
		const struct mover_node *n = &m->nodes[i];
		if (n->set_up.role != ROLE_GIVES) continue;
		const struct library l = library_find(n, name);
		if (l.name.n > 0 && !is_kept(n, &l)) return n;
	}
	return NULL;
}

static bool are_pools_libraries_known(const struct mover *m)
{
	for (uint32_t i = 0; i < m->node_count; i++)
		if (m->nodes[i].set_up.role == ROLE_GIVES && m->nodes[i].functions.n > 0)
			return true;
	return false;
}

/* True if `n` may be the promoted replica of a store's lost server, with that server's libraries.
 */
static bool replaces_lost_server(const struct mover_node *n)
{
	for (uint32_t i = 0; n->m->storage && i < n->m->node_count; i++) {
		const struct mover_node *old = &n->m->nodes[i];
		if (old->lost && strcmp(old->name, n->name) == 0) return true;
	}
	return false;
}

/* --- deleting and loading ------------------------------------------------------------------ */

/* An old server must not hold the change up: on the way back that would stop the abort. */
static bool must_match(const struct mover_node *n)
{
	return !n->m->back && n->names[0] == NULL;
}

static void change_on_answer(void *ctx, const struct server_answer *a)
{
	struct mover_node *n = ctx;
	n->functions_asked--;
	if (a->why || !resp_is_error(a->bytes) || redis_must_ask_again(a->bytes)) return;
	const struct slice text = mover_text(a->bytes);
	if (slice_eq(text, SLICE("-ERR Library not found"))) return; /* a client was faster */
	if (must_match(n)) {
		mover_fail(n->m, n, "a function library cannot be loaded or deleted there: %.*s",
			   (int)text.n, text.p);
	} else {
		log_warn("%s lacks a function library of the pool: %.*s", n->name, (int)text.n,
			 text.p);
		n->set_up.role = ROLE_NONE;
	}
}

static void change_ask(struct mover_node *n, struct slice verb, struct slice argument)
{
	server_conn_ask_words(n->conn, change_on_answer, n,
			      RESP_WORDS(SLICE("FUNCTION"), verb, argument));
	n->functions_asked++;
}

static void fail_by_other_code(struct mover_node *n, const struct library *l,
			       const struct mover_node *giver)
{
	mover_fail(n->m, n,
		   "its function library %.*s is not the one of %s. If nobody else needs it, send "
		   "that server FUNCTION DELETE %.*s",
		   shown(l->name), l->name.p, giver->name, shown(l->name), l->name.p);
}

static void fail_by_extra(struct mover_node *n, const struct library *l)
{
	const int length = shown(l->name);
	mover_fail(n->m, n,
		   "the pool lacks its function library %.*s. If nobody else needs it, send that "
		   "server FUNCTION DELETE %.*s; to keep it: SCRIPT LOAD \"--keep %.*s\"",
		   length, l->name.p, length, l->name.p, length, l->name.p);
}

/* `l` is at `n`, and the pool has no library of this name. */
static void extra_check(struct mover_node *n, const struct library *l)
{
	char text[MOVER_NOTE_SIZE];
	if (is_kept(n, l)) return;
	const bool has_other_owner = n->set_up.use == USE_SHARED || replaces_lost_server(n) ||
				     !n->m->pools->pools[1].allow_scripts;
	if (are_pools_libraries_known(n->m) && (was_given(n, l) || !has_other_owner)) {
		fail_by_extra(n, l);
	} else if (n->set_up.use == USE_SHARED) {
		kept_note(l, text); /* so that `n` never gives it to a restarted server */
		mover_note_write(n->conn, text);
	}
}

static bool may_delete(const struct mover_node *n, const struct library *l)
{
	return n->set_up.role == ROLE_GETS_EXACTLY && n->set_up.use == USE_ALONE &&
	       was_given(n, l) && !is_kept(n, l) && are_pools_libraries_known(n->m);
}

/* Deals with each library of `n` that the pool does not have in this form. */
static void outdated_delete(struct mover_node *n)
{
	struct library l;
	for (struct slice rest = libraries_of(n); !n->m->over && library_next(&rest, &l);) {
		const struct mover_node *giver = giver_of(n->m, l.name);
		if (giver && slice_eq(library_find(giver, l.name).code, l.code)) continue;
		if (may_delete(n, &l)) {
			log_notice("%s: its function library %.*s is outdated, and is deleted",
				   n->name, shown(l.name), l.name.p);
			change_ask(n, SLICE("DELETE"), l.name);
		} else if (giver && must_match(n)) {
			fail_by_other_code(n, &l, giver);
		} else if (giver) {
			log_warn("%s: its function library %.*s is not the one of %s", n->name,
				 shown(l.name), l.name.p, giver->name);
		} else if (n->set_up.role == ROLE_GETS_EXACTLY) {
			extra_check(n, &l);
		}
	}
}

static void missing_load(struct mover_node *n)
{
	const struct mover *m = n->m;
	char text[MOVER_NOTE_SIZE];
	struct library l;
	for (uint32_t i = 0; i < m->node_count; i++) {
		for (struct slice rest = libraries_of(&m->nodes[i]); library_next(&rest, &l);) {
			if (giver_of(m, l.name) != &m->nodes[i] ||
			    library_find(n, l.name).name.n > 0)
				continue;
			change_ask(n, SLICE("LOAD"), l.code);
			given_note(m, &l, text);
			mover_note_write(n->conn, text);
		}
	}
}

/* --- listing ------------------------------------------------------------------------------- */

static void notes_want(struct mover_node *n)
{
	char text[MOVER_NOTE_SIZE];
	struct library l;
	for (struct slice rest = libraries_of(n); library_next(&rest, &l);) {
		given_note(n->m, &l, text);
		mover_notes_want(&n->functions_notes, text);
		kept_note(&l, text);
		mover_notes_want(&n->functions_notes, text);
	}
}

static void list_on_answer(void *ctx, const struct server_answer *a)
{
	struct mover_node *n = ctx;
	n->functions_asked--;
	if (a->why || redis_must_ask_again(a->bytes)) return;
	struct slice text = mover_text(a->bytes);
	scratch_clear(&n->functions);
	mover_notes_fini(&n->functions_notes);
	n->functions_known = true;
	if (text.n && text.p[0] != '-') scratch_puts(&n->functions, a->bytes);
	else if (!memmem(text.p, text.n, "unknown command", 15))
		log_warn("%s: its function libraries are not known: %.*s", n->name, (int)text.n,
			 text.p);
	if (n->names[0] == NULL || n->set_up.role == ROLE_GETS_EXACTLY) notes_want(n);
}

/* Asks if necessary. */
static bool is_listed(struct mover_node *n)
{
	if (n->functions_asked > 0 || !server_conn_up(n->conn)) return false;
	if (n->functions_known) return mover_notes_turn(&n->functions_notes, n->conn);
	n->functions_asked++;
	server_conn_command(n->conn, list_on_answer, n, "FUNCTION", "LIST", "WITHCODE");
	return false;
}

bool mover_functions_turn(struct mover *m)
{
	bool all_listed = true;
	struct mover_node *changed = NULL;
	for (uint32_t i = 0; i < m->node_count; i++)
		if (m->nodes[i].set_up.role != ROLE_NONE) all_listed &= is_listed(&m->nodes[i]);
	if (!all_listed) return false;
	for (uint32_t i = 0; i < m->node_count && !m->over; i++) {
		struct mover_node *n = &m->nodes[i];
		if (!mover_node_gets_set_up(n)) continue;
		outdated_delete(n);
		/* A library may have the functions of one that is deleted only in this round. */
		if (!m->over && n->functions_asked == 0) missing_load(n);
		if (n->functions_asked > 0) changed = n;
	}
	if (changed == NULL) return !m->over;
	if (++m->function_rounds == ROUNDS_MAX)
		mover_fail(m, changed, "the function libraries change while it gets them");
	for (uint32_t i = 0; i < m->node_count; i++) m->nodes[i].functions_known = false;
	return false;
}
