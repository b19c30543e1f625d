#include "proxy/routes/heal/heal_journal.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/clock.h"
#include "common/base/disk.h"
#include "common/base/log.h"
#include "common/base/memory.h"

#define MAGIC "twinring-writes 1"

enum { SLOTS_MAX = 262144, SLOTS_STEP = 512, FILE_BYTES = SLOTS_MAX * JOURNAL_SLOT_BYTES };

_Static_assert(sizeof(struct journal_entry) == JOURNAL_SLOT_BYTES, "an entry fills its slot");

/* In slot 0. */
struct journal_header {
	char magic[24];
	char boot[40];
	/* The wall clock minus clock_now_us(). Only release 0.3.0 reads this field. */
	uint64_t wall_ahead_us;
};

struct heal_journal {
	struct journal_entry *slots;
	uint32_t free, count, used;
	int fd;
	char *folder, *prefix, *path;
};

static void read_boot(char boot_out[40])
{
	memset(boot_out, 0, 40);
	disk_read_proc("/proc/sys/kernel/random/boot_id", boot_out, 40);
}

/* Add free slots, and allocate their disk space now. Otherwise, on a full disk, the first write to
 * the mapped pages would kill the process with SIGBUS. */
static __attribute__((noinline)) bool grow(struct heal_journal *j)
{
	const uint32_t first = j->count;
	if (first == SLOTS_MAX || posix_fallocate(j->fd, (off_t)first * JOURNAL_SLOT_BYTES,
						  (off_t)SLOTS_STEP * JOURNAL_SLOT_BYTES) != 0)
		return false;
	j->count += SLOTS_STEP;
	for (uint32_t i = j->count - 1; i >= first && i > 0; i--) {
		j->slots[i].next = j->free;
		j->free = i;
	}
	return true;
}

struct heal_journal *journal_open(const char *folder, uint64_t racks, const char *worker)
{
	struct heal_journal *j = xcalloc(1, sizeof(*j));
	j->folder = xstrdup(folder);
	j->prefix = xasprintf("writes-%016" PRIx64 "-", racks);
	j->path = xasprintf("%s/%s%s", folder, j->prefix, worker);
	mkdir(folder, 0700);
	j->fd = open(j->path, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
	void *map = j->fd >= 0 && flock(j->fd, LOCK_EX) == 0
			? mmap(NULL, FILE_BYTES, PROT_READ | PROT_WRITE, MAP_SHARED, j->fd, 0)
			: MAP_FAILED;
	j->slots = map != MAP_FAILED ? map : NULL;
	if (j->slots == NULL || !grow(j)) {
		log_warn("healing: %s: %s; a crash of this proxy may leave replicas inconsistent",
			 j->path, j->slots == NULL ? strerror(errno) : "the disk is full");
		journal_close(j);
		return NULL;
	}
	struct journal_header *header = map;
	read_boot(header->boot);
	header->wall_ahead_us = clock_wall_us() - clock_now_us();
	strcpy(header->magic, MAGIC);
	return j;
}

void journal_close(struct heal_journal *j)
{
	if (j == NULL) return;
	if (j->slots != NULL) munmap(j->slots, FILE_BYTES);
	if (j->fd >= 0 && j->used == 0) unlink(j->path);
	if (j->fd >= 0) close(j->fd);
	free(j->folder);
	free(j->prefix);
	free(j->path);
	free(j);
}

/* --- entries --------------------------------------------------------------------------------- */

/* Take a free slot, copy as much of `*key` into it as fits, and leave the rest in `*key`. Returns
 * NULL if the file is full. */
static inline struct journal_entry *take_slot(struct heal_journal *j, struct slice *key)
{
	if (j->free == 0 && !grow(j)) return NULL;
	struct journal_entry *e = &j->slots[j->free];
	const size_t n = key->n < sizeof(e->key) ? key->n : sizeof(e->key);
	j->free = e->next;
	e->more = 0;
	e->key_bytes = (uint8_t)n;
	e->ends_key = n == key->n;
	if (n > 0) copy_short(e->key, key->p, n);
	*key = (struct slice){ key->p + n, key->n - n };
	return e;
}

/* While an entry is in use, the field `next` in its first slot holds the index of its last slot. */
void journal_add_key(struct heal_journal *j, struct journal_entry *e, struct slice key)
{
	struct journal_entry *slot;
	do {
		if ((slot = take_slot(j, &key)) == NULL) return;
		(e->more != 0 ? &j->slots[e->next] : e)->more = (uint32_t)(slot - j->slots);
		e->next = (uint32_t)(slot - j->slots);
	} while (!slot->ends_key);
}

struct journal_entry *journal_add(struct heal_journal *j, struct slice key)
{
	struct journal_entry *e = take_slot(j, &key);
	if (e == NULL) return NULL;
	j->used++;
	if (!e->ends_key) journal_add_key(j, e, key);
	return e;
}

void journal_remove(struct heal_journal *j, struct journal_entry *e)
{
	e->asked = 0;
	j->used--;
	for (uint32_t i = (uint32_t)(e - j->slots); i != 0; i = j->slots[i].more) {
		j->slots[i].next = j->free;
		j->free = i;
	}
}

/* --- the journals of dead proxies ------------------------------------------------------------ */

void journal_read(struct slice file, journal_key_fn *fn, void *ctx)
{
	const size_t count = file.n / JOURNAL_SLOT_BYTES;
	size_t steps = count; /* Bounds the loops: in a damaged file, the slots may form a cycle. */
	struct scratch key = { 0 };
	for (size_t first = 1; first < count; first++) {
		struct journal_entry e, slot;
		memcpy(&e, file.p + first * JOURNAL_SLOT_BYTES, sizeof(e));
		scratch_clear(&key);
		for (size_t i = first; e.asked != 0 && i != 0 && i < count && steps > 0;
		     i = slot.more, steps--) {
			memcpy(&slot, file.p + i * JOURNAL_SLOT_BYTES, sizeof(slot));
			if (slot.key_bytes > sizeof(slot.key)) break;
			scratch_put(&key, slot.key, slot.key_bytes);
			if (!slot.ends_key) continue;
			fn(ctx, &e, key.n > 0 ? scratch_slice(&key) : SLICE(""));
			scratch_clear(&key);
		}
	}
	scratch_fini(&key);
}

/* Open and lock the journal `name`. Returns -1 if its worker is alive, or if the file is not a
 * journal of our racks. */
static int open_orphan(const struct heal_journal *j, int folder, const char *name,
		       struct journal_header *header_out)
{
	struct stat about;
	if (strncmp(name, j->prefix, strlen(j->prefix)) != 0) return -1;
	const int fd = openat(folder, name, O_RDWR | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK);
	if (fd < 0) return -1;
	if (flock(fd, LOCK_EX | LOCK_NB) == 0 && fstat(fd, &about) == 0 && about.st_nlink > 0 &&
	    about.st_uid == geteuid() &&
	    pread(fd, header_out, sizeof(*header_out), 0) == sizeof(*header_out) &&
	    memcmp(header_out->magic, MAGIC, sizeof(MAGIC)) == 0)
		return fd;
	close(fd);
	return -1;
}

bool journal_read_orphans(const struct heal_journal *j, journal_key_fn *fn, void *ctx)
{
	DIR *folder = opendir(j->folder);
	struct journal_header header;
	char boot[40];
	bool has_any = false;
	if (folder == NULL) return false;
	for (const struct dirent *e; (e = readdir(folder)) != NULL;) {
		const int fd = open_orphan(j, dirfd(folder), e->d_name, &header);
		struct scratch file = { 0 };
		if (fd < 0) continue;
		has_any = true;
		read_boot(boot);
		if (fn != NULL && memcmp(boot, header.boot, sizeof(boot)) == 0 &&
		    disk_read_fd(fd, FILE_BYTES + 1, &file))
			journal_read(scratch_slice(&file), fn, ctx);
		if (fn != NULL) unlinkat(dirfd(folder), e->d_name, 0);
		scratch_fini(&file);
		close(fd);
	}
	closedir(folder);
	return has_any;
}
