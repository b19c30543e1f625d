#include "agent/coordinate/ping.h"

#include <string.h>

#include "agent/view/coordinator_ping.h"

static void on_written(void *ctx, enum store_rc rc, const struct store_stat *stat, const char *path)
{
	(void)ctx, (void)rc, (void)stat, (void)path; /* the watch on the node shows the result */
}

/* The coordinator creates the node, and empties it after each ping. An agent deletes the node when
 * it stops being the coordinator. So the node exists only while an agent answers pings. */
static void on_read(void *ctx, enum store_rc rc, struct slice data, const struct store_stat *stat)
{
	const struct ping *p = ctx;
	if (!p->is_elected && rc == STORE_OK && stat->mine)
		store_delete(p->store, PING_PATH, STORE_ANY_VERSION, on_written, NULL);
	else if (p->is_elected && rc == STORE_NO_NODE)
		store_create(p->store, PING_PATH, SLICE(""), STORE_EPHEMERAL, on_written, NULL);
	else if (p->is_elected && rc == STORE_OK && data.n > 0)
		store_put(p->store, PING_PATH, SLICE(""), stat->version, on_written, NULL);
}

void ping_elect(struct ping *p, bool is_elected)
{
	p->is_elected = is_elected;
	ping_changed(p, PING_PATH);
}

void ping_changed(struct ping *p, const char *path)
{
	if (p->store != NULL && strcmp(path, PING_PATH) == 0)
		store_get(p->store, PING_PATH, p->is_elected, on_read, p);
}
