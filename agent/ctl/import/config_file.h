/* config_file.h - reads a file that the operator names: a spec, or the configuration of a proxy.
 *
 * Threads:   one.
 * Ownership: the caller frees the configuration and the routes.
 * Errors:    printed on stderr; the exit status is returned.
 */
#ifndef TWINRING_AGENT_CTL_IMPORT_CONFIG_FILE_H
#define TWINRING_AGENT_CTL_IMPORT_CONFIG_FILE_H

#include "agent/ctl/ctl.h"
#include "common/import/mcrouter/reader.h"
#include "common/model/config.h"

/* Those options of mcrouter's command line that shape pools and routes. */
/* clang-format off */
#define MCROUTER_OPTIONS(X) \
	X("route-prefix", 'R', "R/C", text, region, \
	  "mcrouter: region and cluster of keys without a prefix") \
	X("send-invalid-route-to-default", 0, NULL, flag, unknown_is_region, \
	  "mcrouter: send keys with an unknown prefix to the default route") \
	X("config-params", 0, "TEXT", text, params, "mcrouter: values for macros, NAME:VALUE,...") \
	X("server-timeout", 0, "MS", number, timeout_ms, \
	  "mcrouter: request timeout; default 1000") \
	X("within-cluster-timeout-ms", 0, "MS", number, same_cluster_ms, \
	  "mcrouter: timeout for pools in this cluster") \
	X("cross-cluster-timeout-ms", 0, "MS", number, same_region_ms, \
	  "mcrouter: timeout for pools in another cluster") \
	X("cross-region-timeout-ms", 0, "MS", number, other_region_ms, \
	  "mcrouter: timeout for pools in another region") \
	X("timeouts-until-tko", 0, "N", number, timeouts_until_down, \
	  "mcrouter: timeouts before a server is marked down; default 3") \
	X("probe-timeout-initial", 0, "MS", number, probe_initial_ms, \
	  "mcrouter: delay before the first probe; default 10000") \
	X("probe-timeout-max", 0, "MS", number, probe_max_ms, \
	  "mcrouter: longest delay between probes; default 60000") \
	X("disable-tko-tracking", 0, NULL, flag, marks_none_down, \
	  "mcrouter: never mark a server down") \
	X("disable-miss-on-get-errors", 0, NULL, flag, errors_stay, \
	  "mcrouter: a failed read is an error") \
	X("enable-flush-cmd", 0, NULL, flag, allows_flush, "mcrouter: allow flush_all") \
	X("asynclog-disable", 0, NULL, flag, loses_deletes, \
	  "mcrouter: do not keep failed deletes") \
	X("delete-policy", 0, "WORD", text, delete_policy, \
	  "how to handle failed deletes: spool, failover or both") \
	X("allow-only-gets", 0, NULL, flag, only_gets, "mcrouter: allow only reads") \
	X("big-value-split-threshold", 0, "N", number, piece_bytes, \
	  "mcrouter: store larger values in pieces") \
	X("big-value-batch-size", 0, "N", number, pieces_at_once, \
	  "mcrouter: pieces in flight at a time") \
	X("ssl-verify-peers", 0, NULL, flag, checks_servers, \
	  "mcrouter: check the servers' certificates") \
	X("pem-cert-path", 0, "FILE", text, certificate, "mcrouter: the proxies' certificate") \
	X("pem-key-path", 0, "FILE", text, key, "mcrouter: that certificate's key") \
	X("pem-ca-path", 0, "FILE", text, ca, "mcrouter: the CA certificates for the servers")
/* clang-format on */
#define AS_OPTION(name, letter, arg, kind, field, help) { name, letter, arg, help },

/* clang-format off */
#define FILE_OPTIONS \
	{ "prefix", 'p', "P", "prefix for the names of the file's pools and routes" }, \
	{ "name", 0, "NAME", "name of the mcrouter route (default " MCROUTER_ROUTE "), " \
	  "or of the Dynomite or libketama pool" }, \
	MCROUTER_OPTIONS(AS_OPTION) \
	{ NULL, 0, NULL, NULL }
/* clang-format on */

enum file_form { FORM_SPEC, FORM_CONFIG, FORM_MCROUTER, FORM_KETAMA };

/* A proxy's configuration has pools in it, a spec is one. */
enum file_form form_of(struct slice text);
/* "dir/alpha.yml" is likely the file of the pool alpha. The caller frees the name. */
char *name_of_file(const char *path);
/* Prints every problem. */
enum ctl_exit config_take(const struct args *a, const char *path, struct slice text,
			  struct config **config_out);
/* Prints only wrong options, and also accepts a file that config_check_servable() refuses. The
 * caller frees the file's problems in *issues_out. */
enum ctl_exit config_take_quietly(const struct args *a, const char *path, struct slice text,
				  struct config **config_out, struct config_issues *issues_out);
const char *prefix_of(const struct args *a);
/* The file's routes, by the names that they have in the tree. NULL: --name is wrong. */
json_t *config_routes(const struct args *a, const struct config *config);

#endif
