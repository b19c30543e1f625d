/* networks.h - lists of IP networks, such as the clients that a listener allows.
 *
 * Threads:   any; the functions are pure.
 * Ownership: networks_ops allocates and frees the list.
 * Errors:    networks_ops reports a value that is no network.
 */
#ifndef TWINRING_COMMON_MODEL_ADDRESS_NETWORKS_H
#define TWINRING_COMMON_MODEL_ADDRESS_NETWORKS_H

#include <sys/socket.h>

#include "common/model/document/settings.h"

/* IP networks. */
struct networks {
	struct network *items;
	uint32_t count;
};

extern const struct setting_ops networks_ops; /* struct networks: 10.0.0.0/8, "::1"   */

/* Is the address in one of the networks? The address of a Unix socket never is. */
bool networks_have(const struct networks *n, const struct sockaddr_storage *address);

#endif
