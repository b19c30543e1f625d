/* nanny_duty.h - tells an agent with `nanny: auto` whether the coordinator has chosen it as a
 * nanny. A nanny is an agent that health-checks the servers.
 *
 * Threads:   the event loop's thread.
 * Ownership: borrows the store and `id`.
 * Errors:    while the node NANNIES_PATH cannot be read, the last result stays valid.
 */
#ifndef TWINRING_AGENT_HEALTH_NANNY_DUTY_H
#define TWINRING_AGENT_HEALTH_NANNY_DUTY_H

#include <jansson.h>

#include "agent/store/mirror.h"

#define NANNIES_PATH "lock/nannies"

/* Returns a new list with the agent ids in the node NANNIES_PATH. The list is empty if the node is
 * missing or invalid. */
json_t *nannies_parse(const struct mirror_node *node);
bool nannies_have(const json_t *ids, const char *id);

struct nanny_duty;

struct nanny_duty *nanny_duty_new(struct io_loop *l, struct store *s, const char *id,
				  void (*on_change)(void *ctx, bool is_chosen), void *ctx);
/* Call it when the tree reports a change of `path`. If `path` is NULL, any node may have
 * changed. */
void nanny_duty_changed(struct nanny_duty *d, const char *path);
/* Call it after store_free(). Sets *d to NULL; does nothing for NULL. */
void nanny_duty_free(struct nanny_duty **d);

#endif
