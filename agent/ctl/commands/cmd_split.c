/* cmd_split.c - twinringctl split, and split abort. */
#include "agent/ctl/args.h"
#include "agent/ctl/commands/commands.h"
#include "agent/ctl/spec/spec_change.h"
#include "agent/ctl/split/split_order.h"
#include "common/model/pool/replication.h"

enum { DATABASE_MAX = 65535, FIRST_INSTANCE = 3 };

static enum ctl_exit split_run(struct ctl *c, const struct args *a)
{
	struct split_order order = { .source = a->operands[0],
				     .target = a->operands[2],
				     .instances = a->operands + FIRST_INSTANCE,
				     .instance_count = a->count - FIRST_INSTANCE,
				     .waits = args_option(a, "wait") != NULL };
	if (!args_number("DATABASE", a->operands[1], 0, DATABASE_MAX, &order.database))
		return CTL_USAGE;
	if (order.database == 0) {
		ctl_say("database 0 stays in its pool. Split the others off instead");
		return CTL_REFUSED;
	}
	return view_name_ok(order.target) ? split_begin(c, &order) : CTL_REFUSED;
}

static const struct ctl_option split_options[] = { WAIT_OPTION, { NULL, 0, NULL, NULL } };

const struct ctl_command cmd_split = {
	.name = "split",
	.operands = "POOL DATABASE NEW HOST:PORT...",
	.help = "move a database of a single pool to a new pool",
	.more =
	    "The instances must be empty, and accept the login of POOL. The first becomes the\n"
	    "primary of NEW, and the others its replicas. An instance may be 'HOST:PORT RACK'.\n"
	    "Clients keep their address and their SELECT. --dry-run only checks the instances.\n",
	.least = FIRST_INSTANCE + 1,
	.most = FIRST_INSTANCE + INSTANCES_MAX,
	.first = OPERAND_POOL,
	.writes = true,
	.options = split_options,
	.run = split_run,
};

static enum ctl_exit split_abort_run(struct ctl *c, const struct args *a)
{
	return split_abort(c, a->operands[0]);
}

const struct ctl_command cmd_split_abort = {
	.name = "split abort",
	.operands = "POOL",
	.help = "give up a split that has not switched yet",
	.more =
	    "The database stays in POOL. The new pool is removed, and its instances are emptied.\n",
	.least = 1,
	.most = 1,
	.first = OPERAND_POOL,
	.writes = true,
	.run = split_abort_run,
};
