/* common_values.h - sends a memcached read of several keys to all children of a route, and answers
 * with the values of the keys that every child has.
 *
 * Each key gets the answer that AllSyncRoute gives to a read of that key alone: an error is worse
 * than a miss, and a miss is worse than a hit. But each server gets one request for all its keys.
 *
 * Threads:   the worker's own.
 * Ownership: the fan (../fan.h) frees itself after its last answer.
 * Errors:    become the reply to the request.
 */
#ifndef TWINRING_PROXY_ROUTES_TYPES_COMMON_VALUES_H
#define TWINRING_PROXY_ROUTES_TYPES_COMMON_VALUES_H

#include "proxy/routes/fan.h"

void common_values_send(const struct tree_route *t, struct request *req);

#endif
