/* resp_catalog.h - which commands the servers of a pool have, from their replies to COMMAND.
 *
 * A command is included if at least one server has it. "Our table" is the proxy's built-in table of
 * commands (resp_commands.def), with one row for each. For a command that is not in our table, the
 * catalog keeps the first description that a server gives. The catalog omits commands that the
 * proxy would always refuse.
 *
 * Threads:   one at a time.
 * Ownership: replies are copied; they must be complete, valid RESP2. The catalog owns the results.
 * Errors:    a description that cannot be parsed is left out.
 */
#ifndef TWINRING_COMMON_PROTO_REDIS_RESP_CATALOG_H
#define TWINRING_COMMON_PROTO_REDIS_RESP_CATALOG_H

#include "common/proto/redis/resp_commands.h"
#include "common/proto/redis/resp_description.h"

struct resp_catalog;

struct resp_catalog *resp_catalog_new(void);
/* Sets *catalog to NULL; does nothing for NULL. */
void resp_catalog_free(struct resp_catalog **catalog);

/* Add one server's list of all its commands. False: the reply lists none. */
bool resp_catalog_add(struct resp_catalog *catalog, struct slice reply);

/* If a server's configuration renames a command, COMMAND still lists the old name. Only COMMAND
 * INFO finds the command by its new name. So this function appends one COMMAND INFO request for
 * `names`. It skips names that our table or the catalog has already, and names from earlier
 * requests. If no name is left, it appends nothing and returns false. */
bool resp_catalog_put_question(struct resp_catalog *catalog, const struct slice *names,
			       uint32_t count, struct scratch *question);
/* Add one server's reply to the request from resp_catalog_put_question(). */
void resp_catalog_add_answer(struct resp_catalog *catalog, struct slice question,
			     struct slice reply);

bool resp_catalog_has_row(const struct resp_catalog *catalog, const struct resp_command *row);
/* Find a command or subcommand that is not in our table. False: no server has it, or the proxy
 * would refuse it. */
bool resp_catalog_find(const struct resp_catalog *catalog, struct slice name,
		       struct description *out);
/* Returns the descriptions of the commands that the servers list but our table does not have.
 * Iterate over them with resp_next_value(). */
struct slice resp_catalog_others(const struct resp_catalog *catalog);

#endif
