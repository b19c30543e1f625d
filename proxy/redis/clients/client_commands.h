/* client_commands.h - commands about other clients of the pool: CLIENT LIST, KILL, UNBLOCK and
 * PAUSE.
 *
 * The clients are spread over the workers, and only a client's own worker may read that client's
 * state. So the command is passed from worker to worker, and finally returns to the first one. This
 * round trip is called a tour.
 *
 * Threads:   the worker's own.
 */
#ifndef TWINRING_PROXY_REDIS_CLIENTS_CLIENT_COMMANDS_H
#define TWINRING_PROXY_REDIS_CLIENTS_CLIENT_COMMANDS_H

#include "proxy/session/client_state.h"

struct tour; /* a command about the clients of all workers */

/* Starts the tour for CLIENT LIST, KILL, UNBLOCK, PAUSE or UNPAUSE. */
void client_begin_tour(struct client_conn *c, const struct route *entry, const struct command *cmd);
/* Handles the message WORKER_TOUR: does this worker's part of the command. Takes ownership of
 * `r`. */
void worker_on_tour(struct worker *w, struct tour *r);
void tour_free(struct tour **r);

#endif
