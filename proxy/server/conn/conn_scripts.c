#include "proxy/server/conn/conn_scripts.h"

#include <stdlib.h>
#include <xxhash.h>

#include "common/base/memory.h"
#include "common/proto/redis/codec_resp.h"
#include "proxy/server/conn/conn_own.h"
#include "proxy/shared/scripts.h"

/* What is known of a script. It stands in the lowest bits of its entry. */
enum script_fact {
	SCRIPT_NONE,
	SCRIPT_SENT,	/* the server has got it by this connection              */
	SCRIPT_KEPT,	/* scripts.h had this text, at conn_scripts.version      */
	SCRIPT_MISSING, /* scripts.h did not have this digest, at that version   */
	SCRIPT_FACTS,
};

enum {
	BUCKETS = 128,
	PLACES = 8, /* in each: one cache line                                 */
	/* From 7.4 on, Redis keeps only 500 of the scripts that came by EVAL. */
	EVALS_UNTIL_DOUBT = 256,
	RECENT_EVALS = 64,
	FORGET_AGAIN_US = 1000000, /* clients may ask for scripts that nobody has brought */
};

/* Hashes of digests and of texts. One that finds no room takes the place of another, of which the
 * connection then has to find out again. */
struct conn_scripts {
	uint64_t version;	       /* scripts_version()                          */
	uint64_t forgotten_us;	       /* when the server last refused a script; or 0 */
	uint64_t evals;		       /* scripts_evals() when it last forgot what was sent */
	uint64_t recent[RECENT_EVALS]; /* hashes of texts that EVAL has brought */
	uint64_t entries[BUCKETS][PLACES];
};

static uint64_t entry_of(uint64_t hash, enum script_fact fact)
{
	return (hash & ~(uint64_t)(SCRIPT_FACTS - 1)) | fact;
}

static bool knows(const struct conn_scripts *s, uint64_t hash, enum script_fact fact)
{
	const uint64_t *places = s->entries[hash >> 32 & (BUCKETS - 1)];
	for (uint32_t i = 0; i < PLACES; i++)
		if (places[i] == entry_of(hash, fact)) return true;
	return false;
}

static void learn(struct conn_scripts *s, uint64_t hash, enum script_fact fact)
{
	uint64_t *places = s->entries[hash >> 32 & (BUCKETS - 1)];
	uint32_t at = 0;
	while (at < PLACES && places[at]) at++;
	places[at < PLACES ? at : hash >> 40 & (PLACES - 1)] = entry_of(hash, fact);
}

/* Scripts have come or gone since: forget what depends on that. */
static void follow_version(struct conn_scripts *s, uint64_t version)
{
	if (s->version == version) return;
	bool flushed = s->version >> 32 != version >> 32;
	uint64_t *entry = s->entries[0];
	for (uint32_t i = 0; i < BUCKETS * PLACES; i++)
		if (flushed || (entry[i] & (SCRIPT_FACTS - 1)) != SCRIPT_SENT) entry[i] = 0;
	s->version = version;
}

/* After many other scripts, the server may have evicted those that it has got. */
static void follow_evals(struct conn_scripts *s, uint64_t evals)
{
	if (evals - s->evals < EVALS_UNTIL_DOUBT) return;
	uint64_t *entry = s->entries[0];
	for (uint32_t i = 0; i < BUCKETS * PLACES; i++)
		if ((entry[i] & (SCRIPT_FACTS - 1)) == SCRIPT_SENT) entry[i] = 0;
	s->evals = evals;
}

static struct conn_scripts *scripts_of(struct conn *c)
{
	if (!c->scripts) c->scripts = xcalloc(1, sizeof(*c->scripts));
	follow_version(c->scripts, scripts_version(c->core->scripts));
	follow_evals(c->scripts, scripts_evals(c->core->scripts));
	return c->scripts;
}

static void on_loaded(struct frame *f, struct request *req, const struct answer *a)
{
	(void)a; /* if it failed, the server refuses the EVALSHA behind it, and says why */
	request_drop(f->owner, req);
}

static void send_script(struct conn *c, struct slice text, uint64_t deadline_us)
{
	struct core *core = c->core;
	struct scratch head = { 0 };
	resp_put_command(&head, RESP_WORDS(SLICE("SCRIPT"), SLICE("LOAD"), text));
	const struct frame bottom = { .reply = on_loaded, .owner = core };
	conn_queue_own(c, &resp_command_at(RESP_SCRIPT_LOAD)->op, bottom, scratch_slice(&head),
		       deadline_us);
	scratch_fini(&head);
}

/* `req` names a script. */
static void need(struct conn *c, const struct request *req, struct slice digits)
{
	struct conn_scripts *s = scripts_of(c);
	struct script_digest digest;
	struct scratch text = { 0 };
	uint64_t hash;
	if (!script_digest_read(digits, &digest)) return;
	memcpy(&hash, digest.bytes, sizeof(hash));
	if (knows(s, hash, SCRIPT_SENT) || knows(s, hash, SCRIPT_MISSING)) return;
	bool found = scripts_find(c->core->scripts, &digest, &text);
	learn(s, hash, found ? SCRIPT_SENT : SCRIPT_MISSING);
	if (found) send_script(c, scratch_slice(&text), req->deadline_us);
	scratch_fini(&text);
}

static void keep(struct conn *c, struct slice text, bool named)
{
	struct conn_scripts *s = scripts_of(c);
	uint64_t hash = XXH3_64bits_withSeed(text.p, text.n, named);
	if (!named && s->recent[hash % RECENT_EVALS] != hash) {
		s->recent[hash % RECENT_EVALS] = hash;
		scripts_note_eval(c->core->scripts);
	}
	if (knows(s, hash, SCRIPT_KEPT)) return;
	scripts_add(c->core->scripts, text, named);
	learn(scripts_of(c), hash, SCRIPT_KEPT);
}

/* SCRIPT EXISTS asks every server, and EVAL has brought its script to only one. */
static void need_all(struct conn *c, const struct request *req, struct slice request)
{
	struct resp_cursor rest;
	if (!c->dest->pool->spec->allow_scripts || !resp_enter(request, &rest)) return;
	while (rest.left > 0) need(c, req, resp_text(resp_next(&rest)));
}

static void look_at(struct conn *c, const struct request *req, uint16_t id, struct slice request)
{
	switch (id) {
	case RESP_EVALSHA:
	case RESP_EVALSHA_RO: need(c, req, resp_text(resp_element(request, 1))); break;
	case RESP_EVAL:
	case RESP_EVAL_RO: keep(c, resp_text(resp_element(request, 1)), false); break;
	case RESP_SCRIPT_LOAD: keep(c, resp_text(resp_element(request, 2)), true); break;
	case RESP_SCRIPT_EXISTS: need_all(c, req, request); break;
	case RESP_SCRIPT_FLUSH: scripts_forget(c->core->scripts); break;
	default: break;
	}
}

void conn_prepare_scripts(struct conn *c, const struct request *req)
{
	struct slice rest = req->head;
	if (resp_command_of(req->info)->group == GROUP_SCRIPTING) {
		look_at(c, req, req->info->id, rest);
		return;
	}
	if (scripts_version(c->core->scripts) == 0) return;
	while (rest.n > 0) {
		struct slice request = resp_next_value(&rest);
		const struct resp_command *row =
		    resp_command_find(resp_text(resp_element(request, 0)));
		if (row && row->flags & RESP_CONTAINER)
			row = resp_subcommand_find(row, resp_text(resp_element(request, 1)));
		if (row && row->op.scripts) look_at(c, req, row->op.id, request);
		if (request.n == 0) return;
	}
}

void conn_on_script_error(struct conn *c, struct slice error)
{
	static const struct slice word = SLICE("-NOSCRIPT ");
	struct conn_scripts *s = c->scripts;
	uint64_t now = core_now(c->core);
	if (!s || error.n < word.n || memcmp(error.p, word.p, word.n) != 0) return;
	scripts_note_loss(c->core->scripts);
	if (s->forgotten_us && now < s->forgotten_us + FORGET_AGAIN_US) return;
	memset(s->entries, 0, sizeof(s->entries));
	s->forgotten_us = now;
}
