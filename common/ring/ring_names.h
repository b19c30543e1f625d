/* ring_names.h - how each kind of ring names and orders its servers.
 *
 * Threads:   any; the functions are pure.
 * Ownership: arguments are borrowed.
 * Errors:    none.
 */
#ifndef TWINRING_COMMON_RING_RING_NAMES_H
#define TWINRING_COMMON_RING_RING_NAMES_H

#include "common/ring/ring_variant.h"

/* twemproxy's name of a server: its explicit name; `host` on port 11211; else `host:port`. An
 * unnamed unix socket is `path:`. Returns the full length; what fits in `cap` is written and ends
 * in NUL, as snprintf does. */
size_t ring_server_name(const struct ring_server *server, char *buf, size_t cap);

ring_name_fn ring_name_libmemcached, ring_name_libketama;
ring_order_fn ring_order_twemproxy, ring_order_strcmp;

#endif
