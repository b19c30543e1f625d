/* password_watch.h - picks up changed password files, without a reload of the configuration.
 *
 * The files are read and compared regularly. Unlike inotify, polling also works for symbolic links
 * that are swapped, and for network file systems.
 *
 * Threads:   main only; blocks on the disk.
 * Ownership: the state is in struct proxy.
 * Errors:    a file that cannot be used is logged once, and its last good password stays in use.
 */
#ifndef TWINRING_PROXY_PROCESS_PASSWORD_WATCH_H
#define TWINRING_PROXY_PROCESS_PASSWORD_WATCH_H

#include "proxy/process/state.h"

/* Check the password files. Call it at least once a second. More frequent calls are harmless: the
 * files are read only about once a second. */
void password_watch_run(struct proxy *p);

#endif
