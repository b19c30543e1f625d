#include "proxy/process/stats_files.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/disk.h"
#include "common/base/log.h"
#include "common/base/memory.h"
#include "proxy/memcached/mcrouter_stats.h"

#define DEFAULT_ROOT "/var/mcrouter/stats"

struct stats_files {
	struct proxy *proxy;
	const char *root;
	char *prefix; /* "libmcrouter.SERVICE.ROUTER" */
	struct io_timer timer;
	bool has_failed; /* the last attempt to write the files has failed */
};

/* Creates the directory for the files. It is called before each write, because somebody may remove
 * the directory at any time. Parent directories are created only if --stats-root is given. The
 * default path's parent, /var/mcrouter, is never created: its absence means that no monitoring on
 * this host reads the files. */
static void make_root(const struct stats_files *f)
{
	if (f->proxy->options->stats_root) disk_make_folders(f->root, 0755);
	else mkdir(f->root, 0755);
}

/* Returns 0, or the errno. There is no fsync: the main thread must not wait for the disk. If a
 * crash of the host damages a file, the next write replaces it. */
static int replace_file(const char *path, const char *text)
{
	char *fresh = xasprintf("%s.XXXXXX", path);
	const int fd = mkostemp(fresh, O_CLOEXEC);
	bool is_good = fd >= 0 && fchmod(fd, 0644) == 0 && dprintf(fd, "%s\n", text) > 0;
	if (fd >= 0 && close(fd) != 0) is_good = false;
	const int error = is_good && rename(fresh, path) == 0 ? 0 : errno;
	if (error && fd >= 0) unlink(fresh);
	free(fresh);
	return error;
}

/* Takes ownership of `doc`. Returns 0, or the errno. */
static int write_file(const struct stats_files *f, const char *suffix, json_t *doc)
{
	char *path = xasprintf("%s/%s.%s", f->root, f->prefix, suffix);
	char *text = json_text_take(doc, JSON_INDENT(2) | JSON_SORT_KEYS);
	const int error = replace_file(path, text);
	free(text);
	free(path);
	return error;
}

/* Adds one statistic to `numbers`. `line` has the form "STAT NAME VALUE". As in mcrouter's file, a
 * value that is not a number is left out. */
static void add_number(json_t *numbers, const char *prefix, char *line)
{
	strsep(&line, " ");
	const char *name = strsep(&line, " ");
	if (!line || strcmp(name, "commandargs") == 0) return;
	json_t *value = json_loads(line, JSON_DECODE_ANY, NULL);
	char *key = xasprintf("%s.%s", prefix, name);
	if (json_is_number(value)) json_object_set(numbers, key, value);
	free(key);
	json_decref(value);
}

static json_t *all_numbers(const struct stats_files *f)
{
	struct scratch lines = { 0 };
	json_t *numbers = json_object();
	mcrouter_stats_put_all(&f->proxy->shared, f->proxy->snapshot, &lines);
	scratch_put(&lines, "", 1);
	for (char *rest = lines.p; rest;) add_number(numbers, f->prefix, strsep(&rest, "\n"));
	scratch_fini(&lines);
	return numbers;
}

static int write_all(const struct stats_files *f)
{
	const json_t *about = f->proxy->snapshot->about;
	const char *sources = json_string_value(json_object_get(about, "config_sources_info"));
	json_t *options = json_copy(json_object_get(about, "options"));
	json_object_set_new(options, "pid", json_sprintf("%d", (int)getpid()));
	make_root(f);
	int error = write_file(f, "startup_options", options);
	if (!error) error = write_file(f, "config_sources_info", json_loads(sources, 0, NULL));
	return error ? error : write_file(f, "stats", all_numbers(f));
}

static void on_interval(int fd, short what, void *owner)
{
	(void)fd;
	(void)what;
	struct stats_files *f = owner;
	const struct options *o = f->proxy->options;
	if (f->proxy->stopping) return; /* a new process may be writing the files by now */
	const int error = write_all(f);
	if (error && !f->has_failed && (o->stats_root || error != ENOENT))
		log_warn("statistics cannot be written to %s (--stats-root): %s", f->root,
			 strerror(error));
	f->has_failed = error != 0;
	io_timer_set(&f->timer, o->stats_files_ms * 1000ULL);
}

struct stats_files *stats_files_new(struct proxy *p)
{
	const struct options *o = p->options;
	if (o->stats_files_ms == 0 || (o->stats_root && !*o->stats_root)) return NULL;
	struct stats_files *f = xcalloc(1, sizeof(*f));
	f->proxy = p;
	f->root = o->stats_root ? o->stats_root : DEFAULT_ROOT;
	f->prefix = xasprintf("libmcrouter.%s.%s", o->service_name, o->router_name);
	io_timer_init(&f->timer, &p->loop, on_interval, f);
	on_interval(-1, 0, f);
	return f;
}

void stats_files_free(struct stats_files **files)
{
	struct stats_files *f = *files;
	if (!f) return;
	io_timer_stop(&f->timer);
	free(f->prefix);
	free(f);
	*files = NULL;
}
