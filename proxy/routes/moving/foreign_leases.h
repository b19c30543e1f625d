/* foreign_leases.h - keeps a proxy with an outdated ring from returning a lease as a value.
 *
 * While a memcached key moves, its new server has a *lease* on it: an empty item that `mg N` has
 * made. A proxy that knows of the move never shows it. A proxy that has lost touch with its fleet
 * reads with plain commands, to which the lease is an empty value. So that proxy asks the server
 * about each empty value, and returns only the real ones.
 *
 * Threads:   the worker's own.
 * Ownership: a check holds its request and a copy of the reply until the server has answered.
 * Errors:    if a check fails, so does its request.
 */
#ifndef TWINRING_PROXY_ROUTES_MOVING_FOREIGN_LEASES_H
#define TWINRING_PROXY_ROUTES_MOVING_FOREIGN_LEASES_H

#include "proxy/server/destination.h"

/* Answers `req`, now or after the check. `a` is the reply of `d`, and has an empty value. */
void foreign_leases_answer(struct dest *d, struct request *req, const struct answer *a);

#endif
