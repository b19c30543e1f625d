#include <check.h>
#include <pthread.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/base/crash.h"
#include "common/base/disk.h"
#include "common/base/log.h"

static void write_to_protected_page(void)
{
	volatile char *page = mmap(NULL, 4096, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
	*page = 1;
}

__attribute__((noinline)) static int descend(int depth)
{
	volatile char room[1024];
	room[0] = (char)depth;
	return depth < 10000 ? descend(depth + 1) + room[0] : 0;
}

static void overflow_the_stack(void)
{
	descend(0);
}

static void raise_bus_error(void)
{
	raise(SIGBUS);
}

static const struct {
	void (*cause)(void);
	int signal;
	const char *wanted;
} crashes[] = {
	{ write_to_protected_page, SIGSEGV, "signal 11 (SIGSEGV) at address 0x" },
	{ raise_bus_error, SIGBUS, "(SIGBUS) in thread" },
	{ abort, SIGABRT, "signal 6 (SIGABRT) in thread" },
#ifndef __SANITIZE_THREAD__ /* its own handler needs the thread's stack */
	{ overflow_the_stack, SIGSEGV, "signal 11 (SIGSEGV) at address 0x" },
#endif
};

static void *thread_main(void *index)
{
	(void)overflow_the_stack;
	crash_prepare_thread();
	crashes[*(int *)index].cause();
	return NULL;
}

/* As in the programs, the thread begins with all signals blocked. */
static void crash_in_a_thread(int index, const char *log_path)
{
	pthread_t thread;
	pthread_attr_t small;
	sigset_t all;
	setrlimit(RLIMIT_CORE, &(struct rlimit){ 0, 0 });
	signal(crashes[index].signal, SIG_DFL); /* in place of a sanitizer's handler */
	log_open(log_path, LOG_LEVEL_EMERG);
	log_last_words();
	sigfillset(&all);
	pthread_sigmask(SIG_SETMASK, &all, NULL);
	pthread_attr_init(&small);
	pthread_attr_setstacksize(&small, 2 << 20);
	if (pthread_create(&thread, &small, thread_main, &index) == 0) pthread_join(thread, NULL);
	_exit(0);
}

START_TEST(the_log_has_signal_and_backtrace)
{
	char path[] = "/tmp/test_crash.XXXXXX";
	struct scratch log = { 0 };
	int status;
	close(mkstemp(path));
	const pid_t child = fork();
	if (child == 0) crash_in_a_thread(_i, path);
	ck_assert_int_eq(waitpid(child, &status, 0), child);
	ck_assert(disk_read(path, 1 << 20, &log, NULL));
	unlink(path);
	scratch_put(&log, "", 1);
	ck_assert_msg(WIFSIGNALED(status) && WTERMSIG(status) == crashes[_i].signal, "%x", status);
	ck_assert_msg(strstr(log.p, crashes[_i].wanted), "%.500s", log.p);
	ck_assert_msg(strstr(log.p, "emerg log: #3 ") && strstr(log.p, "test_crash +0x"), "%.500s",
		      log.p);
	scratch_fini(&log);
}
END_TEST

int main(void)
{
	Suite *s = suite_create("crash");
	TCase *t = tcase_create("crash");
	tcase_add_loop_test(t, the_log_has_signal_and_backtrace, 0,
			    sizeof(crashes) / sizeof(crashes[0]));
	suite_add_tcase(s, t);
	SRunner *r = srunner_create(s);
	srunner_run_all(r, CK_ENV);
	int failed = srunner_ntests_failed(r);
	srunner_free(r);
	return failed != 0;
}
