#include "proxy/spool/spool.h"

#include <ctype.h>
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/clock.h"
#include "common/base/disk.h"
#include "common/base/log.h"
#include "common/base/memory.h"
#include "common/base/path_error.h"
#include "common/model/pool/pool_text.h"
#include "common/ring/hash.h"
#include "proxy/core/route.h"
#include "proxy/core/server_pool.h"
#include "proxy/spool/spool_batch.h"

#define DELETES	      ".deletes"
#define LATE	      "late+" /* put_encoded() writes no plus */
#define PENDING	      ".pending"
#define MCROUTER_NAME "[0-9][0-9][0-9][0-9][0-9][0-9][0-9][0-9]T[0-9][0-9]*-[0-9]*"

enum {
	FILE_BYTES_MAX = 1 << 30,    /* of deletes for one server */
	REFUSED_BYTES_MAX = 8 << 20, /* of lines that wait in memory for the end of their file */
	NOTE_BYTES = 1024,	     /* no note lies in two pages, so a kill cannot cut its write */
	AGAIN_US = 1000000,   /* a server that is still down is tried again after this time */
	FORGET_S = 7 * 86400, /* for deletes that are refused, or whose server is in no pool */
	MCROUTER_WRITES_S = 16 * 60, /* it writes to a file for 15 minutes at most */
	TOLD_US = 60000000,
	TURN_NOTES = 256, /* each turn writes 256 waiting deletes, plus 1/256 of the backlog */
	SERVER_BUCKETS = 4096,
};

_Static_assert(sizeof(struct kept_delete) <= NOTE_BYTES, "a note holds a delete");

struct spool_file {
	struct spool_file *next;
	char *path;
	bool is_mcrouters, has_told_refusal;
	/* Of the file that the offsets are about, or -1. While it is open, no new file can get the
	 * same inode number. */
	int fd;
	off_t sent;		   /* bytes from its beginning on that are done, or in `refused` */
	struct scratch refused;	   /* lines */
	bool is_unknown;	   /* no pool has the server, and ...                            */
	off_t forwarded;	   /* ... so many bytes went to the keys' present servers        */
	uint64_t again_us;	   /* not before that time                                       */
	struct spool_batch *batch; /* on its way, or NULL */
};

/* A server has missed a write. The delete for it has not yet moved to the server's file. */
struct missed_note {
	uint32_t note, bucket;
};

/* A worker's file of pending deletes. */
struct notes {
	int fd; /* -1: none yet */
	char *path;
	uint32_t count; /* places in the file */
	uint32_t *unused, unused_count;
	struct missed_note *missed;
	uint32_t missed_count, missed_room;
	struct io_timer timer; /* it is set up while `missed` is not NULL */
};

struct spool {
	char *folder;
	enum spool_format format;
	struct spool_file *files;
	uint64_t looked_us;			/* for new files */
	uint64_t told_us;			/* atomic: when the log last had a problem */
	uint32_t missed_counts[SERVER_BUCKETS]; /* atomic: of all workers, by bucket_of() */
	uint32_t worker_count;
	struct notes notes[];
};

static void tell(struct spool *s, const char *path)
{
	const int why = errno;
	const uint64_t now = clock_now_us(), told = __atomic_load_n(&s->told_us, __ATOMIC_RELAXED);
	if (told && now - told < TOLD_US) return;
	__atomic_store_n(&s->told_us, now, __ATOMIC_RELAXED);
	log_error("deletes for servers that are down cannot be kept: %s: %s", path,
		  path_error(path, PATH_WRITE, why));
}

static bool is_older(uint64_t time_s, uint64_t seconds)
{
	return time_s + seconds < clock_wall_us() / 1000000;
}

/* --- keeping ------------------------------------------------------------------------------- */

static void put_encoded(struct scratch *out, struct slice name)
{
	for (size_t i = 0; i < name.n; i++) {
		const unsigned char c = (unsigned char)name.p[i];
		scratch_printf(out, isalnum(c) || strchr(".:-_[]", c) ? "%c" : "%%%02X", c);
	}
}

/* "FOLDER/PREFIXSERVER@POOL.deletes". The caller frees it. */
static char *file_path(const struct spool *s, const char *prefix, const struct kept_delete *d)
{
	struct scratch name = { 0 }, address = { 0 };
	scratch_puts(&name, slice_of(prefix));
	pool_text_address(&(struct server_spec){ .endpoint = { (char *)d->host, d->port } },
			  &address);
	put_encoded(&name, scratch_slice(&address));
	scratch_puts(&name, SLICE("@"));
	put_encoded(&name, slice_of(d->pool));
	/* A file's name may have 255 bytes: a hash stands for the end of longer ones. */
	const unsigned long long digest = hash_murmur64a(scratch_slice(&name), 0);
	char *path = name.n < 200
			 ? xasprintf("%s/%.*s" DELETES, s->folder, (int)name.n, name.p)
			 : xasprintf("%s/%.180s%016llx" DELETES, s->folder, name.p, digest);
	scratch_fini(&name);
	scratch_fini(&address);
	return path;
}

/* AS1.0 names no pool, but the name of our file does. */
static void pool_of_path(const char *path, struct kept_delete *d)
{
	const char *p = strchr(strrchr(path, '/'), '@'), *end = strrchr(path, '.');
	size_t n = 0;
	for (p = p ? p + 1 : end; p < end && n + 1 < sizeof(d->pool); p++) {
		const char digits[3] = { p[1], p[2], '\0' };
		const bool is_encoded = *p == '%' && end - p > 2;
		d->pool[n++] = is_encoded ? (char)strtoul(digits, NULL, 16) : *p;
		if (is_encoded) p += 2;
	}
}

/* Locked: no other thread or process writes to it, or removes it. -1: errno says why. */
static int file_open(const char *path, int flags)
{
	struct stat st = { 0 };
	while (st.st_nlink == 0) {
		const int fd = open(path, flags | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK, 0600);
		const bool good = fd >= 0 && flock(fd, LOCK_EX) == 0 && fstat(fd, &st) == 0;
		if (good && st.st_nlink > 0) return fd;
		const int why = errno;
		if (fd >= 0) close(fd);
		errno = why;
		if (!good) return -1;
	}
	return -1;
}

/* All of it or nothing. */
static bool file_append(int fd, struct slice line)
{
	struct stat st;
	char last = '\n';
	if (fstat(fd, &st) != 0) return false;
	if (st.st_size > FILE_BYTES_MAX) {
		errno = EFBIG;
		return false;
	}
	/* A crash of the host may have cut the last line. */
	if (st.st_size > 0 && pread(fd, &last, 1, st.st_size - 1) < 0) return false;
	if (last != '\n' && write(fd, "\n", 1) != 1) return false;
	const ssize_t n = write(fd, line.p, line.n);
	if (n == (ssize_t)line.n) return true;
	if (n >= 0) errno = ENOSPC;
	const int why = errno;
	if (n > 0 && ftruncate(fd, st.st_size) != 0) log_error("%s", strerror(errno));
	errno = why;
	return false;
}

static bool keep_in(struct spool *s, const char *prefix, const struct kept_delete *d)
{
	if (!s) return false;
	struct scratch line = { 0 };
	char *path = file_path(s, prefix, d);
	spool_line_write(d, s->format, &line);
	const int fd = file_open(path, O_RDWR | O_APPEND | O_CREAT);
	const bool kept = fd >= 0 && file_append(fd, scratch_slice(&line));
	if (!kept) tell(s, path);
	if (fd >= 0) close(fd);
	scratch_fini(&line);
	free(path);
	return kept;
}

bool spool_keep(struct spool *s, const struct kept_delete *d)
{
	return keep_in(s, "", d);
}

bool spool_keep_late(struct spool *s, const struct kept_delete *d)
{
	return keep_in(s, LATE, d);
}

/* Two servers may share a bucket. Then both count as having deletes until those are written. */
static uint32_t bucket_of(const struct kept_delete *d)
{
	return (uint32_t)(hash_murmur64a(slice_of(d->host), d->port) % SERVER_BUCKETS);
}

bool spool_has_deletes(const struct spool *s, const struct kept_delete *d)
{
	if (__atomic_load_n(&s->missed_counts[bucket_of(d)], __ATOMIC_ACQUIRE) > 0) return true;
	char *path = file_path(s, "", d);
	const bool has = access(path, F_OK) == 0 || errno != ENOENT;
	free(path);
	return has;
}

/* --- pending deletes ----------------------------------------------------------------------- */

static bool notes_open(struct spool *s, struct notes *n, uint32_t worker)
{
	free(n->path);
	n->path = xasprintf("%s/%llu-%d-%u" PENDING, s->folder, (unsigned long long)clock_wall_us(),
			    (int)getpid(), worker);
	n->fd = file_open(n->path, O_RDWR | O_CREAT | O_EXCL);
	return n->fd >= 0;
}

uint32_t spool_note(const struct core *core, const struct kept_delete *d)
{
	struct spool *s = core->spool;
	struct notes *n = s ? &s->notes[core->index] : NULL;
	if (!n) return 0;
	const uint32_t place = n->unused_count > 0 ? n->unused[n->unused_count - 1] : n->count;
	if ((n->fd < 0 && !notes_open(s, n, core->index)) ||
	    pwrite(n->fd, d, sizeof(*d), (off_t)place * NOTE_BYTES) != (ssize_t)sizeof(*d)) {
		tell(s, n->path);
		return 0;
	}
	if (n->unused_count > 0) n->unused_count--;
	else n->unused = xreallocarray(n->unused, ++n->count, sizeof(*n->unused));
	return place + 1;
}

/* A time of 0 marks a place as unused. */
static bool note_clear(int fd, uint32_t place)
{
	const uint64_t none = 0;
	return pwrite(fd, &none, sizeof(none), (off_t)place * NOTE_BYTES) == (ssize_t)sizeof(none);
}

void spool_forget(const struct core *core, uint32_t note)
{
	if (note == 0) return;
	struct notes *n = &core->spool->notes[core->index];
	if (!note_clear(n->fd, note - 1)) tell(core->spool, n->path);
	n->unused[n->unused_count++] = note - 1;
}

static void keep_note(const struct core *core, const struct notes *n, uint32_t note)
{
	struct kept_delete d;
	if (pread(n->fd, &d, sizeof(d), (off_t)(note - 1) * NOTE_BYTES) != (ssize_t)sizeof(d)) {
		tell(core->spool, n->path);
		return; /* the note stays for the next process */
	}
	const bool is_kept = spool_keep(core->spool, &d);
	spool_forget(core, note);
	const enum pool_metric m = is_kept ? POOL_kept_deletes : POOL_lost_deletes;
	const struct route *root = core->view ? view_pool_root(core->view, d.pool) : NULL;
	if (root) metric_add(&root->pool->stats->slots[core->index].m[m], 1);
}

static void keep_missed(const struct core *core, struct notes *n, uint32_t most)
{
	for (; most > 0 && n->missed_count > 0; most--) {
		const struct missed_note m = n->missed[--n->missed_count];
		keep_note(core, n, m.note);
		__atomic_fetch_sub(&core->spool->missed_counts[m.bucket], 1, __ATOMIC_RELEASE);
	}
}

static void on_missed(int fd, short what, void *owner)
{
	(void)fd, (void)what;
	const struct core *core = owner;
	struct notes *n = &core->spool->notes[core->index];
	keep_missed(core, n, TURN_NOTES + n->missed_count / TURN_NOTES);
	if (n->missed_count > 0) io_timer_set(&n->timer, 1);
}

void spool_keep_note(struct core *core, uint32_t note, const struct kept_delete *d)
{
	struct notes *n = &core->spool->notes[core->index];
	const struct missed_note m = { note, bucket_of(d) };
	if (!n->missed) io_timer_init(&n->timer, &core->loop, on_missed, core);
	if (n->missed_count == n->missed_room) {
		n->missed_room = 2 * n->missed_room + TURN_NOTES;
		n->missed = xreallocarray(n->missed, n->missed_room, sizeof(*n->missed));
	}
	n->missed[n->missed_count++] = m;
	__atomic_fetch_add(&core->spool->missed_counts[m.bucket], 1, __ATOMIC_RELAXED);
	if (!io_timer_armed(&n->timer)) io_timer_set(&n->timer, 0);
}

void spool_end_worker(const struct core *core)
{
	struct notes *n = core->spool ? &core->spool->notes[core->index] : NULL;
	if (!n || !n->missed) return;
	io_timer_stop(&n->timer);
	keep_missed(core, n, UINT32_MAX);
	free(n->missed);
	n->missed = NULL;
	n->missed_room = 0;
}

static void notes_fini(struct notes *n)
{
	if (n->fd >= 0 && n->unused_count == n->count) unlink(n->path);
	if (n->fd >= 0) close(n->fd);
	free(n->unused);
	free(n->path);
}

/* If nobody has the file locked, its process has died: keep what was on its way. */
static void pending_deletes_adopt(struct spool *s, const char *path)
{
	struct kept_delete d;
	uint32_t count = 0;
	const int fd = open(path, O_RDWR | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK);
	bool good = fd >= 0 && flock(fd, LOCK_EX | LOCK_NB) == 0;
	for (uint32_t place = 0; good; place++) {
		const ssize_t n = pread(fd, &d, sizeof(d), (off_t)place * NOTE_BYTES);
		good = n >= 0;
		if (n < (ssize_t)sizeof(d)) break;
		if (d.time_s == 0 || d.key_bytes == 0 || d.key_bytes > MC_KEY_MAX) continue;
		d.host[sizeof(d.host) - 1] = d.pool[sizeof(d.pool) - 1] = '\0';
		good = spool_keep(s, &d) && note_clear(fd, place);
		count += good;
	}
	if (count > 0)
		log_notice("%u deletes were in flight when a proxy died: they are kept", count);
	if (good) unlink(path);
	if (fd >= 0) close(fd);
}

/* --- reading ------------------------------------------------------------------------------- */

static void batch_free(struct spool_batch **b)
{
	if (*b) scratch_fini(&(*b)->keys_text);
	free(*b);
	*b = NULL;
}

/* The whole lines from `at` on. `is_whole`: nobody is writing, so the file's end ends a line. */
static struct spool_batch *batch_read(struct spool_file *f, off_t at, bool is_whole)
{
	struct spool_batch *b = xcalloc(1, sizeof(*b));
	const ssize_t n = pread(f->fd, b->text, BATCH_BYTES, at);
	const char *end = n > 0 ? memrchr(b->text, '\n', (size_t)n) : NULL;
	b->file = f;
	b->is_late = slice_begins(slice_of(strrchr(f->path, '/') + 1), SLICE(LATE));
	if (end) b->bytes = (uint32_t)(end + 1 - b->text);
	else if (n == BATCH_BYTES || (n > 0 && is_whole)) b->bytes = (uint32_t)n;
	return b;
}

/* The delete in the next line, which begins at *at; false: there is no more. A line that makes no
 * sense is skipped. */
static bool batch_next_line(const struct spool_batch *b, uint32_t *at, struct slice *line_out,
			    struct kept_delete *out)
{
	while (*at < b->bytes) {
		const char *p = b->text + *at, *end = memchr(p, '\n', b->bytes - *at);
		*line_out = (struct slice){ p, end ? (size_t)(end + 1 - p) : b->bytes - *at };
		*at += (uint32_t)line_out->n;
		if (spool_line_read(*line_out, out)) return true;
		log_warn("%s: a line is skipped, as it is not a delete: %.80s", b->file->path, p);
	}
	return false;
}

static void batch_find_keys(struct spool_batch *b)
{
	struct kept_delete d;
	struct slice line;
	for (uint32_t at = 0; batch_next_line(b, &at, &line, &d);) {
		if (b->count == 0) b->first = d;
		if (b->count == KEYS_MAX || d.port != b->first.port ||
		    strcmp(d.host, b->first.host) != 0) {
			b->bytes = (uint32_t)(line.p - b->text);
			break;
		}
		b->keys[b->count++] = (struct batch_key){ .batch = b,
							  .line = line,
							  .key_at = (uint32_t)b->keys_text.n,
							  .key_bytes = d.key_bytes,
							  .is_old = is_older(d.time_s, FORGET_S) };
		scratch_put(&b->keys_text, d.key, d.key_bytes);
	}
	if (!b->first.pool[0]) pool_of_path(b->file->path, &b->first);
}

static void file_rewind(struct spool_file *f)
{
	f->sent = f->forwarded = 0;
	scratch_fini(&f->refused);
}

static void file_close(struct spool_file *f)
{
	if (f->fd >= 0) close(f->fd);
	f->fd = -1;
	file_rewind(f);
}

/* Lock the file that has the name now. Another process may have sent the same deletes and removed
 * the file, and a new one may have taken its place. False: errno says why. */
static bool file_lock(struct spool_file *f, struct stat *st_out)
{
	if (f->fd >= 0 && flock(f->fd, LOCK_EX) == 0 && fstat(f->fd, st_out) == 0 &&
	    st_out->st_nlink > 0 && st_out->st_size >= f->sent)
		return true;
	file_close(f);
	f->fd = file_open(f->path, O_RDONLY);
	if (f->fd >= 0 && fstat(f->fd, st_out) == 0) return true;
	const int why = errno;
	file_close(f);
	errno = why;
	return false;
}

enum file_step { FILE_WAITS, FILE_HAS_BATCH, FILE_IS_DONE };

/* All lines were sent: only those that were refused stay. */
static enum file_step file_end(struct spool_file *f, const struct stat *st)
{
	if (f->refused.n == 0) return unlink(f->path) == 0 ? FILE_IS_DONE : FILE_WAITS;
	/* If this fails, all lines are sent once more. */
	if (f->refused.n != (size_t)st->st_size)
		disk_replace(f->path, scratch_slice(&f->refused), 0600);
	file_rewind(f);
	return FILE_WAITS;
}

static enum file_step file_step_ours(struct spool_file *f, const struct stat *st)
{
	const bool forwards = f->is_unknown && f->forwarded < st->st_size;
	if (st->st_size == f->sent) return file_end(f, st);
	f->batch = batch_read(f, forwards ? f->forwarded : f->sent, true);
	f->batch->forwards = forwards;
	return FILE_HAS_BATCH;
}

/* mcrouter has all servers in one file, and may still be writing to it. */
static enum file_step file_step_mcrouters(struct spool *s, struct spool_file *f,
					  const struct stat *st)
{
	const bool is_closed = is_older((uint64_t)st->st_mtime, MCROUTER_WRITES_S);
	struct spool_batch *b = batch_read(f, f->sent, is_closed);
	struct kept_delete d;
	struct slice line;
	uint32_t at = 0, done = b->bytes;
	while (done == b->bytes && batch_next_line(b, &at, &line, &d))
		if (!spool_keep(s, &d)) done = (uint32_t)(line.p - b->text);
	batch_free(&b);
	f->sent += done;
	if (done > 0) f->again_us = s->looked_us = 0;
	if (f->sent < st->st_size || !is_closed || unlink(f->path) != 0) return FILE_WAITS;
	*strrchr(f->path, '/') = '\0';
	rmdir(f->path); /* stays while it has other files */
	return FILE_IS_DONE;
}

static enum file_step file_step(struct spool *s, struct spool_file *f, uint64_t now_us)
{
	struct stat st;
	if (f->batch || now_us < f->again_us) return FILE_WAITS;
	f->again_us = now_us + AGAIN_US;
	if (!file_lock(f, &st)) {
		if (errno == ENOENT) return FILE_IS_DONE;
		tell(s, f->path);
		return FILE_WAITS;
	}
	const enum file_step step =
	    f->is_mcrouters ? file_step_mcrouters(s, f, &st) : file_step_ours(f, &st);
	flock(f->fd, LOCK_UN);
	if (f->batch) batch_find_keys(f->batch);
	return step;
}

static void file_free(struct spool_file *f)
{
	batch_free(&f->batch);
	file_close(f);
	free(f->path);
	free(f);
}

/* --- the folder ---------------------------------------------------------------------------- */

static void spool_add(struct spool *s, const char *path, bool is_mcrouters)
{
	struct spool_file *f = s->files;
	while (f && strcmp(f->path, path) != 0) f = f->next;
	if (f) return;
	f = xmalloc(sizeof(*f));
	*f = (struct spool_file){
		.next = s->files, .path = xstrdup(path), .is_mcrouters = is_mcrouters, .fd = -1
	};
	s->files = f;
}

static bool name_is(const char *name, const char *pattern)
{
	return fnmatch(pattern, name, 0) == 0;
}

static void spool_look(struct spool *s, const char *folder)
{
	const bool is_top = folder == s->folder;
	DIR *d = opendir(folder);
	for (const struct dirent *e; d && (e = readdir(d));) {
		char *path = xasprintf("%s/%s", folder, e->d_name);
		if (is_top && name_is(e->d_name, "*" DELETES)) spool_add(s, path, false);
		else if (is_top && name_is(e->d_name, "*" PENDING)) pending_deletes_adopt(s, path);
		else if (is_top && name_is(e->d_name, MCROUTER_NAME)) spool_look(s, path);
		else if (name_is(e->d_name, MCROUTER_NAME)) spool_add(s, path, true);
		free(path);
	}
	if (d) closedir(d);
}

struct spool_batch *spool_next(struct spool *s)
{
	const uint64_t now = clock_now_us();
	/* The caller comes once a second, and not exactly. */
	if (now - s->looked_us >= AGAIN_US / 2) {
		s->looked_us = now;
		spool_look(s, s->folder);
	}
	for (struct spool_file **at = &s->files, *f; (f = *at);) {
		const enum file_step step = file_step(s, f, now);
		if (step == FILE_HAS_BATCH) return f->batch;
		if (step == FILE_WAITS) {
			at = &f->next;
			continue;
		}
		*at = f->next;
		file_free(f);
	}
	return NULL;
}

/* How many bytes of the batch are settled? Refused lines among them go to f->refused. */
static uint32_t batch_settle(const struct spool_batch *b, struct spool_file *f)
{
	for (const struct batch_key *k = b->keys; k < b->keys + b->count; k++) {
		if (k->state == KEY_OPEN || (k->state == KEY_REFUSED && b->forwards))
			return (uint32_t)(k->line.p - b->text);
		if (k->state == KEY_DONE) continue;
		if (k->is_old || !f->has_told_refusal)
			log_warn("%s: a spooled delete is refused, and %s: %.*s", f->path,
				 k->is_old ? "given up after a week" : "tried again later",
				 (int)k->key_bytes, b->keys_text.p + k->key_at);
		f->has_told_refusal |= !k->is_old;
		if (!k->is_old) scratch_puts(&f->refused, k->line);
	}
	return b->bytes;
}

/* Nobody knows the server: it may come back, or another process has it. */
static void file_forget_if_old(struct spool_file *f)
{
	struct stat st;
	if (!file_lock(f, &st)) return;
	if (is_older((uint64_t)st.st_mtime, FORGET_S) && unlink(f->path) == 0)
		log_warn("%s is removed, as no pool has had its server for a week", f->path);
	flock(f->fd, LOCK_UN);
}

void spool_finished(struct spool_batch *b)
{
	struct spool_file *f = b->file;
	const bool is_unknown = b->count > 0 ? !b->dest : f->is_unknown;
	const uint32_t settled = batch_settle(b, f);
	*(b->forwards ? &f->forwarded : &f->sent) += settled;
	const bool goes_on = settled > 0 || is_unknown != f->is_unknown;
	if (is_unknown && !f->is_unknown) {
		if (f->refused.n > 0) file_rewind(f);
		f->forwarded = f->sent;
	}
	f->is_unknown = is_unknown;
	batch_free(&f->batch);
	if (f->refused.n > REFUSED_BYTES_MAX) file_rewind(f);
	else if (goes_on) f->again_us = 0;
	else if (is_unknown) file_forget_if_old(f);
	/* Many servers may be down: a file that is at its beginning needs no descriptor. */
	if (f->sent == 0 && f->forwarded == 0) file_close(f);
}

struct spool *spool_open(const char *folder, enum spool_format format, uint32_t worker_count)
{
	struct spool *s = xcalloc(1, sizeof(*s) + worker_count * sizeof(s->notes[0]));
	s->folder = xstrdup(folder);
	s->format = format;
	s->worker_count = worker_count;
	for (uint32_t i = 0; i < worker_count; i++) s->notes[i].fd = -1;
	if ((mkdir(folder, 0700) == 0 || errno == EEXIST) && access(folder, W_OK | X_OK) == 0)
		return s;
	tell(s, folder);
	spool_free(&s);
	return NULL;
}

void spool_free(struct spool **s)
{
	if (!*s) return;
	while ((*s)->files) {
		struct spool_file *f = (*s)->files;
		(*s)->files = f->next;
		file_free(f);
	}
	for (uint32_t i = 0; i < (*s)->worker_count; i++) notes_fini(&(*s)->notes[i]);
	free((*s)->folder);
	free(*s);
	*s = NULL;
}

const struct server_spec *spool_find_server(const struct server_pool *pool, const char *name)
{
	const struct server_spec *s = name ? pool_spec_server(pool->spec, name) : NULL;
	return s || !name || !pool->next ? s : pool_spec_server(pool->next->spec, name);
}
