#include "proxy/spool/pending_file.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/clock.h"
#include "common/base/disk.h"
#include "common/base/log.h"
#include "common/base/memory.h"
#include "common/base/path_error.h"

#define SUFFIX ".notes"

enum { TOLD_US = 60000000 };
/* Each record repeats its pool and host, so the file is much larger than the table in memory. */
#define FILE_BYTES_MAX ((size_t)4 << 30)

/* Log errno, at most once a minute. Always returns false. */
static bool tell(struct pending_file *f, const char *path)
{
	const int why = errno;
	if (f->told_us && clock_now_us() - f->told_us < TOLD_US) return false;
	f->told_us = clock_now_us();
	log_error("writes to the gutter fail, because pending deletes cannot be saved: %s: %s",
		  path, path_error(path, PATH_WRITE, why));
	return false;
}

/* Write all or nothing: parsing stops at a partial record, so all later records would be lost. */
static bool put(struct pending_file *f, struct slice bytes)
{
	const ssize_t n = pwrite(f->fd, bytes.p, bytes.n, (off_t)f->bytes);
	if (n == (ssize_t)bytes.n) {
		f->bytes += bytes.n;
		return true;
	}
	if (n >= 0 && ftruncate(f->fd, (off_t)f->bytes) == 0) errno = ENOSPC;
	return tell(f, f->path);
}

static bool create(struct pending_file *f, const char *folder, struct slice first)
{
	static uint32_t count; /* keeps names unique within one microsecond */
	f->path = xasprintf("%s/%llu-%d-%u" SUFFIX, folder, (unsigned long long)clock_wall_us(),
			    (int)getpid(), count++);
	mkdir(folder, 0700);
	f->fd = open(f->path, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
	if (f->fd >= 0 && flock(f->fd, LOCK_EX) == 0 && put(f, SLICE(PENDING_FILE_HEAD)) &&
	    put(f, first))
		return true;
	tell(f, f->path);
	pending_file_close(f, PENDING_FILE_GOES);
	return false;
}

bool pending_file_append(struct pending_file *f, const char *folder, struct slice first,
			 struct slice records)
{
	return (f->path || create(f, folder, first)) && put(f, records);
}

void pending_file_touch(const struct pending_file *f)
{
	if (f->path) futimens(f->fd, NULL);
}

void pending_file_close(struct pending_file *f, enum pending_file_end end)
{
	if (f->path && f->fd >= 0) {
		if (end == PENDING_FILE_GOES) unlink(f->path);
		close(f->fd);
	}
	free(f->path);
	*f = (struct pending_file){ .told_us = f->told_us };
}

uint32_t pending_file_parse(struct slice *rest, pending_record_fn *take, void *ctx)
{
	const struct slice head = SLICE(PENDING_FILE_HEAD);
	struct pending_record record;
	uint32_t count = 0;
	if (!slice_begins(*rest, head)) return 0;
	*rest = (struct slice){ rest->p + head.n, rest->n - head.n };
	while (pending_record_next(rest, &record)) count += take(ctx, &record);
	return count;
}

uint32_t pending_file_read(int fd, pending_record_fn *take, void *ctx)
{
	struct stat st;
	if (fstat(fd, &st) != 0 || !S_ISREG(st.st_mode) || st.st_size == 0) return 0;
	void *map = mmap(NULL, (size_t)st.st_size, PROT_READ, MAP_PRIVATE, fd, 0);
	if (map == MAP_FAILED) return 0;
	struct slice rest = { map, (size_t)st.st_size };
	const uint32_t count = pending_file_parse(&rest, take, ctx);
	munmap(map, (size_t)st.st_size);
	return count;
}

void pending_file_adopt(const char *path, enum folder_kind kind, left_file_fn *take, void *ctx)
{
	struct stat st;
	struct scratch text = { 0 };
	const int fd = open(path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK);
	if (fd < 0) return;
	/* An empty file may be one that its process has not locked yet. */
	if (fstat(fd, &st) == 0 && S_ISREG(st.st_mode) && st.st_size > 0 &&
	    flock(fd, LOCK_EX | LOCK_NB) == 0 && fstat(fd, &st) == 0 && st.st_nlink > 0 &&
	    disk_read_fd(fd, FILE_BYTES_MAX, &text) &&
	    take(ctx, &(struct left_file){ path, scratch_slice(&text), st.st_mtime,
					   kind == FOLDER_SHARED }))
		unlink(path);
	scratch_fini(&text);
	close(fd);
}

void pending_files_adopt(const char *folder, enum folder_kind kind, left_file_fn *take, void *ctx)
{
	DIR *d = opendir(folder);
	for (const struct dirent *e; d && (e = readdir(d));) {
		if (fnmatch("*" SUFFIX, e->d_name, 0) != 0) continue;
		char *path = xasprintf("%s/%s", folder, e->d_name);
		pending_file_adopt(path, kind, take, ctx);
		free(path);
	}
	if (d) closedir(d);
}
