/* service.h - serves the clients of one address of a listener with `sentinel`.
 *
 * Clients ask a Sentinel only when they connect to Redis, so the main thread can answer them.
 *
 * Threads:   main only.
 * Ownership: the service owns its clients' sockets. It copies what it needs of the listener's spec.
 * Errors:    a client that breaks the protocol, or that reads no events, is closed.
 */
#ifndef TWINRING_PROXY_SENTINEL_SERVICE_H
#define TWINRING_PROXY_SENTINEL_SERVICE_H

#include "common/model/config.h"
#include "common/net/io.h"

struct moved_client;
struct sentinel_service;

struct sentinel_env {
	struct io_loop *loop;
	struct topology *const *topology; /* where the proxy keeps its current pools */
	uint32_t *client_count; /* atomic; the caller adds clients, the service removes them */
	uint16_t port;
};

/* Check what the parser of `c` cannot: passwords, certificates, and conflicts with the pools of
 * `t`. With `t` NULL, pools are not checked. */
enum err sentinel_check_config(const struct config *c, const struct topology *t,
			       struct err_at *where_out);

/* `memory` is sentinel_service_memory() of the previous process, or NULL. */
struct sentinel_service *sentinel_service_new(const struct sentinel_env *env,
					      const struct sentinel_spec *spec,
					      const json_t *memory);
/* Close all clients. Sets *s to NULL; does nothing for NULL. */
void sentinel_service_free(struct sentinel_service **s);
/* Follow a reload. Clients stay, and so do the announced addresses that the new spec has. */
void sentinel_service_configure(struct sentinel_service *s, const struct sentinel_spec *spec);

/* Call it when the pools or the listener `l` have changed. While they conflict (conflict.h), the
 * service closes all clients. */
void sentinel_service_check_pools(struct sentinel_service *s, const struct listener_spec *l);
/* What that check has found wrong, for the operator; NULL: nothing. */
const char *sentinel_service_problem(const struct sentinel_service *s);

/* Takes the socket. */
void sentinel_service_accept(struct sentinel_service *s, int fd);

/* --- a takeover ---------------------------------------------------------------------------- */

/* A new object. */
json_t *sentinel_service_memory(const struct sentinel_service *s);
/* Remove a client that can go to the new process; the caller owns it. NULL: none is left. */
struct moved_client *sentinel_service_take_client(struct sentinel_service *s);
/* Serve a client of the old process. Takes `m`. */
void sentinel_service_adopt(struct sentinel_service *s, struct moved_client *m);

#endif
