#include "agent/ctl/backup/download.h"

#include <errno.h>
#include <unistd.h>

enum { HEADER_MAX = 1024 };

static void fail_file(const struct download *d)
{
	links_fail(d->link->set, "%s: %s", d->path, strerror(errno));
}

static void drop_held(struct download *d, size_t n)
{
	memmove(d->held.p, d->held.p + n, d->held.n - n);
	d->held.n -= n;
}

static void write_held(struct download *d, size_t n)
{
	if (fwrite(d->held.p, 1, n, d->file) != n) fail_file(d);
	drop_held(d, n);
}

/* "$BYTES" or "$EOF:MARK". Until then, the server sends empty lines. */
static void read_header(struct download *d)
{
	for (const char *end; !d->has_header && (end = memchr(d->held.p, '\n', d->held.n));) {
		const size_t n = (size_t)(end + 1 - d->held.p);
		const struct slice line = slice_trim_newline((struct slice){ d->held.p, n });
		d->has_header = line.n > 0;
		if (slice_begins(line, SLICE("$EOF:")) && line.n == 5 + DOWNLOAD_MARK_BYTES)
			scratch_put(&d->mark, line.p + 5, DOWNLOAD_MARK_BYTES);
		else if (line.n > 0 && !slice_number_after(line, "$", &d->left_bytes))
			link_refused(d->link, "SYNC", line);
		drop_held(d, n);
	}
	if (!d->has_header && d->held.n > HEADER_MAX)
		link_refused(d->link, "SYNC", scratch_slice(&d->held));
}

static void read_body(struct download *d)
{
	if (d->mark.n == 0) {
		const size_t n = d->held.n < d->left_bytes ? d->held.n : d->left_bytes;
		write_held(d, n);
		d->left_bytes -= n;
		d->is_done = d->left_bytes == 0;
		return;
	}
	if (d->held.n > d->mark.n) write_held(d, d->held.n - d->mark.n);
	d->is_done = slice_eq(scratch_slice(&d->held), scratch_slice(&d->mark));
}

static void on_bytes(void *ctx, const struct server_answer *a)
{
	struct download *d = ctx;
	if (d->is_done || !link_got(d->link, a)) return;
	scratch_puts(&d->held, a->bytes);
	read_header(d);
	if (d->has_header && !links_failed(d->link->set)) read_body(d);
	if (d->is_done) d->link->is_open = false; /* the server closes it now */
}

void download_begin(struct download *d)
{
	if (links_failed(d->link->set)) return;
	d->file = fopen(d->path, "wxe");
	if (d->file == NULL) fail_file(d);
	/* With rdb-only, the server keeps no writes for us, and never counts us as in sync. */
	link_ask(d->link, SERVER_RESP, SLICE("REPLCONF capa eof rdb-only 1\r\n"), NULL, NULL);
	if (d->valkey_version != NULL) { /* otherwise it refuses what an old replica cannot read */
		char command[80];
		snprintf(command, sizeof(command), "REPLCONF version %.40s\r\n", d->valkey_version);
		link_ask(d->link, SERVER_RESP, slice_of(command), NULL, NULL);
	}
	while (!links_failed(d->link->set) && server_conn_asked(d->link->conn) > 0)
		io_loop_turn(&d->link->set->loop);
	link_ask(d->link, SERVER_BYTES, SLICE("SYNC\r\n"), on_bytes, d);
}

void download_end(struct download *d)
{
	if (d->file != NULL) {
		if (fflush(d->file) != 0 || fsync(fileno(d->file)) != 0) fail_file(d);
		if (fclose(d->file) != 0) fail_file(d);
	}
	link_close(d->link);
	scratch_fini(&d->mark);
	scratch_fini(&d->held);
}
