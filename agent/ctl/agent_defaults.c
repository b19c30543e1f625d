#include "agent/ctl/agent_defaults.h"

#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

#include "agent/config/agent_options.h"
#include "common/base/memory.h"
#include "common/model/document/issues.h"
#include "common/model/document/yaml.h"

static char *text_of(const struct node *doc, const char *key)
{
	const struct node *value = node_get(doc, key);
	return value != NULL && value->kind == NODE_STRING ? xstrdup(value->text) : NULL;
}

static void parse(const char *path, const struct scratch *text, struct agent_defaults *out)
{
	struct report r = { .label = path };
	struct err_at at = { 0 };
	struct node *doc = yaml_parse(text->p, text->n, &r);
	if (report_outcome(&r, &at) != ERR_NONE) {
		out->problem = xasprintf("%s: %s", at.where, at.why);
	} else if (doc != NULL) {
		out->source = text_of(doc, "source");
		out->digest_file = text_of(doc, "digest_file");
		out->run_dir = text_of(doc, "run_dir");
	}
	node_free(&doc);
	report_fini(&r);
}

void agent_defaults_read(const char *path, struct agent_defaults *out)
{
	struct scratch text = { 0 };
	struct config_issues issues;
	*out = (struct agent_defaults){ 0 };
	if (path == NULL && access(AGENT_CONFIG_FILE, F_OK) != 0 && errno == ENOENT) return;
	if (path == NULL) path = AGENT_CONFIG_FILE;
	if (*path == '\0') return;
	if (config_read_file(path, &text, &issues)) parse(path, &text, out);
	else out->problem = xasprintf("%s: %s", issues.items[0].at.where, issues.items[0].at.why);
	config_issues_fini(&issues);
	scratch_fini(&text);
}

void agent_defaults_fini(struct agent_defaults *d)
{
	free(d->source);
	free(d->digest_file);
	free(d->run_dir);
	free(d->problem);
	*d = (struct agent_defaults){ 0 };
}
