#include "common/base/crash.h"

#include <dlfcn.h>
#include <errno.h>
#include <execinfo.h>
#include <signal.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>
#include <unistd.h>

enum {
	FRAMES_MAX = 64,
	HANDLER_STACK_BYTES = 48 << 10,
	REPORT_S = 5, /* after this time, SIGALRM ends a report that hangs */
};

static const int fatal[] = { SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGABRT, SIGTRAP, SIGSYS };
enum { FATAL_COUNT = sizeof(fatal) / sizeof(fatal[0]) };

static struct {
	void (*write_line)(const char *text);
	/* The previous handlers: the default, or a sanitizer's. */
	struct sigaction before[FATAL_COUNT];
	bool is_reporting; /* atomic */
} crash;

static void report_signal(const siginfo_t *info, int error)
{
	char line[200];
	char cause[60] = "";
	char thread[16] = "";
	if (info->si_code > 0) snprintf(cause, sizeof(cause), " at address %p", info->si_addr);
	else if (info->si_pid != getpid())
		snprintf(cause, sizeof(cause), " from process %d", (int)info->si_pid);
	else if (info->si_signo == SIGABRT)
		crash.write_line(error == ENOMEM
				     ? "out of memory: this process exits"
				     : "this process exits: it has found an internal error");
	prctl(PR_GET_NAME, thread);
	snprintf(line, sizeof(line),
		 "crash by signal %d (SIG%s)%s in thread '%s', version " TWINRING_VERSION
		 "; backtrace:",
		 info->si_signo, sigabbrev_np(info->si_signo), cause, thread);
	crash.write_line(line);
}

/* Print each frame as a file and an offset, for use with `addr2line -f -e FILE OFFSET`. */
static void report_frames(void)
{
	void *frames[FRAMES_MAX];
	const int count = backtrace(frames, FRAMES_MAX);
	for (int i = 0; i < count; i++) {
		char line[400];
		Dl_info in = { 0 };
		if (!dladdr(frames[i], &in)) in = (Dl_info){ .dli_fname = "?" };
		snprintf(line, sizeof(line), "#%d %.250s +0x%zx%s%.100s", i, in.dli_fname,
			 (size_t)((uintptr_t)frames[i] - (uintptr_t)in.dli_fbase),
			 in.dli_sname ? " " : "", in.dli_sname ? in.dli_sname : "");
		crash.write_line(line);
	}
}

static void on_fatal_signal(int number, siginfo_t *info, void *context)
{
	(void)context;
	const int error = errno;
	if (__atomic_exchange_n(&crash.is_reporting, true, __ATOMIC_RELAXED)) {
		/* Another thread is writing the report, and will terminate the process. */
		sleep(REPORT_S);
	} else {
		alarm(REPORT_S);
		report_signal(info, error);
		report_frames();
	}
	for (int i = 0; i < FATAL_COUNT; i++) sigaction(fatal[i], &crash.before[i], NULL);
	/* Raise the signal again, unless it is a SIGSEGV from a bad memory access. That access
	 * repeats by itself when this handler returns, and the core file then shows the bad
	 * address. */
	if (number != SIGSEGV || info->si_code <= 0 || info->si_code == SI_KERNEL) raise(number);
}

static sigset_t fatal_signals(void)
{
	sigset_t set;
	sigemptyset(&set);
	for (int i = 0; i < FATAL_COUNT; i++) sigaddset(&set, fatal[i]);
	return set;
}

void crash_prepare_thread(void)
{
	static __thread char room[HANDLER_STACK_BYTES];
	const sigset_t set = fatal_signals();
	const stack_t ours = { .ss_sp = room, .ss_size = sizeof(room) };
	stack_t present;
	/* If the thread already has a signal stack, keep it. A sanitizer installs its own, and
	 * frees it when the thread exits. */
	if (sigaltstack(NULL, &present) == 0 && (present.ss_flags & SS_DISABLE))
		sigaltstack(&ours, NULL);
	pthread_sigmask(SIG_UNBLOCK, &set, NULL);
}

void crash_catch(void (*write_line)(const char *text))
{
	struct sigaction action = { .sa_flags = SA_SIGINFO | SA_ONSTACK };
	void *frame = NULL;
	if (crash.write_line) return;
	crash.write_line = write_line;
	/* The first call of backtrace() loads a library. That is unsafe in a signal handler, so
	 * make the first call here. */
	backtrace(&frame, 1);
	crash_prepare_thread();
	action.sa_sigaction = on_fatal_signal;
	action.sa_mask = fatal_signals();
	for (int i = 0; i < FATAL_COUNT; i++) sigaction(fatal[i], &action, &crash.before[i]);
}
