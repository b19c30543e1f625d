#include "agent/coordinate/transition/wishes.h"

#include <stdio.h>

#include "agent/server/server_label.h"

json_t *wishes_abandoned(struct wishes *w, const struct managed_pool *mp)
{
	const bool back = mp->state.transition && mp->state.transition->back;
	if (!w->abandoned || w->abandoned_epoch != mp->state.epoch || w->abandoned_back != back) {
		json_decref(w->abandoned);
		w->abandoned = json_object();
		w->abandoned_epoch = mp->state.epoch;
		w->abandoned_back = back;
	}
	return w->abandoned;
}

enum transition_wish wishes_read(struct wishes *w, struct managed_pool *mp, bool *pending_out)
{
	static const char *const words[WISH_MAX] = {
		[WISH_PAUSE] = "pause",		  [WISH_RESUME] = "resume",
		[WISH_ABORT] = "abort",		  [WISH_LOSE] = "lose",
		[WISH_DISCARD] = "discard",	  [WISH_SKIP_MOVE] = "skip-move",
		[WISH_SKIP_SWEEP] = "skip-sweep",
	};
	char path[STORE_PATH_MAX];
	enum transition_wish wish = WISH_NONE;
	pool_path(path, mp->name, "wish");
	const struct mirror_node *n = mirror_data(mp->c->mirror, path);
	*pending_out = n->state == MIRROR_PENDING;
	mp->wish_version = n->state == MIRROR_OK ? n->stat.version : -1;
	w->server[0] = 0;
	if (n->state != MIRROR_OK) return WISH_NONE;
	json_t *doc = json_loadb(n->data.p, n->data.n, 0, NULL);
	const char *text = json_string_value(json_object_get(doc, "wish"));
	bool ours = (uint64_t)json_integer_value(json_object_get(doc, "epoch")) == mp->state.epoch;
	const char *server = json_string_value(json_object_get(doc, "server"));
	snprintf(w->server, sizeof(w->server), "%s", server ? server : "");
	for (unsigned i = WISH_PAUSE; ours && text && i < WISH_MAX; i++)
		if (strcmp(text, words[i]) == 0) wish = (enum transition_wish)i;
	if (wish == WISH_LOSE && json_is_true(json_object_get(doc, "incoming")))
		json_object_set_new(wishes_abandoned(w, mp), w->server, json_true());
	json_decref(doc);
	return wish;
}

void wishes_note_discard(struct wishes *w, const struct managed_pool *mp, enum transition_wish wish)
{
	if (wish != WISH_DISCARD) return;
	const char *server = w->server;
	if (w->discard_epoch == mp->state.epoch && names_apply_to(w->discard, server)) return;
	if (!w->discard || w->discard_epoch != mp->state.epoch || !server[0]) {
		json_decref(w->discard);
		w->discard = json_array();
		w->discard_epoch = mp->state.epoch;
	}
	if (server[0]) json_array_append_new(w->discard, json_string(server));
}

const json_t *wishes_discard(const struct wishes *w, const struct managed_pool *mp)
{
	return w->discard_epoch == mp->state.epoch ? w->discard : NULL;
}

void wishes_forget(struct wishes *w)
{
	json_decref(w->discard);
	json_decref(w->abandoned);
	w->discard = w->abandoned = NULL;
}
