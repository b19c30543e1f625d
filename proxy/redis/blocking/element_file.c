#include "proxy/redis/blocking/element_file.h"

#include <dirent.h>
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/disk.h"
#include "common/base/hex.h"
#include "common/base/log.h"
#include "common/base/memory.h"
#include "common/proto/redis/codec_resp.h"

static const struct file_kind {
	int format;
	const char *ending;
	bool has_databases;
} file_kinds[] = { { 4, ".json", false }, { 7, ".databases", true } };

enum { FILE_KINDS = sizeof(file_kinds) / sizeof(file_kinds[0]) };

/* --- lists --------------------------------------------------------------------------------- */

void element_list_add(json_t *list, const struct kept_elements *kept)
{
	json_t *arguments = json_array();
	for (uint32_t i = 0; i < kept->undo.argc; i++)
		json_array_append_new(arguments, hex_json(kept->undo.argv[i]));
	json_t *entry =
	    json_pack("{s:s, s:s*, s:s, s:s, s:I, s:s, s:o}", "pool", kept->pool, "server",
		      kept->server, "process", kept->origin.process, "history",
		      kept->origin.history, "term", (json_int_t)kept->origin.term, "command",
		      resp_command_at(kept->undo.id)->op.name, "arguments", arguments);
	if (kept->database != 0)
		json_object_set_new(entry, "database", json_integer(kept->database));
	json_array_append_new(list, entry);
}

/* Sets the command's id and key positions in `undo`. Returns false if the command is not one that
 * pop_undo.c creates. */
static bool undo_find_keys(const char *command, struct wait_question *undo)
{
	const struct resp_command *row = resp_command_find(slice_of(command));
	undo->id = row != NULL ? (enum resp_id)row->op.id : RESP_COUNT;
	undo->first_key = undo->id == RESP_EVAL ? 2 : 0;
	undo->key_count = undo->id == RESP_EVAL ? 2 : 1;
	return undo->argc > undo->first_key + undo->key_count &&
	       (undo->id == RESP_EVAL || undo->id == RESP_LPUSH || undo->id == RESP_RPUSH ||
		undo->id == RESP_SADD || undo->id == RESP_ZADD);
}

static bool entry_read(json_t *entry, void (*fn)(void *ctx, const struct kept_elements *kept),
		       void *ctx)
{
	struct kept_elements kept = { 0 };
	const char *process = NULL, *history = NULL, *command = NULL;
	json_t *arguments = NULL;
	json_int_t term = 0, database = 0;
	if (json_unpack(entry, "{s:s, s?s, s:s, s:s, s:I, s:s, s:o, s?I}", "pool", &kept.pool,
			"server", &kept.server, "process", &process, "history", &history, "term",
			&term, "command", &command, "arguments", &arguments, "database",
			&database) != 0 ||
	    database < 0 || database > UINT16_MAX)
		return false;
	kept.database = (uint16_t)database;
	snprintf(kept.origin.process, sizeof(kept.origin.process), "%s", process);
	snprintf(kept.origin.history, sizeof(kept.origin.history), "%s", history);
	kept.origin.term = (uint64_t)term;
	kept.undo.argc = (uint32_t)json_array_size(arguments);
	if (!undo_find_keys(command, &kept.undo)) return false;
	size_t bytes = 0;
	for (uint32_t i = 0; i < kept.undo.argc; i++)
		bytes += json_string_length(json_array_get(arguments, i)) / 2;
	struct slice *argv = xcalloc(1, kept.undo.argc * sizeof(*argv) + bytes);
	char *text = (char *)(argv + kept.undo.argc);
	bool is_good = true;
	for (uint32_t i = 0; i < kept.undo.argc && is_good; i++) {
		const json_t *hex = json_array_get(arguments, i);
		const struct slice digits = { json_string_value(hex), json_string_length(hex) };
		is_good = digits.p != NULL && hex_decode(digits, text);
		argv[i] = (struct slice){ text, digits.n / 2 };
		text += argv[i].n;
	}
	kept.undo.argv = argv;
	if (is_good) fn(ctx, &kept);
	free(argv);
	return is_good;
}

size_t element_list_each(const json_t *list,
			 void (*fn)(void *ctx, const struct kept_elements *kept), void *ctx)
{
	size_t bad_count = 0;
	for (size_t i = 0; i < json_array_size(list); i++)
		bad_count += !entry_read(json_array_get(list, i), fn, ctx);
	return bad_count;
}

/* --- files --------------------------------------------------------------------------------- */

static bool file_write(const char *folder, const char *name, const struct file_kind *kind,
		       json_t *list)
{
	char path[DISK_PATH_MAX + NAME_MAX];
	snprintf(path, sizeof(path), "%s/%s%s", folder, name, kind->ending);
	json_t *doc = json_pack("{s:i, s:O}", "format", kind->format, "pops", list);
	char *text = json_dumps(doc, JSON_COMPACT);
	const bool is_written = text != NULL && (mkdir(folder, 0700) == 0 || errno == EEXIST) &&
				disk_replace(path, slice_of(text), 0600);
	if (is_written)
		log_warn("the elements of %zu pops wait in %s for the next start",
			 json_array_size(list), path);
	else log_error("cannot write %s: %s", path, strerror(errno));
	free(text);
	json_decref(doc);
	return is_written;
}

bool element_file_write(const char *folder, const char *name, json_t *list)
{
	bool is_written = true;
	for (const struct file_kind *kind = file_kinds; kind < file_kinds + FILE_KINDS; kind++) {
		json_t *part = json_array();
		for (size_t i = 0; i < json_array_size(list); i++) {
			json_t *entry = json_array_get(list, i);
			if ((json_object_get(entry, "database") != NULL) == kind->has_databases)
				json_array_append(part, entry);
		}
		if (json_array_size(part) > 0) is_written &= file_write(folder, name, kind, part);
		json_decref(part);
	}
	return is_written;
}

static json_t *file_take(const char *path, const struct file_kind *kind)
{
	char damaged[DISK_PATH_MAX + 2 * NAME_MAX];
	json_t *doc = json_load_file(path, 0, NULL), *list = json_object_get(doc, "pops");
	const bool is_good = json_integer_value(json_object_get(doc, "format")) == kind->format &&
			     json_is_array(list);
	snprintf(damaged, sizeof(damaged), "%s.damaged", path);
	if (!is_good && rename(path, damaged) == 0)
		log_error("%s is damaged: its elements are not put back", damaged);
	list = is_good && unlink(path) == 0 ? json_incref(list) : NULL;
	if (list != NULL) disk_sync_dir_of(path);
	json_decref(doc);
	return list;
}

json_t *element_file_take(const char *folder)
{
	char path[DISK_PATH_MAX + NAME_MAX];
	json_t *list = NULL;
	DIR *dir = opendir(folder);
	if (dir == NULL) return NULL;
	for (const struct dirent *e = readdir(dir); e != NULL && list == NULL; e = readdir(dir)) {
		const char *ending = strrchr(e->d_name, '.');
		snprintf(path, sizeof(path), "%s/%s", folder, e->d_name);
		for (size_t i = 0; ending != NULL && i < FILE_KINDS; i++)
			if (strcmp(ending, file_kinds[i].ending) == 0)
				list = file_take(path, &file_kinds[i]);
	}
	closedir(dir);
	return list;
}
