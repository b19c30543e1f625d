/* cache_server.h - a memcached that keeps its keys in the test's memory, behind simulated sockets.
 *
 * It knows what a proxy sends for get, set and delete, also while a ring changes, and what the
 * mover asks; anything else ends the test.
 */
#ifndef TWINRING_TESTS_SIM_CLUSTER_CACHE_SERVER_H
#define TWINRING_TESTS_SIM_CLUSTER_CACHE_SERVER_H

#include <stdbool.h>
#include <stdint.h>

struct cache_server;

struct cache_server *cache_server_new(uint16_t port);
/* Sets *s to NULL. */
void cache_server_free(struct cache_server **s);
enum cache_health {
	CACHE_WELL,
	CACHE_DEAD,   /* it loses its keys, and its port refuses */
	CACHE_SILENT, /* it keeps its keys, and answers later */
};
void cache_server_set_health(struct cache_server *s, enum cache_health health);
/* Answer all that has come. false: nothing has. */
bool cache_server_turn(struct cache_server *s);
/* NULL: it does not have the key. */
const char *cache_server_value(const struct cache_server *s, const char *key);
uint32_t cache_server_count(const struct cache_server *s);

#endif
