/* config.h - the proxy's configuration, and the reader of our own form of it.
 *
 * common/import/load.h loads a file of any form.
 *
 * Threads:   a loaded configuration never changes; any thread may read it.
 * Ownership: the caller frees it with config_free().
 * Errors:    every problem of the file is reported, with its line and column.
 */
#ifndef TWINRING_COMMON_MODEL_CONFIG_H
#define TWINRING_COMMON_MODEL_CONFIG_H

#include "common/model/address/listen_spec.h"
#include "common/model/address/networks.h"
#include "common/model/dialect.h"
#include "common/model/dns_pools.h"
#include "common/model/document/issues.h"
#include "common/model/document/log_level.h"
#include "common/model/pool/topology.h"
#include "common/model/sentinel_spec.h"

enum config_syntax { CONFIG_NATIVE, CONFIG_NUTCRACKER, CONFIG_MCROUTER, CONFIG_DYNOMITE };

struct dynomite_file;

/* Addresses of all listeners together. Each worker has arrays of this length. */
enum { LISTENERS_MAX = 1024 };

struct listener_spec {
	struct listen_list listen;
	char *pool;		     /* pool that serves it, or NULL when `route` is set */
	char *route;		     /* name in topology.routes, or NULL                 */
	enum protocol protocol;	     /* the pool's, or as configured with `route`        */
	bool names_protocol;	     /* the file has `protocol`                          */
	uint32_t backlog;	     /* default 512                                      */
	uint32_t client_connections; /* 0: no limit but descriptors                      */
	struct tls_spec tls;
	struct networks allow; /* of clients; empty: all */
	uint32_t break_ms;     /* its clients are nodes whose writes wait so long; else 0 */
	struct sentinel_spec *sentinel; /* or NULL; with it, `pool` and `route` are NULL */
	bool is_read_only;
	bool tcpkeepalive;
	bool reuseport;
};

enum spool_format { SPOOL_AS1, SPOOL_AS2 };

struct proxy_spec {
#define SETTING(type, name, ...) type name;
#include "common/model/proxy_settings.def"
#undef SETTING
};

struct config {
	enum config_syntax syntax;
	char digest[33];	/* MD5 of the text, as md5sum(1) prints it */
	uint64_t loaded_s;	/* wall clock */
	struct sources sources; /* the files that it is made of */
	struct proxy_spec proxy;
	bool has_memory_max; /* the file sets it; else it is the default */
	/* Errors that do not hinder reading the file, but forbid serving or importing it. */
	struct config_issues unservable;
	struct dialect dialect;
	struct listener_spec *listeners;
	uint32_t listener_count;
	struct topology *topology;
	struct dns_pools dns_pools; /* pools of `topology` whose servers come from DNS */
	/* What a dyn_o_mite.yml says, for the main thread; else NULL. Its importer frees it. */
	struct dynomite_file *dynomite;
	void (*free_dynomite)(struct dynomite_file *f);
};

/* A configuration with the defaults, and without listeners or pools. */
struct config *config_new_empty(void);
/* Fill the new configuration `c` from a document in our own form. */
void config_read_native(struct config *c, const struct node *doc, struct report *r);
/* Report addresses that two listeners have. `listeners` has one child for each listener, whose key
 * `listen` is the place of such an error. */
void config_check_addresses(const struct config *c, const struct node *doc,
			    const struct node *listeners, struct report *r);

/* The effective configuration as JSON, defaults included: a new reference. */
json_t *config_to_json(const struct config *c);

/* "listener :22121, /run/cache.sock leads to pool 'cache'", for people. The caller frees it. */
char *listener_spec_text(const struct listener_spec *l);

void config_free(struct config **c);

/* --- the options of a configuration file outside its pools --------------------------------- */

extern const struct settings config_settings;	/* the file as a whole  */
extern const struct settings proxy_settings;	/* struct proxy_spec    */
extern const struct settings listener_settings; /* struct listener_spec */
extern const struct settings listener_tls_settings;

#endif
