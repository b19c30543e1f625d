/* module_commands.c - a Redis module with a command of each kind that the proxy tells apart.
 *
 * Each passes its arguments to a command of Redis. Before Redis 7.2 they have no categories.
 * Debian has no package of redismodule.h, so this file declares the functions that it uses.
 */
#include <stddef.h>

typedef int command_fn(void *ctx, void **argv, int argc);
typedef int lookup_fn(const char *name, void *function_out);

int RedisModule_OnLoad(void *ctx, void **argv, int argc);

static void *(*call)(void *ctx, const char *name, const char *format, ...);
static int (*reply_with)(void *ctx, void *reply);
static void (*free_reply)(void *reply);

static int pass(void *ctx, const char *name, void **argv, int argc)
{
	/* '!': replicas get it too. 'E': an error is a reply. */
	void *reply = call(ctx, name, "!Ev", argv + 1, (size_t)argc - 1);
	reply_with(ctx, reply);
	free_reply(reply);
	return 0;
}

static int run_strlen(void *ctx, void **argv, int argc)
{
	return pass(ctx, "STRLEN", argv, argc);
}

static int run_append(void *ctx, void **argv, int argc)
{
	return pass(ctx, "APPEND", argv, argc);
}

static int run_del(void *ctx, void **argv, int argc)
{
	return pass(ctx, "DEL", argv, argc);
}

static const struct {
	const char *name;
	command_fn *run;
	const char *flags, *categories;
	int key_at;
} commands[] = {
	{ "sample.strlen", run_strlen, "readonly", "read", 1 },
	{ "sample.append", run_append, "write", "write", 1 },
	{ "sample.del", run_del, "write", "write", 1 },
	{ "sample.scan", run_strlen, "readonly", "read dangerous", 0 },
	{ "sample.drop", run_del, "write", "write dangerous", 0 },
	{ "sample.wipe", run_del, "write", "write dangerous", 1 },
	{ "sample.debug", run_strlen, "readonly", "admin dangerous", 0 },
	{ "sample.config", run_strlen, "admin", "slow", 0 },
	{ "sample.document", run_del, "write", "write fast json", 1 },
	{ "sample.bare", run_strlen, "readonly", "", 1 },
};

int RedisModule_OnLoad(void *ctx, void **argv, int argc)
{
	(void)argv, (void)argc;
	lookup_fn *look_up = *(lookup_fn **)ctx;
	void (*set_attributes)(void *, const char *, int, int) = NULL;
	int (*create)(void *, const char *, command_fn *, const char *, int, int, int) = NULL;
	void *(*find)(void *, const char *) = NULL;
	int (*set_categories)(void *, const char *) = NULL;
	int (*add_category)(void *, const char *) = NULL;
	if (look_up("RedisModule_SetModuleAttribs", (void *)&set_attributes) != 0 ||
	    look_up("RedisModule_CreateCommand", (void *)&create) != 0 ||
	    look_up("RedisModule_GetCommand", (void *)&find) != 0 ||
	    look_up("RedisModule_Call", (void *)&call) != 0 ||
	    look_up("RedisModule_ReplyWithCallReply", (void *)&reply_with) != 0 ||
	    look_up("RedisModule_FreeCallReply", (void *)&free_reply) != 0)
		return 1;
	look_up("RedisModule_SetCommandACLCategories", (void *)&set_categories);
	look_up("RedisModule_AddACLCategory", (void *)&add_category);
	set_attributes(ctx, "sample", 1, 1);
	if (add_category != NULL) add_category(ctx, "json");
	for (size_t i = 0; i < sizeof(commands) / sizeof(commands[0]); i++) {
		const char *name = commands[i].name;
		const int at = commands[i].key_at;
		if (create(ctx, name, commands[i].run, commands[i].flags, at, at, at) != 0)
			return 1;
		if (set_categories != NULL) set_categories(find(ctx, name), commands[i].categories);
	}
	return 0;
}
