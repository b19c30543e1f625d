/* Takes the place of store_zk.c in a build with ZOOKEEPER=0. */
#include "agent/store/store_zk.h"

#include <stdio.h>

enum err store_zk_new(struct io_loop *l, const char *servers, const char *digest,
		      uint32_t session_ms, const struct store_events *events,
		      struct store **store_out, struct err_at *where_out)
{
	(void)l, (void)servers, (void)digest, (void)session_ms, (void)events;
	*store_out = NULL;
	if (where_out != NULL)
		*where_out = (struct err_at){
			"source",
			"this program was built without ZooKeeper's client (ZOOKEEPER=0), "
			"so it cannot use 'zk:'; use 'file:', or build it again"
		};
	return ERR_INVALID;
}

void store_zk_share_open_tree(struct store *s)
{
	(void)s;
}
