/* labelled.h - remembers the storage pools whose servers have all been given a label.
 *
 * A label is a key on a Redis server that names its pool and ring (common/model/pool/label.h). A
 * proxy that starts from its saved topology uses the labels to check that this topology is still
 * right. A pool is *labelled* once all its servers have been given a label. If a server of such a
 * pool has no label, the server must have lost it. The lost label may have named a newer ring than
 * the saved topology has. So the proxy does not use that server until the agent has confirmed the
 * topology.
 *
 * The agent sends the names of the labelled pools in the topology, as the JSON member "labelled".
 * The saved topology, the file PATH, does not have that member. The proxy
 * saves the names in a separate file, PATH.labelled:
 *
 *   {"format": 1, "lineage": LINEAGE, "pools": ["store"]}
 *
 * LINEAGE is the fleet's id.
 *
 * Threads:   main.
 * Ownership: the struct owns its document until labelled_fini(). A zeroed struct names no pool.
 * Errors:    if the file cannot be read, that is logged, and no pool counts as labelled.
 */
#ifndef TWINRING_PROXY_SNAPSHOT_LABELLED_H
#define TWINRING_PROXY_SNAPSHOT_LABELLED_H

#include <jansson.h>
#include <stdbool.h>

#include "common/base/err.h"

struct labelled {
	json_t *doc; /* the file's content, or NULL if no pool is labelled */
	bool is_unsaved;
};

/* True if `pools` is NULL or a list of strings. */
bool labelled_is_valid(const json_t *pools);
/* Replace the names with `pools`, which must be valid. Returns true if they have changed. */
bool labelled_set(struct labelled *l, const char *lineage, const json_t *pools);
bool labelled_has(const struct labelled *l, const char *lineage, const char *pool);

/* Reads the file. `topology_path` is the path of the saved topology. */
void labelled_load(struct labelled *l, const char *topology_path);
/* Write the file if the names have changed. */
enum err labelled_save(struct labelled *l, const char *topology_path, struct err_at *where_out);
void labelled_fini(struct labelled *l);

#endif
