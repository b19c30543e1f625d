/* path_error.h - describes a file error, like strerror(). If a permission is missing, the text also
 * gives the cause and the fix.
 *
 * Threads:   any; the calls look at the disk, and at the system's users and groups.
 * Ownership: a text is valid until the thread's next call.
 * Errors:    none; errno is kept. Each text begins with the result of strerror().
 */
#ifndef TWINRING_COMMON_BASE_PATH_ERROR_H
#define TWINRING_COMMON_BASE_PATH_ERROR_H

enum path_use { PATH_READ, PATH_WRITE };

/* `error`: the errno of a call that tried to read, create or write the file at `path`. */
const char *path_error(const char *path, enum path_use use, int error);
/* As path_error(), for a call that tried to reach a proxy's control socket or its lock file. */
const char *control_path_error(const char *path, int error);

#endif
