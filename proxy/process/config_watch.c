/* config_watch.c - the files of mcrouter's configuration: notice when they change, and keep the
 * last good ones for a start at which they are broken.
 *
 * inotify watches each file, and each name on the way to it, through all links. Kubernetes, for
 * one, changes a ConfigMap by renaming a link in the middle of that way. Events only say when to
 * look: the contents decide whether there is a reload. A slow timer looks as well, because inotify
 * does not see what another host writes to a network file system. */
#include "proxy/process/config_watch.h"

#include <errno.h>
#include <stdio.h>
#include <sys/inotify.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/disk.h"
#include "common/base/log.h"
#include "common/base/memory.h"
#include "common/ring/hash.h"
#include "proxy/process/options.h"

#define DEFAULT_DUMP_ROOT "/var/mcrouter/config"
#define FOLDER_EVENTS	  (IN_CREATE | IN_DELETE | IN_MOVED_FROM | IN_MOVED_TO | IN_ONLYDIR)
#define FILE_EVENTS	  (IN_CLOSE_WRITE | IN_ATTRIB)

enum {
	LOOK_US = 10000000,	 /* between two looks without an event */
	LOOK_BLIND_US = 1000000, /* the same while inotify does not watch everything */
	LINKS_MAX = 40,		 /* on the way to one file, as in the kernel */
};

struct watched_name {
	struct watched_name *next;
	int wd;
	char *name; /* in the watched folder; NULL: the file itself is watched */
};

struct config_files {
	struct proxy *proxy;
	config_reload_fn reload;
	struct sources tried; /* by the last load, whether it took them or not */
	int fd;		      /* inotify; -1: none */
	struct io_watch events;
	struct watched_name *names;
	int blind_errno; /* why something is not watched; 0: all is */
	struct io_timer look;
	bool looks_soon; /* the timer is set because of an event */
	bool reloads;	 /* when the files change */
	char *copy;	 /* path of the last good files; NULL: none is kept */
	enum { COPY_NONE, COPY_CURRENT, COPY_FAILED } copy_state;
};

/* --- the last good files ------------------------------------------------------------------- */

static const char *copy_folder(const struct options *o)
{
	return o->dump_root ? o->dump_root : DEFAULT_DUMP_ROOT;
}

/* Routers of one host share the folder, so the name says where this one listens and what it reads.
 * NULL: no copy is kept. The caller frees it. */
static char *copy_path(const struct options *o)
{
	const struct mcrouter_options *m = &o->mcrouter;
	if (!o->is_mcrouter || o->config_text || o->dump_max_age_s == 0 || !*copy_folder(o))
		return NULL;
	char digest[33],
	    *who = xasprintf("%s %s %s %s %s", o->config_file, m->ports ? m->ports : "",
			     m->tls_ports ? m->tls_ports : "", m->addresses ? m->addresses : "",
			     m->socket ? m->socket : "");
	hash_md5_text(slice_of(who), digest);
	free(who);
	return xasprintf("%s/last-good-%s", copy_folder(o), digest);
}

/* All files go into one, so that a crash cannot leave old and new ones together. */
void config_files_keep(struct config_files *f)
{
	if (!f || !f->copy || f->proxy->config->sources.is_closed) return;
	const struct options *o = f->proxy->options;
	struct scratch packed = { 0 };
	struct err_at at = { 0 };
	sources_pack(&f->proxy->config->sources, &packed);
	mkdir(copy_folder(o), 0755);
	const bool kept = saved_write(f->copy, scratch_slice(&packed), &at) == ERR_NONE;
	scratch_fini(&packed);
	/* An older copy may name servers that have left: a start must not use it. */
	if (!kept) saved_distrust(f->copy);
	if (!kept && f->copy_state != COPY_FAILED)
		log_warn(
		    "the last good configuration cannot be kept in %s (--config-dump-root): %s",
		    copy_folder(o), at.why);
	f->copy_state = kept ? COPY_CURRENT : COPY_FAILED;
}

/* The age of the copy counts from the last time that it was equal to the files on the disk. */
static void copy_confirm(struct config_files *f)
{
	if (f->copy_state == COPY_CURRENT && access(f->copy, F_OK) == 0) saved_touch(f->copy);
	else config_files_keep(f);
}

/* NULL: at->why has the reason. */
static struct config *copy_load(const struct options *o, const char *path, uint64_t *age_s_out,
				struct err_at *at)
{
	struct scratch packed = { 0 };
	struct sources kept = { 0 };
	struct config_issues issues = { 0 };
	struct config *c = NULL;
	if (saved_read(path, SAVED_NEWEST, &packed, age_s_out, at) != ERR_NONE) {
		/* at->why is set */
	} else if (*age_s_out > o->dump_max_age_s) {
		snprintf(at->why, sizeof(at->why),
			 "it is older than %u s (--max-dumped-config-age)", o->dump_max_age_s);
	} else if (!sources_unpack(scratch_slice(&packed), &kept)) {
		snprintf(at->why, sizeof(at->why), "it is damaged");
	} else if (options_load_config(o, &kept, &c, &issues) != ERR_NONE) {
		snprintf(at->why, sizeof(at->why), "it is not valid with this command line");
	}
	config_issues_fini(&issues);
	sources_fini(&kept);
	scratch_fini(&packed);
	return c;
}

struct config *config_files_last_good(const struct options *o)
{
	char *path = o->validates ? NULL : copy_path(o);
	if (!path) return NULL;
	struct err_at at = { 0 };
	uint64_t age_s = 0;
	struct config *c = copy_load(o, path, &age_s, &at);
	if (c)
		fprintf(stderr,
			"mcrouter: starting with the last good configuration, %s, of %llu s ago\n",
			path, (unsigned long long)age_s);
	else fprintf(stderr, "mcrouter: no last good configuration: %s: %s\n", path, at.why);
	free(path);
	return c;
}

/* --- watching ------------------------------------------------------------------------------ */

/* With a `name`, `path` is the folder that has it. */
static void watch_add(struct config_files *f, const char *path, const char *name)
{
	const int wd =
	    inotify_add_watch(f->fd, path, (name ? FOLDER_EVENTS : FILE_EVENTS) | IN_MASK_ADD);
	if (wd < 0) {
		/* The folder above tells when a missing name appears. */
		if (errno != ENOENT && errno != ENOTDIR) f->blind_errno = errno;
		return;
	}
	for (const struct watched_name *w = f->names; w; w = w->next)
		if (w->wd == wd && name && w->name && strcmp(w->name, name) == 0) return;
	struct watched_name *w = xmalloc(sizeof(*w));
	*w = (struct watched_name){ f->names, wd, xstrdup(name) };
	f->names = w;
}

/* Watch each name of `path`, which begins in `folder` unless it is absolute. The kernel follows the
 * links in the paths that we build; we follow them only to watch the names in their targets. */
static void watch_way(struct config_files *f, const char *folder, const char *path, int *links_left)
{
	char *names = xstrdup(path), *rest = names, *here = xstrdup(*path == '/' ? "/" : folder);
	char *target = xmalloc(DISK_PATH_MAX);
	for (const char *name; (name = strsep(&rest, "/"));) {
		if (!*name) continue;
		char *next = xasprintf("%s/%s", here, name);
		watch_add(f, here, name);
		const ssize_t n = readlink(next, target, DISK_PATH_MAX - 1);
		if (n > 0 && --*links_left > 0) {
			target[n] = '\0';
			watch_way(f, here, target, links_left);
		}
		free(here);
		here = next;
	}
	free(target);
	free(here);
	free(names);
}

static bool is_watched(const struct watched_name *names, int wd, const char *name)
{
	for (const struct watched_name *w = names; w; w = w->next)
		if (w->wd == wd && (!name || (w->name && strcmp(w->name, name) == 0))) return true;
	return false;
}

/* End the watches of these names, unless f->names has them, too. */
static void watches_drop(struct config_files *f, struct watched_name *old)
{
	for (struct watched_name *w; (w = old);) {
		old = w->next;
		if (!is_watched(f->names, w->wd, NULL)) inotify_rm_watch(f->fd, w->wd);
		free(w->name);
		free(w);
	}
}

/* Links may lead elsewhere now, and the files may be others. */
static void watch_all(struct config_files *f)
{
	struct watched_name *old = f->names;
	const bool was_blind = f->blind_errno != 0;
	if (f->fd < 0) return;
	f->names = NULL;
	f->blind_errno = 0;
	for (const struct source *file = f->tried.first; file; file = file->next) {
		int links_left = LINKS_MAX;
		watch_way(f, ".", file->path, &links_left);
		watch_add(f, file->path, NULL);
	}
	watches_drop(f, old);
	if (f->blind_errno && !was_blind)
		log_notice(
		    "inotify cannot watch the configuration (%s): it is compared each second",
		    strerror(f->blind_errno));
}

/* Later events do not put the look off: a file that is written all the time is still read. */
static void look_soon(struct config_files *f)
{
	if (!f->looks_soon) io_timer_set(&f->look, f->proxy->options->reload_delay_ms * 1000ULL);
	f->looks_soon = true;
}

static void on_events(int fd, short what, void *owner)
{
	(void)what;
	struct config_files *f = owner;
	char bytes[4096] __attribute__((aligned(__alignof__(struct inotify_event))));
	for (ssize_t n; (n = read(fd, bytes, sizeof(bytes))) > 0;) {
		for (ssize_t i = 0; i < n;) {
			const struct inotify_event *e = (const void *)(bytes + i);
			if (e->mask & IN_Q_OVERFLOW ||
			    is_watched(f->names, e->wd, e->len ? e->name : NULL))
				look_soon(f);
			i += (ssize_t)(sizeof(*e) + e->len);
		}
	}
}

static void on_look(int fd, short what, void *owner)
{
	(void)fd, (void)what;
	struct config_files *f = owner;
	struct proxy *p = f->proxy;
	struct err_at at = { 0 };
	f->looks_soon = false;
	if (p->stopping) return;
	watch_all(f); /* before the files are read, so that no change falls between */
	io_timer_set(&f->look, f->blind_errno ? LOOK_BLIND_US : LOOK_US);
	if (!sources_have_changed(&f->tried)) {
		if (p->process.config_ok) copy_confirm(f);
	} else if (f->reloads) f->reload(p, &at);
}

void config_files_tried(struct config_files *f, const struct sources *sources)
{
	if (!f) return;
	sources_fini(&f->tried);
	sources_copy(sources, &f->tried);
	look_soon(f); /* a new import is not watched yet, and may have changed since it was read */
}

/* --- life ---------------------------------------------------------------------------------- */

static void inotify_start(struct config_files *f)
{
	f->fd = inotify_init1(IN_NONBLOCK | IN_CLOEXEC);
	if (f->fd < 0) {
		f->blind_errno = errno;
		log_warn("no inotify (%s): the configuration is compared each second",
			 strerror(errno));
		return;
	}
	io_watch_init(&f->events, &f->proxy->loop, f->fd, on_events, f);
	io_watch_set(&f->events, IO_READ);
}

struct config_files *config_files_new(struct proxy *p, config_reload_fn reload)
{
	const struct options *o = p->options;
	struct stat st;
	if (!o->is_mcrouter) return NULL;
	/* A pipe or a terminal can be read only once. */
	if (!o->config_text && stat(o->config_file, &st) == 0 && !S_ISREG(st.st_mode) &&
	    !S_ISDIR(st.st_mode))
		return NULL;
	struct config_files *f = xmalloc(sizeof(*f));
	*f = (struct config_files){ .proxy = p,
				    .reload = reload,
				    .fd = -1,
				    .reloads = !o->never_reloads,
				    .copy = copy_path(o) };
	io_timer_init(&f->look, &p->loop, on_look, f);
	if (f->reloads) inotify_start(f);
	if (p->config->sources.is_closed) {
		p->process.config_ok = false;
		log_error("%s is broken: serving with the LAST GOOD configuration, from %s",
			  o->config_file, f->copy);
	}
	config_files_keep(f);
	config_files_tried(f, &p->config->sources);
	return f;
}

void config_files_free(struct config_files **files)
{
	struct config_files *f = *files;
	if (!f) return;
	struct watched_name *names = f->names;
	f->names = NULL;
	watches_drop(f, names);
	io_timer_stop(&f->look);
	if (f->fd >= 0) {
		io_watch_stop(&f->events);
		close(f->fd);
	}
	sources_fini(&f->tried);
	free(f->copy);
	free(f);
	*files = NULL;
}
