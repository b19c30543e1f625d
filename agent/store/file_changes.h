/* file_changes.h - for a tree that is stored as files: works out from inotify's events which nodes
 * may have changed.
 *
 * When in doubt, this module reports that every node may have changed.
 *
 * Threads:   the owner's.
 * Ownership: start with a zeroed struct, and free its contents with file_changes_fini().
 * Errors:    none.
 */
#ifndef TWINRING_AGENT_STORE_FILE_CHANGES_H
#define TWINRING_AGENT_STORE_FILE_CHANGES_H

#include <stdbool.h>
#include <stdint.h>

enum { FILE_NEWS_MAX = 256 };

struct watched_dir;

struct file_changes {
	struct watched_dir *dirs;   /* the watched directories, by watch descriptor */
	char *paths[FILE_NEWS_MAX]; /* the changed files, relative to the tree's root */
	uint32_t count;
	bool concerns_all;
};

/* Record that the inotify watch `wd` is on the directory `dir` of the tree. `dir` is "" for the
 * root, and otherwise a path such as "/pools". */
void file_changes_watch(struct file_changes *n, int wd, const char *dir);
void file_changes_unwatch(struct file_changes *n, int wd);
/* Record an event about the entry `name` in the directory of `wd`. If `name` is NULL, the event is
 * about the directory itself. */
void file_changes_add(struct file_changes *n, int wd, const char *name);
/* May the data or the children of the node `path` have changed since file_changes_clear()? */
bool file_changes_concern(const struct file_changes *n, const char *path);
void file_changes_clear(struct file_changes *n);
void file_changes_fini(struct file_changes *n);

#endif
