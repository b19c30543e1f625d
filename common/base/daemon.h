/* daemon.h - what a background process needs from the system: fork, pid file, systemd, limits.
 *
 * Threads:   only the main thread, but usage_read(). Call daemon_detach() before any other thread
 *            starts.
 * Ownership: a lock file lasts until lock_file_release() or the end of the process.
 * Errors:    ERR_IO, with path and reason in *where_out.
 */
#ifndef TWINRING_COMMON_BASE_DAEMON_H
#define TWINRING_COMMON_BASE_DAEMON_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/base/err.h"

/* Go to the background. The caller's process stays behind and exits 0 once daemon_ready() is
 * called, or 1 if the daemon ends before that, so that a failed start is a failed command. Returns
 * in the daemon only (its own session, not its leader), or in the caller when fork() failed.
 * stderr stays open until daemon_ready(), for messages. */
enum err daemon_detach(int *ready_fd_out, struct err_at *where_out);

/* The daemon serves: the process that waits in daemon_detach() exits with 0. Connects the standard
 * streams to /dev/null, closes *ready_fd and sets it to -1. Does nothing when it is -1, as in the
 * foreground. */
void daemon_ready(int *ready_fd);

/* A file that this process keeps locked until it ends. */
struct lock_file {
	char *path;
	int fd; /* -1: none */
};

#define LOCK_FILE_NONE ((struct lock_file){ .fd = -1 })

/* Lock the file, and create it if it is missing. ERR_IO with "held by process N": another process
 * has the lock. The kernel releases the lock however the process ends. Other programs test the lock
 * with flock(LOCK_SH | LOCK_NB), which takes it for a moment: this call tries again for 0.1 s. */
enum err lock_file_take(const char *path, struct lock_file *out, struct err_at *where_out);
/* The same, but if another process has the lock, wait two seconds for its end: in `kill $(cat
 * PIDFILE)` and a new start right after it, the old process may still be there. */
enum err lock_file_take_over(const char *path, struct lock_file *out, struct err_at *where_out);
/* Write our process id into the file. */
enum err lock_file_write_pid(const struct lock_file *l, struct err_at *where_out);
/* false: the file was removed or replaced, so other processes cannot see our lock. */
bool lock_file_is_there(const struct lock_file *l);
/* Remove the file and release the lock. Does nothing for LOCK_FILE_NONE. */
void lock_file_release(struct lock_file *l);

/* Give `take` each socket that systemd has opened for us (LISTEN_FDS), with NULL. */
void daemon_inherit_sockets(void (*take)(int fd, const char *text));

/* Send systemd a message, such as "READY=1" or "STATUS=...". false: systemd did not start us. */
bool daemon_notify(const char *state);
/* systemd wants "WATCHDOG=1" at least this often, in microseconds; 0: never. */
uint64_t daemon_watchdog_us(void);
/* The first thing in main(): HUP, USR1, USR2, TTIN and TTOU wait for daemon_take_signals(), and do
 * not end or stop a process that still reads its configuration. */
void daemon_defer_signals(void);
/* Block these signals in this thread and in all that it starts, and return a descriptor that reads
 * them (signalfd(2)). Also ignores SIGPIPE. -1: errno says why. The caller closes it. */
int daemon_take_signals(const int *signals, size_t count);

/* Raise the soft limit of open files to the hard limit, and return it. */
uint64_t daemon_raise_nofile(void);
uint64_t daemon_nofile(void);

/* --- what the operating system knows of this process --------------------------------------- */

/* Any thread. Reads /proc and malloc's statistics: fast enough for a metrics page, too slow for
 * each request. A value that cannot be read is 0. */

struct usage {
	uint64_t resident_bytes, virtual_bytes;
	uint64_t heap_bytes; /* handed out by malloc, big mappings included */
	uint64_t open_fds, max_fds;
	uint64_t user_us, system_us, cpu_us; /* processor time; cpu is both */
};

void usage_read(struct usage *out);

#endif
