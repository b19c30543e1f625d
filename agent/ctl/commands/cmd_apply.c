/* cmd_apply.c - twinringctl pool apply: creates or updates a pool from a spec file. It is meant for
 * tools such as Helm and Ansible. */
#include "agent/ctl/args.h"
#include "agent/ctl/commands/commands.h"
#include "agent/ctl/open_tree.h"
#include "agent/ctl/spec/change_wait.h"
#include "agent/ctl/spec/spec_change.h"

struct applied_file {
	struct ctl *ctl;
	const char *path;
	struct scratch text;
};

/* Copy the pins of the pool's current spec into `text`, the new spec. A pin is an operator's order
 * to keep a server in or out of the ring. Drop the pin of a server that the new spec no longer
 * lists. A spec with `dns` lists no servers, so it keeps all pins. */
static enum ctl_exit keep_pins(const struct pool_view *now, const struct spec *wanted,
			       struct scratch *text)
{
	enum ctl_exit e = CTL_OK;
	for (uint32_t i = 0; now->spec != NULL && i < now->spec->pin_count && e == CTL_OK; i++) {
		const struct spec_pin *pin = &now->spec->pins[i];
		if (spec_pin(wanted, pin->server) != PIN_NONE ||
		    (dns_source_name(&wanted->dns) == NULL &&
		     pool_spec_server(wanted->pool, pin->server) == NULL))
			continue;
		struct scratch edited = { 0 };
		const struct edit set = { .op = EDIT_SET,
					  .path = { { .key = "pins" }, { .key = pin->server } },
					  .depth = 2,
					  .value =
					      json_string(pin->pin == PIN_OUT ? "out" : "in") };
		e = spec_edit_text(scratch_slice(text), now->name, &set, 1, &edited);
		json_decref(set.value);
		scratch_fini(text);
		*text = edited;
	}
	return e;
}

/* Make the new spec from the file: add the current pins. A file that cannot
 * be parsed is passed on unchanged, so that spec_change() reports the error. */
static enum ctl_exit applied_text(void *ctx, const struct pool_view *now, struct scratch *text_out)
{
	const struct applied_file *file = ctx;
	struct spec *wanted = NULL;
	struct config_issues issues;
	enum ctl_exit e = CTL_OK;
	scratch_puts(text_out, scratch_slice(&file->text));
	spec_parse_as(scratch_slice(&file->text), now->omitted, now->name, file->path, &wanted,
		      &issues);
	if (wanted != NULL) e = keep_pins(now, wanted, text_out);
	config_issues_fini(&issues);
	spec_free(&wanted);
	return e;
}

static enum ctl_exit change_pool(struct ctl *c, const struct args *a)
{
	struct applied_file file = { .ctl = c, .path = args_option(a, "from") };
	const struct spec_change change = { .pool = a->operands[0],
					    .fn = applied_text,
					    .ctx = &file,
					    .label = file.path,
					    .done = "changed",
					    .is_applied = true,
					    .lose_keys = lose_keys_given(a),
					    .wait = args_option(a, "wait") != NULL };
	enum ctl_exit e = text_read(file.path, &file.text);
	if (e == CTL_OK) e = spec_change(c, &change);
	if (e == CTL_OK) open_tree_warn_of_password(c, change.pool);
	scratch_fini(&file.text);
	return e;
}

static enum ctl_exit add_pool(struct ctl *c, const struct args *a)
{
	const enum ctl_exit e = cmd_pool_add.run(c, a);
	if (e != CTL_OK || c->dry_run || args_option(a, "wait") == NULL) return e;
	return change_wait(c, a->operands[0], 1, false);
}

static enum ctl_exit apply_run(struct ctl *c, const struct args *a)
{
	const char *pool = a->operands[0];
	struct pool_view now = { 0 };
	if (!view_name_ok(pool)) return CTL_REFUSED;
	const enum ctl_exit e = ctl_open(c);
	if (e != CTL_OK) return e;
	const enum store_rc rc = view_read(c->client, pool, VIEW_SPEC, &now);
	const bool exists = rc == STORE_OK && now.spec_node.rc == STORE_OK;
	view_fini(&now);
	if (rc != STORE_OK && rc != STORE_NO_NODE) return ctl_exit_of(rc, pool);
	return exists ? change_pool(c, a) : add_pool(c, a);
}

static const struct ctl_option apply_options[] = {
	{ "from", 'f', "FILE", "the spec, YAML or JSON; - for standard input" },
	WAIT_OPTION,
	LOSE_KEYS_OPTION,
	{ NULL, 0, NULL, NULL },
};

const struct ctl_command cmd_pool_apply = {
	.name = "pool apply",
	.operands = "--from FILE NAME",
	.help = "create a pool from a file, or change it to match the file",
	.more =
	    "For Helm, Ansible and the like: run it as often as you want. The file becomes\n"
	    "the spec. Pins stay, unless the file removes their\n"
	    "server or has its own pin for it. All other edits since the last apply are undone.\n",
	.least = 1,
	.most = 1,
	.first = OPERAND_POOL,
	.makes_tree = true,
	.writes = true,
	.options = apply_options,
	.run = apply_run,
};
