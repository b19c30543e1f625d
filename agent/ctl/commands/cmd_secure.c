/* cmd_secure.c - twinringctl secure: restricts access to a tree in ZooKeeper.
 *
 * The digest is the fleet's ZooKeeper login. A node is "closed" if its ACL allows only that digest,
 * and "open" if it allows everybody. */
#include <stdlib.h>

#include "agent/ctl/args.h"
#include "agent/ctl/commands/commands.h"
#include "agent/ctl/open_tree.h"
#include "agent/view/out.h"
#include "common/base/memory.h"

enum { PASSES_MAX = 10 };

/* --- the agents ---------------------------------------------------------------------------- */

/* Returns STORE_REFUSED, and prints why, if closing the tree would lock this agent out. The ACL of
 * the agent's node live/ID shows which digest the agent has. In every release, an agent with a
 * digest restricts that node to its digest, and an agent without one leaves the node open. */
static enum store_rc check_agent(struct ctl *c, const char *agent)
{
	char *path = xasprintf("live/%s", agent);
	struct client_node node;
	client_access_many(c->client, &path, 1, &node);
	const enum store_access access = node.stat.access;
	/* Also read the node's data. If the agent's digest differs from ours, ZooKeeper refuses
	 * this read. It may not have refused the read of the ACL above, because old releases of
	 * ZooKeeper show ACLs to everybody. */
	if (node.rc == STORE_OK) node = client_get(c->client, path, CLIENT_ONCE);
	enum store_rc rc = node.rc;
	if (rc == STORE_NO_NODE) {
		out_note("note: agent %s is not running: give it the digest before it starts",
			 agent);
		rc = STORE_OK;
	} else if (rc == STORE_REFUSED) {
		ctl_say("agent %s runs with another digest", agent);
	} else if (rc == STORE_OK && access >= STORE_ACCESS_PUBLIC) {
		ctl_say("agent %s runs without a digest", agent);
		rc = STORE_REFUSED;
	}
	client_node_fini(&node);
	free(path);
	return rc;
}

/* Adds the names of the children of `path` to the object `names`. */
static enum store_rc add_names(struct ctl *c, const char *path, json_t *names)
{
	struct client_names children;
	const enum store_rc rc = client_list(c->client, path, CLIENT_ONCE, &children);
	for (uint32_t i = 0; i < children.count; i++)
		json_object_set_new(names, children.names[i], json_true());
	client_names_fini(&children);
	return rc == STORE_NO_NODE ? STORE_OK : rc;
}

static enum ctl_exit check_agents(struct ctl *c, const struct args *a)
{
	json_t *agents = json_object(), *unused;
	const char *agent;
	unsigned lacking = 0;
	enum store_rc rc = add_names(c, "live", agents);
	if (rc == STORE_OK) rc = add_names(c, "agents", agents);
	json_object_foreach (agents, agent, unused) {
		if (rc != STORE_OK) break;
		const enum store_rc one = check_agent(c, agent);
		if (one == STORE_REFUSED) lacking++;
		else rc = one;
	}
	json_decref(agents);
	if (rc != STORE_OK) return ctl_exit_of(rc, "agents");
	if (lacking == 0 || args_option(a, "force") != NULL) return CTL_OK;
	ctl_say("refused, nothing was changed: set digest_file on %s, and restart %s. Or lock %s "
		"out with --force",
		lacking == 1 ? "that host" : "those hosts",
		lacking == 1 ? "its agent" : "their agents", lacking == 1 ? "it" : "them");
	return CTL_REFUSED;
}

/* --- the nodes ----------------------------------------------------------------------------- */

struct closing {
	struct ctl *ctl;
	bool takes_all;	       /* the option --all is given */
	uint32_t seen, closed; /* counts of nodes in this pass */
	json_t *left;	       /* maps each path that this pass could not close to the reason */
};

/* If `rc` is an error, record that the node could not be closed. A node that was deleted meanwhile
 * is no error. Returns STORE_OK so that the pass continues, unless the connection is lost
 * (STORE_AWAY). */
static enum store_rc closing_record(struct closing *s, const char *path, enum store_rc rc)
{
	const char *why = rc == STORE_REFUSED ? "this digest has no permission for it"
					      : "its path is too long for twinringctl";
	if (rc == STORE_AWAY) return rc;
	if (rc != STORE_OK && rc != STORE_NO_NODE)
		json_object_set_new_nocheck(s->left, *path != '\0' ? path : "/", json_string(why));
	return STORE_OK;
}

static enum store_rc close_node(struct closing *s, const char *path, const struct client_node *now)
{
	s->seen += now->rc != STORE_NO_NODE;
	if (now->rc == STORE_AWAY || now->rc == STORE_NO_NODE ||
	    now->stat.access == STORE_ACCESS_DIGEST)
		return closing_record(s, path, now->rc);
	const bool tries = !s->ctl->dry_run && now->rc == STORE_OK;
	const enum store_rc rc = tries ? client_restrict(s->ctl->client, path) : now->rc;
	s->closed += rc == STORE_OK;
	return closing_record(s, path, rc);
}

static enum store_rc close_path(struct closing *s, const char *path)
{
	char *copy = xstrdup(path);
	struct client_node now;
	client_access_many(s->ctl->client, &copy, 1, &now);
	free(copy);
	return close_node(s, path, &now);
}

static bool is_name_of_tree(const char *name)
{
	static const char *const names[] = { "cluster", "routes", "pools", "removed", "agents",
					     "live",	"lock",	  "log",   "usage" };
	for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++)
		if (strcmp(name, names[i]) == 0) return true;
	return false;
}

/* True if this top-level node is to be closed now. Skips nodes that may belong to another program.
 * Also skips `cluster`, which closing_pass() has already closed. */
static bool closing_takes_top(struct closing *s, const char *name)
{
	if (strcmp(name, "cluster") == 0) return false;
	if (open_tree_has_own_root(s->ctl)) return true;
	if (strcmp(name, "zookeeper") == 0) return false;
	if (s->takes_all || is_name_of_tree(name)) return true;
	json_object_set_new_nocheck(s->left, name,
				    json_string("it may be another program's; if not, add --all"));
	return false;
}

/* A node is closed before its children are listed, so that nobody can add an open child after the
 * listing. */
static enum store_rc close_below(struct closing *s, const char *path)
{
	struct client_names children, paths = { 0 };
	enum store_rc rc =
	    closing_record(s, path, client_list_any(s->ctl->client, path, &children));
	paths.names = xcalloc(children.count + 1, sizeof(*paths.names));
	for (uint32_t i = 0; i < children.count; i++)
		if (*path != '\0' || closing_takes_top(s, children.names[i]))
			paths.names[paths.count++] =
			    xasprintf("%s%s%s", path, *path != '\0' ? "/" : "", children.names[i]);
	struct client_node *nodes = xcalloc(paths.count + 1, sizeof(*nodes));
	client_access_many(s->ctl->client, paths.names, paths.count, nodes);
	for (uint32_t i = 0; i < paths.count && rc == STORE_OK; i++) {
		const struct store_stat *stat = &nodes[i].stat;
		rc = close_node(s, paths.names[i], &nodes[i]);
		if (rc == STORE_OK && nodes[i].rc == STORE_OK &&
		    (stat->children > 0 || stat->access != STORE_ACCESS_DIGEST))
			rc = close_below(s, paths.names[i]);
	}
	free(nodes);
	client_names_fini(&paths);
	client_names_fini(&children);
	return rc;
}

/* Close `cluster` first, because agents create open nodes for as long as `cluster` is open
 * (zk_open_tree.h). Close the root last: if this run is interrupted, `twinringctl status` then
 * still warns of an open tree. If other programs share the root, leave it open. */
static enum store_rc closing_pass(struct closing *s)
{
	s->seen = s->closed = 0;
	json_object_clear(s->left);
	enum store_rc rc = close_path(s, "cluster");
	if (rc == STORE_OK) rc = close_below(s, "cluster");
	if (rc == STORE_OK) rc = close_below(s, "");
	const bool may_close_root =
	    open_tree_has_own_root(s->ctl) || json_object_size(s->left) == 0;
	return rc == STORE_OK && may_close_root ? close_path(s, "") : rc;
}

static enum ctl_exit closing_tell(const struct closing *s, uint32_t closed)
{
	const struct ctl *c = s->ctl;
	const size_t left = json_object_size(s->left);
	const char *path;
	const json_t *why;
	json_object_foreach (s->left, path, why)
		ctl_say("%s is left as it is: %s", path, json_string_value(why));
	if (c->json)
		out_json(json_pack("{s:I, s:I, s:O, s:b}", "nodes", (json_int_t)s->seen, "closed",
				   (json_int_t)closed, "left", s->left, "written", !c->dry_run));
	else if (c->dry_run) out_line("%u of %u nodes would be closed", closed, s->seen);
	else if (left > 0) out_line("%u nodes closed, %zu left", closed, left);
	else out_line("%u nodes closed: only the digest can read and change the tree", closed);
	return left == 0 ? CTL_OK : CTL_FAILED;
}

/* Repeat the pass until it finds nothing to close. */
static enum ctl_exit close_tree(struct closing *s)
{
	uint32_t closed = 0;
	for (int pass = 0; pass < PASSES_MAX; pass++) {
		if (closing_pass(s) != STORE_OK) {
			ctl_say(
			    "%s: no connection; the tree may be partly closed: enter the command "
			    "again",
			    s->ctl->source);
			return CTL_AWAY;
		}
		closed += s->closed;
		if (s->closed == 0 || s->ctl->dry_run) return closing_tell(s, closed);
	}
	ctl_say("somebody keeps opening nodes: the tree is not closed");
	return CTL_CONFLICT;
}

static enum ctl_exit secure_run(struct ctl *c, const struct args *a)
{
	enum ctl_exit e = ctl_open(c);
	if (e != CTL_OK) return e;
	if (!client_is_zookeeper(c->client)) {
		ctl_say("%s: secure is for ZooKeeper; protect a directory with file permissions",
			c->source);
		return CTL_REFUSED;
	}
	if (!c->has_digest) {
		ctl_say(
		    "secure needs the digest: give --digest-file FILE, or set digest_file in the "
		    "agent's configuration, and run this as a user who may read that file");
		return CTL_USAGE;
	}
	e = check_agents(c, a);
	if (e != CTL_OK) return e;
	struct closing s = { .ctl = c,
			     .takes_all = args_option(a, "all") != NULL,
			     .left = json_object() };
	e = close_tree(&s);
	json_decref(s.left);
	return e;
}

static const struct ctl_option secure_options[] = {
	{ "force", 0, NULL, "continue even if that locks out agents without this digest" },
	{ "all", 0, NULL, "without a chroot, also restrict znodes that are not Twinring's" },
	{ NULL, 0, NULL, NULL },
};

const struct ctl_command cmd_secure = {
	.name = "secure",
	.operands = "",
	.help = "restrict a tree in ZooKeeper to clients with the digest (password)",
	.more =
	    "Restricts every node to the digest, while agents and proxies keep running. First set\n"
	    "digest_file on each host, and restart its agent. Run it as often as you like.\n",
	.writes = true,
	.options = secure_options,
	.run = secure_run,
};
