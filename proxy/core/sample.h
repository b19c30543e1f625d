/* sample.h - notes slow requests, and samples keys to find the hot ones.
 *
 * Threads:   a worker's own. The results go to stats/notable.h, under its lock.
 */
#ifndef TWINRING_PROXY_CORE_SAMPLE_H
#define TWINRING_PROXY_CORE_SAMPLE_H

#include "proxy/core/request.h"

/* The request was slow, and this is its answer. `name`: as the client calls itself; or NULL. */
void request_note_slow(struct core *core, const struct request *req, const struct answer *a,
		       const struct net_addr *client, const char *name);

/* While core.inspection.is_due: take the keys of this request as a sample, if one is due. */
void request_sample(struct core *core, const struct request *req);
/* Count the keys of all samples. Once a second, and before their pools may go. */
void samples_hand_over(struct core *core);

#endif
