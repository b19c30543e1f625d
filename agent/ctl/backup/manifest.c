#include "agent/ctl/backup/manifest.h"

#include <errno.h>
#include <fcntl.h>
#include <openssl/evp.h>
#include <unistd.h>

#include "agent/ctl/ctl.h"
#include "common/base/disk.h"

enum { MANIFEST_MAX = 64 << 20, ID_CHARS = 16, CHUNK = 65536 };

#define SELF struct saved_database
static const struct schema saved_database_schema = SCHEMA(MEMBER(number), MEMBER(keys));
#undef SELF
#define SELF struct saved_shard
static const struct schema saved_shard_schema =
    SCHEMA(MEMBER(server), MEMBER(instance), MEMBER(file), MEMBER(bytes), MEMBER(sha256),
	   MEMBER(version), MEMBER(data_bytes), MEMBER_LIST_OF(databases, saved_database),
	   MEMBER(modules), MEMBER(indexes));
#undef SELF
#define SELF struct other_pool
static const struct schema other_pool_schema = SCHEMA(MEMBER(pool), MEMBER(database));
#undef SELF

#define SELF struct manifest
static const struct schema manifest_schema =
    SCHEMA(MEMBER(format), MEMBER(pool), MEMBER(twinring), MEMBER(taken_at_ms), MEMBER(is_single),
	   MEMBER(redis_db), MEMBER(spec), MEMBER_LIST_OF(other_pools, other_pool),
	   MEMBER_LIST_OF(shards, saved_shard));
#undef SELF

static const char *path_in(struct arena *a, const char *folder)
{
	return arena_printf(a, "%s/manifest.json", folder);
}

const char *file_checksum(struct arena *a, const char *path, int64_t *bytes_out)
{
	unsigned char chunk[CHUNK], digest[EVP_MAX_MD_SIZE];
	unsigned int digest_bytes = 0;
	ssize_t n = 0;
	const int fd = open(path, O_RDONLY | O_CLOEXEC);
	if (fd < 0) return NULL;
	EVP_MD_CTX *hash = EVP_MD_CTX_new();
	if (EVP_DigestInit_ex(hash, EVP_sha256(), NULL) != 1) abort();
	for (*bytes_out = 0; (n = read(fd, chunk, sizeof(chunk))) > 0; *bytes_out += n)
		EVP_DigestUpdate(hash, chunk, (size_t)n);
	const int error = errno;
	EVP_DigestFinal_ex(hash, digest, &digest_bytes);
	EVP_MD_CTX_free(hash);
	close(fd);
	errno = error;
	if (n < 0) return NULL;
	struct scratch text = { 0 };
	for (unsigned int i = 0; i < digest_bytes; i++) scratch_printf(&text, "%02x", digest[i]);
	return arena_take(a, &text);
}

json_t *manifest_json(const struct manifest *m)
{
	return schema_write(&manifest_schema, m);
}

bool manifest_write(struct arena *a, const char *folder, const struct manifest *m)
{
	struct scratch text = { 0 };
	json_text_write(arena_hold(a, manifest_json(m)), JSON_INDENT(2), &text);
	scratch_puts(&text, SLICE("\n"));
	if (disk_replace(path_in(a, folder), slice_of(arena_take(a, &text)), 0600)) return true;
	ctl_say("%s: %s", path_in(a, folder), strerror(errno));
	return false;
}

static bool is_intact(struct arena *a, const char *folder, const struct saved_shard *shard)
{
	if (!text_is_set(shard->file) || strchr(shard->file, '/') != NULL) {
		ctl_say("%s: a shard has no 'file', or one outside the folder", path_in(a, folder));
		return false;
	}
	int64_t bytes = 0;
	const char *path = arena_printf(a, "%s/%s", folder, shard->file);
	const char *checksum = file_checksum(a, path, &bytes);
	if (checksum == NULL) ctl_say("%s: %s", path, strerror(errno));
	else if (bytes != shard->bytes)
		ctl_say("%s is damaged: it has %lld bytes, and had %lld", path, (long long)bytes,
			(long long)shard->bytes);
	else if (!text_eq(checksum, shard->sha256))
		ctl_say("%s is damaged: its checksum is not that in the manifest", path);
	else return true;
	return false;
}

static json_t *read_document(struct arena *a, const char *folder)
{
	const char *path = path_in(a, folder);
	struct scratch text = { 0 };
	json_error_t error;
	if (!disk_read(path, MANIFEST_MAX, &text, NULL)) {
		ctl_say("%s is no complete backup: %s: %s", folder, path, strerror(errno));
		scratch_fini(&text);
		return NULL;
	}
	json_t *document = json_text_read(slice_of(arena_take(a, &text)), 0, &error);
	if (document == NULL) ctl_say("%s:%d is damaged: %s", path, error.line, error.text);
	return arena_hold(a, document);
}

bool manifest_read(struct arena *a, const char *folder, struct manifest *out)
{
	const char *path = path_in(a, folder);
	json_t *document = read_document(a, folder);
	int64_t bytes = 0;
	if (document == NULL) return false;
	*out = (struct manifest){ 0 };
	schema_read(a, &manifest_schema, document, out);
	if (out->format != MANIFEST_FORMAT || out->shards.count == 0) {
		ctl_say("%s %s", path,
			out->format > MANIFEST_FORMAT ? "needs a newer twinringctl"
						      : "is no manifest of a backup");
		return false;
	}
	out->id = arena_printf(a, "%.*s", ID_CHARS, text_or(file_checksum(a, path, &bytes), ""));
	bool is_whole = true;
	array_each (shard, out->shards) is_whole &= is_intact(a, folder, shard);
	return is_whole;
}
