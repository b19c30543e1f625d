/* reach_round.h - finds out which servers this host can reach.
 *
 * A "round" sends one probe to every instance (primary or replica) of some servers, on new
 * connections. A server is reached if any of its instances answers, even with an error. The scope
 * says which servers are probed:
 * - REACH_NAMED: only the servers in the argument `named`.
 * - REACH_ALL: all servers whose replicas the coordinator manages. If `named` has a server of a
 *   cache pool, all servers of that pool are probed too.
 *
 * Threads:   the event loop's thread. `done` is never called from within reach_round_start().
 * Ownership: arguments are copied or shared. The owner frees the round, and may do so inside
 *            `done`.
 * Errors:    an instance that cannot be probed is not reached.
 */
#ifndef TWINRING_AGENT_SERVER_REACH_ROUND_H
#define TWINRING_AGENT_SERVER_REACH_ROUND_H

#include <jansson.h>

#include "common/model/pool/topology.h"
#include "common/net/io.h"

enum reach_scope { REACH_NAMED, REACH_ALL };

struct reach_result {
	enum reach_scope scope;
	uint32_t reached_count;	      /* how many servers were reached */
	uint32_t named_reached_count; /* how many of those are in `named` */
	json_t *missed; /* the named servers that were not reached, in the format of `named` */
};

struct reach_round;

/* Start a round. `named` is {POOL: {SERVER: true}}. The result that `done` gets is valid until the
 * round is freed. */
struct reach_round *reach_round_start(struct io_loop *loop, const struct topology *t,
				      const json_t *named, enum reach_scope scope,
				      void (*done)(void *ctx, const struct reach_result *r),
				      void *ctx);
/* Sets *round to NULL; does nothing for NULL. */
void reach_round_free(struct reach_round **round);

#endif
