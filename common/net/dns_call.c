#include "common/net/dns_call.h"

#include <arpa/nameser.h>
#include <errno.h>
#include <pthread.h>
#include <resolv.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

enum { TICKS_PER_S = 4, NS_PER_S = 1000000000 };

/* The state of one resolver call. A timer signal (a "tick") interrupts the calling thread. If the C
 * library's TCP socket has been open for too long, the signal handler shuts the socket down.
 * Another thread could not do that safely: the library might close the socket just before, and the
 * descriptor might then be reused for an unrelated connection. */
struct dns_call {
	const struct __res_state *resolver; /* this thread's resolver state */
	ino_t socket;			    /* the inode of the TCP socket at the last tick */
	int ticks;			    /* how many ticks have seen that socket */
	timer_t timer;
	bool has_timer;
	sigset_t mask_before;
};

static _Thread_local struct dns_call *volatile running;

static void on_tick(int number)
{
	(void)number;
	struct dns_call *call = running;
	const int errno_before = errno;
	struct stat seen;
	if (call != NULL && fstat(call->resolver->_vcsock, &seen) == 0 && S_ISSOCK(seen.st_mode)) {
		call->ticks = seen.st_ino == call->socket ? call->ticks + 1 : 0;
		call->socket = seen.st_ino;
		if (call->ticks > 0 && call->ticks >= call->resolver->retrans * TICKS_PER_S)
			shutdown(call->resolver->_vcsock, SHUT_RDWR);
	}
	errno = errno_before;
}

static void install_handler(void)
{
	const struct sigaction action = { .sa_handler = on_tick, .sa_flags = SA_RESTART };
	sigaction(SIGRTMIN, &action, NULL);
}

static void start_ticks(struct dns_call *call)
{
	static pthread_once_t once = PTHREAD_ONCE_INIT;
	const struct timespec tick = { .tv_nsec = NS_PER_S / TICKS_PER_S };
	struct sigevent event = { .sigev_notify = SIGEV_THREAD_ID, .sigev_signo = SIGRTMIN };
	sigset_t ours;
	event._sigev_un._tid = gettid(); /* glibc 2.36 has no other name for this field */
	pthread_once(&once, install_handler);
	if (timer_create(CLOCK_MONOTONIC, &event, &call->timer) != 0) return;
	call->has_timer = true;
	running = call;
	sigemptyset(&ours);
	sigaddset(&ours, SIGRTMIN);
	pthread_sigmask(SIG_UNBLOCK, &ours, &call->mask_before);
	timer_settime(call->timer, 0, &(struct itimerspec){ tick, tick }, NULL);
}

/* res_init() rereads /etc/resolv.conf if the file has changed. It also resets the resolver options
 * that earlier calls have set. */
static void call_begin(struct dns_call *call, enum dns_transport transport)
{
	*call = (struct dns_call){ .resolver = &_res };
	if (res_init() != 0) return; /* the lookup then fails for the same reason */
	if (transport == DNS_EDNS) _res.options |= RES_USE_EDNS0;
	if (transport == DNS_TCP)
		_res.options = (_res.options & ~(unsigned long)RES_USE_EDNS0) | RES_USEVC;
	start_ticks(call);
	errno = 0;
}

static void call_end(struct dns_call *call)
{
	running = NULL;
	if (!call->has_timer) return;
	timer_delete(call->timer);
	pthread_sigmask(SIG_SETMASK, &call->mask_before, NULL);
}

/* Look `host` up without its final dot, and without the search list. */
static int look_up_without_dot(const char *host, const char *service, const struct addrinfo *hints,
			       struct addrinfo **list_out)
{
	char name[NS_MAXDNAME];
	const unsigned long options = _res.options;
	snprintf(name, sizeof(name), "%.*s", (int)strlen(host) - 1, host);
	_res.options &= ~(unsigned long)(RES_DNSRCH | RES_DEFNAMES);
	const int rc = getaddrinfo(name, service, hints, list_out);
	_res.options = options;
	return rc;
}

int dns_call_addresses(enum dns_transport transport, const char *host, const char *service,
		       const struct addrinfo *hints, struct addrinfo **list_out)
{
	struct dns_call call;
	const size_t n = strlen(host);
	/* A name with a final dot is first looked up without that dot, so that it matches
	 * /etc/hosts. Do not do that for a name with only one label, such as "cache.", because
	 * systemd-resolved would apply its own search list to "cache". */
	const bool is_full = n > 1 && host[n - 1] == '.' && strchr(host, '.') != &host[n - 1];
	call_begin(&call, transport);
	int rc = is_full ? look_up_without_dot(host, service, hints, list_out) : EAI_NONAME;
	if (!is_full || (rc != 0 && rc != EAI_AGAIN))
		rc = getaddrinfo(host, service, hints, list_out);
	call_end(&call);
	return rc;
}

int dns_call_srv(enum dns_transport transport, const char *name, unsigned char *answer, int room)
{
	struct dns_call call;
	call_begin(&call, transport);
	const int n = res_search(name, ns_c_in, ns_t_srv, answer, room);
	call_end(&call);
	return n;
}

int dns_call_ptr(const char *name, unsigned char *answer, int room)
{
	struct dns_call call;
	call_begin(&call, DNS_AS_CONFIGURED);
	const int n = res_query(name, ns_c_in, ns_t_ptr, answer, room);
	call_end(&call);
	return n;
}

void dns_call_release_thread(void)
{
	if (_res.options & RES_INIT) res_nclose(&_res);
}
