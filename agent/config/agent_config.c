#include "agent/config/agent_config.h"

#include <errno.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "agent/config/agent_events.h"
#include "agent/config/agent_options.h"
#include "agent/config/agent_values.h"
#include "common/base/memory.h"
#include "common/model/config.h"
#include "common/model/document/yaml.h"

#define POOL_MARK "{pool}"

/* --- webhooks and outputs ------------------------------------------------------------------ */

static void webhook_read(struct webhook_spec *w, const struct node *n, struct report *r)
{
	settings_defaults(&webhook_settings, w, SETTING_NATIVE);
	if (!settings_expect(n, NODE_MAP, "webhook", r)) return;
	settings_read(&webhook_settings, w, n, r);
	if (node_get(n, "url") == NULL) report_error(r, n, AT_VALUE, "the webhook has no 'url'");
}

static void output_check_mark(const struct node *n, const char *key, const char *text,
			      struct report *r)
{
	if (text == NULL || strstr(text, POOL_MARK) != NULL) return;
	const struct node *at = node_get(n, key);
	report_error(r, at != NULL ? at : n, AT_VALUE,
		     "'%s' of all pools must contain " POOL_MARK ", which stands for a pool's name",
		     key);
}

static void output_read(struct output_spec *o, const struct node *n, struct report *r)
{
	settings_defaults(&output_settings, o, SETTING_NATIVE);
	if (!settings_expect(n, NODE_MAP, "output", r)) return;
	settings_read(&output_settings, o, n, r);
	if (node_get(n, "ketama") == NULL && node_get(n, "nutcracker") == NULL)
		report_error(r, n, AT_VALUE, "the output has neither 'ketama' nor 'nutcracker'");
	if (o->pool == NULL || strcmp(o->pool, "*") != 0) return;
	output_check_mark(n, "ketama", o->ketama, r);
	if (o->nutcracker != NULL) output_check_mark(n, "listen", o->listen, r);
}

/* NULL: no such list, or reported. */
static const struct node *config_list(const struct node *doc, const char *key, uint32_t max,
				      struct report *r)
{
	const struct node *list = node_get(doc, key);
	if (list == NULL || !settings_expect(list, NODE_LIST, key, r)) return NULL;
	if (list->count <= max) return list->count > 0 ? list : NULL;
	report_error(r, list, AT_VALUE, "there may be %u %s at most, not %u", max, key,
		     list->count);
	return NULL;
}

static void config_read_webhooks(struct agent_config *c, const struct node *doc, struct report *r)
{
	const struct node *list = config_list(doc, "webhooks", WEBHOOKS_MAX, r);
	if (list == NULL) return;
	c->webhooks = xcalloc(list->count, sizeof(*c->webhooks));
	c->webhook_count = list->count;
	NODE_FOREACH (child, list) webhook_read(&c->webhooks[child->index], child, r);
}

static void config_read_outputs(struct agent_config *c, const struct node *doc, struct report *r)
{
	const struct node *list = config_list(doc, "outputs", OUTPUTS_MAX, r);
	if (list == NULL) return;
	c->outputs = xcalloc(list->count, sizeof(*c->outputs));
	c->output_count = list->count;
	NODE_FOREACH (child, list) output_read(&c->outputs[child->index], child, r);
}

/* Two writers of one file would replace each other's for ever. */
static void config_check_paths(const struct agent_config *c, const struct node *doc,
			       struct report *r)
{
	static const char *const keys[] = { "ketama", "nutcracker" };
	const struct node *list = node_get(doc, "outputs"), *seen[2 * OUTPUTS_MAX];
	uint32_t n = 0;
	if (c->output_count == 0) return;
	NODE_FOREACH (output, list) {
		for (int k = 0; k < 2; k++) {
			const struct node *path = node_get(output, keys[k]);
			if (path == NULL || path->text == NULL) continue;
			for (uint32_t i = 0; i < n; i++)
				if (strcmp(seen[i]->text, path->text) == 0)
					report_error(r, path, AT_VALUE,
						     "'%.80s' is written by another output",
						     path->text);
			seen[n++] = path;
		}
	}
}

/* --- the command line before the file ------------------------------------------------------ */

static const struct {
	size_t field; /* of struct agent_options */
	const char *key, *option;
} overrides[] = {
	{ offsetof(struct agent_options, source), "source", "--source" },
	{ offsetof(struct agent_options, id), "id", "--id" },
	{ offsetof(struct agent_options, run_dir), "run_dir", "--run-dir" },
	{ offsetof(struct agent_options, state_dir), "state_dir", "--state-dir" },
	{ offsetof(struct agent_options, metrics), "metrics", "--metrics" },
	{ offsetof(struct agent_options, log_level), "log_level", "--verbose" },
	{ offsetof(struct agent_options, log_file), "log_file", "--output" },
};

static void config_override_one(struct agent_config *c, const char *text, const char *key,
				const char *option, struct report *r)
{
	/* the text is argv's; nothing below writes to it */
	struct node value = { .kind = node_kind_of_plain(text), .text = (char *)(uintptr_t)text };
	const char *file = r->label;
	r->label = option;
	setting_read(settings_find(&agent_settings, key), c, &value, r);
	r->label = file;
}

json_t *nanny_role_json(enum nanny_role role)
{
	return role == NANNY_AUTO ? json_string("auto") : json_boolean(role == NANNY_ALWAYS);
}

static bool nanny_role_set(void *field, const struct node *value, char *why, size_t cap)
{
	bool is_always = false;
	if (node_truth(value, &is_always)) {
		*(enum nanny_role *)field = is_always ? NANNY_ALWAYS : NANNY_NEVER;
		return true;
	}
	if (value->kind == NODE_STRING && strcmp(value->text, "auto") == 0) {
		*(enum nanny_role *)field = NANNY_AUTO;
		return true;
	}
	snprintf(why, cap, "must be auto, true or false");
	return false;
}

static json_t *nanny_role_to_json(const void *field)
{
	return nanny_role_json(*(const enum nanny_role *)field);
}

static const struct setting_ops nanny_role_ops = { .set = nanny_role_set,
						   .to_json = nanny_role_to_json };

static void config_override_role(struct agent_config *c, const char *role, struct report *r)
{
	const char *file = r->label;
	if (role == NULL) return;
	c->nanny = strcmp(role, "nanny") == 0 ? NANNY_ALWAYS : NANNY_NEVER;
	r->label = "--role";
	if (c->nanny == NANNY_NEVER && strcmp(role, "agent") != 0)
		report_error(r, NULL, AT_VALUE, "must be agent or nanny, not '%.60s'", role);
	r->label = file;
}

static void config_override(struct agent_config *c, const struct agent_options *o, struct report *r)
{
	for (size_t i = 0; i < sizeof(overrides) / sizeof(overrides[0]); i++) {
		const char *text =
		    *(const char *const *)(const void *)((const char *)o + overrides[i].field);
		if (text != NULL)
			config_override_one(c, text, overrides[i].key, overrides[i].option, r);
	}
	config_override_role(c, o->role, r);
}

/* --- the whole ----------------------------------------------------------------------------- */

/* What nobody said, as far as the system knows. */
static void config_complete(struct agent_config *c, const struct node *doc,
			    const struct agent_options *o, struct report *r)
{
	char host[256] = "";
	if (gethostname(host, sizeof(host) - 1) != 0 || host[0] == '\0') strcpy(host, "localhost");
	const char *fault = c->id == NULL ? agent_id_fault(host) : NULL;
	if (fault != NULL && (doc == NULL || node_get(doc, "id") == NULL))
		report_error(r, doc, AT_VALUE, "'id' is missing, and the host name '%.60s' %s",
			     host, fault);
	if (c->id == NULL) c->id = xstrdup(host);
	if (c->host == NULL) c->host = xstrdup(host);
	bool said = o->source != NULL || (doc != NULL && node_get(doc, "source") != NULL);
	if (!said)
		report_error(r, doc, AT_VALUE,
			     "'source' is missing: zk:HOST:PORT,.../CHROOT or file:DIR");
	if (c->digest.text != NULL && c->source.text != NULL && c->source.kind != AGENT_SOURCE_ZK)
		report_warning(r, doc != NULL ? node_get(doc, "digest_file") : NULL, AT_KEY,
			       "'digest_file' is for ZooKeeper, and ignored");
}

/* doc: NULL when there is no file. */
static void config_read(struct agent_config *c, const struct node *doc,
			const struct agent_options *o, struct report *r)
{
	if (doc != NULL && doc->kind == NODE_NULL) doc = NULL; /* nothing but comments */
	if (doc != NULL && !settings_expect(doc, NODE_MAP, "the file", r)) return;
	if (doc != NULL) {
		report_duplicate_keys_deep(r, doc);
		settings_read(&agent_settings, c, doc, r);
		c->states_session = node_get(doc, "session_timeout_ms") != NULL;
		config_read_webhooks(c, doc, r);
		config_read_outputs(c, doc, r);
		config_check_paths(c, doc, r);
	}
	config_override(c, o, r);
	config_complete(c, doc, o, r);
}

static struct agent_config *config_new(void)
{
	struct agent_config *c = xcalloc(1, sizeof(*c));
	settings_defaults(&agent_settings, c, SETTING_NATIVE);
	return c;
}

enum err agent_config_parse(const char *text, size_t n, const char *label,
			    const struct agent_options *o, struct agent_config **config_out,
			    struct config_issues *issues_out)
{
	struct report r = { .label = label };
	struct agent_config *c = config_new();
	struct node *doc = text != NULL ? yaml_parse(text, n, &r) : NULL;
	*config_out = NULL;
	*issues_out = (struct config_issues){ 0 };
	if (doc != NULL || text == NULL) config_read(c, doc, o, &r);
	node_free(&doc);

	enum err e = report_outcome(&r, NULL);
	config_issues_take(issues_out, &r);
	report_fini(&r);
	if (e != ERR_NONE) agent_config_free(&c);
	*config_out = c;
	return e;
}

enum err agent_config_load(const struct agent_options *o, struct agent_config **config_out,
			   struct config_issues *issues_out)
{
	const char *path = o->config_file != NULL ? o->config_file : AGENT_CONFIG_FILE;
	bool none = o->config_file == NULL && access(path, F_OK) != 0 && errno == ENOENT;
	struct scratch text = { 0 };
	enum err e = ERR_IO;
	*config_out = NULL;
	if (none || config_read_file(path, &text, issues_out))
		e = agent_config_parse(text.p, text.n, path, o, config_out, issues_out);
	scratch_fini(&text);
	return e;
}

/* --- out and the end ----------------------------------------------------------------------- */

json_t *agent_config_to_json(const struct agent_config *c)
{
	json_t *out = settings_to_json(&agent_settings, c);
	json_t *webhooks = json_array(), *outputs = json_array();
	for (uint32_t i = 0; i < c->webhook_count; i++)
		json_array_append_new(webhooks,
				      settings_to_json(&webhook_settings, &c->webhooks[i]));
	for (uint32_t i = 0; i < c->output_count; i++)
		json_array_append_new(outputs, settings_to_json(&output_settings, &c->outputs[i]));
	json_object_set_new(out, "webhooks", webhooks);
	json_object_set_new(out, "outputs", outputs);
	return out;
}

void agent_config_free(struct agent_config **c)
{
	if (*c == NULL) return;
	for (uint32_t i = 0; i < (*c)->webhook_count; i++)
		settings_fini(&webhook_settings, &(*c)->webhooks[i]);
	for (uint32_t i = 0; i < (*c)->output_count; i++)
		settings_fini(&output_settings, &(*c)->outputs[i]);
	free((*c)->webhooks);
	free((*c)->outputs);
	settings_fini(&agent_settings, *c);
	free(*c);
	*c = NULL;
}

/* clang-format off */
#define COUNT(a) (sizeof(a) / sizeof((a)[0]))

#define FIELD(name) .offset = offsetof(struct agent_config, name)

static const struct setting agent_items[] = {
	{ .key = "source", .type = SETTING_CUSTOM, FIELD(source), .ops = &agent_source_ops,
	  .unit = "zk:HOST:PORT,.../CHROOT, file:DIR",
	  .help = "where the tree is stored: in ZooKeeper, or in a directory" },
	{ .key = "digest_file", .type = SETTING_CUSTOM, FIELD(digest), .ops = &agent_digest_ops,
	  .unit = "path",
	  .help = "a file with `user:password` for ZooKeeper. Give it mode 0400 or 0600. "
		"A tree created without it [stays open to anyone](users.md#secure-the-tree) until "
		"`twinringctl secure`" },
	{ .key = "session_timeout_ms", .use = SETTING_RARE, .type = SETTING_U32, FIELD(session_timeout_ms),
	  .min = 1000, .max = 600000, .def = "10000", .unit = "ms",
	  .help = "the ZooKeeper session timeout. Unless you set this option, the coordinator "
		"election uses a second session with a 4 s timeout, to replace a dead coordinator "
		"sooner" },
	{ .key = "id", .type = SETTING_CUSTOM, FIELD(id), .ops = &agent_id_ops,
	  .unit = "letters, digits and . _ - : @", .def = "(the host name)",
	  .help = "this agent's unique name in the tree" },
	{ .key = "host", .type = SETTING_NAME, FIELD(host), .min = 1, .max = 255,
	  .def = "(the host name)", .help = "where the agent runs, as free text" },
	{ .key = "rack", .type = SETTING_NAME, FIELD(rack), .min = 1, .max = 255,
	  .help = "this host's failure domain" },
	{ .key = "nanny", .type = SETTING_CUSTOM, FIELD(nanny), .ops = &nanny_role_ops,
	  .unit = "auto, true, false", .def = "auto",
	  .help = "whether this agent probes servers and votes on ejections. With `auto`, the "
		  "coordinator picks up to three agents, in different racks if possible. If any "
		  "running agent has `nanny: true`, the coordinator picks none" },
	{ .key = "coordinator", .type = SETTING_BOOL, FIELD(coordinator), .def = "true",
	  .help = "whether this agent may be elected coordinator" },
	{ .key = "run_dir", .type = SETTING_CUSTOM, FIELD(run_dir), .ops = &agent_path_ops,
	  .unit = "path", .def = "/run/twinring",
	  .help = "directory with the control sockets of the proxies" },
	{ .key = "state_dir", .type = SETTING_CUSTOM, FIELD(state_dir), .ops = &agent_path_ops,
	  .unit = "path", .def = "/var/lib/twinring",
	  .help = "directory for a copy of the last valid tree, so that the agent can start "
		"without ZooKeeper" },
	{ .key = "scripts_dir", .type = SETTING_CUSTOM, FIELD(scripts_dir), .ops = &agent_path_ops,
	  .unit = "path",
	  .help = "directory with the scripts for `health: {probe: script}`. Without it, no script "
		  "can run" },
	{ .key = "metrics", .type = SETTING_CUSTOM, FIELD(metrics), .ops = &optional_listen_ops,
	  .unit = "address, off", .help = "the HTTP address for the web page (`/`), "
		"[`/metrics`](agent-metrics.md), `/healthz` and `/readyz`" },
	{ .key = "log_file", .type = SETTING_NAME, FIELD(log_file), .min = 1, .max = 4095,
	  .help = "the log file. The default is standard error" },
	{ .key = "log_level", .type = SETTING_CUSTOM, FIELD(log_level), .ops = &log_level_ops,
	  .def = "notice", .unit = LOG_LEVEL_UNIT, .help = "the least severe level to log" },
	{ .key = "confirm_ms", .use = SETTING_RARE, .type = SETTING_U32, FIELD(confirm_ms), .min = 100, .max = 600000,
	  .def = "10000", .unit = "ms",
	  .help = "how often the agent checks that its copy of the tree is current. While the "
		  "check fails, the agent does not renew the "
		  "[leases](failures.md#an-agent-or-zookeeper-fails) that let its proxies serve "
		  "moving keys" },
	{ .key = "reread_ms", .use = SETTING_RARE, .type = SETTING_U32, FIELD(reread_ms), .min = 1000, .max = 86400000,
	  .def = "60000", .unit = "ms",
	  .help = "how often the whole tree is read again, in case a change was missed" },
	{ .key = "ring_grace_ms", .use = SETTING_RARE, .type = SETTING_U32, FIELD(ring_grace_ms), .min = 1000,
	  .max = 604800000, .def = "3600000", .unit = "ms",
	  .help = "how long the tree keeps a pool's former server lists" },
	{ .key = "deregister_after_ms", .type = SETTING_U32, FIELD(deregister_after_ms),
	  .max = UINT32_MAX, .def = "0", .unit = "ms",
	  .help = "the coordinator deregisters a host whose agent has been silent this long, so "
		"that ring changes stop waiting for it. The delay is at least the pools' "
		"`lease_ms`. 0 means never. Give all agents one value. It is [unsafe if proxies "
		"can outlive their agent](hosts.md#a-host-that-is-gone)" },
	{ .key = "leave_at_stop_ms", .type = SETTING_U32, FIELD(leave_at_stop_ms), .max = 86400000,
	  .def = "0", .unit = "ms",
	  .help = "meant for pods. After SIGTERM, the agent waits up to this long for its proxies "
		"to exit, and then deregisters the host. The agent needs write access to "
		"`run_dir`. With 0, the agent exits immediately, and the host stays registered" },
	{ .key = "cache_max_age_ms", .use = SETTING_RARE, .type = SETTING_U32, FIELD(cache_max_age_ms), .max = UINT32_MAX,
	  .def = "3600000", .unit = "ms",
	  .help = "if the tree is unreachable for this long, the agent's copy expires. Newly "
		"started proxies then wait until the tree is back. 0 accepts any age, at the risk "
		"of stale values" },
	{ .key = "webhooks", .type = SETTING_READER, .unit = "list of mappings",
	  .help = "[URLs that receive events](#webhook)" },
	{ .key = "outputs", .type = SETTING_READER, .unit = "list of mappings",
	  .help = "[server lists](#output) for clients that do not use the proxy" },
};
#undef FIELD

const struct settings agent_settings = {
	.title = "agent",
	.intro = "The top level of the file. Only `source` is required.",
	.items = agent_items, .count = COUNT(agent_items),
};

#define FIELD(name) .offset = offsetof(struct webhook_spec, name)

static const struct setting webhook_items[] = {
	{ .key = "url", .type = SETTING_CUSTOM, FIELD(url), .ops = &agent_url_ops,
	  .unit = "http or https URL", .help = "where to POST. Redirects are not followed" },
	{ .key = "events", .type = SETTING_CUSTOM, FIELD(events), .ops = &agent_events_ops,
	  .unit = "list of events, all", .def = "all", .help = "the [events](#events) to send" },
	{ .key = "timeout_ms", .type = SETTING_U32, FIELD(timeout_ms), .min = 100, .max = 60000,
	  .def = "5000", .unit = "ms", .help = "the timeout of one attempt" },
	{ .key = "secret_file", .type = SETTING_CUSTOM, FIELD(secret), .ops = &agent_secret_ops,
	  .unit = "path",
	  .help = "a one-line file with the signing key. Each request then carries the "
		  "HMAC-SHA256 of its body in the header `X-Twinring-Signature: sha256=HEX`. "
		  "Give the file mode 0400 or 0600" },
};
#undef FIELD

const struct settings webhook_settings = {
	.title = "webhook",
	.intro = "An entry of `webhooks`. The agent POSTs each event as a JSON object, in order. "
		"Without a 2xx response it retries for ten minutes, with pauses of 1 to 60 "
		"seconds. After status 400, 413 or 422, it drops the event. If more than 1,000 "
		"events are waiting, it drops the oldest.",
	.items = webhook_items, .count = COUNT(webhook_items),
};

#define FIELD(name) .offset = offsetof(struct output_spec, name)

static const struct setting output_items[] = {
	{ .key = "pool", .type = SETTING_NAME, FIELD(pool), .min = 1, .max = 255, .def = "*",
	  .help = "a pool, or `*` for all of them" },
	{ .key = "ketama", .type = SETTING_CUSTOM, FIELD(ketama), .ops = &agent_path_ops,
	  .unit = "path",
	  .help = "write the pool's servers to this file, in libketama's format. If `pool` is `*`, "
		  "the path must contain `{pool}`" },
	{ .key = "nutcracker", .type = SETTING_CUSTOM, FIELD(nutcracker), .ops = &agent_path_ops,
	  .unit = "path",
	  .help = "write a nutcracker.yml to this path. If `pool` is `*`, one file holds all "
		  "pools, unless the path contains `{pool}`" },
	{ .key = "listen", .type = SETTING_NAME, FIELD(listen), .min = 1, .max = 255,
	  .def = "/run/nutcracker/{pool}.sock",
	  .help = "the value of `listen` in nutcracker.yml" },
	{ .key = "command", .type = SETTING_CUSTOM, FIELD(command), .ops = &agent_command_ops,
	  .unit = "list of strings",
	  .help = "a program and its arguments, run without a shell after a file changes. It is "
		"killed after 30 seconds. If a file changes during a run, another run follows. A "
		"failed run is retried every minute, up to four times" },
};
#undef FIELD

const struct settings output_settings = {
	.title = "output",
	.intro = "An entry of `outputs`. The agent replaces a file atomically, and only when its "
		"content changes. In paths and in `listen`, `{pool}` stands for the pool's name. "
		"If the file format cannot describe a pool, the agent omits that pool and logs an "
		"error.\n\n"
		"With `failover: ring`, the files omit ejected servers. libketama and nutcracker "
		"then recompute the whole ring, which can move a few keys between healthy servers. "
		"Twinring's proxies do not.",
	.items = output_items, .count = COUNT(output_items),
};
/* clang-format on */

static void events_document(FILE *out)
{
	fputs("## events\n\n"
	      "Each event has the fields `event`, `time` (ms), `agent` and `sequence`, and further "
	      "fields with its details.\n\n"
	      "| event | meaning |\n"
	      "|---|---|\n",
	      out);
	for (unsigned i = 0; i < AGENT_EVENT_MAX; i++)
		fprintf(out, "| `%s` | %s |\n", agent_event_name(i), agent_event_help(i));
}

void agent_config_document(FILE *out)
{
	static const struct settings *const sections[] = { &agent_settings, &webhook_settings,
							   &output_settings };
	fputs(
	    "# Options of the agent\n\n"
	    "The agent's file is YAML or JSON. Numbers are unquoted integers, and an invalid value "
	    "is an error. Command-line options override the file. The handbook defines "
	    "[terms](../handbook/01-choose.md#terms) such as tree, spec, coordinator and "
	    "nanny.\n\n",
	    out);
	for (size_t i = 0; i < COUNT(sections); i++) settings_document(sections[i], out);
	events_document(out);
}
