/* fake_threads.h - threads that run one at a time, in an order that a seed decides.
 *
 * Each is a real thread, so that debuggers and sanitizers know it. But it runs only while the test
 * waits for it, until it waits itself: in io_loop_turn(), clock_sleep_us() or io_thread_join(). So
 * nothing is locked, and the same seed gives the same run.
 */
#ifndef TWINRING_TESTS_SIM_FAKE_THREADS_H
#define TWINRING_TESTS_SIM_FAKE_THREADS_H

#include <pthread.h>
#include <stdbool.h>
#include <stdint.h>

struct io_loop;

pthread_t fake_thread_start(void *(*main)(void *arg), void *arg);
/* Is the caller one of them? Not so: it is the test. */
bool fake_thread_is_caller(void);
/* For those: let others run until the loop has something to do; without a loop, until then. */
void fake_thread_wait(struct io_loop *l, uint64_t until_us);
void fake_thread_join(pthread_t thread);

/* For the test: one that can go on does so until it waits again. false: none can. */
bool fake_threads_turn(void);
/* When the first sleeper wakes; UINT64_MAX: none sleeps. */
uint64_t fake_threads_wake_us(void);
/* Have any been started since the last fake_threads_forget()? */
bool fake_threads_any(void);
/* As if its process were killed: it never runs again. */
void fake_thread_kill(pthread_t thread);
void fake_thread_pause(pthread_t thread, bool is_paused);
bool fake_thread_has_ended(pthread_t thread);
/* Those that have ended. */
void fake_threads_forget(void);

#endif
