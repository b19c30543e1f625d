/* backup.h - saves a snapshot of each server of a storage pool, and a manifest.
 *
 * A snapshot has every write that was acknowledged before the backup began: a replica is used only
 * once it has reached the offset that its primary had by then.
 *
 * Threads:   one; calls block.
 * Ownership: nothing is kept.
 * Errors:    printed on stderr. A backup that fails deletes the files that it has written.
 */
#ifndef TWINRING_AGENT_CTL_BACKUP_BACKUP_H
#define TWINRING_AGENT_CTL_BACKUP_BACKUP_H

#include "agent/ctl/ctl.h"

enum ctl_exit backup_pool(struct ctl *c, const char *pool, const char *folder);

/* Reads a pool that can be backed up or restored: a Redis storage pool in force, in which no keys
 * move. Otherwise prints why not. The caller frees *out in any case. */
enum ctl_exit backup_read_pool(struct ctl *c, const char *pool, struct pool_views *out);

#endif
