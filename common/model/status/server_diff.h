/* server_diff.h - how the servers of two rings differ.
 *
 * Threads:   any; the functions are pure.
 * Ownership: texts and arrays are in the arena.
 * Errors:    none.
 */
#ifndef TWINRING_COMMON_MODEL_STATUS_SERVER_DIFF_H
#define TWINRING_COMMON_MODEL_STATUS_SERVER_DIFF_H

#include "common/model/document/schema.h"
#include "common/model/pool/topology.h"

struct listed_server {
	const char *server, *address;
	int64_t weight;
	const char *replicas; /* "10.0.1.1:6379 a, 10.0.2.1:6379" */
};

struct listed_servers {
	struct listed_server *items;
	size_t count;
};

struct weight_change {
	const char *server;
	int64_t from, to;
};

struct address_change {
	const char *server, *from, *to;
};

struct address_changes {
	struct address_change *items;
	size_t count;
};

struct server_diff {
	struct listed_servers added, removed;
	struct {
		struct weight_change *items;
		size_t count;
	} reweighted;
	struct address_changes moved;
	struct address_changes instances; /* other replicas or racks, which moves no key */
	/* Only a transition has these: ejected servers that are back in the ring afterwards. */
	bool has_returning;
	struct texts returning;
};

extern const struct schema server_diff_schema;

struct server_diff *server_diff_of(struct arena *a, const struct pool_spec *from,
				   const struct pool_spec *to);
bool server_diff_is_empty(const struct server_diff *diff);
/* "+ cache4, cache5; - cache1". `diff` may be NULL. */
const char *server_diff_text(struct arena *a, const struct server_diff *diff);
/* One line for each difference, apart from added servers: "- s1 10.0.0.1:6379". */
struct texts server_diff_other_lines(struct arena *a, const struct server_diff *diff);

/* A server's address, as pool_text_address() writes it. */
const char *server_address(struct arena *a, const struct server_spec *s);

#endif
