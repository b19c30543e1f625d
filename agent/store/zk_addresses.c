#include "agent/store/zk_addresses.h"

#include <netdb.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "common/base/crash.h"
#include "common/base/log.h"
#include "common/base/memory.h"
#include "common/base/scratch.h"
#include "common/net/dns_call.h"
#include "common/net/net.h"

enum { REFRESH_S = 30, RETRY_S = 1 };

struct zk_host {
	char *name, *port;
	char *addresses; /* "ADDRESS:PORT," for each; NULL: none is known yet */
	bool failed;	 /* the last lookup did */
};

struct zk_addresses {
	struct zk_host *hosts;
	uint32_t count;
	int kind;
	bool has_thread; /* then the thread owns `hosts`, and frees everything */
	pthread_mutex_t lock;
	pthread_cond_t wake;
	struct mailbox *box; /* NULL: the owner has let go */
	bool connected;
};

static void addresses_destroy(struct zk_addresses *a)
{
	for (uint32_t i = 0; i < a->count; i++) {
		free(a->hosts[i].name);
		free(a->hosts[i].port);
		free(a->hosts[i].addresses);
	}
	pthread_mutex_destroy(&a->lock);
	pthread_cond_destroy(&a->wake);
	free(a->hosts);
	free(a);
}

/* Returns what getaddrinfo() returns. */
static int host_look_up(const struct zk_host *h, struct scratch *out)
{
	const struct addrinfo hints = { .ai_flags = AI_ADDRCONFIG, .ai_socktype = SOCK_STREAM };
	struct addrinfo *list = NULL;
	const int rc = dns_call_addresses(DNS_AS_CONFIGURED, h->name, NULL, &hints, &list);
	if (rc != 0) return rc;
	for (const struct addrinfo *one = list; one; one = one->ai_next) {
		char text[NI_MAXHOST];
		if (!getnameinfo(one->ai_addr, one->ai_addrlen, text, sizeof(text), NULL, 0,
				 NI_NUMERICHOST))
			scratch_printf(out, "%s:%s,", text, h->port);
	}
	freeaddrinfo(list);
	return out->n > 0 ? 0 : EAI_NONAME;
}

/* True: the host has other addresses now, or has them in another order. */
static bool host_refresh(struct zk_host *h)
{
	struct scratch found = { 0 };
	const int rc = host_look_up(h, &found);
	if (rc != 0 && !h->failed)
		log_warn("ZooKeeper: %s: %s%s", h->name, gai_strerror(rc),
			 h->addresses ? "; its last addresses stay in use" : "");
	if (rc == 0 && h->failed) log_notice("ZooKeeper: %s: resolved again", h->name);
	h->failed = rc != 0;
	const bool changed =
	    rc == 0 && !(h->addresses && slice_eq(scratch_slice(&found), slice_of(h->addresses)));
	if (changed) {
		free(h->addresses);
		h->addresses = xstrndup(found.p, found.n);
	}
	scratch_fini(&found);
	return changed;
}

/* At least one host has an address. */
static void addresses_post(const struct zk_addresses *a)
{
	struct scratch all = { 0 };
	for (uint32_t i = 0; i < a->count; i++)
		if (a->hosts[i].addresses) scratch_puts(&all, slice_of(a->hosts[i].addresses));
	mailbox_post(a->box, &(struct mail){ .kind = a->kind, .p = xstrndup(all.p, all.n - 1) });
	scratch_fini(&all);
}

static void *addresses_main(void *arg)
{
	struct zk_addresses *a = arg;
	crash_prepare_thread();
	pthread_mutex_lock(&a->lock);
	while (a->box) {
		struct timespec until;
		bool changed = false;
		pthread_mutex_unlock(&a->lock);
		for (uint32_t i = 0; i < a->count; i++) changed |= host_refresh(&a->hosts[i]);
		pthread_mutex_lock(&a->lock);
		if (!a->box) break;
		if (changed) addresses_post(a);
		clock_gettime(CLOCK_MONOTONIC, &until);
		until.tv_sec += a->connected ? REFRESH_S : RETRY_S;
		pthread_cond_timedwait(&a->wake, &a->lock, &until);
	}
	pthread_mutex_unlock(&a->lock);
	addresses_destroy(a);
	return NULL;
}

static bool addresses_start(struct zk_addresses *a)
{
	sigset_t all, before;
	pthread_t thread;
	sigfillset(&all);
	pthread_sigmask(SIG_SETMASK, &all, &before); /* signals are the loop's */
	a->has_thread = pthread_create(&thread, NULL, addresses_main, a) == 0;
	pthread_sigmask(SIG_SETMASK, &before, NULL);
	if (a->has_thread) pthread_detach(thread);
	return a->has_thread;
}

/* `text`: "HOST:PORT". True: HOST is a name. */
static bool addresses_add(struct zk_addresses *a, const char *text)
{
	struct net_addr numeric;
	text += strspn(text, " \t");
	const char *colon = strrchr(text, ':');
	a->hosts = xreallocarray(a->hosts, a->count + 1, sizeof(*a->hosts));
	struct zk_host *h = &a->hosts[a->count++];
	*h = (struct zk_host){ .name = xstrndup(text, (size_t)(colon - text)),
			       .port = xstrdup(colon + 1) };
	if (net_addr_numeric(h->name, 1, &numeric)) h->addresses = xasprintf("%s,", text);
	return h->addresses == NULL;
}

struct zk_addresses *zk_addresses_new(const char *hosts, struct mailbox *box, int kind)
{
	struct zk_addresses *a = xcalloc(1, sizeof(*a));
	char *copy = xstrdup(hosts), *rest = copy;
	bool has_names = false, has_numbers = false;
	pthread_condattr_t attr;
	a->box = box;
	a->kind = kind;
	pthread_mutex_init(&a->lock, NULL);
	pthread_condattr_init(&attr);
	pthread_condattr_setclock(&attr, CLOCK_MONOTONIC);
	pthread_cond_init(&a->wake, &attr);
	pthread_condattr_destroy(&attr);
	while (rest) {
		if (addresses_add(a, strsep(&rest, ","))) has_names = true;
		else has_numbers = true;
	}
	free(copy);
	if (has_numbers) addresses_post(a);
	if (has_names && !addresses_start(a)) zk_addresses_free(&a);
	return a;
}

void zk_addresses_set_connected(struct zk_addresses *a, bool connected)
{
	pthread_mutex_lock(&a->lock);
	if (a->connected && !connected) pthread_cond_signal(&a->wake);
	a->connected = connected;
	pthread_mutex_unlock(&a->lock);
}

void zk_addresses_free(struct zk_addresses **a)
{
	struct zk_addresses *gone = *a;
	*a = NULL;
	if (!gone) return;
	if (!gone->has_thread) {
		addresses_destroy(gone);
		return;
	}
	pthread_mutex_lock(&gone->lock);
	gone->box = NULL;
	pthread_cond_signal(&gone->wake);
	pthread_mutex_unlock(&gone->lock);
}
