#include "agent/health/nanny_duty.h"

#include <stdlib.h>

#include "common/base/memory.h"

struct nanny_duty {
	struct mirror *mirror;
	const char *id;
	void (*on_change)(void *ctx, bool is_chosen);
	void *ctx;
	bool is_chosen;
};

json_t *nannies_parse(const struct mirror_node *node)
{
	json_t *doc =
	    node->state == MIRROR_OK ? json_loadb(node->data.p, node->data.n, 0, NULL) : NULL;
	json_t *ids = json_object_get(doc, "chosen");
	ids = json_is_array(ids) ? json_incref(ids) : json_array();
	json_decref(doc);
	return ids;
}

bool nannies_have(const json_t *ids, const char *id)
{
	for (size_t i = 0; i < json_array_size(ids); i++) {
		const char *listed = json_string_value(json_array_get(ids, i));
		if (listed && strcmp(listed, id) == 0) return true;
	}
	return false;
}

static void duty_check(void *ctx)
{
	struct nanny_duty *d = ctx;
	const struct mirror_node *node = mirror_data(d->mirror, NANNIES_PATH);
	if (node->state == MIRROR_PENDING) return;
	json_t *ids = nannies_parse(node);
	const bool was_chosen = d->is_chosen;
	d->is_chosen = nannies_have(ids, d->id);
	json_decref(ids);
	if (d->is_chosen != was_chosen) d->on_change(d->ctx, d->is_chosen);
}

struct nanny_duty *nanny_duty_new(struct io_loop *l, struct store *s, const char *id,
				  void (*on_change)(void *ctx, bool is_chosen), void *ctx)
{
	struct nanny_duty *d = xcalloc(1, sizeof(*d));
	*d = (struct nanny_duty){ mirror_new(l, s, duty_check, d), id, on_change, ctx, false };
	mirror_data(d->mirror, NANNIES_PATH);
	return d;
}

void nanny_duty_changed(struct nanny_duty *d, const char *path)
{
	mirror_changed(d->mirror, path);
}

void nanny_duty_free(struct nanny_duty **d)
{
	if (!*d) return;
	mirror_free(&(*d)->mirror);
	free(*d);
	*d = NULL;
}
