#include "common/client/dump_drain.h"

#include <errno.h>
#include <stdlib.h>

#include "common/base/clock.h"
#include "common/base/list.h"
#include "common/base/memory.h"

enum { DRAIN_US = 60000000, READ_BYTES = 65536 };

struct dump_drain {
	LIST_ENTRY(dump_drain) link;
	const struct io_loop *loop;
	struct io_watch watch;
	struct io_timer silence;
	uint64_t silence_us, until_us;
	bool is_in_line;
};

static __thread LIST_HEAD(, dump_drain) drains;

static void drain_free(struct dump_drain *d)
{
	LIST_REMOVE(d, link);
	io_timer_stop(&d->silence);
	io_watch_stop(&d->watch);
	io_close(io_watch_fd(&d->watch));
	free(d);
}

/* True if the dump's last line begins in `text`. All other lines begin with "key=" or "OK". */
static bool drain_finds_end(struct dump_drain *d, struct slice text)
{
	for (const char *p = text.p, *end = text.p + text.n; p < end;) {
		if (!d->is_in_line && *p != 'k' && *p != 'O') return true;
		const char *newline = memchr(p, '\n', (size_t)(end - p));
		d->is_in_line = newline == NULL;
		p = newline != NULL ? newline + 1 : end;
	}
	return false;
}

static void drain_on_read(int fd, short what, void *owner)
{
	(void)what;
	struct dump_drain *d = owner;
	char text[READ_BYTES];
	const ssize_t n = io_read(fd, text, sizeof(text));
	if (n < 0 && (errno == EAGAIN || errno == EINTR)) return;
	if (n <= 0 || drain_finds_end(d, (struct slice){ text, (size_t)n }) ||
	    clock_now_us() >= d->until_us)
		drain_free(d);
	else io_timer_set(&d->silence, d->silence_us);
}

static void drain_on_silence(int fd, short what, void *owner)
{
	(void)fd, (void)what;
	drain_free(owner);
}

void dump_drain_begin(struct io_loop *loop, int fd, struct slice received, uint32_t silence_ms)
{
	struct dump_drain *d = xcalloc(1, sizeof(*d));
	d->loop = loop;
	d->silence_us = silence_ms * UINT64_C(1000);
	d->until_us = clock_now_us() + DRAIN_US;
	LIST_INSERT_HEAD(&drains, d, link);
	io_watch_init(&d->watch, loop, fd, drain_on_read, d);
	io_timer_init(&d->silence, loop, drain_on_silence, d);
	if (received.n > 0 && drain_finds_end(d, received)) {
		drain_free(d);
		return;
	}
	io_watch_set(&d->watch, IO_READ);
	io_timer_set(&d->silence, d->silence_us);
}

uint32_t dump_drains_count(const struct io_loop *loop)
{
	uint32_t count = 0;
	const struct dump_drain *d = NULL;
	LIST_FOREACH (d, &drains, link) count += d->loop == loop;
	return count;
}

void dump_drains_finish(struct io_loop *loop)
{
	while (dump_drains_count(loop) > 0) io_loop_turn(loop);
}
