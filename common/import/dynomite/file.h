/* file.h - parse and validate Dynomite's dyn_o_mite.yml into a plain struct.
 *
 * A node is one Dynomite process, and its data store is the Redis or memcached behind it. The file
 * configures one node, called "this node". It lists each other node in `dyn_seeds`, as a "seed".
 * dynomite_file_load() in common/import/load.h reads the file from disk.
 *
 * Threads:   any; calls share no data. dynomite_file_read() reads the pem_key_file from disk.
 * Ownership: the caller frees the struct with dynomite_file_fini(), also after errors.
 * Errors:    every problem is reported at its place in the file. After an error the struct is not
 *            complete.
 */
#ifndef TWINRING_COMMON_IMPORT_DYNOMITE_FILE_H
#define TWINRING_COMMON_IMPORT_DYNOMITE_FILE_H

#include "common/import/dynomite/node.h"
#include "common/model/address/listen_spec.h"
#include "common/model/pool/topology.h"
#include "common/model/routes/rack_route.h"

struct dynomite_file {
	char *name; /* the key at the top; nearly always "dyn_o_mite" */
	struct listen_spec listen, dyn_listen, stats_listen;
	struct endpoint store; /* this node's Redis or memcached */
	char *store_name;      /* the store's name in `servers`, or else "host:port" */
	char *password;	       /* of all data stores and nodes; NULL: none */
	enum protocol protocol;
	enum hash_kind hash;
	char hash_tag[3]; /* "": none */
	enum consistency read, write;
	struct tls_spec tls; /* TLS between nodes, as client and as server; all zero: no TLS */

	struct dynomite_node *nodes; /* nodes[0] is this node */
	uint32_t node_count;

	uint32_t timeout_ms;
	uint32_t retry_ms, failure_limit; /* 0: not given */
	uint32_t backlog;
	uint32_t store_connections, local_connections, remote_connections;
	bool preconnect;
};

/* True if the document is a dyn_o_mite.yml, perhaps with mistakes. */
bool dynomite_file_is(const struct node *doc);

/* An unusable pem_key_file goes into `unservable`, because only a proxy needs that key. */
void dynomite_file_read(const struct node *doc, struct dynomite_file *out, struct report *r,
			struct report *unservable);
void dynomite_file_fini(struct dynomite_file *f);

/* Read a level such as "dc_quorum", in any case. */
bool dynomite_level_parse(const char *text, enum consistency *level_out);

#endif
