#include "proxy/session/worker_state.h"

void worker_set_codecs(struct worker *w, const struct snapshot *s)
{
	for (uint32_t i = 0; i < s->entry_count; i++) {
		if (!s->entries[i]) continue;
		struct codec_limits *limits = &w->limits[i];
		w->codecs[i] = s->entries[i]->pool->codec;
		*limits = s->entries[i]->pool->limits;
		/* The first pool of a route speaks for itself only. */
		limits->meta_unsure |= limits->meta_commands && s->trees[i];
		limits->meta_commands &= !limits->meta_unsure;
		/* redis/clients/across_pools.h judges MOVE and COPY in a split pool. */
		limits->has_databases |= i >= LISTENERS_MAX;
		if (!s->trees[i]) continue;
		limits->one_server = limits->reads_one_server = limits->has_databases = false;
		limits->keyless_scripts = s->entries[i]->pool->spec->keyless_scripts;
	}
}
