/* reader.h - mcrouter's configuration, as our own.
 *
 * mcrouter takes a JSON file with pools and routes, and all else from its command line. Both
 * together become the document that our own form of configuration has (config.h): the same pools
 * with the same keys on the same servers, routes, and a listener for each address. Every node keeps
 * its place in mcrouter's file, for messages.
 *
 * Threads:   any; a call touches only its arguments.
 * Ownership: the caller frees the new document with node_free().
 * Errors:    what we do not have is an error where requests would go elsewhere without it, and else
 *            a warning.
 */
#ifndef TWINRING_COMMON_IMPORT_MCROUTER_READER_H
#define TWINRING_COMMON_IMPORT_MCROUTER_READER_H

#include "common/base/scratch.h"
#include "common/model/document/node.h"
#include "common/model/document/sources.h"

/* mcrouter's command line. Texts are borrowed; NULL or 0: not given. */
struct mcrouter_options {
	const char *region;	   /* --route-prefix: "/region/cluster/", or "region/cluster" */
	bool unknown_is_region;	   /* --send-invalid-route-to-default                         */
	bool errors_stay;	   /* --disable-miss-on-get-errors                            */
	bool allows_flush;	   /* --enable-flush-cmd                                      */
	bool loses_deletes;	   /* --asynclog-disable: none are kept for dead servers      */
	const char *spool;	   /* --async-dir, where they are kept                        */
	bool spools_as2;	   /* --use-asynclog-version2                                 */
	const char *delete_policy; /* --delete-policy: as in a SpoolRoute */

	bool only_gets;		     /* --allow-only-gets                              */
	bool logs_requests;	     /* --enable-logging-route                         */
	bool arithmetic_errors_stay; /* --disable-miss-on-arith-errors */
	bool groups_errors;	     /* --group-remote-errors */
	uint32_t piece_bytes;	     /* --big-value-split-threshold: of larger values  */
	uint32_t pieces_at_once;     /* --big-value-batch-size                         */

	/* For macros. */
	const char *params;    /* --config-params: "a:1,b:2"                     */
	json_t *by_name;       /* all options as texts, for %mcr_opts-NAME%      */
	uint32_t macro_budget; /* instead of MCROUTER_MACRO_BUDGET               */

	/* Where to listen; several with commas between them. */
	const char *ports, *tls_ports, *addresses, *socket;

	uint32_t timeout_ms;	  /* of servers; and of those ...    */
	uint32_t same_cluster_ms; /* ... of our region and cluster   */
	uint32_t same_region_ms;  /* ... of another cluster          */
	uint32_t other_region_ms; /* ... of another region           */

	uint32_t timeouts_until_down;
	uint32_t probe_initial_ms, probe_max_ms;
	bool marks_none_down; /* --disable-tko-tracking */

	uint32_t sent_max, unsent_max; /* --target-max-inflight-requests, -pending-requests */
	uint32_t idle_ms;	       /* --reset-inactive-connection-interval              */
	uint32_t keepalive_count;      /* 0: no keepalive                                   */
	uint32_t backlog;	       /* --tcp-listen-backlog                              */

	/* Files. Listeners use those of clients when they have none of their own. */
	const char *certificate, *key, *ca;
	const char *listener_certificate, *listener_key, *listener_ca;
	bool checks_servers; /* --ssl-verify-peers        */
	bool checks_clients; /* --ssl-require-peer-certs  */
};

/* For an initializer: what counts when the command line says nothing. */
#define MCROUTER_DEFAULTS                                                        \
	.timeout_ms = 1000, .timeouts_until_down = 3, .probe_initial_ms = 10000, \
	.probe_max_ms = 60000, .unsent_max = 100000, .keepalive_count = 3

/* Is the document mcrouter's? */
bool mcrouter_is(const struct node *doc);

/* Our own document. Without a command line, `o` is NULL and there are no listeners. Pools
 * that have a file of their own are taken from `sources`. */
struct node *mcrouter_convert(const struct node *doc, const struct mcrouter_options *o,
			      struct sources *sources, struct report *r);

/* "/region/cluster/" for a --route-prefix, which may be NULL. The caller frees it. */
char *mcrouter_region_text(const char *text);

/* The route that all listeners lead to. */
#define MCROUTER_ROUTE "mcrouter"

/* Can this host open IPv6 sockets? (listeners.c) */
bool mcrouter_host_has_ipv6(void);

/* Add `listeners` to the document (listeners.c). */
void mcrouter_put_listeners(struct node *out, const struct mcrouter_options *o,
			    const struct node *at);

/* --- macros and other files: macros.c --------------------------------------------- */

/* The bytes that the macros of one configuration may allocate or compare. That takes less than a
 * second, and is enough for 100,000 servers. */
enum { MCROUTER_MACRO_BUDGET = 128 << 20 };

/* A copy of the document with its macros expanded; NULL: an error is reported. r->label is the path
 * of the document. Imported files are taken from `sources`. `o` may be NULL. */
struct node *mcrouter_expand(const struct node *doc, const struct mcrouter_options *o,
			     struct sources *sources, struct report *r);

/* Another file as a tree, with its macros as they are. NULL: why_out->why has the reason. */
struct node *mcrouter_read(struct sources *sources, const char *path, struct err_at *why_out);

/* The number of this host: %hostid%. */
uint32_t mcrouter_host_id(void);

/* Replace comments by blanks, if the text is JSON: our reader knows only those
 * of YAML. */
void mcrouter_blank_comments(char *text, size_t n);

#endif
