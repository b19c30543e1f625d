#include "agent/store/chain.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/base/memory.h"

struct link {
	struct link *next;
	char *path, *data;
	size_t n;
	uint32_t flags;
	int32_t version;
	bool create, may_exist;
};

struct chain {
	struct store *store;
	struct link *head, **tail;
	void (*done)(void *ctx, enum store_rc rc);
	void *ctx;
};

struct chain *chain_new(struct store *s, void (*done)(void *ctx, enum store_rc rc), void *ctx)
{
	struct chain *c = xcalloc(1, sizeof(*c));
	*c = (struct chain){ .store = s, .done = done, .ctx = ctx };
	c->tail = &c->head;
	return c;
}

static struct link *chain_add(struct chain *c, const char *path, struct slice data)
{
	struct link *l = calloc(1, sizeof(*l));
	if (!l || !(l->path = strdup(path)) || !(l->data = malloc(data.n + 1))) abort();
	memcpy(l->data, data.p, data.n);
	l->n = data.n;
	*c->tail = l;
	c->tail = &l->next;
	return l;
}

void chain_create(struct chain *c, const char *path, struct slice data, uint32_t flags)
{
	struct link *l = chain_add(c, path, data);
	l->create = l->may_exist = true;
	l->flags = flags;
}

void chain_put(struct chain *c, const char *path, struct slice data, int32_t version)
{
	struct link *l = chain_add(c, path, data);
	l->version = version;
	l->create = version < 0;
	l->flags = STORE_PARENTS;
}

static void link_free(struct link *l)
{
	free(l->path);
	free(l->data);
	free(l);
}

void chain_free(struct chain **c)
{
	while ((*c)->head) {
		struct link *l = (*c)->head;
		(*c)->head = l->next;
		link_free(l);
	}
	free(*c);
	*c = NULL;
}

static void chain_next(struct chain *c);

static void chain_on_done(void *ctx, enum store_rc rc, const struct store_stat *stat,
			  const char *path)
{
	(void)stat;
	(void)path;
	struct chain *c = ctx;
	struct link *l = c->head;
	if (rc == STORE_NODE_EXISTS && l->may_exist) rc = STORE_OK;
	c->head = l->next;
	link_free(l);
	if (rc == STORE_OK && c->head) {
		chain_next(c);
		return;
	}
	void (*done)(void *ctx, enum store_rc rc) = c->done;
	ctx = c->ctx;
	chain_free(&c);
	done(ctx, rc);
}

static void chain_next(struct chain *c)
{
	struct link *l = c->head;
	struct slice data = { l->data, l->n };
	if (l->create) store_create(c->store, l->path, data, l->flags, chain_on_done, c);
	else store_put(c->store, l->path, data, l->version, chain_on_done, c);
}

void chain_run(struct chain *c)
{
	chain_next(c);
}

void pool_path(char path[STORE_PATH_MAX], const char *pool, const char *format, ...)
{
	int n = snprintf(path, STORE_PATH_MAX, "pools/%.255s/", pool);
	va_list args;
	va_start(args, format);
	vsnprintf(path + n, (size_t)(STORE_PATH_MAX - n), format, args);
	va_end(args);
}

/* ZooKeeper refuses U+0080 to U+009F, U+E000 to U+F8FF, and all from U+FFF0. Returns the bytes of
 * such a character at `p`, else 0. */
static size_t refused_character(const unsigned char *p)
{
	if (p[0] == 0xc2) return p[1] < 0xa0 ? 2 : 0;
	if (p[0] == 0xef) return p[1] < 0xa4 || (p[1] == 0xbf && p[2] >= 0xb0) ? 3 : 0;
	return p[0] == 0xee ? 3 : p[0] >= 0xf0 ? 4 : 0;
}

/* A tree of files takes these names for hidden files, backups, or its own. */
static bool makes_special_file(const char *name, const char *at)
{
	return (at == name && (*at == '.' || *at == '#')) || strcmp(at, "~") == 0 ||
	       strcmp(at, ".data") == 0;
}

void node_name(char out[NODE_NAME_MAX], const char *server)
{
	size_t n = 0, refused = 0;
	for (const unsigned char *p = (const unsigned char *)server; *p && n + 4 < NODE_NAME_MAX;
	     p++) {
		refused = refused > 1 ? refused - 1 : refused_character(p);
		if (*p == '/' || *p == '%' || *p < 0x20 || *p == 0x7f || refused > 0 ||
		    makes_special_file(server, (const char *)p))
			n += (size_t)snprintf(out + n, 4, "%%%02x", *p);
		else out[n++] = (char)*p;
	}
	out[n] = 0;
}
