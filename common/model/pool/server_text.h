/* server_text.h - read a server as people write it: "host:port:weight name", or a mapping.
 *
 * Threads:   any; a call touches only its arguments.
 * Ownership: the caller frees the server with server_fini().
 * Errors:    reported at the server's place in the file.
 */
#ifndef TWINRING_COMMON_MODEL_POOL_SERVER_TEXT_H
#define TWINRING_COMMON_MODEL_POOL_SERVER_TEXT_H

#include "common/model/pool/topology.h"

/* Read one entry of a `servers` list into the zeroed *out. After an error, which is reported,
 * out->ring_name is NULL. The caller always calls server_fini(). */
typedef void server_read_fn(const struct node *n, struct server_spec *out, struct report *r);

/* Our own syntax: a text or a mapping. The weight defaults to 1. Brackets around an IPv6 address
 * are optional. */
server_read_fn server_read_native;
/* Accepts exactly what twemproxy (nutcracker) accepts, and gives the server the same name on the
 * ring as twemproxy does. */
server_read_fn server_read_nutcracker;
/* As server_read_nutcracker, but the weight may be 0, because Dynomite ignores it. */
server_read_fn server_read_dynomite;

/* True if `text` is only an address: "host:port", "[v6]:port" or "/path", perhaps with a weight. In
 * that case the address is stored in *endpoint_out, and the caller frees it. `endpoint_out` may be
 * NULL. */
bool server_text_is_address(const char *text, struct endpoint *endpoint_out);

/* Read a number as nutcracker does: decimal digits are parsed into 32 bits, and a number that is
 * too large silently wraps around. *wrapped_out says whether it wrapped. False: the text is not a
 * number, or it wraps to a negative one. */
bool nutcracker_number(const char *text, size_t n, uint32_t *number_out, bool *wrapped_out);

#endif
