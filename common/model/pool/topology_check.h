/* topology_check.h - read pools from a parsed YAML or JSON document, and check them.
 *
 * This is the one place that decides what a valid pool is. Proxy, agent and twinringctl refuse the
 * same input with the same words, whether it came from a file or in a message.
 *
 * Threads:   any; a call touches only its arguments.
 * Ownership: the topology owns what is read into it, also after an error.
 * Errors:    every problem is reported.
 */
#ifndef TWINRING_COMMON_MODEL_POOL_TOPOLOGY_CHECK_H
#define TWINRING_COMMON_MODEL_POOL_TOPOLOGY_CHECK_H

#include "common/model/pool/server_text.h"
#include "common/model/pool/topology.h"

/* The name of the only pool that may have no servers. Every listener needs a pool, from which it
 * takes its protocol, its limits and its counters. So if an mcrouter file defines no pools, the
 * importer adds an empty pool of this name. */
#define POOL_WITHOUT_SERVERS "(no servers)"

/* Read the mapping `pools`, in our own syntax, into `t`, which has no pools yet. If `pools` is
 * NULL, report that `doc` has no such mapping.
 *
 * A pool with the key `dns` gets its servers from DNS, so it need not list any. `with_dns` is the
 * table of the extra options of such a pool. This function skips those options, and the caller must
 * read them. If `with_dns` is NULL, this function treats `dns` as an unknown key. */
void topology_read_pools(struct topology *t, const struct node *doc, const struct node *pools,
			 const struct settings *with_dns, struct report *r);

/* For importers of other formats. Allocate `count` zeroed pools. False: `count` is 0 or too large,
 * which is reported in `r`. */
bool topology_reserve(struct topology *t, uint32_t count, const struct node *at, struct report *r);
/* Set the pool's name and its defaults. `n` is the pool's node, for error messages. */
void pool_init(struct pool_spec *p, const char *name, const struct node *n, enum setting_dialect d,
	       struct report *r);
/* Read one pool in our own form from the mapping `n`. `beside` is NULL, or a table of options to
 * skip because the caller reads them itself. The function does not check that the failover pool
 * exists. */
void pool_read_native(struct pool_spec *p, const char *name, const struct node *n,
		      const struct settings *beside, struct report *r);
/* Read one server from each of `count` nodes and check them as a set; `at` is the pool. */
void pool_read_servers(struct pool_spec *p, const struct node *at, const struct node *const *nodes,
		       uint32_t count, server_read_fn *read, struct report *r);
/* Set the defaults that depend on other options, and check the options against each other. */
void pool_finish(struct pool_spec *p, const struct node *at, struct report *r);

/* Returns the name of the pool that is most similar to `name`, if the edit distance is less than
 * `below`; else NULL. */
const char *topology_nearest_pool(const struct topology *t, const char *name, unsigned below);
/* Report that pool `name` does not exist, and suggest a similar name. */
void topology_report_no_pool(const struct topology *t, const char *name, const struct node *at,
			     struct report *r);

/* Check that each failover pool exists, speaks the same protocol, and does not lead into a cycle.
 * `nodes` has one child for each pool. */
void topology_check_failover(const struct topology *t, const struct node *nodes, struct report *r);

/* A name must have 1 to 255 bytes, and no control characters. */
bool topology_check_name(const struct node *n, enum report_at at, const char *name,
			 const char *what, struct report *r);

#endif
