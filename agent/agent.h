/* agent.h - one agent: follows the tree, and gives its topology to the proxies of this host.
 *
 * It writes back what the proxies have applied. As a nanny it also probes servers, and it
 * may be elected coordinator.
 *
 * Threads:   the loop's.
 * Ownership: borrows loop and configuration until agent_free().
 * Errors:    agent_new() returns them, with a reason in *where_out; later ones are logged.
 */
#ifndef TWINRING_AGENT_AGENT_H
#define TWINRING_AGENT_AGENT_H

#include "agent/config/agent_config.h"
#include "agent/follow/goodbye.h"
#include "common/net/io.h"
#include "common/net/net.h"

struct agent;

enum err agent_new(struct io_loop *l, const struct agent_config *config, struct agent **agent_out,
		   struct err_at *where_out);
/* The address of /metrics; false: it is off. */
bool agent_metrics_name(const struct agent *a, char name[NET_NAME_MAX]);
/* This host is retired: end its proxies, then deregister it, so that no change waits for it. True:
 * done, free the agent. False: call it again soon. */
bool agent_leave(struct agent *a);
/* Deregister this host once its proxies have ended by themselves: see goodbye_say(). */
enum goodbye_state agent_say_goodbye(struct agent *a);
/* Ahead of agent_free(): see host_stop_announce(). */
bool agent_announce_stop(struct agent *a);
/* Stop listening at the address of /metrics, ahead of agent_free(), which may wait for ZooKeeper.
 */
void agent_close_port(struct agent *a);
/* Stop and free the agent. Sets *a to NULL; does nothing for NULL. */
void agent_free(struct agent **a);

#endif
