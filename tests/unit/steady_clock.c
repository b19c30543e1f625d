/* A clock that does not notice a busy machine, for tests that measure timers.
 *
 * The Makefile links this file to such tests, and it replaces two functions of the C library. The
 * monotonic clocks then advance by at most 10 ms between two readings, however long the program had
 * no CPU. The wall clock stays real. */

#include <pthread.h>
#include <stdint.h>
#include <sys/syscall.h>
#include <sys/timerfd.h>
#include <time.h>
#include <unistd.h>

static const int64_t second_ns = 1000000000, step_ns = 10000000;

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static int64_t last_real_ns, steady_ns;

int read_steady_clock(clockid_t id, struct timespec *out) __asm__("clock_gettime");
int set_steady_timer(int fd, int flags, const struct itimerspec *when,
		     struct itimerspec *old) __asm__("timerfd_settime");

int read_steady_clock(clockid_t id, struct timespec *out)
{
	if (id != CLOCK_MONOTONIC && id != CLOCK_MONOTONIC_COARSE && id != CLOCK_BOOTTIME)
		return (int)syscall(SYS_clock_gettime, id, out);
	pthread_mutex_lock(&lock);
	syscall(SYS_clock_gettime, CLOCK_MONOTONIC, out);
	const int64_t real_ns = out->tv_sec * second_ns + out->tv_nsec;
	const int64_t passed_ns = real_ns - last_real_ns;
	steady_ns += last_real_ns == 0 || passed_ns < step_ns ? passed_ns : step_ns;
	last_real_ns = real_ns;
	*out = (struct timespec){ steady_ns / second_ns, steady_ns % second_ns };
	pthread_mutex_unlock(&lock);
	return 0;
}

/* The kernel does not know our clock, so it gets the time that is left. A long timer fires early,
 * which keeps the clock going; the loop then sets it again. Zero stops a timer. */
int set_steady_timer(int fd, int flags, const struct itimerspec *when, struct itimerspec *old)
{
	struct itimerspec left = *when;
	int64_t ns = when->it_value.tv_sec * second_ns + when->it_value.tv_nsec;
	if ((flags & TFD_TIMER_ABSTIME) && ns != 0) {
		struct timespec now;
		read_steady_clock(CLOCK_MONOTONIC, &now);
		ns -= now.tv_sec * second_ns + now.tv_nsec;
		if (ns < 1) ns = 1;
		left.it_value = (struct timespec){ 0, ns < step_ns / 2 ? ns : step_ns / 2 };
	}
	return (int)syscall(SYS_timerfd_settime, fd, 0, &left, old);
}
