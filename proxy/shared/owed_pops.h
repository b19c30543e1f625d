/* owed_pops.h - a table of the keys on which a pop, such as LPOP, has timed out. The server may
 * still run such a pop.
 *
 * The proxy implements a blocking command such as BLPOP by sending ordinary pops to the server
 * (redis/blocking/blocking.c). If the server stalls, these pops time out. When the server resumes,
 * it still runs them, and each one removes an element that no client is waiting for any more. This
 * table limits that loss: while a key is in the table, blocking commands send no further pops for
 * that key, in any worker.
 *
 * Threads:   any. A lock guards the table; owed_pops_exist() takes no lock.
 * Ownership: the caller of owed_pop_new() frees the entry. Keys are copied.
 * Errors:    none.
 */
#ifndef TWINRING_PROXY_SHARED_OWED_POPS_H
#define TWINRING_PROXY_SHARED_OWED_POPS_H

#include <stdbool.h>
#include <stdint.h>

#include "common/base/slice.h"

struct owed_pop;

/* Record that the server `server_id` (pool_server.id) has not answered a pop of these keys. */
struct owed_pop *owed_pop_new(uint64_t server_id, const struct slice *keys, uint32_t key_count);
/* Call it when the answer has come, or the connection is closed. Accepts NULL. */
void owed_pop_free(struct owed_pop *pop);

/* True if any server owes the answer to a pop. */
bool owed_pops_exist(void);
/* True if this server owes the answer to a pop of one of these keys. */
bool owed_pops_include(uint64_t server_id, const struct slice *keys, uint32_t key_count);

#endif
