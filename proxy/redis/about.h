/* about.h - answers COMMAND and HELP, with which clients ask about commands.
 *
 * The answers come from the proxy's command table, and from the servers' list of commands
 * (catalogs.h). If the client asks about a command that is in neither of them, these functions set
 * `ask_servers`, and the caller forwards the client's request to the servers. The function still
 * writes a reply of its own, which is used if no server answers.
 *
 * Threads:   the worker's own.
 */
#ifndef TWINRING_PROXY_REDIS_ABOUT_H
#define TWINRING_PROXY_REDIS_ABOUT_H

#include "proxy/redis/reply.h"

void answer_command(struct local_reply *a);
void answer_command_count(struct local_reply *a);
void answer_command_info(struct local_reply *a);
void answer_command_docs(struct local_reply *a);
void answer_command_getkeys(struct local_reply *a);
void answer_command_getkeysandflags(struct local_reply *a);
void answer_command_list(struct local_reply *a);
void answer_help(struct local_reply *a);

#endif
