#include "proxy/process/detect_protocol.h"

#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "common/base/clock.h"
#include "common/base/memory.h"
#include "common/net/dns_call.h"
#include "common/net/net.h"
#include "common/proto/redis/codec_resp.h"

enum { WAIT_MS = 2000, ADDRESSES_MAX = 4, READ_BYTES = 8192, REPLIES_MAX_BYTES = 1 << 20 };

/* Redis answers these commands, while memcached replies with errors. */
static const char questions[] = "PING\r\nINFO\r\n";

/* Resolves `e`, and returns the number of addresses. All of them are tried, because a name such as
 * localhost has several, and the server may listen on only one. */
static uint32_t find_addresses(const struct endpoint *e, struct net_addr out[ADDRESSES_MAX])
{
	const struct addrinfo hints = { .ai_socktype = SOCK_STREAM };
	struct addrinfo *list = NULL;
	char port[8];
	uint32_t count = 0;
	if (net_addr_numeric(e->host, e->port, out)) return 1;
	snprintf(port, sizeof(port), "%u", e->port);
	if (dns_call_addresses(DNS_AS_CONFIGURED, e->host, port, &hints, &list) != 0) return 0;
	for (const struct addrinfo *a = list; a != NULL && count < ADDRESSES_MAX; a = a->ai_next) {
		memcpy(&out[count].ss, a->ai_addr, a->ai_addrlen);
		out[count++].len = a->ai_addrlen;
	}
	freeaddrinfo(list);
	return count;
}

static struct detected judge(struct slice reply)
{
	if (slice_begins(reply, SLICE("+PONG")) || slice_begins(reply, SLICE("-")))
		return (struct detected){ .kind = KIND_REDIS,
					  .wants_login = slice_begins(reply, SLICE("-NOAUTH")) };
	if (slice_begins(reply, SLICE("ERROR"))) return (struct detected){ .kind = KIND_MEMCACHED };
	if (slice_begins(reply, SLICE("CLIENT_ERROR")))
		return (struct detected){ .kind = KIND_MEMCACHED, .wants_login = true };
	return (struct detected){ .kind = KIND_UNKNOWN };
}

/* One connection. A server with several addresses has several. */
struct attempt {
	struct detected *result;
	struct scratch replies;
};

/* Returns false when the replies have told all that they can. */
static bool read_replies(struct slice replies, struct detected *out)
{
	const char *newline = memchr(replies.p, '\n', replies.n);
	if (newline == NULL) return true;
	if (out->kind == KIND_UNKNOWN) *out = judge(replies);
	if (out->kind != KIND_REDIS || out->info.n > 0) return false;
	const struct slice info =
	    resp_value(newline + 1, (size_t)(replies.p + replies.n - newline - 1));
	if (info.n == 0) return true;
	if (!resp_is_error(info)) scratch_puts(&out->info, resp_text(info));
	return false;
}

/* Sends the questions or reads replies. Returns false when the connection is finished. */
static bool step(struct pollfd *p, struct attempt *a)
{
	if (p->events == POLLOUT) {
		p->events = POLLIN;
		return send(p->fd, questions, sizeof(questions) - 1, MSG_NOSIGNAL) > 0;
	}
	const ssize_t n = recv(p->fd, scratch_reserve(&a->replies, READ_BYTES), READ_BYTES, 0);
	if (n <= 0) return false;
	a->replies.n += (size_t)n;
	return read_replies(scratch_slice(&a->replies), a->result) &&
	       a->replies.n < REPLIES_MAX_BYTES;
}

void detected_free(struct detected *found, uint32_t count)
{
	for (uint32_t i = 0; i < count; i++) scratch_fini(&found[i].info);
	free(found);
}

struct detected *detect_protocol(const struct pool_spec *pool)
{
	struct detected *out = xcalloc(pool->server_count, sizeof(*out));
	const size_t room = (size_t)pool->server_count * ADDRESSES_MAX;
	struct pollfd *polls = xcalloc(room, sizeof(*polls));
	struct attempt *attempts = xcalloc(room, sizeof(*attempts));
	size_t count = 0;
	for (uint32_t i = 0; i < pool->server_count; i++) {
		struct net_addr addresses[ADDRESSES_MAX];
		for (uint32_t k = find_addresses(&pool->servers[i].endpoint, addresses); k-- > 0;) {
			if (net_connect_nonblocking(&addresses[k], &polls[count].fd) != ERR_NONE)
				continue;
			polls[count].events = POLLOUT;
			attempts[count++].result = &out[i];
		}
	}
	const uint64_t end_ms = clock_now_us() / 1000 + WAIT_MS;
	for (uint64_t now_ms = end_ms - WAIT_MS; count > 0 && now_ms < end_ms;
	     now_ms = clock_now_us() / 1000) {
		if (poll(polls, count, (int)(end_ms - now_ms)) <= 0) continue;
		for (size_t i = count; i-- > 0;) {
			if (polls[i].revents == 0 || step(&polls[i], &attempts[i])) continue;
			close(polls[i].fd);
			scratch_fini(&attempts[i].replies);
			polls[i] = polls[--count];
			attempts[i] = attempts[count];
		}
	}
	while (count-- > 0) {
		close(polls[count].fd);
		scratch_fini(&attempts[count].replies);
	}
	free(polls);
	free(attempts);
	return out;
}
