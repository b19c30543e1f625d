/* config.h - the proxy's configuration, from our own YAML or JSON, from a nutcracker.yml, or from
 * mcrouter's JSON.
 *
 * Threads:   a loaded configuration never changes; any thread may read it.
 * Ownership: the caller frees it with config_free().
 * Errors:    every problem of the file is reported, with its line and column.
 */
#ifndef TWINRING_COMMON_MODEL_CONFIG_H
#define TWINRING_COMMON_MODEL_CONFIG_H

#include <sys/socket.h>

#include "common/base/scratch.h"
#include "common/model/document/node.h"
#include "common/model/document/settings.h"
#include "common/model/document/sources.h"
#include "common/model/pool/topology.h"

enum config_syntax { CONFIG_NATIVE, CONFIG_NUTCRACKER, CONFIG_MCROUTER };

/* An address to listen on, as typed and taken apart. */
struct listen_spec {
	char *text;    /* as typed: "host:port", "[v6]:port", "/path" or "/path mode" */
	char *host;    /* or the socket's path when port is 0; "" means every address */
	uint16_t port; /* 0: unix socket, unless port_any                              */
	bool port_any; /* "host:0": the kernel picks; for tests                        */
	uint32_t mode; /* of a unix socket's file; 0: leave to umask                   */
	uint32_t gid;  /* its group; 0: leave it                                       */
};

/* The addresses of one listener. */
struct listen_list {
	struct listen_spec *items;
	uint32_t count;
};

/* Addresses of all listeners together. Each worker has arrays of this length. */
enum { LISTENERS_MAX = 1024 };

/* IP networks. */
struct networks {
	struct network *items;
	uint32_t count;
};

struct listener_spec {
	struct listen_list listen;
	char *pool;		     /* pool that serves it, or NULL when `route` is set */
	char *route;		     /* name in topology.routes, or NULL                 */
	enum protocol protocol;	     /* the pool's, or as configured with `route`        */
	uint32_t backlog;	     /* default 512                                      */
	uint32_t client_connections; /* 0: no limit but descriptors                      */
	struct tls_spec tls;
	struct networks allow; /* of clients; empty: all */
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
	struct listener_spec *listeners;
	uint32_t listener_count;
	struct topology *topology;
};

/* One problem: with an error the file is refused, with a warning it is used. */
struct config_issue {
	bool warning;
	struct err_at at;
};

struct config_issues {
	struct config_issue *items; /* in file order */
	uint32_t count;
	uint32_t error_count;
	struct sources tried; /* the files of a configuration that is refused */
};

struct mcrouter_options;

/* Load and validate `path`. Every problem is reported in *issues_out, errors and warnings alike,
 * with file:line:column; *config_out is set only when none is an error. `o`: see
 * config_parse_mcrouter(). */
enum err config_load(const char *path, const struct mcrouter_options *o, struct config **config_out,
		     struct config_issues *issues_out);
/* The same from files that were read before. Takes what *sources has. */
enum err config_load_sources(struct sources *sources, const struct mcrouter_options *o,
			     struct config **config_out, struct config_issues *issues_out);
/* The same from memory; messages name `label` instead of a file. */
enum err config_parse(const char *text, size_t n, const char *label, struct config **config_out,
		      struct config_issues *issues_out);

/* The same for a file of mcrouter with mcrouter's command line `o` (mcrouter/reader.h), which says
 * where to listen. With NULL the text may have any of the forms; if it is mcrouter's, there are no
 * listeners.
 */
enum err config_parse_mcrouter(const char *text, size_t n, const char *label,
			       const struct mcrouter_options *o, struct config **config_out,
			       struct config_issues *issues_out);

/* The effective configuration as JSON, defaults included: a new reference. */
json_t *config_to_json(const struct config *c);

/* "listener :22121, /run/cache.sock leads to pool 'cache'", for people. The caller frees it. */
char *listener_spec_text(const struct listener_spec *l);

/* Parse "host:port", "[v6]:port", ":port" or "/path [mode]". false: *why_out says why (static). */
bool listen_spec_parse(const char *text, struct listen_spec *out, const char **why_out);
void listen_spec_fini(struct listen_spec *l);

void config_free(struct config **c);
void config_issues_fini(struct config_issues *issues);

struct report;
/* Make issues from a report, in file order. The caller still frees the report. */
void config_issues_take(struct config_issues *issues, struct report *r);

/* --- the options of a configuration file outside its pools --------------------------------- */

extern const struct settings config_settings;	/* the file as a whole  */
extern const struct settings proxy_settings;	/* struct proxy_spec    */
extern const struct settings listener_settings; /* struct listener_spec */
extern const struct settings listener_tls_settings;

/* --- values that several configuration files know ------------------------------------------ */

/* Addresses to listen on, and log levels. Pure. */

extern const struct setting_ops listen_ops;	     /* struct listen_spec                   */
extern const struct setting_ops optional_listen_ops; /* the same, or the word `off`          */
extern const struct setting_ops listen_list_ops;     /* struct listen_list                   */
extern const struct setting_ops networks_ops;	     /* struct networks: 10.0.0.0/8, "::1"   */
extern const struct setting_ops log_level_ops;	     /* uint32_t, 0..11 on nutcracker's scale */

#define LOG_LEVEL_UNIT "error, warn, notice, info, debug, or 0 to 11"

/* Append the whole file to *text_out. False: *issues_out says why it cannot be read. */
bool config_read_file(const char *path, struct scratch *text_out, struct config_issues *issues_out);

/* --- addresses to listen on ---------------------------------------------------------------- */

/* The text that listen_spec_parse() reads. The caller frees it. */
char *listen_spec_text(const struct listen_spec *l);
/* Only one socket can have both. By spelling of the host: "localhost" is not "127.0.0.1". */
int listen_spec_compare(const struct listen_spec *a, const struct listen_spec *b);

/* Takes what `address` owns. */
void listen_list_add(struct listen_list *l, struct listen_spec address);
/* Addresses as typed: "127.0.0.1:22121, /run/cache.sock 0660". The caller frees it. */
char *listen_list_text(const struct listen_list *l);

/* Is the address in one of them? That of a Unix socket never is. */
bool networks_have(const struct networks *n, const struct sockaddr_storage *address);

/* --- nutcracker.yml, as it is, into our model ---------------------------------------------- */

/* Every file that nutcracker 0.5.0 takes is taken and means the same. Refused nevertheless, because
 * it cannot work or hides a mistake: names with control characters or over 255 bytes, paths of unix
 * sockets that no socket can have, weights whose sum exceeds 32 bits, one address spelt in two ways
 * (port 022121: nutcracker -t takes it, and fails at start). What nutcracker does silently (numbers
 * that wrap around at 32 bits, a mode that is no number, an empty host) draws a warning.
 * Also taken, though nutcracker refuses it: flow style, "---", IPv6 in brackets, `reuseport`, our
 * other distributions, a single server that is no list. */

/* Is the document a nutcracker.yml, perhaps one with mistakes? */
bool config_is_nutcracker(const struct node *doc);

/* Fill c->listeners and the empty c->topology. */
void config_read_nutcracker(struct config *c, const struct node *doc, struct report *r);

#endif
