/* saved_topology.h - keep the agent's topology on the disk, for the next start.
 *
 * Threads:   main only.
 * Ownership: the state is part of struct proxy.
 * Errors:    are logged; p->unsaved says why the topology is not saved.
 */
#ifndef TWINRING_PROXY_PROCESS_SAVED_TOPOLOGY_H
#define TWINRING_PROXY_PROCESS_SAVED_TOPOLOGY_H

#include "proxy/process/state.h"

/* Save the topology for the next start. A failure is retried until it succeeds. */
void proxy_save(struct proxy *p);
/* Like proxy_save(), for a topology that results from applying `change` (topology_change.h) to the
 * previous one. In a large file only the change is written. `change` may be NULL. */
void proxy_save_change(struct proxy *p, const json_t *change);
/* Call it before the process exits or hands over. If changes have been added to the file, rewrite
 * it whole, because the next process may be of an older release. */
void proxy_fold_saved(struct proxy *p);
/* Mark the saved topology as current, so that a new process may start with it as if it had just
 * been confirmed.
 */
void proxy_touch_saved(const struct proxy *p);
/* Load the topology that the agent sent last, so that the proxy need not wait for the agent. If it
 * is too old, it is not used for caches, because the fleet may have changed without this host. A
 * storage pool is served at any age if the labels of its servers confirm the ring. */
bool proxy_take_saved(struct proxy *p);
/* Returns the folder for redis/blocking/element_file.h, or NULL if there is none. The caller frees
 * the result. The next three functions follow the same rules. */
char *proxy_element_folder(const struct proxy_spec *spec);
/* Returns the path of the file of stop_mark.h. */
char *proxy_stop_mark_path(const struct proxy_spec *spec);
/* Returns the path of the file of saved_deletes.h. */
char *proxy_saved_deletes_path(const struct proxy_spec *spec);
/* Returns the folder for the journals of writes to racks. */
char *proxy_journal_folder(const struct proxy_spec *spec);

#endif
