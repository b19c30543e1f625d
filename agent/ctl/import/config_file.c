#include "agent/ctl/import/config_file.h"

#include <stdlib.h>
#include <unistd.h>

#include "agent/ctl/args.h"
#include "agent/ctl/route_names.h"
#include "agent/view/out.h"
#include "common/base/memory.h"
#include "common/import/ketama.h"
#include "common/import/load.h"
#include "common/import/mcrouter/macros.h"
#include "common/import/mcrouter/reader.h"
#include "common/model/config.h"
#include "common/model/document/node.h"
#include "common/model/document/yaml.h"

/* Each takes the value of a given option. False: it is wrong, which is printed. */
static bool take_text(const char *option, const char *value, const char **field)
{
	(void)option;
	*field = value;
	return true;
}

static bool take_flag(const char *option, const char *value, bool *field)
{
	(void)option, (void)value;
	*field = true;
	return true;
}

static bool take_number(const char *option, const char *value, uint32_t *field)
{
	return args_number(option, value, 0, NUMBER_MAX, field);
}

/* *given_out: the last option that was given, or NULL. */
static bool mcrouter_options_read(const struct args *a, struct mcrouter_options *o,
				  const char **given_out)
{
	const char *value;
	bool good = true;
	/* The tree has no listeners, but the file is only complete with one. */
	*o = (struct mcrouter_options){ MCROUTER_DEFAULTS, .ports = "11211" };
	*given_out = NULL;
#define TAKE(name, letter, arg, kind, field, help)                \
	if ((value = args_option(a, name)) != NULL) {             \
		*given_out = "--" name;                           \
		good &= take_##kind("--" name, value, &o->field); \
	}
	MCROUTER_OPTIONS(TAKE)
#undef TAKE
	return good;
}

enum file_form form_of(struct slice text)
{
	struct report r = { .label = "" };
	struct scratch plain = { 0 };
	enum file_form form = FORM_SPEC;
	scratch_puts(&plain, text);
	scratch_put(&plain, "", 1);
	mcrouter_blank_comments(plain.p, text.n);
	struct node *root = yaml_parse(plain.p, text.n, &r);
	const enum config_syntax syntax = root != NULL ? config_syntax_of(root) : CONFIG_NATIVE;
	if (ketama_list_is(text)) form = FORM_KETAMA;
	else if (syntax == CONFIG_MCROUTER) form = FORM_MCROUTER;
	else if (syntax != CONFIG_NATIVE ||
		 (root != NULL && (node_get(root, "pools") || node_get(root, "listeners"))))
		form = FORM_CONFIG;
	node_free(&root);
	report_fini(&r);
	scratch_fini(&plain);
	return form;
}

char *name_of_file(const char *path)
{
	const char *base = strrchr(path, '/');
	base = base != NULL ? base + 1 : path;
	size_t n = strcspn(base, ".");
	return n > 0 && *base != '-' ? xstrndup(base, n) : xstrdup("pool");
}

static enum err ketama_take(const struct args *a, const char *path, struct slice text,
			    struct config **config_out, struct config_issues *issues_out)
{
	const char *given = args_option(a, "name");
	char *name = given != NULL ? xstrdup(given) : name_of_file(path);
	enum err e = ketama_list_parse(text, path, name, config_out, issues_out);
	free(name);
	return e;
}

enum ctl_exit config_take_quietly(const struct args *a, const char *path, struct slice text,
				  struct config **config_out, struct config_issues *issues_out)
{
	struct mcrouter_options o;
	*issues_out = (struct config_issues){ 0 };
	const char *given;
	const enum file_form form = form_of(text);
	if (!mcrouter_options_read(a, &o, &given)) return CTL_USAGE;
	if (given != NULL && (form == FORM_CONFIG || form == FORM_KETAMA)) {
		ctl_say("%s is only for mcrouter's file, and %s is not one", given, path);
		return CTL_USAGE;
	}
	enum err e = form == FORM_KETAMA ? ketama_take(a, path, text, config_out, issues_out)
					 : config_parse_mcrouter(text.p, text.n, path,
								 form == FORM_MCROUTER ? &o : NULL,
								 config_out, issues_out);
	return e == ERR_NONE ? CTL_OK : CTL_REFUSED;
}

enum ctl_exit config_take(const struct args *a, const char *path, struct slice text,
			  struct config **config_out)
{
	struct config_issues issues;
	enum ctl_exit e = config_take_quietly(a, path, text, config_out, &issues);
	if (e == CTL_OK && config_check_servable(config_out, &issues) != ERR_NONE) e = CTL_REFUSED;
	out_issues(&issues);
	config_issues_fini(&issues);
	return e;
}

const char *prefix_of(const struct args *a)
{
	const char *option = args_option(a, "prefix");
	return option != NULL ? option : "";
}

json_t *config_routes(const struct args *a, const struct config *config)
{
	json_t *routes = routes_with_prefix(config->topology->routes, prefix_of(a));
	const char *name = args_option(a, "name");
	char *usual = xasprintf("%s" MCROUTER_ROUTE, prefix_of(a));
	/* libketama's list has no listeners and no routes: --name is the name of its pool. */
	const bool names_pool = name != NULL && config->listener_count == 0 &&
				topology_pool(config->topology, slice_of(name)) != NULL;
	if (name != NULL && !names_pool && strcmp(name, usual) != 0) {
		const bool good =
		    config->syntax == CONFIG_MCROUTER && json_object_get(routes, name) == NULL &&
		    json_object_set(routes, name, json_object_get(routes, usual)) == 0;
		json_object_del(routes, usual);
		if (!good) {
			ctl_say(
			    "--name needs mcrouter's file, and a name that the file does not use");
			json_decref(routes);
			routes = NULL;
		}
	}
	free(usual);
	return routes;
}
