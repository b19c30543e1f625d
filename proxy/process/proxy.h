/* proxy.h - the main thread: configuration, topology, snapshots, workers, signals.
 *
 * Everything here is off the path of a request.
 *
 * Threads:   main only. It posts to the workers' mailboxes, and they post to its own.
 * Ownership: struct proxy owns all that it points to, but `options`.
 * Errors:    enum err, with place and reason in *where_out. What was in force before stays in
 *            force.
 */
#ifndef TWINRING_PROXY_PROCESS_PROXY_H
#define TWINRING_PROXY_PROCESS_PROXY_H

#include "proxy/snapshot/labelled.h"
#include "proxy/process/listener.h"
#include "proxy/process/options.h"

struct control;
struct exporter;
struct takeover;
struct addresses;

/* --- auto_eject_hosts: servers that fail leave their ring for a while: control/methods.c ------ */

/* As in twemproxy, but for three faults: an idle connection that a server closes is no failure; a
 * server returns only after it has answered a probe, and not before server_retry_timeout; and the
 * ring is rebuilt on the main thread, not while a request waits. */

struct local_ejection {
	LIST_ENTRY(local_ejection) list;
	char *pool, *server;	     /* ring name */
	uint64_t since_us, until_us; /* monotonic; not back before until_us */
	uint8_t *failing;	     /* [worker]: still fails there */
};

struct ejections {
	LIST_HEAD(, local_ejection) list;
	uint32_t worker_count;
};

/* A worker found that the server fails, or that it is well again. true: an ejection began. */
bool ejections_report(struct ejections *e, const struct pool_spec *pool, const char *server,
		      uint32_t worker, bool failing, uint64_t now_us);
/* End those that may end. true: at least one did. */
bool ejections_expire(struct ejections *e, uint64_t now_us);
/* Mark the ejected servers in `t`. Where the nannies follow with an ejection of their own, which
 * gives a server's keys to others only when no proxy asks it any more, they stay where we have
 * moved them: no second outage. */
void ejections_mark(const struct ejections *e, struct topology *t);
void ejections_fini(struct ejections *e);

/* --- the files of mcrouter's configuration: config_watch.c ---------------------------------- */

struct proxy;
struct config_files;

/* Watch the files of p->config, reload when they change, and keep a copy for the next start. NULL:
 * the program is not called mcrouter. */
struct config_files *config_files_new(struct proxy *p);
/* A reload has read these files, whether it took them or not. `f` may be NULL. */
void config_files_tried(struct config_files *f, const struct sources *sources);
/* Keep a copy of the files of the configuration that is in force. `f` may be NULL. */
void config_files_keep(struct config_files *f);
void config_files_free(struct config_files **f);
/* For a start whose files are broken: the last good configuration. NULL: there is none that may be
 * used. Says on stderr what it does. */
struct config *config_files_last_good(const struct options *o);

/* --- the proxy ----------------------------------------------------------------------------- */

struct proxy {
	const struct options *options;
	struct config *config;	    /* in force; replaced as a whole */
	struct config_files *files; /* of that configuration; or NULL */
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
	struct ejections ejections;
	struct told_labels labels;
	struct labelled labelled;
	struct addresses *addresses;
	struct exporter *exporter;
	struct control *control;
	struct takeover *takeover; /* NULL: none is under way                                     */
	bool succeeds;		   /* it takes the place of a process that serves until we do    */
	bool left; /* control socket, lock and saved topology are another process's */

	struct topology *topology; /* wanted; the snapshot's is a copy with local ejections       */
	bool pushed;		   /* it came through the control socket, not from the file       */
	bool confirmed;		   /* by the control socket, in this process's life               */
	bool stale;		   /* too old to serve by, but where servers' labels confirm it   */
	char unsaved[240];	   /* why it is not kept for the next start; "": it is            */
	uint64_t save_again_us;	   /* monotonic                                                   */
	char no_pool[240];	   /* listeners whose pools do not exist; "": all do              */
	struct snapshot *snapshot; /* newest; one reference                                       */
	uint32_t snapshots_alive;
	bool undrained;		 /* older snapshots are still in use                            */
	uint64_t health_told_us; /* monotonic: when subscribers last heard of it                */
	uint32_t lease_late_ms;	 /* a lease that begins once all is drained; 0: none            */
	uint64_t lease_late_us;	 /* boot clock: when it was granted                             */

	int signal_fd;
	struct io_watch signals;
	struct io_timer second, deadline;
	uint32_t drained_workers;
	bool stopping, stopped;
};

/* Everything up to serving. Takes `config`, also on failure. */
enum err proxy_init(struct proxy *p, const struct options *o, struct config *config,
		    struct err_at *where_out);
/* Serve until told to stop; `ready` is called once every listener serves. */
void proxy_run(struct proxy *p, void (*ready)(struct proxy *p, void *ctx), void *ctx);
void proxy_fini(struct proxy *p);

/* Read the configuration file again; on error the old one stays in force. */
enum err proxy_reload(struct proxy *p, struct err_at *where_out);
/* Show statistics where the configuration says. */
enum err proxy_export(struct proxy *p, struct err_at *where_out);
/* Route by `t` from now on. Takes it, also on failure, when nothing changes. */
enum err proxy_apply(struct proxy *p, struct topology *t, struct err_at *where_out);
/* Keep the topology for the next start; if that fails, it is tried again until it does not. */
void proxy_save(struct proxy *p);
/* What is saved is what serves: a new process may start with it as if it had just been confirmed.
 */
void proxy_touch_saved(const struct proxy *p);
/* Whoever may command us says that the topology in force is current, not stale. */
enum err proxy_confirm(struct proxy *p, struct err_at *where_out);
/* Is some pool or server not served, because the topology is out of date, or may be? */
bool proxy_is_fenced(const struct proxy *p);
/* `ctx`: the proxy. What stats say of the process. */
void proxy_status(void *ctx, struct stats_process *out);
/* `ctx`: the proxy. What the web page of a lone proxy shows: see exporter_describe_fn. */
json_t *proxy_describe(void *ctx, const json_t *traffic, const json_t *last);
/* Does every worker route by the newest snapshot? */
bool proxy_all_adopted(const struct proxy *p);
/* Build a snapshot of the wanted topology and hand it to all workers. */
enum err proxy_publish(struct proxy *p, struct err_at *where_out);
/* This proxy may act on transitions for so long. A lease that had run out begins anew only when no
 * request of an older snapshot is under way. */
void proxy_lease(struct proxy *p, uint32_t ms);
bool proxy_lease_has_lapsed(const struct proxy *p);
uint64_t proxy_lease_left_ms(const struct proxy *p);
/* Stop accepting, let clients finish, then end. The second call ends at once. */
void proxy_drain(struct proxy *p);

/* Lay the command line over what the file says. false: *where_out says why. */
bool proxy_override(const struct options *o, struct config *c, struct err_at *where_out);

/* --- a new process takes our place: takeover.c ---------------------------------------------
 */

/* Start the new process. ERR_INVALID: not now. */
enum err takeover_begin(struct proxy *p, struct err_at *where_out);
/* We are told to stop: so is the new process, if there is one. */
void takeover_stop_both(struct proxy *p);
/* MAIN_MOVED: send a client over. Takes it. */
void takeover_client(struct proxy *p, struct moved_client *m);

/* In the new process, before proxy_init(): was it started for this? *channel_out -1: no. Then it
 * gets the old one's sockets. false: *where_out says why not. */
bool takeover_join(int *channel_out, struct err_at *where_out);
/* The old process still serves: wait for the agent to confirm what is in force, and for how long we
 * may act on a transition. */
void takeover_await_agent(struct proxy *p);
/* We serve: the old process may send its clients. `alone` is called when it has ended. */
void takeover_ready(struct proxy *p, int channel, void (*alone)(void *ctx), void *ctx);
void takeover_end(struct proxy *p);

/* --- what the control socket's methods do to a proxy --------------------------------------- */

/* Main only. */

enum err proxy_control_start(struct proxy *p, const char *path, struct err_at *where_out);
/* The control socket, its lock and the saved topology lie in a directory that others may empty:
 * make again what is missing. */
void proxy_control_restore_files(struct proxy *p);
/* Nothing routed by an older topology is in flight any more: tell who asked. */
void proxy_control_drained(struct proxy *p);
/* Tell subscribers how the servers are: once a second, and at once when one goes down or comes
 * back. */
void proxy_control_health(struct proxy *p);
/* The socket and its lock are another process's from now on; who is connected stays so. */
void proxy_control_leave(struct proxy *p);
/* That process has not come to serve. */
void proxy_control_stay(struct proxy *p);
void proxy_control_stop(struct proxy *p);

#endif
