#include <check.h>
#include <netinet/in.h>
#include <poll.h>
#include <pthread.h>
#include <resolv.h>
#include <semaphore.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/net/dns_threads.h"

static struct sockaddr_in name_server;
static pthread_key_t thread_end;
static sem_t has_ended;
static bool has_state_after_lookup, has_state_at_end;

/* The C library allocates this address in a thread's first query. */
static bool has_resolver_state(void)
{
	return _res._u._ext.nsaddrs[0] != NULL;
}

/* Runs before the C library cleans up the thread. */
static void on_thread_end(void *value)
{
	(void)value;
	has_state_at_end = has_resolver_state();
	sem_post(&has_ended);
}

static void look_up(void *job)
{
	unsigned char answer[NS_PACKETSZ];
	if (res_init() != 0) return;
	_res.nscount = 1;
	_res.nsaddr_list[0] = name_server;
	_res.options &= ~(unsigned long)RES_USEVC;
	res_query("cache.test", ns_c_in, ns_t_a, answer, sizeof(answer));
	has_state_after_lookup = has_resolver_state();
	pthread_setspecific(thread_end, job);
}

/* A UDP socket that is connected to itself refuses all other senders at once. */
static int open_refusing_name_server(void)
{
	const int fd = socket(AF_INET, SOCK_DGRAM, 0);
	struct sockaddr *address = (struct sockaddr *)&name_server;
	socklen_t size = sizeof(name_server);
	name_server.sin_family = AF_INET;
	name_server.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
	ck_assert_int_eq(bind(fd, address, size), 0);
	ck_assert_int_eq(getsockname(fd, address, &size), 0);
	ck_assert_int_eq(connect(fd, address, size), 0);
	return fd;
}

START_TEST(a_thread_frees_its_resolver_state_before_it_ends)
{
	const int server = open_refusing_name_server();
	struct dns_threads *threads = dns_threads_new(1);
	struct dns_job job = { .run = look_up };
	struct dns_jobs done;
	ck_assert_int_eq(pthread_key_create(&thread_end, on_thread_end), 0);
	ck_assert_int_eq(sem_init(&has_ended, 0, 0), 0);
	ck_assert(dns_threads_submit(threads, &job));
	struct pollfd ready = { .fd = dns_threads_fd(threads), .events = POLLIN };
	ck_assert_int_eq(poll(&ready, 1, -1), 1);
	dns_threads_collect(threads, &done);
	ck_assert(has_state_after_lookup);

	dns_threads_free(&threads);
	ck_assert_int_eq(sem_wait(&has_ended), 0);
	ck_assert(!has_state_at_end);
	close(server);
}
END_TEST

int main(void)
{
	Suite *suite = suite_create("dns_threads");
	TCase *tests = tcase_create("dns_threads");
	tcase_set_timeout(tests, 60);
	tcase_add_test(tests, a_thread_frees_its_resolver_state_before_it_ends);
	suite_add_tcase(suite, tests);
	SRunner *runner = srunner_create(suite);
	srunner_run_all(runner, CK_ENV);
	const int failed = srunner_ntests_failed(runner);
	srunner_free(runner);
	return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
