/* own_names.h - the name of every key, channel and user that Twinring writes at servers.
 *
 * deploy/tools/own_names.py makes the manual's table from the comments of this file. It also checks
 * that no other file makes up a name, and that the name of a permanent key has no second colon,
 * because agents up to 0.3.0 delete keys of ours that have one. A row's `Name` is what the code
 * appends to the macro.
 *
 * Threads:   any; there are only constants.
 * Ownership: none.
 * Errors:    none.
 */
#ifndef TWINRING_COMMON_MODEL_POOL_OWN_NAMES_H
#define TWINRING_COMMON_MODEL_POOL_OWN_NAMES_H

/* Keys with this prefix are ours. Clients of a Redis pool cannot name them. */
#define RESP_OWN_PREFIX "twinring:"

/* In the hash of moved keys (REDIS_MOVED_PREFIX), a value is "1", or the mark under which the key
 * was released (redis_import.h). Two fields of that hash are not keys of clients. One holds the id
 * of the records. The other, in a cache, counts the bytes of the records that the server took while
 * it was full. */
#define REDIS_RECORDS_ID_KEY	 RESP_OWN_PREFIX "id"
#define REDIS_RECORDS_EXCESS_KEY RESP_OWN_PREFIX "excess"

/* --- Keys of storage pools and replicas ---------------------------------------------------- */

/* Content:  the server's [label](pools.md#labels)
 * Writer:   coordinator
 * Size:     a few hundred bytes
 * Lifetime: until you delete it */
#define REDIS_LABEL_KEY "twinring:label"

/* Content:  how many instances must have a write, 1 or 2
 * Writer:   coordinator
 * Size:     one number
 * Lifetime: while the coordinator manages the replicas */
#define REDIS_COPIES_KEY "twinring:copies"

/* Content:  the [progress counter](replicas.md#the-progress-counter)
 * Writer:   proxies, coordinator
 * Size:     one number
 * Lifetime: until you delete it */
#define REDIS_PROGRESS_KEY "twinring:progress"

/* Content:  with `distribution: single`, how far the primary has come in each connection
 * Writer:   proxies
 * Size:     at most 16,384 small fields
 * Lifetime: until it is full, or you delete it */
#define REDIS_POSITIONS_KEY RESP_OWN_PREFIX "positions"

/* --- Keys of a ring change ----------------------------------------------------------------- */

/* Content:  the mark under which keys move
 * Writer:   coordinator
 * Size:     two numbers
 * Lifetime: the change */
#define REDIS_EPOCH_KEY RESP_OWN_PREFIX "epoch"

/* Name:     EPOCH
 * Content:  a record of each key that has moved here; with `:MARK` appended, the server's `run_id`
 * Writer:   proxies, mover
 * Size:     80 bytes and the name for each key
 * Lifetime: the change, or until a [checkpoint](transitions.md#checkpoints) */
#define REDIS_MOVED_PREFIX RESP_OWN_PREFIX "moved:"

/* Name:     MARK:KEY
 * Content:  a storage pool's copy of a key that has left; `kept:EPOCH` lists the marks
 * Writer:   proxies, mover
 * Size:     32 bytes more than the key
 * Lifetime: the change, or until a checkpoint */
#define REDIS_KEPT_PREFIX RESP_OWN_PREFIX "kept:"

/* Name:     EPOCH
 * Content:  the moving keys by hash tag, if the pool allows scripts
 * Writer:   coordinator
 * Size:     150 bytes and the name for each key; 15 and the name once the server is half full
 * Lifetime: the change; an entry goes when the mover has moved its key */
#define REDIS_TAGS_PREFIX RESP_OWN_PREFIX "tags:"

/* Name:     EPOCH:KEY
 * Content:  a large key that has arrived in part
 * Writer:   proxies, mover
 * Size:     up to that of the key
 * Lifetime: the change, or until the key is whole, deleted or expired */
#define REDIS_PART_PREFIX RESP_OWN_PREFIX "part:"

/* Name:     EPOCH
 * Content:  how far each such key has come
 * Writer:   proxies, mover
 * Size:     a field for each such key
 * Lifetime: the change */
#define REDIS_PARTS_PREFIX RESP_OWN_PREFIX "parts:"

/* Name:     EPOCH
 * Content:  how many keys a full server of a storage pool may still take
 * Writer:   proxies, mover
 * Size:     one number
 * Lifetime: the change */
#define REDIS_ROOM_PREFIX RESP_OWN_PREFIX "room:"

/* Name:     EPOCH
 * Content:  the mark under which an old server has written to disk
 * Writer:   mover
 * Size:     two numbers
 * Lifetime: the change */
#define REDIS_SAVED_PREFIX RESP_OWN_PREFIX "saved:"

/* Name:     NAME
 * Content:  trials of the commands that a change needs
 * Writer:   coordinator
 * Size:     a few bytes
 * Lifetime: at most one script */
#define REDIS_TEST_PREFIX RESP_OWN_PREFIX "test:"

/* Name:     ID
 * Content:  makes the server report all earlier changes to the list by tag
 * Writer:   coordinator
 * Size:     one number
 * Lifetime: at most one script */
#define REDIS_SYNC_PREFIX RESP_OWN_PREFIX "sync:"

/* Name:     DIGEST
 * Content:  the old server's value of a key that the new one had, too; `status` names it
 * Writer:   proxies, mover
 * Size:     that of the key
 * Lifetime: until you delete it */
#define REDIS_CONFLICT_PREFIX RESP_OWN_PREFIX "conflict-"

/* Content:  which key each of these belongs to
 * Writer:   proxies, mover
 * Size:     a field for each
 * Lifetime: until the last one is deleted */
#define REDIS_CONFLICTS_KEY RESP_OWN_PREFIX "conflicts"

/* --- Keys of racks ------------------------------------------------------------------------- */

/* Name:     POOL
 * Content:  the [hints](healing.md#missed-writes) of writes that this rack has missed
 * Writer:   proxies
 * Size:     with the reports, at most 2 % of the memory
 * Lifetime: until the keys are repaired or reported */
#define REDIS_HINTS_PREFIX RESP_OWN_PREFIX "lacks/"

/* Name:     POOL
 * Content:  the reports: hints that healing could not resolve
 * Writer:   proxies
 * Size:     see the hints
 * Lifetime: until the replicas are equal or repaired */
#define REDIS_REPORTS_PREFIX RESP_OWN_PREFIX "differs/"

/* Content:  flags, the mark of a restart, and which proxy does the work
 * Writer:   proxies
 * Size:     a few fields for each rack
 * Lifetime: it stays in a server that has restarted or evicted keys */
#define REDIS_HEAL_KEY RESP_OWN_PREFIX "heal"

/* Content:  the threads whose writes still wait for another rack
 * Writer:   proxies
 * Size:     a field for each thread
 * Lifetime: at most 10 s after its last change */
#define REDIS_OPEN_KEY RESP_OWN_PREFIX "open"

/* Content:  which thread repairs a key
 * Writer:   proxies of 0.3.0
 * Size:     a field for each such key
 * Lifetime: at most 10 s after its last change */
#define REDIS_WRITERS_KEY RESP_OWN_PREFIX "writers"

/* Name:     ID
 * Content:  a key that is being copied in pieces
 * Writer:   `copies repair`
 * Size:     up to that of the key
 * Lifetime: at most an hour */
#define REDIS_REPAIR_PREFIX RESP_OWN_PREFIX "repair:"

/* --- Other keys ---------------------------------------------------------------------------- */

/* Name:     KEY
 * Content:  the lock of a `RENAME` between servers
 * Writer:   proxies
 * Size:     a few bytes and the name
 * Lifetime: at most 10 s */
#define REDIS_RENAME_PREFIX RESP_OWN_PREFIX "rename:"

/* Content:  the value of such a `RENAME` or `COPY`
 * Writer:   proxies
 * Size:     that of the key
 * Lifetime: at most one script */
#define REDIS_RENAME_SPARE_KEY RESP_OWN_PREFIX "renamed"

/* Name:     POOL:EPOCH:KEY
 * Content:  the gutter's value of a silent server's key, also at memcached; a long name is hashed
 * Writer:   proxies
 * Size:     that of the key
 * Lifetime: at most `gutter_ms` */
#define OWN_GUTTER_PREFIX "twinring:gutter:"

/* Name:     POOL
 * Content:  says that the server may have such values; only with `broadcast_scripts`
 * Writer:   proxies
 * Size:     one number
 * Lifetime: at most `gutter_ms` */
#define REDIS_GUTTER_USED_PREFIX OWN_GUTTER_PREFIX "used/"

/* Content:  the login at a memcached; a server without `-Y` stores it as an item
 * Writer:   proxies
 * Size:     user and password
 * Lifetime: none: it has expired already */
#define MC_AUTH_KEY RESP_OWN_PREFIX "auth"

/* --- Channels ------------------------------------------------------------------------------ */

/* Content:  an empty message, so that `WAIT` has a change to wait for
 * Writer:   proxies, coordinator */
#define REDIS_COPIES_CHANNEL REDIS_COPIES_KEY

/* Content:  the beginning and the end of a script that moves keys
 * Writer:   proxies, mover */
#define REDIS_QUIET_CHANNEL RESP_OWN_PREFIX "quiet"

/* Name:     ID
 * Content:  the point at which a subscriber switches to an upgraded proxy
 * Writer:   proxies */
#define MOVE_CHANNEL_PREFIX RESP_OWN_PREFIX "upgrade:"

/* --- Users --------------------------------------------------------------------------------- */

/* Name:     RUN_ID
 * Content:  the login of a replica at its primary; the only one of these users that is on
 * Lifetime: while that replica follows */
#define REPLICA_USER_PREFIX "twinring-replica-"

/* Name:     ...
 * Content:  which `CONFIG REWRITE` and `ACL SAVE` the coordinator has seen
 * Lifetime: while the coordinator manages the server */
#define SAVED_USER_PREFIX "twinring-saved-"

/* Content:  says that the instance's file was rewritten while it was a replica
 * Lifetime: until the file is rewritten at a master */
#define REWRITTEN_USER "twinring-rewritten"

/* Name:     COUNT
 * Content:  how many keys the instance had evicted when it became a replica
 * Lifetime: while the coordinator manages the server */
#define EVICTED_USER_PREFIX "twinring-evicted-"

/* Name:     RIGHTS-USER
 * Content:  a user from which the coordinator has taken `SYNC` or `PSYNC`
 * Lifetime: while the instance is a primary with replicas */
#define TOOK_USER_PREFIX "twinring-took-"

#endif
