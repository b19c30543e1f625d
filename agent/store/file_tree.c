#include "agent/store/file_tree.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/inotify.h>
#include <sys/stat.h>
#include <unistd.h>
#include <xxhash.h>

#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/base/memory.h"

enum { FILE_NAME_MAX = 240, FILE_NO_LOCK = -1 };

/* In the order in which they are looked for. The last is for all nodes, the others but the first
 * only for what people write. */
static const char *const file_suffixes[] = { "", ".yml", ".yaml", ".json", ".data" };
enum { FILE_SUFFIXES = 5, FILE_PLAIN = 0, FILE_DATA = 4 };

static bool file_ends(const char *name, size_t n, const char *end)
{
	size_t m = strlen(end);
	return n > m && memcmp(name + n - m, end, m) == 0;
}

static bool file_by_people(const char *name, size_t n)
{
	return (n == 4 && memcmp(name, "spec", 4) == 0) ||
	       (n == 6 && memcmp(name, "routes", 6) == 0);
}

/* How many bytes of a file's name are the node's; 0: it is no node's. */
static size_t file_node_part(const char *name)
{
	size_t n = strlen(name);
	if (name[0] == '.' || name[0] == '#' || name[n - 1] == '~') return 0;
	if (file_ends(name, n, ".data")) return n - 5;
	for (int i = FILE_PLAIN + 1; i < FILE_DATA; i++) {
		size_t m = n - strlen(file_suffixes[i]);
		if (file_ends(name, n, file_suffixes[i]) && file_by_people(name, m)) return m;
	}
	return n;
}

bool file_path_ok(const char *path)
{
	for (const char *p = path; *p; p += *p == '/') {
		size_t n = strcspn(p, "/");
		char name[FILE_NAME_MAX];
		if (n >= sizeof(name)) return false;
		memcpy(name, p, n);
		name[n] = '\0';
		if (file_node_part(name) != n) return false;
		p += n;
	}
	return true;
}

static void file_name(const char *dir, const char *path, const char *suffix,
		      char out[FILE_PATH_MAX])
{
	snprintf(out, FILE_PATH_MAX, "%s%s%s%s", dir, *path ? "/" : "", path, suffix);
}

/* May the data of this node be in a file with suffix `i`? */
static bool file_spelling(const char *path, int i)
{
	const char *last = strrchr(path, '/');
	last = last ? last + 1 : path;
	if (i == FILE_PLAIN || !*path) return i == FILE_PLAIN;
	return i == FILE_DATA || file_by_people(last, strlen(last));
}

static enum store_rc file_rc(int error)
{
	switch (error) {
	case 0: return STORE_OK;
	case ENOENT: return STORE_NO_NODE;
	case EACCES:
	case EPERM:
	case EROFS: return STORE_REFUSED;
	case ENOTDIR:
	case ELOOP:
	case ENAMETOOLONG: return STORE_INVALID;
	case ENOSPC:
	case EDQUOT: return STORE_FULL;
	default: return STORE_AWAY; /* broken */
	}
}

/* --- looking ------------------------------------------------------------------------------- */

/* Read at most STORE_DATA_MAX bytes of an open file. */
static enum store_rc file_read(int fd, struct file_node *n)
{
	struct stat st;
	n->data = xmalloc(STORE_DATA_MAX + 1);
	ssize_t got;
	while (n->bytes <= STORE_DATA_MAX &&
	       (got = read(fd, n->data + n->bytes, STORE_DATA_MAX + 1 - n->bytes)) != 0) {
		if (got < 0 && errno != EINTR) return file_rc(errno);
		if (got > 0) n->bytes += (size_t)got;
	}
	if (fstat(fd, &st) != 0) return file_rc(errno);
	n->meta.mtime_ns = (int64_t)st.st_mtim.tv_sec * 1000000000 + st.st_mtim.tv_nsec;
	n->meta.size = (uint64_t)st.st_size;
	if (n->bytes > STORE_DATA_MAX) {
		n->bytes = 0;
		return STORE_TOO_LARGE;
	}
	n->meta.hash = XXH3_64bits(n->data, n->bytes);
	char *fit = realloc(n->data, n->bytes + 1);
	if (fit) n->data = fit;
	return STORE_OK;
}

/* Find the file with the node's data, and whether there is a directory. */
static void file_find(const char *dir, const char *path, struct file_node *n)
{
	*n = (struct file_node){ .rc = STORE_NO_NODE };
	for (int i = 0; i < FILE_SUFFIXES; i++) {
		char name[FILE_PATH_MAX];
		if (!file_spelling(path, i)) continue;
		file_name(dir, path, file_suffixes[i], name);
		int fd = open(name, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
		struct stat st;
		if (fd < 0) {
			if (errno != ENOENT && errno != ENOTDIR) n->rc = file_rc(errno);
			continue;
		}
		if (fstat(fd, &st) != 0) st.st_mode = 0;
		if (S_ISREG(st.st_mode)) {
			n->suffix = file_suffixes[i];
			n->rc = file_read(fd, n);
			close(fd);
			return;
		}
		n->directory |= i == FILE_PLAIN && S_ISDIR(st.st_mode);
		close(fd);
	}
	if (!n->directory) return;
	n->rc = STORE_OK;
	n->meta.hash = XXH3_64bits("", 0);
}

static bool file_there(const struct file_node *n)
{
	return n->rc == STORE_OK || n->rc == STORE_TOO_LARGE;
}

/* Fill in the version. Without the lock: false when it has to be counted. */
static bool file_date(const char *dir, const char *path, int lock_fd, struct file_node *n)
{
	struct file_meta old, *m = &n->meta;
	bool known = file_meta_read(dir, path, &old);
	if (known && old.mtime_ns == m->mtime_ns && old.size == m->size && old.hash == m->hash) {
		*m = old;
		return true;
	}
	if (lock_fd == FILE_NO_LOCK) return false;
	m->mzxid = m->czxid = file_next_zxid(lock_fd);
	if (known) {
		m->version = old.version + 1;
		m->czxid = old.czxid;
		m->next = old.next;
		memcpy(m->owner, old.owner, sizeof(m->owner));
	}
	file_meta_write(dir, path, m); /* not saved: counted again by the next who looks */
	return true;
}

/* Nothing can be written here, so nothing can be counted: what the file itself tells. */
static void file_guess(const char *dir, const char *path, struct file_node *n)
{
	struct file_meta old, *m = &n->meta;
	m->mzxid = m->czxid = m->mtime_ns / 1000;
	if (!file_meta_read(dir, path, &old)) return;
	m->version = old.version + 1;
	m->czxid = old.czxid;
	if (m->mzxid <= old.mzxid) m->mzxid = old.mzxid + 1;
	memcpy(m->owner, old.owner, sizeof(m->owner));
}

static void file_look_locked(const char *dir, const char *path, int lock_fd, struct file_node *n)
{
	file_find(dir, path, n);
	if (file_there(n)) file_date(dir, path, lock_fd, n);
}

static void file_stat(const struct file_meta *m, const char *session, struct store_stat *out)
{
	*out = (struct store_stat){ .version = m->version,
				    .mzxid = m->mzxid,
				    .czxid = m->czxid,
				    .mine = *m->owner && strcmp(m->owner, session) == 0 };
}

void file_look(const char *dir, const char *path, const char *session, struct file_node *out)
{
	file_find(dir, path, out);
	/* a file that becomes a directory is neither for a moment */
	if (out->rc == STORE_NO_NODE) file_find(dir, path, out);
	if (!file_there(out)) return;
	if (!file_date(dir, path, FILE_NO_LOCK, out)) {
		int lock;
		enum store_rc rc = file_lock(dir, &lock);
		if (rc == STORE_OK) {
			file_node_fini(out);
			file_look_locked(dir, path, lock, out);
			close(lock);
		} else if (rc == STORE_REFUSED) {
			file_guess(dir, path, out);
		} else {
			out->rc = rc == STORE_BUSY ? STORE_AWAY : rc; /* reads are tried again */
		}
		if (!file_there(out)) return;
	}
	file_stat(&out->meta, session, &out->stat);
	if (!out->directory) return;
	struct file_names names;
	file_list(dir, path, &names);
	out->stat.children = names.count;
	file_names_fini(&names);
}

void file_node_fini(struct file_node *n)
{
	free(n->data);
	n->data = NULL;
}

/* --- names --------------------------------------------------------------------------------- */

static int file_name_order(const void *a, const void *b)
{
	return strcmp(*(char *const *)a, *(char *const *)b);
}

static void file_names_add(struct file_names *out, const char *name, size_t n)
{
	if ((out->count & (out->count - 1)) == 0) { /* full at each power of two */
		size_t room = out->count ? 2 * (size_t)out->count : 1;
		out->names = xrealloc(out->names, room * sizeof(*out->names));
	}
	out->names[out->count] = strndup(name, n);
	if (!out->names[out->count++]) abort();
}

/* Sorted, and each once: a directory and its data are one node. */
static void file_names_tidy(struct file_names *out)
{
	if (!out->count) return;
	qsort(out->names, out->count, sizeof(*out->names), file_name_order);
	uint32_t kept = 1;
	for (uint32_t i = 1; i < out->count; i++) {
		if (strcmp(out->names[i], out->names[kept - 1]) == 0) free(out->names[i]);
		else out->names[kept++] = out->names[i];
	}
	out->count = kept;
}

void file_list(const char *dir, const char *path, struct file_names *out)
{
	*out = (struct file_names){ .rc = STORE_OK };
	char name[FILE_PATH_MAX];
	file_name(dir, path, "", name);
	DIR *d = opendir(name);
	if (!d) {
		struct file_node n;
		file_find(dir, path, &n); /* without children it is a file */
		out->rc = n.rc == STORE_TOO_LARGE ? STORE_OK : n.rc;
		file_node_fini(&n);
		return;
	}
	for (struct dirent *e; (e = readdir(d));) {
		size_t n = file_node_part(e->d_name);
		if (n) file_names_add(out, e->d_name, n);
	}
	closedir(d);
	file_names_tidy(out);
}

void file_names_fini(struct file_names *n)
{
	for (uint32_t i = 0; i < n->count; i++) free(n->names[i]);
	free(n->names);
	*n = (struct file_names){ 0 };
}

/* --- changing ------------------------------------------------------------------------------ */

/* Write the data of a node and its line. m: all but the contents. */
static enum store_rc file_store(const char *dir, const char *path, const char *suffix,
				struct slice data, struct file_meta *m)
{
	char name[FILE_PATH_MAX];
	file_name(dir, path, suffix, name);
	int rc = file_write(name, data, &m->mtime_ns);
	if (rc) return file_rc(rc);
	m->size = data.n;
	m->hash = XXH3_64bits(data.p, data.n);
	/* not saved: the version is counted by the next who looks */
	file_meta_write(dir, path, m);
	return STORE_OK;
}

enum store_rc file_put(const char *dir, const char *path, struct slice data, int32_t version,
		       const char *session, struct store_stat *stat_out)
{
	int lock;
	enum store_rc rc = file_lock(dir, &lock);
	if (rc != STORE_OK) return rc;
	struct file_node n;
	file_look_locked(dir, path, lock, &n);
	rc = file_there(&n) ? STORE_OK : n.rc;
	if (rc == STORE_OK && version != STORE_ANY_VERSION && version != n.meta.version)
		rc = STORE_BAD_VERSION;
	if (rc == STORE_OK) {
		n.meta.version++;
		n.meta.mzxid = file_next_zxid(lock);
		const char *suffix = n.suffix ? n.suffix : file_suffixes[FILE_DATA];
		rc = file_store(dir, path, suffix, data, &n.meta);
		file_stat(&n.meta, session, stat_out);
	}
	file_node_fini(&n);
	close(lock);
	return rc;
}

/* Make sure that a node that is to have children is a directory. */
static enum store_rc file_need_dir(const char *dir, const char *path, uint32_t flags)
{
	char name[FILE_PATH_MAX], data[FILE_PATH_MAX];
	file_name(dir, path, "", name);
	file_name(dir, path, file_suffixes[FILE_DATA], data);
	struct stat st;
	if (stat(name, &st) == 0) {
		if (S_ISDIR(st.st_mode)) return STORE_OK;
		if (rename(name, data) != 0) return file_rc(errno);
	} else if (!(flags & STORE_PARENTS)) {
		struct file_node n;
		file_find(dir, path, &n); /* spec.yml, or data whose directory was removed */
		file_node_fini(&n);
		if (!file_there(&n)) return n.rc;
	}
	const int error = file_make_dir(name);
	return error == EEXIST ? STORE_OK : file_rc(error);
}

/* Directories down to the parent of `path`, and its number for a sequential child. */
static enum store_rc file_need_parents(const char *dir, const char *path, uint32_t flags,
				       int lock_fd, uint32_t *number_out)
{
	char parent[STORE_PATH_MAX] = "";
	enum store_rc rc = STORE_OK;
	for (const char *p = strchr(path, '/'); p && rc == STORE_OK; p = strchr(p + 1, '/')) {
		snprintf(parent, sizeof(parent), "%.*s", (int)(p - path), path);
		struct file_meta m;
		if (file_meta_read(dir, parent, &m) && *m.owner) return STORE_INVALID;
		rc = file_need_dir(dir, parent, flags);
	}
	if (rc != STORE_OK || !(flags & STORE_SEQUENTIAL)) return rc;
	struct file_node n;
	file_look_locked(dir, parent, lock_fd, &n);
	file_node_fini(&n);
	*number_out = n.meta.next++;
	return file_meta_write(dir, parent, &n.meta) ? STORE_OK : STORE_AWAY;
}

static enum store_rc file_create_locked(const char *dir, const char *path, struct slice data,
					bool ephemeral, const char *session, int lock_fd,
					struct store_stat *stat_out)
{
	struct file_node n;
	file_find(dir, path, &n);
	file_node_fini(&n);
	if (file_there(&n)) return STORE_NODE_EXISTS;
	if (n.rc != STORE_NO_NODE) return n.rc;
	struct file_meta m = { .mzxid = file_next_zxid(lock_fd) };
	m.czxid = m.mzxid;
	if (ephemeral) snprintf(m.owner, sizeof(m.owner), "%s", session);
	char name[FILE_PATH_MAX];
	file_name(dir, path, "", name);
	enum store_rc rc = STORE_OK;
	if (data.n) {
		rc = file_store(dir, path, "", data, &m);
	} else {
		m.hash = XXH3_64bits("", 0);
		rc = file_rc(file_make_dir(name));
		if (rc == STORE_OK) file_meta_write(dir, path, &m);
	}
	file_stat(&m, session, stat_out);
	return rc;
}

enum store_rc file_create(const char *dir, const char *path, struct slice data, uint32_t flags,
			  const char *session, struct store_stat *stat_out, char *path_out)
{
	int lock;
	enum store_rc rc = file_lock(dir, &lock);
	if (rc != STORE_OK) return rc;
	uint32_t number = 0;
	rc = file_need_parents(dir, path, flags, lock, &number);
	if (rc == STORE_OK) {
		int n = flags & STORE_SEQUENTIAL
			    ? snprintf(path_out, STORE_PATH_MAX, "%s%010u", path, number)
			    : snprintf(path_out, STORE_PATH_MAX, "%s", path);
		rc = n < STORE_PATH_MAX && file_path_ok(path_out) ? STORE_OK : STORE_INVALID;
	}
	if (rc == STORE_OK)
		rc = file_create_locked(dir, path_out, data, flags & STORE_EPHEMERAL, session, lock,
					stat_out);
	close(lock);
	return rc;
}

enum store_rc file_delete_locked(const char *dir, const char *path, int32_t version, int lock_fd)
{
	struct file_node n;
	file_look_locked(dir, path, lock_fd, &n);
	file_node_fini(&n);
	if (!file_there(&n)) return n.rc;
	if (version != STORE_ANY_VERSION && version != n.meta.version) return STORE_BAD_VERSION;
	struct file_names names;
	file_list(dir, path, &names);
	bool children = names.count > 0;
	file_names_fini(&names);
	if (children) return STORE_NOT_EMPTY;
	char name[FILE_PATH_MAX];
	file_name(dir, path, "/" FILE_TMP_NAME, name);
	unlink(name);
	file_name(dir, path, "", name);
	/* first what may fail: an editor's file may still be in it */
	if (rmdir(name) != 0 && errno != ENOENT && errno != ENOTDIR)
		return errno == ENOTEMPTY || errno == EEXIST ? STORE_NOT_EMPTY : file_rc(errno);
	/* all of them, or another one would show up as the same node */
	for (int i = 0; i < FILE_SUFFIXES; i++) {
		if (!file_spelling(path, i)) continue;
		file_name(dir, path, file_suffixes[i], name);
		if (unlink(name) != 0 && errno != ENOENT) return file_rc(errno);
	}
	file_meta_remove(dir, path);
	return STORE_OK;
}

enum store_rc file_delete(const char *dir, const char *path, int32_t version)
{
	int lock;
	enum store_rc rc = file_lock(dir, &lock);
	if (rc != STORE_OK) return rc;
	rc = file_delete_locked(dir, path, version, lock);
	close(lock);
	return rc;
}

enum { FILE_LOCK_TRIES = 500, FILE_LOCK_PAUSE_US = 1000, FILE_LINE_MAX = STORE_PATH_MAX + 256 };

/* Of the directory it lies in: root's tools work on the agent's files. */
static void file_adopt(int fd, const char *like)
{
	struct stat st;
	if (stat(like, &st) == 0 && fchown(fd, st.st_uid, st.st_gid) != 0)
		return; /* only root may */
}

int file_make_dir(const char *name)
{
	char parent[FILE_PATH_MAX + sizeof("/..")];
	if (mkdir(name, 0750) != 0) return errno;
	int fd = open(name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
	if (fd < 0) return errno;
	snprintf(parent, sizeof(parent), "%s/..", name);
	file_adopt(fd, parent);
	close(fd);
	return 0;
}

int file_hidden_make(const char *dir)
{
	static const char *const parts[] = { "", "/meta", "/sessions" };
	for (size_t i = 0; i < sizeof(parts) / sizeof(*parts); i++) {
		char name[FILE_PATH_MAX];
		snprintf(name, sizeof(name), "%s/" FILE_HIDDEN "%s", dir, parts[i]);
		int rc = file_make_dir(name);
		if (rc && rc != EEXIST) return rc;
	}
	return 0;
}

/* --- the lock and its counter -------------------------------------------------------------- */

enum store_rc file_lock(const char *dir, int *fd_out)
{
	char name[FILE_PATH_MAX];
	snprintf(name, sizeof(name), "%s/" FILE_HIDDEN "/lock", dir);
	int fd = open(name, O_RDWR | O_CREAT | O_CLOEXEC, 0640);
	if (fd < 0) return errno == ENOENT ? STORE_AWAY : STORE_REFUSED;
	struct stat st;
	if (fstat(fd, &st) == 0 && st.st_size == 0) file_adopt(fd, dir);
	/* held for a few writes; who holds it for long has been stopped in the middle */
	for (int i = 0; i < FILE_LOCK_TRIES; i++) {
		if (flock(fd, LOCK_EX | LOCK_NB) == 0) {
			*fd_out = fd;
			return STORE_OK;
		}
		if (errno != EWOULDBLOCK && errno != EINTR) break;
		usleep(FILE_LOCK_PAUSE_US);
	}
	close(fd);
	return STORE_BUSY;
}

int64_t file_next_zxid(int lock_fd)
{
	char text[32] = "";
	if (pread(lock_fd, text, sizeof(text) - 1, 0) < 0) text[0] = '\0';
	int64_t last = strtoll(text, NULL, 10), now = (int64_t)clock_wall_us();
	int64_t next = last >= now ? last + 1 : now;
	int n = snprintf(text, sizeof(text), "%020lld\n", (long long)next);
	/* on a full disk the wall clock still carries it on */
	if (pwrite(lock_fd, text, (size_t)n, 0) != n) return next;
	return next;
}

/* --- a line for each node ------------------------------------------------------------------ */

static void file_meta_name(const char *dir, const char *path, char out[FILE_PATH_MAX])
{
	XXH128_hash_t h = XXH3_128bits(path, strlen(path));
	snprintf(out, FILE_PATH_MAX, "%s/" FILE_HIDDEN "/meta/%016llx%016llx", dir,
		 (unsigned long long)h.high64, (unsigned long long)h.low64);
}

/* The whole file, or false. */
static bool file_read_line(const char *name, char line[FILE_LINE_MAX])
{
	int fd = open(name, O_RDONLY | O_CLOEXEC);
	if (fd < 0) return false;
	ssize_t n = read(fd, line, FILE_LINE_MAX - 1);
	close(fd);
	if (n <= 0 || line[n - 1] != '\n')
		return false; /* torn by a crash: as if there were none */
	line[n - 1] = '\0';
	return true;
}

/* The path in the line, or NULL. */
static const char *file_meta_parse(const char *line, struct file_meta *m)
{
	long long mzxid, czxid, mtime_ns;
	unsigned long long size, hash;
	int path_at = 0;
	if (sscanf(line, "%d %lld %lld %lld %llu %llx %u %47s %n", &m->version, &mzxid, &czxid,
		   &mtime_ns, &size, &hash, &m->next, m->owner, &path_at) != 8 ||
	    !path_at)
		return NULL;
	m->mzxid = mzxid;
	m->czxid = czxid;
	m->mtime_ns = mtime_ns;
	m->size = size;
	m->hash = hash;
	if (strcmp(m->owner, "-") == 0) m->owner[0] = '\0';
	return line[path_at] == '/' ? line + path_at + 1 : NULL;
}

bool file_meta_read(const char *dir, const char *path, struct file_meta *out)
{
	char name[FILE_PATH_MAX], line[FILE_LINE_MAX];
	file_meta_name(dir, path, name);
	if (!file_read_line(name, line)) return false;
	const char *of = file_meta_parse(line, out);
	return of && strcmp(of, path) == 0;
}

bool file_meta_write(const char *dir, const char *path, const struct file_meta *m)
{
	char name[FILE_PATH_MAX], tmp[FILE_PATH_MAX], line[FILE_LINE_MAX];
	file_meta_name(dir, path, name);
	snprintf(tmp, sizeof(tmp), "%s/" FILE_HIDDEN "/tmp", dir);
	int n = snprintf(line, sizeof(line), "%d %lld %lld %lld %llu %llx %u %s /%s\n", m->version,
			 (long long)m->mzxid, (long long)m->czxid, (long long)m->mtime_ns,
			 (unsigned long long)m->size, (unsigned long long)m->hash, m->next,
			 *m->owner ? m->owner : "-", path);
	int fd = open(tmp, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0640);
	if (fd < 0) return false;
	file_adopt(fd, dir);
	bool ok = write(fd, line, (size_t)n) == n;
	close(fd);
	return ok && rename(tmp, name) == 0;
}

void file_meta_remove(const char *dir, const char *path)
{
	char name[FILE_PATH_MAX];
	file_meta_name(dir, path, name);
	unlink(name);
}

void file_meta_each_of(const char *dir, const char *owner, void (*fn)(void *ctx, const char *path),
		       void *ctx)
{
	char name[FILE_PATH_MAX], line[FILE_LINE_MAX];
	snprintf(name, sizeof(name), "%s/" FILE_HIDDEN "/meta", dir);
	DIR *d = opendir(name);
	if (!d) return;
	for (struct dirent *e; (e = readdir(d));) {
		struct file_meta m;
		snprintf(name, sizeof(name), "%s/" FILE_HIDDEN "/meta/%s", dir, e->d_name);
		const char *path = NULL;
		if (e->d_name[0] != '.' && file_read_line(name, line))
			path = file_meta_parse(line, &m);
		if (path && strcmp(m.owner, owner) == 0) fn(ctx, path);
	}
	closedir(d);
}

/* --- contents ------------------------------------------------------------------------------ */

static int file_fill(int fd, struct slice data, const char *old, const char *dir,
		     int64_t *mtime_ns_out)
{
	struct stat st;
	if (stat(old, &st) == 0) {
		if (fchmod(fd, st.st_mode & 07777) != 0) return errno;
		file_adopt(fd, old);
	} else {
		file_adopt(fd, dir);
	}
	for (size_t at = 0; at < data.n;) {
		ssize_t n = write(fd, data.p + at, data.n - at);
		if (n < 0 && errno != EINTR) return errno;
		if (n > 0) at += (size_t)n;
	}
	if (fsync(fd) != 0 || fstat(fd, &st) != 0) return errno;
	*mtime_ns_out = (int64_t)st.st_mtim.tv_sec * 1000000000 + st.st_mtim.tv_nsec;
	return 0;
}

static void file_sync_dir(const char *dir)
{
	int fd = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	if (fd < 0) return;
	fsync(fd);
	close(fd);
}

int file_write(const char *name, struct slice data, int64_t *mtime_ns_out)
{
	char real[PATH_MAX], dir[FILE_PATH_MAX], tmp[FILE_PATH_MAX + sizeof(FILE_TMP_NAME)];
	if (realpath(name, real)) name = real;
	snprintf(dir, sizeof(dir), "%.*s", (int)(strrchr(name, '/') - name), name);
	/* one name is enough: there is one writer, and what a crash leaves is overwritten */
	snprintf(tmp, sizeof(tmp), "%s/" FILE_TMP_NAME, dir);
	int fd = open(tmp, O_WRONLY | O_CREAT | O_TRUNC | O_NOFOLLOW | O_CLOEXEC, 0640);
	if (fd < 0) return errno;
	int rc = file_fill(fd, data, name, dir, mtime_ns_out);
	close(fd);
	if (rc == 0 && rename(tmp, name) != 0) rc = errno;
	if (rc) unlink(tmp);
	else file_sync_dir(dir);
	return rc;
}

enum {
	FILE_WATCH_MASK = IN_CREATE | IN_DELETE | IN_MOVED_FROM | IN_MOVED_TO | IN_MODIFY |
			  IN_CLOSE_WRITE | IN_ATTRIB | IN_DELETE_SELF | IN_MOVE_SELF | IN_ONLYDIR,
	/* of the directory that the tree lies in, only whether the tree is another one now */
	FILE_WATCH_PARENT = IN_CREATE | IN_DELETE | IN_MOVED_FROM | IN_MOVED_TO | IN_ONLYDIR,
};

/* What happens beside the tree, and what a store does for itself, is nobody's business. */
static bool file_watch_cares(const struct file_watch *w, const struct inotify_event *e)
{
	if (e->mask & IN_Q_OVERFLOW || !e->len) return true;
	const char *base = strrchr(w->dir, '/');
	base = base ? base + 1 : w->dir;
	if (e->wd == w->parent_wd) return strcmp(e->name, base) == 0;
	return strncmp(e->name, FILE_HIDDEN, sizeof(FILE_HIDDEN) - 1) != 0;
}

static void file_watch_on_read(int fd, short what, void *owner)
{
	(void)what;
	struct file_watch *w = owner;
	char buffer[8192] __attribute__((aligned(__alignof__(struct inotify_event))));
	bool cares = false;
	for (ssize_t n; (n = read(fd, buffer, sizeof(buffer))) > 0;) {
		for (char *p = buffer; p < buffer + n;) {
			const struct inotify_event *e = (const struct inotify_event *)p;
			p += sizeof(*e) + e->len;
			/* A watch ends after an event that says why, or because we ended it. */
			if (e->mask & IN_IGNORED || !file_watch_cares(w, e)) continue;
			cares = true;
			file_changes_add(&w->news, e->wd, e->len ? e->name : NULL);
		}
	}
	if (cares) w->on_event(w->ctx);
}

bool file_watch_init(struct file_watch *w, struct io_loop *l, const char *dir,
		     void (*on_event)(void *ctx), void *ctx)
{
	*w = (struct file_watch){ .dir = dir, .on_event = on_event, .ctx = ctx, .parent_wd = -1 };
	w->fd = inotify_init1(IN_NONBLOCK | IN_CLOEXEC);
	if (w->fd < 0) return false;
	io_watch_init(&w->watch, l, w->fd, file_watch_on_read, w);
	io_watch_set(&w->watch, IO_READ);
	return true;
}

void file_watch_fini(struct file_watch *w)
{
	if (w->fd < 0) return;
	io_watch_stop(&w->watch);
	close(w->fd);
	free(w->wds);
	free(w->old);
	file_changes_fini(&w->news);
	w->fd = -1;
}

static int file_watch_dir(struct file_watch *w, const char *name, uint32_t mask)
{
	int wd = inotify_add_watch(w->fd, name, mask);
	if (wd < 0) {
		/* what is not there yet is noticed from above; else the caller's slow look does */
		if (errno == ENOSPC || errno == ENOMEM)
			log_warn("%s: cannot be watched: %s", name, strerror(errno));
		return -1;
	}
	if (w->count == w->room) {
		w->room = w->room ? 2 * w->room : 64;
		w->wds = xrealloc(w->wds, w->room * sizeof(*w->wds));
	}
	w->wds[w->count++] = wd;
	if (mask == FILE_WATCH_MASK) file_changes_watch(&w->news, wd, name + strlen(w->dir));
	return wd;
}

void file_watch_add(struct file_watch *w, const char *path)
{
	char name[FILE_PATH_MAX];
	const char *slash = strrchr(w->dir, '/');
	snprintf(name, sizeof(name), "%.*s", slash ? (int)(slash - w->dir) : 1,
		 slash ? w->dir : ".");
	w->parent_wd = file_watch_dir(w, *name ? name : "/", FILE_WATCH_PARENT);
	int n = snprintf(name, sizeof(name), "%s/%s", w->dir, path);
	for (char *p = name + strlen(w->dir); p; p = strchr(p + 1, '/')) {
		*p = '\0';
		file_watch_dir(w, name, FILE_WATCH_MASK);
		*p = '/';
	}
	if (n > 0 && *path)
		file_watch_dir(w, name, FILE_WATCH_MASK); /* nothing, when it is a file */
}

/* --- rounds -------------------------------------------------------------------------------- */

static int file_watch_order(const void *a, const void *b)
{
	int x = *(const int *)a, y = *(const int *)b;
	return (x > y) - (x < y);
}

void file_watch_begin(struct file_watch *w)
{
	int *wds = w->old;
	size_t room = w->old_room;
	w->old = w->wds;
	w->old_count = w->count;
	w->old_room = w->room;
	w->wds = wds;
	w->count = 0;
	w->room = room;
}

void file_watch_end(struct file_watch *w)
{
	if (w->count) qsort(w->wds, w->count, sizeof(*w->wds), file_watch_order);
	if (w->old_count) qsort(w->old, w->old_count, sizeof(*w->old), file_watch_order);
	size_t kept = 0;
	for (size_t i = 0; i < w->count; i++) {
		if (!kept || w->wds[i] != w->wds[kept - 1]) w->wds[kept++] = w->wds[i];
	}
	w->count = kept;
	for (size_t i = 0, at = 0; i < w->old_count; i++) {
		while (at < w->count && w->wds[at] < w->old[i]) at++;
		if (i && w->old[i] == w->old[i - 1]) continue;
		if (at < w->count && w->wds[at] == w->old[i]) continue;
		inotify_rm_watch(w->fd, w->old[i]); /* may be gone with its directory */
		file_changes_unwatch(&w->news, w->old[i]);
	}
}

static void file_session_name(const char *dir, const char *id, char out[FILE_PATH_MAX])
{
	snprintf(out, FILE_PATH_MAX, "%s/" FILE_HIDDEN "/sessions/%s", dir, id);
}

int file_session_open(struct file_session *s, const char *dir)
{
	*s = (struct file_session){ .fd = -1 };
	int rc = file_hidden_make(dir);
	if (rc) return rc;
	int lock;
	/* a session that others see is locked already */
	enum store_rc held = file_lock(dir, &lock);
	if (held != STORE_OK) return held == STORE_REFUSED ? EACCES : EBUSY;
	char name[FILE_PATH_MAX];
	uint64_t number;
	random_bytes(&number, sizeof(number));
	snprintf(s->id, sizeof(s->id), "%d-%016llx", (int)getpid(), (unsigned long long)number);
	file_session_name(dir, s->id, name);
	s->fd = open(name, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0640);
	if (s->fd < 0 || flock(s->fd, LOCK_EX | LOCK_NB) != 0) rc = errno;
	else file_adopt(s->fd, dir);
	if (rc) {
		if (s->fd >= 0) close(s->fd);
		*s = (struct file_session){ .fd = -1 };
	}
	close(lock);
	return rc;
}

bool file_session_there(const struct file_session *s, const char *dir)
{
	char name[FILE_PATH_MAX];
	struct stat mine, now;
	if (s->fd < 0) return false;
	file_session_name(dir, s->id, name);
	return stat(name, &now) == 0 && fstat(s->fd, &mine) == 0 && now.st_ino == mine.st_ino &&
	       now.st_dev == mine.st_dev;
}

/* --- what a session leaves ----------------------------------------------------------------- */

struct file_purge {
	const char *dir;
	int lock_fd;
};

static void file_purge_one(void *ctx, const char *path)
{
	const struct file_purge *p = ctx;
	enum store_rc rc = file_delete_locked(p->dir, path, STORE_ANY_VERSION, p->lock_fd);
	/* somebody's hands were quicker; only the line was left */
	if (rc == STORE_NO_NODE) file_meta_remove(p->dir, path);
	if (rc != STORE_OK && rc != STORE_NO_NODE)
		log_warn("%s/%s: cannot be removed: %s", p->dir, path, store_rc_text(rc));
}

static void file_session_purge(const char *dir, const char *id, int lock_fd)
{
	char name[FILE_PATH_MAX];
	file_meta_each_of(dir, id, file_purge_one, &(struct file_purge){ dir, lock_fd });
	file_session_name(dir, id, name);
	unlink(name);
}

void file_session_close(struct file_session *s, const char *dir)
{
	int lock;
	if (s->fd < 0) return;
	if (file_session_there(s, dir) && file_lock(dir, &lock) == STORE_OK) {
		file_session_purge(dir, s->id, lock);
		close(lock);
	}
	close(s->fd);
	*s = (struct file_session){ .fd = -1 };
}

static bool file_session_dead(const char *dir, const char *id)
{
	char name[FILE_PATH_MAX];
	file_session_name(dir, id, name);
	int fd = open(name, O_RDONLY | O_CLOEXEC);
	if (fd < 0) return false;
	bool dead = flock(fd, LOCK_EX | LOCK_NB) == 0;
	close(fd);
	return dead;
}

void file_session_sweep(const struct file_session *s, const char *dir)
{
	char name[FILE_PATH_MAX];
	file_session_name(dir, "", name);
	DIR *d = opendir(name);
	if (!d) return;
	for (struct dirent *e; (e = readdir(d));) {
		if (e->d_name[0] == '.' || strcmp(e->d_name, s->id) == 0) continue;
		int lock;
		if (!file_session_dead(dir, e->d_name)) continue;
		if (file_lock(dir, &lock) != STORE_OK) break;
		/* again: it may have been just about to take its own lock */
		if (file_session_dead(dir, e->d_name)) file_session_purge(dir, e->d_name, lock);
		close(lock);
	}
	closedir(d);
}
