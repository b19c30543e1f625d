#include "proxy/process/flavor.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/base/memory.h"
#include "common/import/mcrouter/macros.h"
#include "common/import/mcrouter/reader.h"

static const char *file_name(const char *path)
{
	const char *slash = strrchr(path, '/');
	return slash ? slash + 1 : path;
}

/* Returns a pointer to the last dot in the file's name, or to the end of the path if there is
 * none. */
static const char *extension(const char *path)
{
	const char *dot = strrchr(file_name(path), '.');
	return dot ? dot : path + strlen(path);
}

static char *standalone_path(const char *flavor)
{
	const char *end = extension(flavor);
	return xasprintf("%.*s-standalone%s", (int)(end - flavor), flavor, end);
}

char *flavor_router_name(const char *flavor)
{
	const char *name = file_name(flavor);
	return xstrndup(name, (size_t)(extension(flavor) - name));
}

bool flavor_exists(const char *flavor)
{
	char *standalone = standalone_path(flavor);
	const bool exists = access(flavor, F_OK) == 0 || access(standalone, F_OK) == 0;
	free(standalone);
	return exists;
}

static void add_warning(json_t *warnings, const char *path, const char *subject, const char *fault)
{
	char *text = xasprintf("flavor file %s: %s%s", path, subject, fault);
	text_make_printable(text);
	json_array_append_new(warnings, json_string(text));
	free(text);
}

static void read_section(const char *path, const struct node *section, json_t *options,
			 json_t *warnings)
{
	NODE_FOREACH (value, section) {
		if (node_is_scalar(value) && value->kind != NODE_NULL)
			json_object_set_new(options, value->key, json_string(value->text));
		else
			add_warning(warnings, path, value->key,
				    " is not a string or a number, and is ignored");
	}
}

/* `keys` lists the sections that this file may have, and ends with NULL. */
static void read_file(const char *path, const char *const *keys, json_t *options, json_t *warnings)
{
	struct sources sources = { 0 };
	struct err_at at = { 0 };
	bool has_section = false;
	if (access(path, F_OK) != 0) return;
	struct node *doc = mcrouter_read(&sources, path, &at);
	for (const char *const *key = keys; doc && *key; key++) {
		const struct node *section = node_get(doc, *key);
		if (!section || section->kind != NODE_MAP) continue;
		read_section(path, section, options, warnings);
		has_section = true;
	}
	if (!doc) add_warning(warnings, path, at.why, "; the file is ignored");
	else if (!has_section)
		add_warning(warnings, path, keys[0], " is missing, or is not an object");
	node_free(&doc);
	sources_fini(&sources);
}

void flavor_read(const char *flavor, json_t *options, json_t *warnings)
{
	static const char *const keys[] = { "options", NULL };
	static const char *const standalone_keys[] = { "standalone_options", "libmcrouter_options",
						       NULL };
	char *standalone = standalone_path(flavor);
	if (!flavor_exists(flavor))
		add_warning(warnings, flavor, "it does not exist, and neither does ", standalone);
	read_file(flavor, keys, options, warnings);
	read_file(standalone, standalone_keys, options, warnings);
	free(standalone);
}
