#include "common/client/foreign_client.h"

#include "common/model/pool/own_names.h"

/* Redis shows "NULL" before a connection's first command. */
static const char *const quiet_commands[] = {
	"NULL",	  "acl",    "auth",  "client", "cluster",  "command", "commandlog",
	"config", "dbsize", "hello", "info",   "lastsave", "latency", "memory",
	"module", "ping",   "role",  "select", "slowlog",  "time",
};

/* `command` may have a subcommand, as in "config|get". */
static bool is_quiet(struct slice command)
{
	const char *bar = command.n > 0 ? memchr(command.p, '|', command.n) : NULL;
	if (bar != NULL) command.n = (size_t)(bar - command.p);
	for (size_t i = 0; i < sizeof(quiet_commands) / sizeof(*quiet_commands); i++)
		if (slice_eq(command, slice_of(quiet_commands[i]))) return true;
	return false;
}

static bool has_flag(struct slice flags, char flag)
{
	return flags.n > 0 && memchr(flags.p, flag, flags.n) != NULL;
}

enum connection_kind foreign_client_kind(const struct listed_client *client)
{
	const struct slice flags = client_list_field(client->line, "flags");
	/* A replica has no flag until its handshake is over, but it has its user. */
	if (slice_begins(client_list_field(client->line, "name"), SLICE(OWN_NAME_PREFIX)) ||
	    slice_begins(client_list_field(client->line, "user"), SLICE(REPLICA_USER_PREFIX)) ||
	    has_flag(flags, 'S') || has_flag(flags, 'M'))
		return CONNECTION_OWN;
	const bool is_subscriber = has_flag(flags, 'P'); /* it may send PING while it listens */
	return !is_subscriber && is_quiet(client_list_field(client->line, "cmd"))
		   ? CONNECTION_QUIET
		   : CONNECTION_FOREIGN;
}

struct slice foreign_client_host(const struct listed_client *client)
{
	struct slice address = client_list_field(client->line, "addr");
	const char *colon = address.n > 0 ? memrchr(address.p, ':', address.n) : NULL;
	if (colon != NULL) address.n = (size_t)(colon - address.p);
	return address;
}

const char *foreign_client_own_name(const struct server_spec *server)
{
	return server->replicas.count > 0 ? CONTROL_CLIENT_NAME : NULL;
}
