#include "agent/follow/origins_watch.h"

#include <stdlib.h>

#include "agent/store/mirror.h"
#include "common/base/memory.h"
#include "common/model/pool/origin.h"

struct origins_watch {
	struct mirror *mirror;
	json_t *origins;
	void (*on_change)(void *ctx);
	void *ctx;
};

static void on_mirror(void *ctx)
{
	struct origins_watch *w = ctx;
	const struct mirror_node *node = mirror_data(w->mirror, ORIGINS_PATH);
	if (node->state == MIRROR_PENDING) return;
	json_decref(w->origins);
	w->origins = origins_parse(node->state == MIRROR_OK ? node->data : SLICE(""));
	w->on_change(w->ctx);
}

struct origins_watch *origins_watch_new(struct io_loop *l, struct store *s,
					void (*on_change)(void *ctx), void *ctx)
{
	struct origins_watch *w = xcalloc(1, sizeof(*w));
	*w = (struct origins_watch){ mirror_new(l, s, on_mirror, w), NULL, on_change, ctx };
	mirror_data(w->mirror, ORIGINS_PATH);
	return w;
}

json_t *origins_watch_get(const struct origins_watch *w)
{
	return w != NULL ? w->origins : NULL;
}

void origins_watch_changed(struct origins_watch *w, const char *path)
{
	mirror_changed(w->mirror, path);
}

void origins_watch_free(struct origins_watch **w)
{
	if (*w == NULL) return;
	mirror_free(&(*w)->mirror);
	json_decref((*w)->origins);
	free(*w);
	*w = NULL;
}
