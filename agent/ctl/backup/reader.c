#include "agent/ctl/backup/reader.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>
#include <wordexp.h>

#include "common/base/clock.h"
#include "common/base/disk.h"

enum { POLL_US = 5000, DATABASES_LEAST = 256, LOG_MAX = 1 << 20, LOG_LINES = 3 };

static const char *const files[] = { "socket", "dump.rdb", "log" };

static const char *path_of(struct calls *c, const struct snapshot_reader *r, const char *file)
{
	return arena_printf(&c->arena, "%s/%s", r->folder, file);
}

static struct texts arguments(struct calls *c, const struct snapshot_reader *r, const char *program,
			      const struct saved_shard *shard)
{
	struct texts words = { 0 };
	wordexp_t given;
	long long databases = DATABASES_LEAST;
	if (wordexp(program, &given, WRDE_NOCMD) != 0) return words;
	for (size_t i = 0; i < given.we_wordc; i++)
		texts_add(&c->arena, &words, arena_text(&c->arena, given.we_wordv[i]));
	wordfree(&given);
	array_each (db, shard->databases)
		if (db->number >= databases) databases = db->number + 1;
	const char *const options[][3] = {
		{ "--port", "0" },
		{ "--unixsocket", path_of(c, r, "socket") },
		{ "--dir", r->folder },
		{ "--save", "" },
		{ "--rdbcompression", "no" }, /* of dumps */
		{ "--rdbchecksum", "no" },    /* the manifest's was checked */
		{ "--latency-tracking", "no" },
		{ "--loglevel", "warning" },
		{ "--databases", arena_printf(&c->arena, "%lld", databases) },
		{ "--replicaof", "127.0.0.1", "0" }, /* nothing can listen at port 0 */
		{ "--replica-read-only", "no" },
	};
	for (size_t i = 0; words.count > 0 && i < sizeof(options) / sizeof(options[0]); i++)
		for (size_t k = 0; k < 3 && options[i][k] != NULL; k++)
			texts_add(&c->arena, &words, options[i][k]);
	return words;
}

[[noreturn]] static void become_server(struct texts words, const char *log)
{
	prctl(PR_SET_PDEATHSIG, SIGKILL);
	if (freopen(log, "w", stdout) != NULL && dup2(STDOUT_FILENO, STDERR_FILENO) >= 0)
		execvp(words.items[0], (char *const *)words.items);
	fprintf(stderr, "%s: %s\n", words.items[0], strerror(errno));
	_exit(EXIT_FAILURE);
}

static void print_end_of_log(struct calls *c, const struct snapshot_reader *r)
{
	struct scratch log = { 0 };
	struct texts lines = { 0 };
	disk_read(path_of(c, r, "log"), LOG_MAX, &log, NULL);
	char *rest = (char *)arena_take(&c->arena, &log);
	for (const char *line; (line = strsep(&rest, "\n")) != NULL;)
		if (*line != '\0' && strstr(line, "WARNING") == NULL)
			texts_add(&c->arena, &lines, line);
	for (size_t i = lines.count > LOG_LINES ? lines.count - LOG_LINES : 0; i < lines.count; i++)
		ctl_say("%s", lines.items[i]);
}

static bool has_ended(struct snapshot_reader *r)
{
	if (r->pid > 0 && waitpid(r->pid, NULL, WNOHANG) == r->pid) r->pid = 0;
	return r->pid <= 0;
}

/* It has a set of its own, since the server may end while it loads. */
static bool await_loading(struct snapshot_reader *r, const struct server_peer *peer)
{
	bool is_loaded = false;
	while (!is_loaded && !has_ended(r)) {
		struct calls probe;
		calls_init(&probe);
		struct store_link *l = link_open(&probe.links, "", peer, NULL);
		is_loaded =
		    l->is_open && slice_eq(try_command(l, SLICE("PING")), SLICE("+PONG\r\n"));
		links_fini(&probe.links);
		arena_fini(&probe.arena);
		if (!is_loaded) clock_sleep_us(POLL_US);
	}
	return is_loaded;
}

static bool make_folder(struct calls *c, struct snapshot_reader *r, const char *snapshot)
{
	char *folder = (char *)arena_printf(&c->arena, "%s/twinring-restore-XXXXXX",
					    text_or(getenv("TMPDIR"), "/tmp"));
	r->folder = mkdtemp(folder);
	char *whole_path = r->folder != NULL ? realpath(snapshot, NULL) : NULL;
	const bool is_made =
	    whole_path != NULL && symlink(whole_path, path_of(c, r, "dump.rdb")) == 0;
	if (!is_made) links_fail(&c->links, "%s: %s", folder, strerror(errno));
	free(whole_path);
	return is_made;
}

struct snapshot_reader reader_start(struct calls *c, const char *program, const char *backup,
				    const struct saved_shard *shard)
{
	struct snapshot_reader r = { 0 };
	const char *snapshot = arena_printf(&c->arena, "%s/%s", backup, shard->file);
	if (calls_failed(c) || !make_folder(c, &r, snapshot)) return r;
	struct texts words = arguments(c, &r, program, shard);
	if (words.count == 0) {
		links_fail(&c->links, "--server must be a program and its options");
		return r;
	}
	*array_add(&c->arena, &words) = NULL;
	const char *log = path_of(c, &r, "log");
	fflush(stdout);
	r.pid = fork();
	if (r.pid == 0) become_server(words, log);
	const struct server_peer peer = { .endpoint = { (char *)path_of(c, &r, "socket") },
					  .protocol = PROTOCOL_REDIS };
	if (!await_loading(&r, &peer)) {
		print_end_of_log(c, &r);
		links_fail(
		    &c->links,
		    "'%s' cannot read %s, which is from %s. With --server, name that server's "
		    "program and its modules",
		    program, snapshot, shard->version);
		return r;
	}
	r.link = link_open(&c->links, arena_printf(&c->arena, "the reader of %s", snapshot), &peer,
			   NULL);
	if (!r.link->is_open) links_fail(&c->links, "%s: %s", r.link->name, r.link->why);
	return r;
}

void reader_end(struct calls *c, struct snapshot_reader *r)
{
	if (r->link != NULL) link_close(r->link);
	if (r->pid > 0 && kill(r->pid, SIGKILL) == 0) waitpid(r->pid, NULL, 0);
	if (r->folder != NULL) {
		for (size_t i = 0; i < sizeof(files) / sizeof(files[0]); i++)
			unlink(path_of(c, r, files[i]));
		rmdir(r->folder);
	}
	*r = (struct snapshot_reader){ 0 };
}
