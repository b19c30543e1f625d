#include "agent/follow/pool_list.h"

#include <stdlib.h>

#include "common/base/memory.h"
#include "common/model/pool/pool_state.h"

void reader_pool_fini(struct reader_pool *p)
{
	free(p->name);
	pool_state_fini(&p->state);
	topology_free(&p->body);
	topology_free(&p->next);
	free(p->problem);
	free(p->state_text);
	free(p->policy);
	json_decref(p->body_texts);
}

void pool_list_fini(struct pool_list *l)
{
	for (uint32_t i = 0; i < l->count; i++) reader_pool_fini(&l->at[i]);
	free(l->at);
	*l = (struct pool_list){ 0 };
}

struct reader_pool *pool_list_find(const struct pool_list *l, const char *name)
{
	for (uint32_t from = 0, to = l->count; from < to;) {
		const uint32_t at = from + (to - from) / 2;
		const int order = strcmp(name, l->at[at].name);
		if (order == 0) return &l->at[at];
		if (order < 0) to = at;
		else from = at + 1;
	}
	return NULL;
}

struct reader_pool *pool_list_add(struct pool_list *l, struct reader_pool p)
{
	uint32_t i = l->count++;
	l->at = xreallocarray(l->at, l->count, sizeof(*l->at));
	for (; i > 0 && strcmp(l->at[i - 1].name, p.name) > 0; i--) l->at[i] = l->at[i - 1];
	l->at[i] = p;
	return &l->at[i];
}

struct reader_pool pool_list_take(struct pool_list *l, struct reader_pool *p)
{
	const struct reader_pool taken = *p;
	l->count--;
	memmove(p, p + 1, (size_t)(l->at + l->count - p) * sizeof(*p));
	return taken;
}

void pool_list_drop(struct pool_list *l, struct reader_pool *p)
{
	struct reader_pool taken = pool_list_take(l, p);
	reader_pool_fini(&taken);
}
