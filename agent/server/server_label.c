#include "agent/server/server_label.h"

#include <stdio.h>
#include <string.h>

#include "agent/server/redis_needs.h"
#include "common/base/mutation.h"
#include "common/proto/redis/codec_resp.h"
#include "common/proto/redis/lua/scripts.h"
#include "common/proto/redis/redis_import.h"

enum { TRIES_MAX = 5 };

/* --- the rule ------------------------------------------------------------------------------ */

bool names_have(const json_t *names, const char *name)
{
	size_t i;
	const json_t *value;
	json_array_foreach (names, i, value)
		if (strcmp(json_string_value(value), name) == 0) return true;
	return false;
}

bool names_apply_to(const json_t *names, const char *name)
{
	return names && (json_array_size(names) == 0 || names_have(names, name));
}

static enum label_change change_of_own(const struct label *there, const struct label *ours,
				       char why[LABEL_WHY_MAX])
{
	bool same_ring = strcmp(there->ring, ours->ring) == 0;
	int later = label_compare(there, ours->epoch, ours->step);
	if (later > 0 && (!same_ring || !ours->ring[0])) {
		snprintf(
		    why, LABEL_WHY_MAX,
		    "it was used with a later ring, of epoch %llu.%u; the tree says %llu.%u, as "
		    "if it came from an older backup",
		    (unsigned long long)there->epoch, there->step, (unsigned long long)ours->epoch,
		    ours->step);
		return LABEL_CONFLICT;
	}
	bool same =
	    same_ring && there->epoch >= ours->epoch && strcmp(there->server, ours->server) == 0;
	return same ? LABEL_STANDS : LABEL_REPLACE;
}

enum label_change server_label_change(const struct label *there, const struct label_order *order,
				      char why[LABEL_WHY_MAX])
{
	const struct label *ours = &order->label;
	bool same_ring = there->ring[0] && strcmp(there->ring, order->in_force) == 0;
	bool own_cluster = strcmp(there->cluster, ours->cluster) == 0;
	bool own_pool = strcmp(there->pool, ours->pool) == 0;
	if (own_cluster && own_pool) return change_of_own(there, ours, why);
	/* The same servers under a new tree, or a pool that was given another name. */
	if (own_pool && names_have(order->former, there->cluster)) return LABEL_REPLACE;
	if (same_ring && (!own_cluster || !names_have(order->pools, there->pool)))
		return LABEL_REPLACE;
	if (MUTATED(ANYLABEL)) return LABEL_REPLACE;
	snprintf(why, LABEL_WHY_MAX,
		 "it belongs to pool %.80s of %s fleet; if it is not used there any more, delete "
		 "its key " REDIS_LABEL_KEY,
		 there->pool, own_cluster ? "this" : "another");
	return LABEL_CONFLICT;
}

/* --- at the server ------------------------------------------------------------------------- */

static void label_read(struct server_label *w);

static void label_refused(struct server_label *w, struct slice reply)
{
	char why[LABEL_WHY_MAX];
	w->code = failure_code_of_reply(reply);
	reply = slice_trim_newline(reply);
	snprintf(why, sizeof(why), REDIS_LABEL_KEY ": %.*s", (int)(reply.n < 120 ? reply.n : 120),
		 reply.p);
	w->done(w->ctx, why, false);
}

static void label_on_put(void *ctx, const struct server_answer *a)
{
	struct server_label *w = ctx;
	int64_t did;
	if (a->why) return;
	if (!resp_integer(a->bytes, &did)) label_refused(w, a->bytes);
	else if (did) w->done(w->ctx, NULL, false);
	else if (++w->tries < TRIES_MAX) label_read(w);
	else w->done(w->ctx, "another coordinator writes its label", false);
}

/* `there`: the text that was read. `was`: its label; NULL: there is none. */
static void label_put(struct server_label *w, struct slice there, const struct label *was)
{
	struct scratch text = { 0 };
	struct label label = w->order->label;
	snprintf(label.server, sizeof(label.server), "%s", w->server);
	const bool foreign = !was || strcmp(was->cluster, label.cluster) != 0;
	if (was) {
		label.term = was->term;
		label.intact_since = was->intact_since;
		memcpy(label.process, was->process, sizeof(label.process));
		memcpy(label.heir_of, was->heir_of, sizeof(label.heir_of));
		label.heir_since = was->heir_since;
	}
	label_print(&label, &text);
	server_conn_ask_words(w->conn, label_on_put, w,
			      RESP_WORDS(SLICE("EVAL"), slice_of(lua_label_put), SLICE("2"),
					 SLICE(REDIS_LABEL_KEY), SLICE(REDIS_EPOCH_KEY), there,
					 scratch_slice(&text), foreign ? SLICE("1") : SLICE("0")));
	scratch_fini(&text);
}

static void label_on_read(void *ctx, const struct server_answer *a)
{
	struct server_label *w = ctx;
	struct label there;
	char why[LABEL_WHY_MAX];
	if (a->why) return;
	struct slice text = resp_text(a->bytes);
	if (!text.p) {
		if (resp_is_nil(a->bytes)) label_put(w, SLICE(""), NULL);
		else label_refused(w, a->bytes);
		return;
	}
	if (!label_parse(text, &there)) {
		w->done(w->ctx, "its key " REDIS_LABEL_KEY " is not one of ours", true);
		return;
	}
	struct label_order order = *w->order;
	snprintf(order.label.server, sizeof(order.label.server), "%s", w->server);
	enum label_change change = server_label_change(&there, &order, why);
	if (change == LABEL_REPLACE) label_put(w, text, &there);
	else w->done(w->ctx, change == LABEL_CONFLICT ? why : NULL, change == LABEL_CONFLICT);
}

static void label_read(struct server_label *w)
{
	server_conn_command(w->conn, label_on_read, w, "GET", REDIS_LABEL_KEY);
}

void server_label_write(struct server_label *w)
{
	w->code = FAILURE_OTHER;
	w->tries = 0;
	label_read(w);
}
