/* steady_clock.h - a clock that does not notice a busy machine, for tests that measure timers.
 *
 * A program that links steady_clock.o gets its clock_gettime() and timerfd_settime(). The monotonic
 * clocks then advance by at most STEADY_CLOCK_STEP_MS between two readings, however long the
 * program had no CPU. So the test must read the clock more often than that while it waits. The
 * wall clock stays real.
 */
#ifndef TWINRING_TESTS_UNIT_STEADY_CLOCK_H
#define TWINRING_TESTS_UNIT_STEADY_CLOCK_H

enum { STEADY_CLOCK_STEP_MS = 10 };

#endif
