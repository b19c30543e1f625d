/* crash.h - report a fatal signal and a backtrace before the process exits.
 *
 * Threads:   call crash_catch() once, before other threads start. The report runs in the thread
 *            that crashed.
 * Ownership: the handlers stay until the process exits.
 * Errors:    none. After the report the signal terminates the process, so a core file is written.
 */
#ifndef TWINRING_COMMON_BASE_CRASH_H
#define TWINRING_COMMON_BASE_CRASH_H

/* `write_line` gets each line of the report. It runs in a signal handler, and must not lock or
 * allocate. */
void crash_catch(void (*write_line)(const char *text));

/* Call this at the start of each thread. It unblocks the fatal signals, and gives the handler a
 * stack of its own, so that a stack overflow is reported too. */
void crash_prepare_thread(void);

#endif
