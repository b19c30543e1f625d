#include "proxy/shared/scripts.h"

#include <openssl/evp.h>
#include <pthread.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

#include "common/base/disk.h"
#include "common/base/hex.h"
#include "common/base/list.h"
#include "common/base/memory.h"

enum {
	SCRIPTS_MAX = 1024,
	SCRIPTS_BYTES_MAX = 8 * 1024 * 1024,
};

struct kept_script {
	struct script_digest digest;
	UT_hash_handle hh;
	TAILQ_ENTRY(kept_script) entry;
	bool named;
	size_t n;
	char text[];
};

TAILQ_HEAD(script_list, kept_script);

struct scripts {
	pthread_mutex_t lock;
	struct kept_script *by_digest;
	struct script_list unnamed, named; /* the one that was needed last is at the end */
	uint32_t count;
	size_t bytes;
	uint64_t version; /* atomic; written under the lock */
	uint64_t losses;  /* atomic */
	uint64_t evals;	  /* atomic */
};

struct scripts *scripts_new(void)
{
	struct scripts *s = xcalloc(1, sizeof(*s));
	pthread_mutex_init(&s->lock, NULL);
	TAILQ_INIT(&s->unnamed);
	TAILQ_INIT(&s->named);
	return s;
}

static struct script_list *list_of(struct scripts *s, bool named)
{
	return named ? &s->named : &s->unnamed;
}

static void drop(struct scripts *s, struct kept_script *x)
{
	TAILQ_REMOVE(list_of(s, x->named), x, entry);
	HASH_DEL(s->by_digest, x);
	s->count--;
	s->bytes -= x->n;
	free(x);
}

static void drop_all(struct scripts *s)
{
	struct kept_script *x, *next;
	HASH_ITER (hh, s->by_digest, x, next) drop(s, x);
}

void scripts_free(struct scripts **s)
{
	if (!*s) return;
	drop_all(*s);
	pthread_mutex_destroy(&(*s)->lock);
	free(*s);
	*s = NULL;
}

/* --- digests ------------------------------------------------------------------------------- */

/* Each EVALSHA comes here. With hex_decode(), a digest takes 122 ns instead of 28 ns. */
static int hex_digit(char c)
{
	if (c >= '0' && c <= '9') return c - '0';
	c |= 'a' - 'A';
	return c >= 'a' && c <= 'f' ? c - 'a' + 10 : -1;
}

bool script_digest_read(struct slice digits, struct script_digest *out)
{
	if (digits.n != 2 * sizeof(out->bytes)) return false;
	for (size_t i = 0; i < sizeof(out->bytes); i++) {
		int high = hex_digit(digits.p[2 * i]), low = hex_digit(digits.p[2 * i + 1]);
		if (high < 0 || low < 0) return false;
		out->bytes[i] = (unsigned char)(high << 4 | low);
	}
	return true;
}

static struct script_digest digest_of(struct slice text)
{
	struct script_digest d;
	unsigned char digest[EVP_MAX_MD_SIZE];
	unsigned int n = 0;
	if (EVP_Digest(text.p, text.n, digest, &n, EVP_sha1(), NULL) != 1) abort();
	memcpy(d.bytes, digest, sizeof(d.bytes));
	return d;
}

/* --- remembering --------------------------------------------------------------------------- */

static struct kept_script *find(struct scripts *s, const struct script_digest *digest)
{
	struct kept_script *x;
	HASH_FIND(hh, s->by_digest, digest, sizeof(*digest), x);
	return x;
}

/* It is needed now. */
static void touch(struct scripts *s, struct kept_script *x, bool named)
{
	TAILQ_REMOVE(list_of(s, x->named), x, entry);
	x->named |= named;
	TAILQ_INSERT_TAIL(list_of(s, x->named), x, entry);
}

static void change_version(struct scripts *s, uint64_t by)
{
	__atomic_add_fetch(&s->version, by, __ATOMIC_RELEASE);
}

static void make_room(struct scripts *s, size_t n)
{
	while (s->count >= SCRIPTS_MAX || s->bytes + n > SCRIPTS_BYTES_MAX)
		drop(s,
		     TAILQ_EMPTY(&s->unnamed) ? TAILQ_FIRST(&s->named) : TAILQ_FIRST(&s->unnamed));
}

void scripts_add(struct scripts *s, struct slice text, bool named)
{
	if (text.n > SCRIPTS_BYTES_MAX) return;
	const struct script_digest digest = digest_of(text);
	pthread_mutex_lock(&s->lock);
	struct kept_script *x = find(s, &digest);
	if (x) {
		touch(s, x, named);
	} else {
		make_room(s, text.n);
		x = xcalloc(1, sizeof(*x) + text.n);
		x->digest = digest;
		x->named = named;
		x->n = text.n;
		if (text.n > 0) memcpy(x->text, text.p, text.n);
		HASH_ADD(hh, s->by_digest, digest, sizeof(x->digest), x);
		TAILQ_INSERT_TAIL(list_of(s, named), x, entry);
		s->count++;
		s->bytes += text.n;
		change_version(s, 1);
	}
	pthread_mutex_unlock(&s->lock);
}

bool scripts_find(struct scripts *s, const struct script_digest *digest, struct scratch *out)
{
	pthread_mutex_lock(&s->lock);
	struct kept_script *x = find(s, digest);
	if (x) {
		touch(s, x, true);
		if (out) scratch_put(out, x->text, x->n);
	}
	pthread_mutex_unlock(&s->lock);
	return x != NULL;
}

void scripts_list_named(struct scripts *s, struct scratch *out)
{
	const struct kept_script *x;
	pthread_mutex_lock(&s->lock);
	TAILQ_FOREACH (x, &s->named, entry) hex_put(out, x->digest.bytes, sizeof(x->digest.bytes));
	pthread_mutex_unlock(&s->lock);
}

/* In the file of scripts_pack(), each script is this header, followed by its text. */
struct packed_script {
	uint32_t bytes, named;
};

int scripts_pack(struct scripts *s)
{
	struct scratch all = { 0 };
	const struct kept_script *x;
	pthread_mutex_lock(&s->lock);
	for (uint32_t named = 0; named < 2; named++)
		TAILQ_FOREACH (x, list_of(s, named), entry) {
			const struct packed_script head = { (uint32_t)x->n, named };
			scratch_put(&all, &head, sizeof(head));
			scratch_put(&all, x->text, x->n);
		}
	pthread_mutex_unlock(&s->lock);
	int fd = memfd_create("twinring-scripts", MFD_CLOEXEC);
	if (fd >= 0 && pwrite(fd, all.p, all.n, 0) != (ssize_t)all.n) {
		close(fd);
		fd = -1;
	}
	scratch_fini(&all);
	return fd;
}

void scripts_unpack(struct scripts *s, int fd)
{
	struct scratch all = { 0 };
	struct packed_script head;
	disk_read_fd(fd, SCRIPTS_BYTES_MAX + SCRIPTS_MAX * sizeof(head), &all);
	close(fd);
	for (size_t at = 0; all.n - at >= sizeof(head); at += head.bytes) {
		memcpy(&head, all.p + at, sizeof(head));
		at += sizeof(head);
		if (head.bytes > all.n - at) break;
		scripts_add(s, (struct slice){ all.p + at, head.bytes }, head.named != 0);
	}
	scratch_fini(&all);
}

void scripts_forget(struct scripts *s)
{
	pthread_mutex_lock(&s->lock);
	drop_all(s);
	change_version(s, UINT64_C(1) << 32);
	pthread_mutex_unlock(&s->lock);
	scripts_note_loss(s);
}

void scripts_note_loss(struct scripts *s)
{
	__atomic_add_fetch(&s->losses, 1, __ATOMIC_RELAXED);
}

uint64_t scripts_losses(const struct scripts *s)
{
	return __atomic_load_n(&s->losses, __ATOMIC_RELAXED);
}

void scripts_note_eval(struct scripts *s)
{
	__atomic_add_fetch(&s->evals, 1, __ATOMIC_RELAXED);
}

uint64_t scripts_evals(const struct scripts *s)
{
	return __atomic_load_n(&s->evals, __ATOMIC_RELAXED);
}

void scripts_expect(struct scripts *s)
{
	if (scripts_version(s) == 0) change_version(s, 1);
}

uint64_t scripts_version(const struct scripts *s)
{
	return __atomic_load_n(&s->version, __ATOMIC_ACQUIRE);
}
