#include "proxy/process/options_dynomite.h"

#include <errno.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/memory.h"
#include "proxy/process/node_state_names.h"

bool options_dynomite_check(struct options *o, FILE *messages)
{
	enum dynomite_state state;
	const char *fault = NULL;
	if (o->gossip) fault = "--gossip is not supported: list the other nodes in 'dyn_seeds'";
	else if (o->admin_operation != 0)
		fault = "--admin-operation is not supported: a DEL always goes to all replicas";
	else if (o->state != NULL && !node_state_parse(o->state, &state))
		fault = "--state must be normal, standby, writes_only or resuming";
	if (fault != NULL) {
		fprintf(messages, "dynomite: option %s\n", fault);
		return false;
	}
	snprintf(o->no_effect, sizeof(o->no_effect), "%s%s", o->mbuf_size ? " --mbuf-size" : "",
		 o->max_msgs ? " --max-msgs" : "");
	o->warnings = json_array();
	return true;
}

static bool can_write_folder(const char *path)
{
	if (access(path, W_OK | X_OK) == 0) return true;
	if (errno != ENOENT) return false;
	char *parent = xstrndup(path, (size_t)(strrchr(path, '/') - path));
	const bool can_make = access(parent, W_OK | X_OK) == 0;
	free(parent);
	return can_make;
}

/* Chooses a directory for the proxy's files, and stores it in *folder. The first choice is the
 * directory of --spool. The second is the directory already in *folder, if it is writable. The
 * third is a fallback, which is needed because the proxy runs as Dynomite's Unix user, who may not
 * be allowed to write to our default directory.
 *
 * The fallback is under /var/tmp. Anybody can write there. So if the fallback directory exists
 * already, it is used only if this user owns it. */
static void choose_folder(const struct options *o, char **folder)
{
	struct stat about;
	if (o->spool != NULL) {
		free(*folder);
		*folder = xstrdup(o->spool);
		return;
	}
	if (can_write_folder(*folder)) return;
	char *path = xasprintf("/var/tmp/dynomite-%u", (unsigned)geteuid());
	if (lstat(path, &about) == 0 && (!S_ISDIR(about.st_mode) || about.st_uid != geteuid())) {
		free(path);
		return;
	}
	free(*folder);
	*folder = path;
}

static bool move_http_port(const struct options *o, struct listen_spec *http,
			   struct err_at *where_out)
{
	const char *why = "";
	struct listen_spec wanted = { .host = xstrdup(o->stats_addr ? o->stats_addr : http->host),
				      .port = http->port,
				      .port_any = http->port_any };
	if (o->stats_port != OPTION_UNSET) wanted.port = (uint16_t)o->stats_port;
	char *text = listen_spec_text(&wanted);
	listen_spec_fini(&wanted);
	listen_spec_fini(http);
	const bool is_good = listen_spec_parse(text, http, &why);
	if (!is_good) {
		snprintf(where_out->where, sizeof(where_out->where), "--stats-addr %.140s", text);
		snprintf(where_out->why, sizeof(where_out->why), "%s", why);
	}
	free(text);
	return is_good;
}

static void set_write_extra(struct topology *t, uint32_t ms)
{
	for (uint32_t i = 0; i < t->pool_count; i++)
		if (t->pools[i].write_extra_ms > 0) t->pools[i].write_extra_ms = ms;
}

/* Raises the timeouts of incoming connections, so that they survive a network interruption. During
 * an interruption, the other Dynomite nodes wait up to pool_spec_break_ms() for this node to answer
 * their writes. This node must keep their connections open for just as long. This node cannot see
 * the other nodes' settings. But all nodes use the same timeouts, so it computes their wait from
 * its own pools. */
static void outlast_outages(struct config *c)
{
	uint32_t break_ms = 0;
	for (uint32_t i = 0; i < c->topology->pool_count; i++) {
		const uint32_t ms = pool_spec_break_ms(&c->topology->pools[i]);
		if (ms > break_ms) break_ms = ms;
	}
	for (uint32_t i = 0; i < c->listener_count; i++)
		if (c->listeners[i].pool != NULL) c->listeners[i].break_ms = break_ms;
	if (c->proxy.client_partial_timeout_ms < break_ms)
		c->proxy.client_partial_timeout_ms = break_ms;
}

bool options_dynomite_override(const struct options *o, struct config *c, struct err_at *where_out)
{
	struct proxy_spec *spec = &c->proxy;
	spec->heal &= !o->no_heal;
	if (o->is_dynomite && o->write_extra_ms != OPTION_UNSET)
		set_write_extra(c->topology, o->write_extra_ms);
	if (c->dynomite != NULL) outlast_outages(c);
	if (spec->spool != NULL) choose_folder(o, &spec->spool);
	if (spec->heal_journal != NULL && c->dynomite != NULL)
		choose_folder(o, &spec->heal_journal);
	if (!o->is_dynomite || (o->stats_addr == NULL && o->stats_port == OPTION_UNSET))
		return true;
	return move_http_port(o, &spec->metrics, where_out);
}
