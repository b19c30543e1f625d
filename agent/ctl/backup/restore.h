/* restore.h - fills an empty pool, or one empty database, from a backup.
 *
 * First the pool gets the option `restoring`, with which proxies refuse the target. The option
 * names the backup, so an interrupted restore can tell its own keys from those of others. No key is
 * ever replaced. So a restore can be repeated from its beginning, and it overwrites no write that
 * has bypassed the proxies. The option is removed when replicas have all keys. A run that
 * repeats or abandons the restore first closes the connections of the earlier run.
 *
 * Threads:   one; calls block.
 * Ownership: nothing is kept.
 * Errors:    printed on stderr. CTL_REFUSED: nothing was written. After CTL_FAILED the target stays
 *            closed.
 */
#ifndef TWINRING_AGENT_CTL_BACKUP_RESTORE_H
#define TWINRING_AGENT_CTL_BACKUP_RESTORE_H

#include "agent/ctl/backup/target.h"

struct restore_order {
	const char *folder, *pool;
	const char *program; /* of the reader, with its options */
	int64_t from, into;  /* databases as clients select them, or ALL_DATABASES */
};

enum ctl_exit restore_pool(struct ctl *c, const struct restore_order *order);
/* Reads every key of the backup. It needs no pool, and no tree. */
enum ctl_exit restore_verify(const struct ctl *c, const struct restore_order *order);
/* Opens the pool. The keys that were restored stay. */
enum ctl_exit restore_abandon(struct ctl *c, const char *pool);

#endif
