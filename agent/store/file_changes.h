/* file_changes.h - which nodes of a tree of files may have changed, by the events of inotify.
 *
 * When in doubt, it reports that every node may have changed.
 *
 * Threads:   the owner's.
 * Ownership: a zeroed struct knows no directory; file_changes_fini() frees it.
 * Errors:    none.
 */
#ifndef TWINRING_AGENT_STORE_FILE_CHANGES_H
#define TWINRING_AGENT_STORE_FILE_CHANGES_H

#include <stdbool.h>
#include <stdint.h>

enum { FILE_NEWS_MAX = 256 };

struct watched_dir;

struct file_changes {
	struct watched_dir *dirs;   /* by watch descriptor */
	char *paths[FILE_NEWS_MAX]; /* of changed files, below the tree */
	uint32_t count;
	bool concerns_all;
};

/* The watch `wd` is on this directory of the tree: "" for its root, else "/pools" and the like. */
void file_changes_watch(struct file_changes *n, int wd, const char *dir);
void file_changes_unwatch(struct file_changes *n, int wd);
/* An event about the entry `name` of that directory; NULL: about the directory itself. */
void file_changes_add(struct file_changes *n, int wd, const char *name);
/* May the data or the children of the node `path` have changed since file_changes_clear()? */
bool file_changes_concern(const struct file_changes *n, const char *path);
void file_changes_clear(struct file_changes *n);
void file_changes_fini(struct file_changes *n);

#endif
