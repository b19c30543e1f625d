/* cmd_backup.c - twinringctl backup and restore. */
#include "agent/ctl/args.h"
#include "agent/ctl/backup/backup.h"
#include "agent/ctl/backup/restore.h"
#include "agent/ctl/commands/commands.h"

enum { DATABASE_MAX = 65535 };

static enum ctl_exit backup_run(struct ctl *c, const struct args *a)
{
	return backup_pool(c, a->operands[0], a->operands[1]);
}

const struct ctl_command cmd_backup = {
	.name = "backup",
	.operands = "POOL DIR",
	.help = "save a snapshot of each shard of a storage pool",
	.more =
	    "DIR must be new or empty. Each snapshot comes from a replica in sync, if the shard\n"
	    "has one. The backup fails if keys move meanwhile. It is complete only if DIR has\n"
	    "the file manifest.json.\n",
	.least = 2,
	.most = 2,
	.first = OPERAND_POOL,
	.run = backup_run,
};

static bool read_database(const struct args *a, const char *option, int64_t *number)
{
	const char *text = args_option(a, option + strlen("--"));
	uint32_t given = 0;
	if (text == NULL) return true;
	if (!args_number(option, text, 0, DATABASE_MAX, &given)) return false;
	*number = given;
	return true;
}

static bool read_order(const struct args *a, struct restore_order *out)
{
	*out = (struct restore_order){ .folder = a->count > 0 ? a->operands[0] : NULL,
				       .pool = a->count > 1 ? a->operands[1] : NULL,
				       .program = text_or(args_option(a, "server"), "redis-server"),
				       .from = ALL_DATABASES };
	if (!read_database(a, "--database", &out->from)) return false;
	if (out->from == ALL_DATABASES && args_option(a, "into") != NULL) out->from = 0;
	out->into = out->from;
	return read_database(a, "--into", &out->into);
}

static enum ctl_exit restore_run(struct ctl *c, const struct args *a)
{
	struct restore_order order;
	const bool verifies = args_option(a, "verify") != NULL;
	const bool abandons = args_option(a, "abandon") != NULL;
	if (verifies + abandons + a->count != 2) {
		ctl_say("restore takes DIR POOL, or --verify DIR, or --abandon POOL");
		return CTL_USAGE;
	}
	if (abandons) return restore_abandon(c, a->operands[0]);
	if (!read_order(a, &order)) return CTL_USAGE;
	return verifies ? restore_verify(c, &order) : restore_pool(c, &order);
}

static const struct ctl_option restore_options[] = {
	{ "database", 0, "N", "restore only this database of the backup" },
	{ "into", 0, "N", "restore that database, or database 0, under this number" },
	{ "server", 0, "COMMAND", "the program that reads the snapshots; default: redis-server" },
	{ "verify", 0, NULL, "only read every key of DIR; needs no POOL and no source" },
	{ "abandon", 0, NULL, "end an interrupted restore of POOL; needs no DIR" },
	{ NULL, 0, NULL, NULL },
};

const struct ctl_command cmd_restore = {
	.name = "restore",
	.operands = "DIR [POOL]",
	.help = "fill an empty pool, or one empty database, from a backup",
	.more =
	    "The pool may have any ring. Proxies answer -LOADING for it, or for that database,\n"
	    "until the restore has ended. To continue an interrupted restore, repeat the command.\n"
	    "--server may have options, as in 'redis-server --loadmodule /usr/lib/rejson.so'.\n"
	    "That program needs as much memory as the largest shard.\n",
	.least = 1,
	.most = 2,
	.first = OPERAND_FILE,
	.writes = true,
	.options = restore_options,
	.run = restore_run,
};
