/* file_tree.h - nodes of the tree as files and directories.
 *
 * A node without children is a file NAME; one with children a directory NAME, and its data, if it
 * has any, is NAME.data beside it; a file becomes that when its first child is made. `spec` and
 * `routes` may also be NAME.yml, NAME.yaml or NAME.json. Everything else that may lie around
 * (hidden files, editors' backups) is no node.
 *
 * Calls work on the disk and may wait for it, or for the lock of the versions below.
 *
 * Threads: any. Ownership: what a look hands out is freed with file_node_fini().
 */
#ifndef TWINRING_AGENT_STORE_FILE_TREE_H
#define TWINRING_AGENT_STORE_FILE_TREE_H

#include <limits.h>

#include "agent/store/file_changes.h"
#include "agent/store/store.h"

/* --- what a directory of files does not remember by itself --------------------------------- */

/* versions, owners, order.
 *
 * All of it lies in DIR/.twinring: `lock`, which serialises writers of all processes and holds the
 * last modification id; `meta/`, a line for each node; `sessions/`, a file for each process that
 * has the tree open, locked while it lives, so that everybody can see whose ephemeral nodes are to
 * go, whatever became of their owner.
 *
 * A node's line tells which contents (time, size, hash) its version belongs to. Whoever finds other
 * contents counts the version up, so that versions agree between processes and over restarts.
 *
 * Threads: any; between processes by the lock. Ownership: nothing is kept; the caller closes. */

#define FILE_HIDDEN   ".twinring"
#define FILE_TMP_NAME ".twinring.tmp"

enum { FILE_OWNER_MAX = 48, FILE_DIR_MAX = 2048, FILE_PATH_MAX = PATH_MAX };

struct file_meta {
	int32_t version;
	int64_t mzxid, czxid;
	int64_t mtime_ns;
	uint64_t size, hash;
	uint32_t next;		    /* number of the next sequential child */
	char owner[FILE_OWNER_MAX]; /* session of an ephemeral node, or "" */
};

/* Make DIR/.twinring and what is in it. 0, or an errno. */
int file_hidden_make(const char *dir);
/* Make a directory. It gets the owner of its parent, so that the agent can use what root's tools
 * have made. Returns 0, or errno. */
int file_make_dir(const char *name);

/* The writers' lock: STORE_OK with a descriptor to close, STORE_BUSY when others hold it for half a
 * second, STORE_AWAY when the directory is gone, STORE_REFUSED when it may not be taken. */
enum store_rc file_lock(const char *dir, int *fd_out);
/* The next modification id: higher than any before, and not below the wall clock's microseconds. */
int64_t file_next_zxid(int lock_fd);

/* False: none, or not readable. */
bool file_meta_read(const char *dir, const char *path, struct file_meta *out);
/* With the lock held. False when it could not be saved. */
bool file_meta_write(const char *dir, const char *path, const struct file_meta *m);
void file_meta_remove(const char *dir, const char *path);
/* Call fn with every path that `owner` owns. */
void file_meta_each_of(const char *dir, const char *owner, void (*fn)(void *ctx, const char *path),
		       void *ctx);

/* Write a file so that it is there whole or not at all; a link's target is replaced, not the link.
 * The mode and, where possible, the owner of an old file are kept. 0, or an errno. */
int file_write(const char *name, struct slice data, int64_t *mtime_ns_out);

struct file_node {
	enum store_rc rc; /* STORE_OK, STORE_NO_NODE, STORE_TOO_LARGE (all but data), ... */
	struct store_stat stat;
	char *data;
	size_t bytes;
	struct file_meta meta;
	const char *suffix; /* of the file with the data; NULL: only a directory */
	bool directory;
};

struct file_names {
	enum store_rc rc;
	char **names; /* sorted */
	uint32_t count;
};

/* No name in it is one that could not be told from other files. */
bool file_path_ok(const char *path);

/* `session`: whose ephemeral nodes are "mine". */
void file_look(const char *dir, const char *path, const char *session, struct file_node *out);
void file_node_fini(struct file_node *n);
void file_list(const char *dir, const char *path, struct file_names *out);
void file_names_fini(struct file_names *n);

enum store_rc file_put(const char *dir, const char *path, struct slice data, int32_t version,
		       const char *session, struct store_stat *stat_out);
/* path_out: STORE_PATH_MAX bytes. */
enum store_rc file_create(const char *dir, const char *path, struct slice data, uint32_t flags,
			  const char *session, struct store_stat *stat_out, char *path_out);
enum store_rc file_delete(const char *dir, const char *path, int32_t version);
/* The same with the lock held. */
enum store_rc file_delete_locked(const char *dir, const char *path, int32_t version, int lock_fd);

/* --- hears of changes at paths below a directory, whichever way they are made -------------- */

/* Written in place, replaced by rename, or by swapping a symbolic link to a directory.
 *
 * For that it watches every directory on the way to each path, and the one that the tree itself
 * lies in. It only says that something has changed somewhere; the caller looks.
 *
 * Threads: the loop's. Ownership: embedded; file_watch_fini() frees. */

struct file_watch {
	const char *dir; /* borrowed */
	int fd;		 /* inotify */
	struct io_watch watch;
	int parent_wd;
	int *wds; /* those in use, in any order, some of them twice */
	size_t count, room;
	int *old; /* of the round before: removed when they are not used again */
	size_t old_count, old_room;
	struct file_changes news; /* what the events were about; the owner clears it */
	void (*on_event)(void *ctx);
	void *ctx;
};

/* False, with errno, when the system has no more of them. */
bool file_watch_init(struct file_watch *w, struct io_loop *l, const char *dir,
		     void (*on_event)(void *ctx), void *ctx);
void file_watch_fini(struct file_watch *w);
/* Watch the way to `path`. Look at it after this, not before. */
void file_watch_add(struct file_watch *w, const char *path);
/* Begin a round: paths that are not added until the end of it are forgotten. */
void file_watch_begin(struct file_watch *w);
void file_watch_end(struct file_watch *w);

/* who has a tree of files open, so that ephemeral nodes end with their owner.
 *
 * A session is a file in .twinring/sessions that its process holds a lock on. The kernel lets go of
 * the lock when the process dies, and whoever finds it free removes what that session owned.
 *
 * Threads: the owner's. Ownership: embedded; no memory. */

struct file_session {
	char id[FILE_OWNER_MAX]; /* "" when none */
	int fd;			 /* -1 when none */
};

/* A new session in DIR, whose hidden directory is made when it is missing. 0, or an errno. */
int file_session_open(struct file_session *s, const char *dir);
/* Is its file still there? Not when the directory was replaced by another. */
bool file_session_there(const struct file_session *s, const char *dir);
/* Remove its nodes and its file. */
void file_session_close(struct file_session *s, const char *dir);
/* Remove what sessions of dead processes have left. */
void file_session_sweep(const struct file_session *s, const char *dir);

#endif
