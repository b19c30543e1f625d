/* main.c - twinringctl: help, and what happens before and after a command. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "agent/ctl/args.h"
#include "agent/ctl/commands/commands.h"
#include "agent/ctl/ctl.h"
#include "agent/store/store_client.h"
#include "common/base/log.h"
#include "common/base/memory.h"

/* The tasks of the help, each with its first command. */
static const struct {
	const struct ctl_command *first;
	const char *name;
} tasks[] = {
	{ &cmd_status, "Look" },
	{ &cmd_expand, "Change the servers of a pool" },
	{ &cmd_replica_add, "Replicas of a Redis server" },
	{ &cmd_sentinel_check, "From Sentinel, and back" },
	{ &cmd_racks_compare, "Racks" },
	{ &cmd_diff, "Change a pool" },
	{ &cmd_route_list, "Routes above pools" },
	{ &cmd_transition_pause, "While keys move" },
	{ &cmd_init, "Set up" },
	{ &cmd_agent_deregister, "When a host or the tree is gone" },
};

enum { TIMEOUT_DEFAULT_MS = 10000 };

/* --- help ---------------------------------------------------------------------------------- */

static void help_options(const struct ctl_option *o)
{
	for (; o != NULL && o->name != NULL; o++) {
		char left[64];
		snprintf(left, sizeof(left), "%s%c%s --%s%s%s", o->letter ? "-" : " ",
			 o->letter ? o->letter : ' ', o->letter ? "," : " ", o->name,
			 o->arg != NULL ? " " : "", o->arg != NULL ? o->arg : "");
		printf("  %-26s %s\n", left, o->help);
	}
}

static void help_all(void)
{
	printf("usage: twinringctl [OPTION]... COMMAND [ARGUMENT]...\n");
	for (unsigned i = 0; commands[i] != NULL; i++) {
		char left[96];
		if (commands[i]->hidden) continue;
		for (size_t k = 0; k < sizeof(tasks) / sizeof(tasks[0]); k++)
			if (tasks[k].first == commands[i]) printf("\n%s:\n", tasks[k].name);
		snprintf(left, sizeof(left), "%s %s", commands[i]->name, commands[i]->operands);
		printf("  %-44s %s\n", left, commands[i]->help);
	}
	printf("\nOptions of all commands:\n");
	help_options(global_options);
	printf("\nExit status: 0 done, 1 failed, 2 usage, 3 refused as invalid, 4 somebody else\n"
	       "changed it meanwhile, 5 the source cannot be reached.\n");
}

static void help_one(const struct ctl_command *command)
{
	printf("usage: twinringctl %s %s\n\n%s\n", command->name, command->operands, command->help);
	if (command->more != NULL) printf("\n%s", command->more);
	if (command->options != NULL) {
		printf("\nOptions:\n");
		help_options(command->options);
	}
	printf("\nOptions of all commands:\n");
	help_options(global_options);
}

/* --- main ---------------------------------------------------------------------------------- */

static enum ctl_exit run(struct ctl *c, const struct args *a)
{
	enum ctl_exit e = ctl_take_defaults(c);
	if (e == CTL_OK) e = a->command->run(c, a);
	ctl_explain_refusal(c);
	return e;
}

int main(int argc, char **argv)
{
	log_last_words();
	memory_abort_when_out();
	const char *open_tree = getenv("TWINRING_OPEN_TREE");
	struct ctl c = { .source = getenv("TWINRING_SOURCE"),
			 .timeout_ms = TIMEOUT_DEFAULT_MS,
			 .allows_open_tree = open_tree != NULL && strcmp(open_tree, "1") == 0 };
	struct args a;
	enum args_want want;
	log_level_set(LOG_LEVEL_ERROR);
	enum ctl_exit e = args_parse(commands, argc, argv, &c, &a, &want);
	if (e == CTL_OK && want == WANT_VERSION) printf("twinringctl " TWINRING_VERSION "\n");
	else if (e == CTL_OK && want == WANT_HELP && a.command == NULL) help_all();
	else if (e == CTL_OK && want == WANT_HELP) help_one(a.command);
	else if (e == CTL_OK) e = run(&c, &a);
	store_client_close(&c.client);
	agent_defaults_fini(&c.defaults);
	if (fflush(stdout) != 0 && e == CTL_OK) {
		ctl_say("stdout: %s", strerror(errno));
		e = CTL_FAILED;
	}
	return (int)e;
}
