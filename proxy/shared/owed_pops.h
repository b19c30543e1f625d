/* owed_pops.h - the keys of pops that have timed out, and that their server may still run.
 *
 * Each further pop that a stalled server gets can remove one more element that no client receives.
 * So blocking commands, in all workers, send no pop for such a key: redis/blocking/blocking.c.
 *
 * Threads:   any, by a lock. owed_pops_exist() takes no lock.
 * Ownership: the caller of owed_pop_new() frees the entry. Keys are copied.
 * Errors:    none.
 */
#ifndef TWINRING_PROXY_SHARED_OWED_POPS_H
#define TWINRING_PROXY_SHARED_OWED_POPS_H

#include <stdbool.h>
#include <stdint.h>

#include "common/base/slice.h"

struct owed_pop;

/* The server `server_id` (pool_server.id) owes the answer to a pop of these keys. */
struct owed_pop *owed_pop_new(uint64_t server_id, const struct slice *keys, uint32_t key_count);
/* The answer has come, or the connection is closed. Accepts NULL. */
void owed_pop_free(struct owed_pop *pop);

/* Does any server owe the answer to a pop? */
bool owed_pops_exist(void);
/* Does this server owe the answer to a pop of one of these keys? */
bool owed_pops_include(uint64_t server_id, const struct slice *keys, uint32_t key_count);

#endif
