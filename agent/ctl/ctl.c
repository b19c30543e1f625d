/* ctl.c - reaching the source, and what its answers mean for the exit code. */
#include "agent/ctl/ctl.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agent/ctl/other_zookeepers.h"
#include "agent/store/file_tree.h"
#include "agent/view/out.h"
#include "agent/view/tree_status.h"
#include "common/base/disk.h"
#include "common/base/path_error.h"
#include "common/model/pool/advice.h"

enum { DIGEST_MAX = 1024 };

#define RUN_DIR_DEFAULT "/run/twinring"

enum ctl_exit ctl_take_defaults(struct ctl *c)
{
	const struct agent_defaults *d = &c->defaults;
	agent_defaults_read(c->agent_file, &c->defaults);
	if (c->agent_file != NULL && d->problem != NULL) {
		ctl_say("%s", d->problem);
		return CTL_USAGE;
	}
	if (c->source == NULL) c->source = d->source;
	if (c->run_dir == NULL) c->run_dir = d->run_dir != NULL ? d->run_dir : RUN_DIR_DEFAULT;
	return CTL_OK;
}

/* The agent's digest file, if the source is the agent's: no other ZooKeeper gets its password. An
 * agent whose file has no source is started with that of the environment, as in a pod. */
static const char *agent_digest_file(const struct ctl *c)
{
	const struct agent_defaults *d = &c->defaults;
	const char *agents_source = d->source != NULL ? d->source : getenv("TWINRING_SOURCE");
	const bool is_same = agents_source != NULL && strcmp(agents_source, c->source) == 0;
	return is_same && strncmp(c->source, "zk:", 3) == 0 ? d->digest_file : NULL;
}

/* The digest's file into `text`; false: said why not. The agent's file belongs to its user. */
static bool digest_read(const struct ctl *c, const char *path, char text[DIGEST_MAX])
{
	struct stat st;
	const bool is_agents =
	    c->defaults.digest_file != NULL && strcmp(c->defaults.digest_file, path) == 0;
	int fd = open(path, O_RDONLY | O_CLOEXEC | O_NOCTTY | O_NONBLOCK);
	if (fd < 0 || fstat(fd, &st) != 0) {
		ctl_say("%s: %s", path, path_error(path, PATH_READ, errno));
		if (fd >= 0) close(fd);
		return false;
	}
	ssize_t n = -1;
	if (!S_ISREG(st.st_mode) || (st.st_mode & S_IXUSR) != 0 || !disk_is_private(&st))
		ctl_say("%s: must be a file of mode 0400 or 0600, for its owner alone; "
			"one of root's may let your group read it",
			path);
	else if (st.st_uid != 0 && st.st_uid != geteuid() && !is_agents)
		ctl_say("%s: belongs to neither you nor root", path);
	else if ((n = read(fd, text, DIGEST_MAX - 1)) < 0) ctl_say("%s: %s", path, strerror(errno));
	close(fd);
	if (n < 0) return false;
	text[n] = '\0';
	text[strcspn(text, "\r\n")] = '\0';
	if (strchr(text, ':') != NULL) return true;
	ctl_say("%s: must contain USER:PASSWORD", path);
	return false;
}

static enum ctl_exit open_with(struct ctl *c, const char *digest)
{
	struct err_at at;
	enum err e = store_client_open(c->source, digest, c->timeout_ms, &c->client, &at);
	if (e == ERR_NONE && client_is_zookeeper(c->client))
		other_zookeepers_find_tree(c->source, digest, c->timeout_ms, !c->json, &c->client);
	if (e == ERR_NONE) return CTL_OK;
	ctl_say("%s: %s", at.where[0] != '\0' ? at.where : c->source,
		at.why[0] != '\0' ? at.why : err_text(e));
	return e == ERR_INVALID ? CTL_USAGE : CTL_AWAY;
}

bool ctl_tree_exists(const struct ctl *c)
{
	static const char *const parts[] = { FILE_HIDDEN, "pools" }; /* by a program; by hand */
	if (c->source == NULL || strncmp(c->source, "file:", 5) != 0) return true;
	for (size_t i = 0; i < sizeof(parts) / sizeof(parts[0]); i++) {
		char path[PATH_MAX];
		snprintf(path, sizeof(path), "%s/%s", c->source + 5, parts[i]);
		/* Opening it then says which permission is missing. */
		if (access(path, F_OK) == 0 || errno == EACCES) return true;
	}
	return false;
}

/* ZooKeeper: any of the nodes that `init` or an agent makes. */
static bool tree_is_there(struct store_client *client)
{
	char *parts[] = { "cluster", "pools", "agents" };
	enum { PARTS = sizeof(parts) / sizeof(parts[0]) };
	struct client_node nodes[PARTS];
	bool found = false;
	client_get_many(client, parts, PARTS, CLIENT_ONCE, nodes);
	for (int i = 0; i < PARTS; i++) {
		found |= nodes[i].rc != STORE_NO_NODE;
		client_node_fini(&nodes[i]);
	}
	return found;
}

/* Agents make some nodes by themselves, so only `cluster` shows that the tree is initialized. */
static bool would_make_open_tree(const struct ctl *c)
{
	if (!c->makes_tree || c->has_digest || c->allows_open_tree ||
	    !client_is_zookeeper(c->client))
		return false;
	struct client_node cluster = client_get(c->client, "cluster", CLIENT_ONCE);
	const bool is_new = cluster.rc == STORE_NO_NODE;
	client_node_fini(&cluster);
	return is_new;
}

static enum ctl_exit refuse_open_tree(const struct ctl *c)
{
	const struct agent_defaults *d = &c->defaults;
	if (d->problem != NULL) ctl_say("the agent's file may name a digest: %s", d->problem);
	else if (agent_digest_file(c) != NULL)
		ctl_say("you cannot read the digest in %s", d->digest_file);
	else if (d->digest_file != NULL)
		ctl_say("the digest in %s is only used for the agent's own source", d->digest_file);
	ctl_say(
	    "refused: a new tree at %s would be open to everybody who can connect to ZooKeeper. "
	    "Put USER:PASSWORD into a file of mode 0400, and name it with --digest-file and in "
	    "each agent's digest_file. Or accept an open tree with --open",
	    c->source);
	return CTL_REFUSED;
}

static enum ctl_exit say_no_tree(const struct ctl *c)
{
	ctl_say("%s: there is no tree of Twinring. %s", c->source, ADVISE(INIT, 0));
	return CTL_REFUSED;
}

enum ctl_exit ctl_open(struct ctl *c)
{
	char digest[DIGEST_MAX];
	if (c->client != NULL) return CTL_OK;
	if (c->source == NULL) {
		ctl_say("no source: give --source or set TWINRING_SOURCE");
		if (c->defaults.problem != NULL) ctl_say("%s", c->defaults.problem);
		return CTL_USAGE;
	}
	if (!(c->makes_tree && !c->dry_run) && !ctl_tree_exists(c)) return say_no_tree(c);
	const char *file = c->digest_file != NULL ? c->digest_file : agent_digest_file(c);
	/* An operator who may not read the agent's digest can still use a tree that is open. */
	if (c->digest_file == NULL && file != NULL && access(file, R_OK) != 0) file = NULL;
	if (file != NULL && !digest_read(c, file, digest)) return CTL_USAGE;
	c->has_digest = file != NULL;
	enum ctl_exit e = open_with(c, c->has_digest ? digest : NULL);
	explicit_bzero(digest, sizeof(digest));
	if (e == CTL_OK && c->digest_file == NULL) client_share_open_tree(c->client);
	if (e == CTL_OK && !c->makes_tree && client_is_zookeeper(c->client) &&
	    !tree_is_there(c->client))
		return say_no_tree(c);
	return e == CTL_OK && would_make_open_tree(c) ? refuse_open_tree(c) : e;
}

void ctl_explain_refusal(const struct ctl *c)
{
	if (c->client == NULL || !client_is_zookeeper(c->client) || !client_was_refused(c->client))
		return;
	const char *file = c->digest_file != NULL ? c->digest_file : agent_digest_file(c);
	if (c->has_digest)
		ctl_say("%s is closed, and the digest in %s is not the one that may use it",
			c->source, file);
	else if (file != NULL && access(file, R_OK) != 0)
		ctl_say("%s is closed, and you cannot read its digest in %s: %s", c->source, file,
			errno == EACCES ? "use sudo, or --digest-file" : strerror(errno));
	else ctl_say("%s is closed: give its digest with --digest-file FILE", c->source);
}

enum ctl_exit ctl_exit_of(enum store_rc rc, const char *path)
{
	static const enum ctl_exit exits[] = {
		[STORE_OK] = CTL_OK,
		[STORE_NO_NODE] = CTL_REFUSED,
		[STORE_NODE_EXISTS] = CTL_REFUSED,
		[STORE_BAD_VERSION] = CTL_CONFLICT,
		[STORE_NOT_EMPTY] = CTL_CONFLICT,
		[STORE_AWAY] = CTL_AWAY,
		[STORE_BUSY] = CTL_CONFLICT,
		[STORE_REFUSED] = CTL_FAILED,
		[STORE_TOO_LARGE] = CTL_REFUSED,
		[STORE_INVALID] = CTL_REFUSED,
		[STORE_FULL] = CTL_FAILED,
	};
	if (rc == STORE_OK) return CTL_OK;
	ctl_say("%s: %s", path, store_rc_text(rc));
	return (size_t)rc < sizeof(exits) / sizeof(exits[0]) ? exits[rc] : CTL_FAILED;
}

/* --- reading, for people who want to know what is wrong -------------------------------------- */

enum { POOL_NAME_MAX = 255 };

bool view_name_ok(const char *pool)
{
	size_t n = strlen(pool);
	const char *why = NULL;
	if (n == 0 || n > POOL_NAME_MAX) why = "has 1 to 255 bytes";
	else if (strchr(pool, '/') != NULL) why = "contains no '/'";
	else if (pool[0] == '.' || pool[0] == '#') why = "begins with neither '.' nor '#'";
	else if (pool[n - 1] == '~') why = "does not end in '~'";
	for (size_t i = 0; i < n; i++)
		if ((unsigned char)pool[i] < 0x20 || pool[i] == 0x7f)
			why = "contains no control characters";
	if (why != NULL) ctl_say("'%s': a pool's name %s", pool, why);
	return why == NULL;
}

static enum ctl_exit say_no_pool(const char *pool)
{
	ctl_say("there is no pool '%s'", pool);
	return CTL_REFUSED;
}

enum ctl_exit views_read(struct ctl *c, const char *pool, unsigned parts, struct pool_views *out)
{
	*out = (struct pool_views){ 0 };
	enum ctl_exit e = ctl_open(c);
	if (e != CTL_OK) return e;
	if (pool != NULL && !view_name_ok(pool)) return CTL_REFUSED;
	enum store_rc rc = pools_read(c->client, pool, parts, out);
	return rc == STORE_NO_NODE ? say_no_pool(pool) : ctl_exit_of(rc, pool ? pool : "pools");
}

enum ctl_exit agents_read(struct ctl *c, struct arena *a, int64_t wanted, struct host_statuses *out)
{
	return ctl_exit_of(hosts_read(c->client, a, wanted, out), "agents");
}

enum ctl_exit agents_check_live(struct ctl *c, const char *danger)
{
	struct arena a = { 0 };
	struct host_statuses hosts = { 0 };
	enum ctl_exit e = agents_read(c, &a, 0, &hosts);
	array_each (host, hosts) {
		if (host->live || e != CTL_OK) continue;
		ctl_say("host %s is silent, and %s. Start its agent, or, if the host is dead: %s",
			host->agent, danger, ADVISE(DEREGISTER, .host = host->agent));
		e = CTL_REFUSED;
	}
	arena_fini(&a);
	return e;
}

enum ctl_exit report_read(struct ctl *c, const char *pool, enum client_watch watch,
			  struct fleet_status *out)
{
	*out = (struct fleet_status){ 0 };
	enum ctl_exit e = ctl_open(c);
	if (e != CTL_OK) return e;
	if (pool != NULL && !view_name_ok(pool)) return CTL_REFUSED;
	enum store_rc rc = tree_status_read(c->client, pool, watch, out);
	return rc == STORE_NO_NODE ? say_no_pool(pool) : ctl_exit_of(rc, pool ? pool : "pools");
}

void ctl_say(const char *format, ...)
{
	char *text = NULL;
	va_list ap;
	va_start(ap, format);
	if (vasprintf(&text, format, ap) < 0) abort();
	va_end(ap);
	out_note("twinringctl: %s", text);
	free(text);
}

/* --- until Ctrl-C --------------------------------------------------------------------------- */

/* The handler's; there is no other way to reach it. */
static volatile sig_atomic_t follow_stopped;
static unsigned follow_depth; /* calls of follow_begin() without their follow_end() */

static void follow_on_signal(int signal)
{
	(void)signal;
	follow_stopped = 1;
}

void follow_begin(void)
{
	struct sigaction act = { .sa_handler = follow_on_signal };
	follow_depth++;
	sigaction(SIGINT, &act, NULL);
	sigaction(SIGTERM, &act, NULL);
}

void follow_end(void)
{
	if (--follow_depth > 0) return;
	signal(SIGINT, SIG_DFL);
	signal(SIGTERM, SIG_DFL);
}

bool follow_is_stopped(void)
{
	return follow_stopped != 0;
}

bool follow_goes_on(const struct ctl *c, enum ctl_exit last)
{
	return last == CTL_OK || (last == CTL_AWAY && c->client != NULL && client_lives(c->client));
}

bool follow_wait(struct ctl *c, uint32_t most_ms)
{
	struct timespec pause = { most_ms / 1000, (long)(most_ms % 1000) * 1000000 };
	if (c->client != NULL) return client_wait_change(c->client, most_ms, &follow_stopped);
	if (!follow_stopped) nanosleep(&pause, NULL); /* a signal ends it */
	return !follow_stopped;
}
