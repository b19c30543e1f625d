/* describe.h - the nodes of a dyn_o_mite.yml as JSON, for clients that choose a node by its token
 * (its position on the ring).
 *
 * Threads:   any; a call touches only its arguments.
 * Ownership: the caller owns each result.
 * Errors:    none; the file must have been read without errors.
 */
#ifndef TWINRING_COMMON_IMPORT_DYNOMITE_DESCRIBE_H
#define TWINRING_COMMON_IMPORT_DYNOMITE_DESCRIBE_H

#include "common/import/dynomite/file.h"

/* The reply to Dynomite's /cluster_describe: {"dcs": [{"name", "racks": [{"name", "servers":
 * [{"name", "host", "port", "token"}]}]}]}. Ports are those of `dyn_listen`. The local node is the
 * node that the file configures. Its host appears as written in the file, even if that is
 * "0.0.0.0". Clients replace "0.0.0.0" with the address to which they sent the request. */
json_t *dynomite_cluster_json(const struct dynomite_file *f);

/* The token map in dynomite-manager's format, which the Dyno client reads with its
 * HttpEndpointBasedTokenMapSupplier: [{"token", "hostname", "ip", "zone", "dc", "port",
 * "hashtag"}], all values strings. Ports are those of `listen`. If the local node listens on all
 * addresses, the map gives `asked_host` as its host. That is the host to which the client sent its
 * request. `asked_host` may be NULL. */
json_t *dynomite_token_map_json(const struct dynomite_file *f, const char *asked_host);

#endif
