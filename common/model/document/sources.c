#include "common/model/document/sources.h"

#include <errno.h>
#include <stdio.h>

#include "common/base/disk.h"
#include "common/base/memory.h"
#include "common/model/document/yaml.h"

/* No file is read when those before have reached one of these limits. */
enum { FILES_MAX = 1024, BYTES_MAX = 2 * YAML_TEXT_MAX };

const struct source *sources_put(struct sources *s, const char *path, struct slice text, int error)
{
	struct source **end = &s->first, *file = xcalloc(1, sizeof(*file));
	while (*end) end = &(*end)->next;
	*file = (struct source){ .path = xstrdup(path), .error = error };
	scratch_reserve(&file->text, text.n + 1);
	if (text.n > 0) scratch_puts(&file->text, text);
	return *end = file;
}

/* 0, or why the file cannot be read. */
static int read_file(const char *path, struct scratch *text_out)
{
	return disk_read(path, YAML_TEXT_MAX, text_out, NULL) ? 0 : errno;
}

const struct source *sources_get(struct sources *s, const char *path)
{
	size_t count = 0, bytes = 0;
	for (const struct source *file = s->first; file; file = file->next) {
		if (strcmp(file->path, path) == 0) return file;
		count++;
		bytes += file->text.n;
	}
	if (count >= FILES_MAX || bytes >= BYTES_MAX || strlen(path) >= DISK_PATH_MAX) return NULL;
	struct scratch text = { 0 };
	const int error = s->is_closed ? ENOENT : read_file(path, &text);
	const struct source *file = sources_put(s, path, scratch_slice(&text), error);
	scratch_fini(&text);
	return file;
}

bool sources_have_changed(const struct sources *s)
{
	struct scratch now = { 0 };
	bool changed = false;
	for (const struct source *file = s->first; file && !changed; file = file->next) {
		scratch_clear(&now);
		changed = read_file(file->path, &now) != file->error ||
			  !slice_eq(scratch_slice(&now), scratch_slice(&file->text));
	}
	scratch_fini(&now);
	return changed;
}

/* Each file is a line "ERRNO PATH_BYTES TEXT_BYTES", a line with its path, its text, and a newline.
 * People can read it. */
void sources_pack(const struct sources *s, struct scratch *out)
{
	for (const struct source *file = s->first; file; file = file->next) {
		scratch_printf(out, "%d %zu %zu\n%s\n", file->error, strlen(file->path),
			       file->text.n, file->path);
		scratch_puts(out, scratch_slice(&file->text));
		scratch_put(out, "\n", 1);
	}
}

/* Take `bytes` and the separator behind them off the front of *rest. */
static bool take(struct slice *rest, uint64_t bytes, struct slice *part_out)
{
	if (bytes >= rest->n) return false;
	*part_out = (struct slice){ rest->p, bytes };
	*rest = (struct slice){ rest->p + bytes + 1, rest->n - bytes - 1 };
	return true;
}

static bool take_number(struct slice *rest, char separator, uint64_t *number_out)
{
	const char *end = memchr(rest->p, separator, rest->n);
	struct slice digits;
	return end && take(rest, (uint64_t)(end - rest->p), &digits) &&
	       slice_number(digits, number_out);
}

bool sources_unpack(struct slice packed, struct sources *out)
{
	out->is_closed = true;
	for (unsigned count = 0; packed.n > 0; count++) {
		uint64_t error, path_bytes, text_bytes;
		struct slice path, text;
		if (count == FILES_MAX || !take_number(&packed, ' ', &error) ||
		    !take_number(&packed, ' ', &path_bytes) ||
		    !take_number(&packed, '\n', &text_bytes) || !take(&packed, path_bytes, &path) ||
		    !take(&packed, text_bytes, &text))
			return false;
		char *name = xstrndup(path.p, path.n);
		sources_put(out, name, text, (int)error);
		free(name);
	}
	return out->first != NULL;
}

void sources_copy(const struct sources *s, struct sources *out)
{
	*out = (struct sources){ .is_closed = s->is_closed };
	for (const struct source *file = s->first; file; file = file->next)
		sources_put(out, file->path, scratch_slice(&file->text), file->error);
}

void sources_fini(struct sources *s)
{
	for (struct source *file; (file = s->first);) {
		s->first = file->next;
		free(file->path);
		scratch_fini(&file->text);
		free(file);
	}
}
