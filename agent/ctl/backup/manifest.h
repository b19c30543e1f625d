/* manifest.h - the file manifest.json of a backup. A folder is a backup only if it has this file,
 * which is written last.
 *
 * Threads:   one; calls block on the disk.
 * Ownership: texts and arrays are in the arena.
 * Errors:    printed on stderr.
 */
#ifndef TWINRING_AGENT_CTL_BACKUP_MANIFEST_H
#define TWINRING_AGENT_CTL_BACKUP_MANIFEST_H

#include "common/model/document/schema.h"

enum { MANIFEST_FORMAT = 8 };

struct saved_database {
	int64_t number, keys;
};

/* All but the first five members are from just before the snapshot. */
struct saved_shard {
	const char *server, *instance;
	const char *file, *sha256;
	int64_t bytes;
	const char *version;
	int64_t data_bytes; /* in the server's memory */
	struct {
		struct saved_database *items;
		size_t count;
	} databases;
	struct texts modules, indexes;
};

/* An entry of `databases`. A snapshot may still have old keys of that database. */
struct other_pool {
	const char *pool;
	int64_t database;
};

struct manifest {
	int64_t format;
	const char *pool, *twinring;
	int64_t taken_at_ms;
	bool is_single;	  /* all databases are the pool's ... */
	int64_t redis_db; /* ... or only this one, which clients know as 0 */
	const char *spec; /* without secrets */
	struct {
		struct other_pool *items;
		size_t count;
	} other_pools;
	struct {
		struct saved_shard *items;
		size_t count;
	} shards;
	const char *id; /* not stored: the beginning of the manifest's SHA-256 */
};

json_t *manifest_json(const struct manifest *m);
bool manifest_write(struct arena *a, const char *folder, const struct manifest *m);
/* Also checks the size and the checksum of each snapshot. */
bool manifest_read(struct arena *a, const char *folder, struct manifest *out);

/* The file's SHA-256 in hexadecimal. NULL: errno says why. */
const char *file_checksum(struct arena *a, const char *path, int64_t *bytes_out);

#endif
