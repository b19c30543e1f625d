/* other_zookeepers.h - looks for the tree at each ZooKeeper of a source.
 *
 * Debian starts a newly installed ZooKeeper standalone and empty. Until it joins its ensemble, a
 * client of the ensemble may reach it, and find no tree.
 *
 * Threads:   one; calls block.
 * Ownership: the caller closes the client.
 * Errors:    a ZooKeeper that does not answer in time counts as one without the tree.
 */
#ifndef TWINRING_AGENT_CTL_OTHER_ZOOKEEPERS_H
#define TWINRING_AGENT_CTL_OTHER_ZOOKEEPERS_H

#include "agent/store/store_client.h"

/* *client is connected to the ZooKeepers of `source`. If the server that it has reached does not
 * have the tree, but another server does, *client is replaced by a connection to that other server.
 * With `warns`, a warning is printed in that case. */
void other_zookeepers_find_tree(const char *source, const char *digest, uint32_t timeout_ms,
				bool warns, struct store_client **client);

#endif
