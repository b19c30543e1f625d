/* proxy.h - the life of the main thread: start, the workers' mail, signals, stop.
 *
 * Everything here is off the path of a request.
 *
 * Threads:   main only.
 * Ownership: the caller owns the memory of struct proxy.
 * Errors:    enum err, with place and reason in *where_out.
 */
#ifndef TWINRING_PROXY_PROCESS_PROXY_H
#define TWINRING_PROXY_PROCESS_PROXY_H

#include "proxy/process/state.h"

/* Everything up to serving. Takes `config`, also on failure. `primaries`: from
 * takeover_join(), or NULL. */
enum err proxy_init(struct proxy *p, const struct options *o, struct config *config,
		    const struct control_hooks *hooks, const json_t *primaries,
		    struct err_at *where_out);
/* Serve until told to stop; `ready` is called once every listener serves. */
void proxy_run(struct proxy *p, void (*ready)(struct proxy *p, void *ctx), void *ctx);
void proxy_fini(struct proxy *p);

/* `ctx`: the proxy. What stats say of the process. */
void proxy_status(void *ctx, struct stats_process *out);
/* Stop accepting, let clients finish, then end. The second call ends at once. */
void proxy_drain(struct proxy *p);
/* SIGTERM: drain, and free at once all that a new process needs: every port, the control socket
 * and the pid file. */
void proxy_terminate(struct proxy *p);

#endif
