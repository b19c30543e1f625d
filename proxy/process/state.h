/* state.h - the state of the main thread, which all files of this folder share.
 *
 * Threads:   main only. It posts to the workers' mailboxes, and they post to its own.
 * Ownership: struct proxy owns all that it points to, but `options`, `hooks` and `pid_file`.
 * Errors:    none; this header has only types.
 */
#ifndef TWINRING_PROXY_PROCESS_STATE_H
#define TWINRING_PROXY_PROCESS_STATE_H

#include "common/base/saved_log.h"
#include "proxy/process/auto_eject.h"
#include "proxy/process/fault_watch.h"
#include "proxy/process/listener.h"
#include "proxy/process/node_state_names.h"
#include "proxy/process/option_values.h"
#include "proxy/snapshot/labelled.h"

struct control;
struct exporter;
struct takeover;
struct addresses;
struct clusters;
struct config_files;
struct dns_servers;
struct lock_file;
struct searches;
struct proxy;
struct stats_files;

/* What the process needs from control/, which is the layer above it. main() passes the table of
 * control/hooks.c to proxy_init(). */
struct control_hooks {
	/* Take the control socket, if the configuration has one. Its callers wait. */
	enum err (*start)(struct proxy *p, struct err_at *where_out);
	/* The first snapshot follows at once: answer them, and open the ports for statistics. */
	enum err (*serve)(struct proxy *p, struct err_at *where_out);
	/* Move the ports for statistics to where the configuration wants them now. */
	enum err (*open_ports)(struct proxy *p, struct err_at *where_out);
	/* The listening descriptor of `spec`, which is `stats` or `metrics` of p->config; or -1. */
	int (*port_fd)(const struct proxy *p, const struct listen_spec *spec);
	void (*close_ports)(struct proxy *p);
	/* True: the web page's document was freed, as nobody looks at it any more. */
	bool (*forget_page)(struct proxy *p);

	/* The others need p->control. */

	/* The control socket, its lock and the saved topology lie in a directory that others may
	 * empty: make again what is missing. */
	void (*restore_files)(struct proxy *p);
	/* Tell subscribers that no request of an older topology is in flight any more. */
	void (*drained)(struct proxy *p);
	/* Tell subscribers how the servers are: once a second, and at once when one goes down or
	 * comes back. */
	void (*health)(struct proxy *p);
	/* Is an agent connected? */
	bool (*has_agent)(const struct proxy *p);
	/* Give up the socket and its lock for another process. Connections stay open. */
	void (*leave)(struct proxy *p);
	/* Take both back, because that process has failed. */
	void (*stay)(struct proxy *p);
	void (*stop)(struct proxy *p);
};

struct proxy {
	const struct options *options;
	const struct control_hooks *hooks;
	struct config *config;		 /* in force; replaced as a whole */
	struct config_files *files;	 /* of that configuration; or NULL */
	struct stats_files *stats_files; /* or NULL */
	struct lock_file *pid_file;	 /* main()'s, set before proxy_run(); or NULL */
	struct io_loop loop;
	struct mailbox mail;
	struct stats *stats;
	struct stats_process process;
	char boot_id[64];     /* the kernel's name for this boot; "": unknown                 */
	char client_name[64]; /* of connections to servers: no other process ever has the same */
	struct worker_shared shared;
	struct worker **workers;
	uint32_t worker_count;
	struct listeners listeners;
	struct identities *identities;
	struct pending_deletes *notes;
	json_t
	    *predecessors; /* client names of the processes whose saved deletes it has; or NULL */
	bool shows_notes;  /* some gauge of missed_changes_to_stats() is not 0 */
	struct ejections ejections;
	struct fault_watch fault_watch;
	struct told_labels labels;
	uint64_t label_changes; /* how often `labels` has changed */
	struct labelled labelled;
	struct addresses *addresses;
	struct searches *searches;
	struct clusters *clusters;
	struct dns_servers *dns_servers; /* NULL: no pool takes its servers from DNS */
	json_t *origins; /* as the agent has sent them: origin.h; NULL: it has not */
	struct exporter *exporter;
	struct control *control;
	struct takeover *takeover; /* NULL: none is under way                                     */
	uint64_t trim_us;	   /* when to give free memory back to the system; 0: not due */
	bool is_handing_over;	   /* it is the old process of that takeover */
	bool is_reload_due;	   /* if that takeover fails */
	bool succeeds;		   /* it takes the place of a process that serves until we do    */
	bool left; /* control socket, lock and saved topology are another process's */

	struct topology *topology; /* wanted; the snapshot's is a copy with local ejections       */
	bool pushed;		   /* it came through the control socket, not from the file       */
	bool confirmed;		   /* by the control socket, in this process's life               */
	bool stale;		   /* too old to serve by, but where servers' labels confirm it   */
	char unsaved[240];	   /* why it is not kept for the next start; "": it is            */
	struct saved_log saved;	   /* the file that keeps it */
	uint64_t save_again_us;	   /* monotonic                                                   */
	char no_pool[240];	   /* listeners whose pools do not exist; "": all do              */
	struct snapshot *snapshot; /* newest; one reference                                       */
	uint32_t snapshots_alive;
	bool undrained;		 /* older snapshots are still in use                            */
	uint64_t health_told_us; /* monotonic: when subscribers last heard of it                */
	uint32_t lease_late_ms;	 /* a lease that begins once all is drained; 0: none            */
	uint64_t lease_late_us;	 /* boot clock: when it was granted                             */

	uint64_t caches_wait_until_us; /* monotonic: stop_mark.h; 0: they are served */

	uint64_t passwords_read_us;    /* monotonic: password_watch.h */
	char password_trouble[320];    /* the last that was logged; "": none */
	uint64_t certificates_seen_us; /* monotonic: the last tls_renew() */

	enum dynomite_state node_state; /* only with a dyn_o_mite.yml: node_state.h */

	int signal_fd;
	struct io_watch signals;
	struct io_timer second, deadline;
	struct io_timer delay; /* armed while the proxy serves on after TERM */
	uint32_t drained_workers;
	bool stopping, stopped;
};

/* NULL: an agent has sent the pools. */
static inline const struct config *proxy_pools_file(const struct proxy *p)
{
	return p->pushed ? NULL : p->config;
}

#endif
