#include "agent/config/agent_config.h"

#include <errno.h>
#include <fcntl.h>
#include <getopt.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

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
		     "'%s' of all pools must hold " POOL_MARK ", which stands for a pool's name",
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

static void config_override_role(struct agent_config *c, const char *role, struct report *r)
{
	const char *file = r->label;
	if (role == NULL) return;
	c->nanny = strcmp(role, "nanny") == 0;
	r->label = "--role";
	if (!c->nanny && strcmp(role, "agent") != 0)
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
		report_error(r, doc, AT_VALUE, "'id' is missing, and the host's name '%.60s' %s",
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
	  .help = "where the tree is: in ZooKeeper, or in a directory of files; must be given" },
	{ .key = "digest_file", .type = SETTING_CUSTOM, FIELD(digest), .ops = &agent_digest_ops,
	  .unit = "path",
	  .help = "a file of mode 0400 or 0600 with `user:password` for ZooKeeper. Only this user can "
		  "then read and change what the agent creates there" },
	{ .key = "session_timeout_ms", .type = SETTING_U32, FIELD(session_timeout_ms),
	  .min = 1000, .max = 600000, .def = "10000", .unit = "ms",
	  .help = "ZooKeeper ends the session of an agent that is silent for this time" },
	{ .key = "id", .type = SETTING_CUSTOM, FIELD(id), .ops = &agent_id_ops,
	  .unit = "letters, digits and . _ - : @", .def = "(the name of the host)",
	  .help = "name of this agent in the tree; no two agents may have the same" },
	{ .key = "host", .type = SETTING_NAME, FIELD(host), .min = 1, .max = 255,
	  .def = "(the name of the host)", .help = "where the agent runs, for people" },
	{ .key = "rack", .type = SETTING_NAME, FIELD(rack), .min = 1, .max = 255,
	  .help = "hosts with the same rack may fail together" },
	{ .key = "nanny", .type = SETTING_BOOL, FIELD(nanny), .def = "false",
	  .help = "probe the servers, and vote on ejections" },
	{ .key = "coordinator", .type = SETTING_BOOL, FIELD(coordinator), .def = "true",
	  .help = "this agent may be elected coordinator, which makes states from specs and ejects "
		  "servers" },
	{ .key = "run_dir", .type = SETTING_CUSTOM, FIELD(run_dir), .ops = &agent_path_ops,
	  .unit = "path", .def = "/run/twinring",
	  .help = "directory with the control sockets of the proxies" },
	{ .key = "state_dir", .type = SETTING_CUSTOM, FIELD(state_dir), .ops = &agent_path_ops,
	  .unit = "path", .def = "/var/lib/twinring",
	  .help = "directory for the last good tree, so that the agent can start without ZooKeeper" },
	{ .key = "scripts_dir", .type = SETTING_CUSTOM, FIELD(scripts_dir), .ops = &agent_path_ops,
	  .unit = "path",
	  .help = "directory with the scripts of `health: {probe: script}`; without it no script can "
		  "run" },
	{ .key = "metrics", .type = SETTING_CUSTOM, FIELD(metrics), .ops = &optional_listen_ops,
	  .unit = "address, off", .help = "HTTP: the web page at /, /metrics (Prometheus), /healthz, /readyz" },
	{ .key = "log_file", .type = SETTING_NAME, FIELD(log_file), .min = 1, .max = 4095,
	  .help = "path of the log; without it standard error" },
	{ .key = "log_level", .type = SETTING_CUSTOM, FIELD(log_level), .ops = &log_level_ops,
	  .def = "notice", .unit = LOG_LEVEL_UNIT, .help = "less important messages are not logged" },
	{ .key = "confirm_ms", .type = SETTING_U32, FIELD(confirm_ms), .min = 100, .max = 600000,
	  .def = "10000", .unit = "ms",
	  .help = "how often the agent asks the store whether its data is current; without an answer "
		  "it renews no lease of a proxy" },
	{ .key = "reread_ms", .type = SETTING_U32, FIELD(reread_ms), .min = 1000, .max = 86400000,
	  .def = "60000", .unit = "ms",
	  .help = "how often the whole tree is read again, in case a change was missed" },
	{ .key = "ring_grace_ms", .type = SETTING_U32, FIELD(ring_grace_ms), .min = 1000,
	  .max = 604800000, .def = "3600000", .unit = "ms",
	  .help = "the coordinator deletes unused ring bodies after this time" },
	{ .key = "deregister_after_ms", .type = SETTING_U32, FIELD(deregister_after_ms),
	  .max = UINT32_MAX, .def = "0", .unit = "ms",
	  .help = "the coordinator deregisters an agent that has been silent for this time, so that "
		  "changes no longer wait for its host, but not before the leases of its proxies have "
		  "run out; 0: only an operator does that. Set it on all agents, and only where the "
		  "proxies of a silent host are gone, too: see data-safety.md" },
	{ .key = "cache_max_age_ms", .type = SETTING_U32, FIELD(cache_max_age_ms), .max = UINT32_MAX,
	  .def = "3600000", .unit = "ms",
	  .help = "if the store has not confirmed the tree for longer, as when ZooKeeper is away, "
		  "proxies that start wait for a confirmation; 0: they serve with a tree of any age, "
		  "at the risk of old values" },
	{ .key = "webhooks", .type = SETTING_READER, .unit = "list of mappings",
	  .help = "URLs that get events: see *webhook*" },
	{ .key = "outputs", .type = SETTING_READER, .unit = "list of mappings",
	  .help = "files for clients that choose servers themselves: see *output*" },
};
#undef FIELD

const struct settings agent_settings = {
	.title = "agent",
	.intro = "The top level of the file. Only `source` must be given, there or on the command "
		 "line.",
	.items = agent_items, .count = COUNT(agent_items),
};

#define FIELD(name) .offset = offsetof(struct webhook_spec, name)

static const struct setting webhook_items[] = {
	{ .key = "url", .type = SETTING_CUSTOM, FIELD(url), .ops = &agent_url_ops,
	  .unit = "http or https URL", .help = "where to POST; redirects are not followed" },
	{ .key = "events", .type = SETTING_CUSTOM, FIELD(events), .ops = &agent_events_ops,
	  .unit = "list of events, all", .def = "all", .help = "which events: see *events*" },
	{ .key = "timeout_ms", .type = SETTING_U32, FIELD(timeout_ms), .min = 100, .max = 60000,
	  .def = "5000", .unit = "ms", .help = "for one attempt" },
	{ .key = "secret_file", .type = SETTING_CUSTOM, FIELD(secret), .ops = &agent_secret_ops,
	  .unit = "path",
	  .help = "a file of mode 0400 or 0600 with one line, the key; each request then has the "
		  "header `X-Twinring-Signature: sha256=HEX`, the HMAC-SHA256 of its body" },
};
#undef FIELD

const struct settings webhook_settings = {
	.title = "webhook",
	.intro = "Each entry of `webhooks`. An event is one POST of a JSON object. What does not "
		 "answer with 2xx is tried again, with pauses from 1 to 60 seconds, for ten minutes; "
		 "events for one URL arrive in order. One that is answered with 400, 413 or 422 is "
		 "dropped, and so is the oldest when more than 1,000 wait.",
	.items = webhook_items, .count = COUNT(webhook_items),
};

#define FIELD(name) .offset = offsetof(struct output_spec, name)

static const struct setting output_items[] = {
	{ .key = "pool", .type = SETTING_NAME, FIELD(pool), .min = 1, .max = 255, .def = "*",
	  .help = "a pool, or `*` for all of them" },
	{ .key = "ketama", .type = SETTING_CUSTOM, FIELD(ketama), .ops = &agent_path_ops,
	  .unit = "path",
	  .help = "write the pool's servers there, as libketama reads them; for `*` the path must "
		  "hold `{pool}`" },
	{ .key = "nutcracker", .type = SETTING_CUSTOM, FIELD(nutcracker), .ops = &agent_path_ops,
	  .unit = "path",
	  .help = "write a nutcracker.yml there; for `*` one with all pools, unless the path holds "
		  "`{pool}`" },
	{ .key = "listen", .type = SETTING_NAME, FIELD(listen), .min = 1, .max = 255,
	  .def = "/run/nutcracker/{pool}.sock",
	  .help = "the value of `listen` in nutcracker.yml" },
	{ .key = "command", .type = SETTING_CUSTOM, FIELD(command), .ops = &agent_command_ops,
	  .unit = "list of texts",
	  .help = "a program and its arguments, run without a shell after a file changed; ended "
		  "after 30 seconds; changes meanwhile make one more run, and after a failure it is "
		  "run again each minute, up to four times" },
};
#undef FIELD

const struct settings output_settings = {
	.title = "output",
	.intro = "Each entry of `outputs`. Files are replaced in one step, and only when their "
		 "content changes. In paths and in `listen`, `{pool}` stands for the pool's name. "
		 "Ejected servers are left out where their keys go along the ring (`failover: ring`). "
		 "libketama and nutcracker then compute the whole ring anew: a few keys of healthy "
		 "servers can move there, which stay where they are in Twinring's own proxies. "
		 "A pool whose ring or servers a format cannot express is left out of it, with an "
		 "error in the log.",
	.items = output_items, .count = COUNT(output_items),
};
/* clang-format on */

static void events_document(FILE *out)
{
	fputs("## events\n\nThe object that is sent has `event`, `time` (ms), `agent` and what the "
	      "event is about.\n\n| event | meaning |\n|---|---|\n",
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
	    "Every option of twinring-agent's configuration (YAML or JSON). Numbers are whole and "
	    "unquoted. A wrong value is an error, never a default. What the command line says "
	    "goes before the file.\n\n",
	    out);
	for (size_t i = 0; i < COUNT(sections); i++)
		settings_document(sections[i], SETTINGS_PLAIN, out);
	events_document(out);
}

enum { VALUE_TEXT_MAX = 4095 };

static bool value_fault(char *why, size_t cap, const char *text)
{
	snprintf(why, cap, "%s", text);
	return false;
}

/* Text without control characters, as settings.c takes it; NULL: `why` says why not. */
static const char *value_text(const struct node *value, char *why, size_t cap)
{
	bool text = value->kind == NODE_STRING ||
		    (!value->from_json && value->kind != NODE_NULL && node_is_scalar(value));
	if (!text) {
		snprintf(why, cap, "must be text, not %s", node_kind_name(value));
		return NULL;
	}
	size_t n = strlen(value->text);
	if (n == 0 || n > VALUE_TEXT_MAX) {
		snprintf(why, cap, "must have 1 to %d bytes, not %zu", VALUE_TEXT_MAX, n);
		return NULL;
	}
	for (const unsigned char *p = (const unsigned char *)value->text; *p != '\0'; p++) {
		if (*p >= 0x20 && *p != 0x7f) continue;
		value_fault(why, cap, "holds a control character");
		return NULL;
	}
	return value->text;
}

static bool value_keep(char **field, const char *text)
{
	free(*field);
	*field = xstrdup(text);
	return true;
}

/* Fields that are one owned text. */
static json_t *value_to_json(const void *field)
{
	const char *text = *(char *const *)field;
	return text != NULL ? json_string(text) : NULL;
}

static void value_fini(void *field)
{
	free(*(char **)field);
	*(char **)field = NULL;
}

/* --- where the tree is --------------------------------------------------------------------- */

/* HOST:PORT, separated by commas, and perhaps a path. */
static bool source_is_ensemble(const char *text)
{
	for (;; text++) {
		size_t n = strcspn(text, ",/");
		const char *colon = memrchr(text, ':', n);
		size_t digits = colon != NULL ? strspn(colon + 1, "0123456789") : 0;
		if (digits == 0 || digits > 5 || colon == text || colon + 1 + digits != text + n)
			return false;
		text += n;
		if (*text != ',') return *text == '\0' || text[1] != '\0';
	}
}

static bool source_set(void *field, const struct node *value, char *why, size_t cap)
{
	struct agent_source *s = field;
	const char *text = value_text(value, why, cap);
	if (text == NULL) return false;
	bool zk = strncmp(text, "zk:", 3) == 0, file = strncmp(text, "file:", 5) == 0;
	if (!zk && !file)
		return value_fault(why, cap, "must be zk:HOST:PORT,.../CHROOT or file:DIR");
	if (zk && !source_is_ensemble(text + 3))
		return value_fault(why, cap, "must name each server of ZooKeeper as HOST:PORT");
	if (file && text[5] != '/')
		return value_fault(why, cap, "must name a directory from the root: file:/DIR");
	value_keep(&s->text, text);
	s->kind = zk ? AGENT_SOURCE_ZK : AGENT_SOURCE_FILE;
	s->where = s->text + (zk ? 3 : 5);
	return true;
}

static json_t *source_to_json(const void *field)
{
	const struct agent_source *s = field;
	return s->text != NULL ? json_string(s->text) : NULL;
}

static void source_fini(void *field)
{
	struct agent_source *s = field;
	free(s->text);
	*s = (struct agent_source){ 0 };
}

const struct setting_ops agent_source_ops = { .set = source_set,
					      .to_json = source_to_json,
					      .fini = source_fini };

/* --- secrets ------------------------------------------------------------------------------- */

/* What is wrong with the file itself; NULL: nothing. */
static const char *secret_file_fault(int fd)
{
	struct stat st;
	if (fstat(fd, &st) != 0) return strerror(errno);
	if (!S_ISREG(st.st_mode)) return "it is no file";
	if (st.st_uid != geteuid() && st.st_uid != 0) return "it is another user's";
	if ((st.st_mode & 077) != 0) return "others may use it: chmod 0400";
	if (st.st_size > AGENT_SECRET_MAX) return "it is too large";
	return NULL;
}

/* The file's one line; NULL: *fault_out says why not (static, or errno's). */
static char *secret_line(int fd, const char **fault_out)
{
	char text[AGENT_SECRET_MAX + 1];
	ssize_t n = read(fd, text, sizeof(text) - 1);
	if (n < 0) {
		*fault_out = strerror(errno);
		return NULL;
	}
	if (n > 0 && text[n - 1] == '\n') n--;
	text[n] = '\0';
	bool good = n > 0 && strlen(text) == (size_t)n && strpbrk(text, "\r\n") == NULL;
	*fault_out = good ? NULL : "it must hold one line of text";
	char *copy = good ? xstrdup(text) : NULL;
	explicit_bzero(text, sizeof(text));
	return copy;
}

bool agent_secret_read(const char *path, char **text_out, char *why, size_t cap)
{
	/* without waiting, should it be a pipe */
	int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
	const char *fault = fd < 0 ? strerror(errno) : secret_file_fault(fd);
	char *text = fault == NULL ? secret_line(fd, &fault) : NULL;
	if (fd >= 0) close(fd);
	*text_out = text;
	if (text == NULL) snprintf(why, cap, "%.80s cannot be used: %s", path, fault);
	return text != NULL;
}

static void secret_fini(void *field)
{
	struct agent_secret *s = field;
	if (s->text != NULL) explicit_bzero(s->text, strlen(s->text));
	free(s->text);
	free(s->path);
	*s = (struct agent_secret){ 0 };
}

static bool secret_set(void *field, const struct node *value, char *why, size_t cap)
{
	struct agent_secret fresh = { 0 };
	const char *path = value_text(value, why, cap);
	if (path == NULL || !agent_secret_read(path, &fresh.text, why, cap)) return false;
	fresh.path = xstrdup(path);
	secret_fini(field);
	*(struct agent_secret *)field = fresh;
	return true;
}

static bool digest_set(void *field, const struct node *value, char *why, size_t cap)
{
	if (!secret_set(field, value, why, cap)) return false;
	struct agent_secret *s = field;
	const char *colon = strchr(s->text, ':');
	if (colon != NULL && colon != s->text && colon[1] != '\0') return true;
	secret_fini(s);
	return value_fault(why, cap, "must name a file with user:password in it");
}

static json_t *secret_to_json(const void *field)
{
	const struct agent_secret *s = field;
	return s->path != NULL ? json_string(s->path) : NULL;
}

const struct setting_ops agent_secret_ops = { .set = secret_set,
					      .to_json = secret_to_json,
					      .fini = secret_fini };
const struct setting_ops agent_digest_ops = { .set = digest_set,
					      .to_json = secret_to_json,
					      .fini = secret_fini };

/* --- names, URLs, paths -------------------------------------------------------------------- */

const char *agent_id_fault(const char *id)
{
	static const char good[] = "abcdefghijklmnopqrstuvwxyz"
				   "ABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-:@";
	size_t n = strlen(id);
	if (n == 0 || n > AGENT_ID_MAX) return "must have 1 to 128 bytes";
	if (id[strspn(id, good)] != '\0') return "may have letters, digits and . _ - : @ only";
	if (id[0] == '.') return "must not begin with a dot";
	if (n > 5 && strcmp(id + n - 5, ".data") == 0) return "must not end in .data";
	return NULL;
}

static bool id_set(void *field, const struct node *value, char *why, size_t cap)
{
	const char *text = value_text(value, why, cap);
	const char *fault = text != NULL ? agent_id_fault(text) : NULL;
	if (fault != NULL) return value_fault(why, cap, fault);
	return text != NULL && value_keep(field, text);
}

const struct setting_ops agent_id_ops = { .set = id_set,
					  .to_json = value_to_json,
					  .fini = value_fini };

static bool url_set(void *field, const struct node *value, char *why, size_t cap)
{
	const char *text = value_text(value, why, cap);
	if (text == NULL) return false;
	size_t scheme = strncmp(text, "https://", 8) == 0  ? 8
			: strncmp(text, "http://", 7) == 0 ? 7
							   : 0;
	if (scheme == 0) return value_fault(why, cap, "must begin with https:// or http://");
	size_t host = strcspn(text + scheme, "/?#");
	if (host == 0 || text[scheme] == ':') return value_fault(why, cap, "has no host");
	if (memchr(text + scheme, '@', host) != NULL)
		return value_fault(why, cap, "must not hold a password: see secret_file");
	if (strchr(text, ' ') != NULL) return value_fault(why, cap, "holds a blank");
	return value_keep(field, text);
}

const struct setting_ops agent_url_ops = { .set = url_set,
					   .to_json = value_to_json,
					   .fini = value_fini };

static bool path_set(void *field, const struct node *value, char *why, size_t cap)
{
	const char *text = value_text(value, why, cap);
	if (text == NULL) return false;
	if (text[0] != '/') return value_fault(why, cap, "must be a path from the root");
	return value_keep(field, text);
}

const struct setting_ops agent_path_ops = { .set = path_set,
					    .to_json = value_to_json,
					    .fini = value_fini };

/* --- lists of texts ------------------------------------------------------------------------ */

static void text_list_fini(void *field)
{
	struct text_list *l = field;
	for (uint32_t i = 0; i < l->count; i++) free(l->items[i]);
	free(l->items);
	*l = (struct text_list){ 0 };
}

static bool text_list_read(struct text_list *l, const struct node *value, char *why, size_t cap)
{
	if (value->kind != NODE_LIST || value->count == 0 || value->count > TEXT_LIST_MAX) {
		snprintf(why, cap, "must be a list of 1 to %d texts", TEXT_LIST_MAX);
		return false;
	}
	l->items = xcalloc(value->count + 1, sizeof(char *));
	NODE_FOREACH (child, value) {
		const char *text = value_text(child, why, cap);
		if (text == NULL) return false;
		l->items[l->count++] = xstrdup(text);
	}
	return true;
}

/* The new list in place of the old one if it is `good`, else away with it. */
static bool text_list_take(struct text_list *field, struct text_list *fresh, bool good)
{
	text_list_fini(good ? field : fresh);
	if (good) *field = *fresh;
	return good;
}

static json_t *text_list_to_json(const void *field)
{
	const struct text_list *l = field;
	if (l->count == 0) return NULL;
	json_t *out = json_array();
	for (uint32_t i = 0; i < l->count; i++)
		json_array_append_new(out, json_string(l->items[i]));
	return out;
}

static bool command_set(void *field, const struct node *value, char *why, size_t cap)
{
	struct text_list fresh = { 0 };
	bool good = text_list_read(&fresh, value, why, cap);
	if (good && fresh.items[0][0] != '/')
		good = value_fault(why, cap, "must begin with a program's path from the root");
	return text_list_take(field, &fresh, good);
}

const struct setting_ops agent_command_ops = { .set = command_set,
					       .to_json = text_list_to_json,
					       .fini = text_list_fini };

static bool event_is_known(const char *word, char *why, size_t cap)
{
	const char *name, *best = NULL;
	unsigned best_distance = UINT32_MAX;
	for (unsigned i = 0; (name = agent_event_name(i)) != NULL; i++) {
		unsigned d = settings_distance(word, name);
		if (d == 0) return true;
		if (d >= best_distance) continue;
		best_distance = d;
		best = name;
	}
	snprintf(why, cap, "knows no event '%.60s'%s%s%s", word, best ? " (did you mean '" : "",
		 best ? best : "", best ? "'?)" : "");
	return false;
}

static bool events_set(void *field, const struct node *value, char *why, size_t cap)
{
	struct text_list fresh = { 0 };
	if (value->kind == NODE_STRING && strcmp(value->text, "all") == 0)
		return text_list_take(field, &fresh, true);
	if (value->kind != NODE_LIST)
		return value_fault(why, cap, "must be a list of events, or the word all");
	bool good = text_list_read(&fresh, value, why, cap);
	for (uint32_t i = 0; good && i < fresh.count; i++)
		good = event_is_known(fresh.items[i], why, cap);
	return text_list_take(field, &fresh, good);
}

const struct setting_ops agent_events_ops = { .set = events_set,
					      .to_json = text_list_to_json,
					      .fini = text_list_fini };

static const struct {
	const char *name, *help;
} events[AGENT_EVENT_MAX] = {
#define AGENT_EVENT_ROW(id, name, help) { name, help },
	AGENT_EVENT_TABLE(AGENT_EVENT_ROW)
#undef AGENT_EVENT_ROW
};

const char *agent_event_name(unsigned event)
{
	return event < AGENT_EVENT_MAX ? events[event].name : NULL;
}

const char *agent_event_help(unsigned event)
{
	return event < AGENT_EVENT_MAX ? events[event].help : NULL;
}

/* One table makes the parser and the help. */
struct agent_option {
	const char *name;
	char letter;	   /* 0: none */
	const char *value; /* how the help calls its value; NULL: a flag, which has none */
	size_t field;	   /* offset in struct agent_options: bool or const char * */
	const char *help;
};

#define FIELD(name) offsetof(struct agent_options, name)

static const struct agent_option rows[] = {
	{ "help", 'h', NULL, FIELD(help), "print this help and exit" },
	{ "version", 'V', NULL, FIELD(version), "print the version and exit" },
	{ "test-conf", 't', NULL, FIELD(test_config),
	  "say whether the configuration is right and exit" },
	{ "dump-config", 0, NULL, FIELD(dump_config),
	  "print the effective configuration and exit" },
	{ "conf-file", 'c', "FILE", FIELD(config_file),
	  "configuration (default: " AGENT_CONFIG_FILE ")" },
	{ "source", 0, "S", FIELD(source), "zk:HOST:PORT,.../CHROOT or file:DIR" },
	{ "id", 0, "ID", FIELD(id), "name of this agent (default: the host's)" },
	{ "role", 0, "ROLE", FIELD(role), "agent or nanny" },
	{ "run-dir", 0, "DIR", FIELD(run_dir), "where proxies have their sockets" },
	{ "state-dir", 0, "DIR", FIELD(state_dir), "where the last good tree is kept" },
	{ "metrics", 0, "ADDR", FIELD(metrics), "address of /metrics (HTTP)" },
	{ "verbose", 'v', "LEVEL", FIELD(log_level),
	  "error, warn, notice, info, debug or 0 to 11" },
	{ "output", 'o', "FILE", FIELD(log_file), "log there (default: standard error)" },
	{ "daemonize", 'd', NULL, FIELD(daemonize), "run in the background" },
	{ "leave", 0, NULL, FIELD(leave),
	  "this host is retired: end its proxies and its agent, and deregister it" },
	{ "pid-file", 'p', "FILE", FIELD(pid_file), "write the process id there" },
};
enum { ROWS = sizeof(rows) / sizeof(rows[0]) };

/* --- help ---------------------------------------------------------------------------------- */

static void options_usage(FILE *f)
{
	fputs("Usage: twinring-agent [-c FILE] [-d] [-p FILE] [-v LEVEL] [-o FILE] [--source S]\n"
	      "                      [--id ID] [--role ROLE] [--run-dir DIR] [--state-dir DIR]\n"
	      "                      [--metrics ADDR]\n"
	      "       twinring-agent -t | --dump-config | --leave | -V | -h\n"
	      "\nOptions:\n",
	      f);
	for (int i = 0; i < ROWS; i++) {
		const struct agent_option *r = &rows[i];
		char name[40], letter[8] = "   ";
		if (r->letter) snprintf(letter, sizeof(letter), "-%c,", r->letter);
		snprintf(name, sizeof(name), "--%s%s%s", r->name, r->value ? "=" : "",
			 r->value ? r->value : "");
		fprintf(f, "  %s %-17s  %s\n", letter, name, r->help);
	}
}

bool agent_options_inform(const struct agent_options *o, FILE *out)
{
	if (!o->help && !o->version) return false;
	if (o->version) fputs("twinring-agent-" TWINRING_VERSION "\n", out);
	if (o->help) options_usage(out);
	fflush(out);
	return true;
}

/* --- parsing ------------------------------------------------------------------------------- */

static void options_set(struct agent_options *o, const struct agent_option *row, const char *text)
{
	void *field = (char *)o + row->field;
	if (row->value) *(const char **)field = text;
	else *(bool *)field = true;
}

static void options_bad(int c, char **argv, FILE *messages)
{
	for (int i = 0; i < ROWS && c == ':'; i++) {
		if (optopt != rows[i].letter && optopt != 256 + i) continue;
		fprintf(messages, "twinring-agent: option --%s requires %s\n", rows[i].name,
			rows[i].value);
		return;
	}
	if (optopt > 0 && optopt < 256)
		fprintf(messages, "twinring-agent: invalid option -- '%c'\n", optopt);
	else fprintf(messages, "twinring-agent: invalid option '%s'\n", argv[optind - 1]);
}

/* getopt's own tables: every row is the long option of its index. */
static void options_tables(struct option longs[ROWS + 1], char letters[2 * ROWS + 2])
{
	char *l = letters;
	*l++ = ':'; /* tell a missing argument from an unknown option; print nothing */
	for (int i = 0; i < ROWS; i++) {
		int argument = rows[i].value ? required_argument : no_argument;
		longs[i] = (struct option){ rows[i].name, argument, NULL, 256 + i };
		if (!rows[i].letter) continue;
		*l++ = rows[i].letter;
		if (rows[i].value) *l++ = ':';
	}
	longs[ROWS] = (struct option){ 0 };
	*l = 0;
}

/* The row for what getopt_long() returned; NULL: none. */
static const struct agent_option *options_row(int c)
{
	if (c >= 256) return &rows[c - 256];
	for (int i = 0; i < ROWS; i++)
		if (c != '?' && c != ':' && rows[i].letter == c) return &rows[i];
	return NULL;
}

bool agent_options_parse(int argc, char **argv, struct agent_options *out, FILE *messages)
{
	struct option longs[ROWS + 1];
	char letters[2 * ROWS + 2];
	int c;
	bool ok = true;
	*out = (struct agent_options){ 0 };
	options_tables(longs, letters);
	optind = 0; /* start over, should this not be the first time */
	opterr = 0;
	while (ok && (c = getopt_long(argc, argv, letters, longs, NULL)) != -1) {
		const struct agent_option *row = options_row(c);
		ok = row != NULL;
		if (ok) options_set(out, row, optarg);
		else options_bad(c, argv, messages);
	}
	if (ok && optind < argc) {
		fprintf(messages, "twinring-agent: unexpected argument '%s'\n", argv[optind]);
		ok = false;
	}
	if (!ok) options_usage(messages);
	return ok;
}
