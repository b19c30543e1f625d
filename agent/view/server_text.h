/* server_text.h - prints the tables of `twinringctl servers`: servers, replicas, and slots.
 *
 * Threads:   one.
 * Ownership: the lists are borrowed.
 * Errors:    none.
 */
#ifndef TWINRING_AGENT_VIEW_SERVER_TEXT_H
#define TWINRING_AGENT_VIEW_SERVER_TEXT_H

#include "common/model/status/server_list.h"

enum server_columns { SERVERS_WITHOUT_TRAFFIC, SERVERS_WITH_TRAFFIC };

/* Below the tables comes the verdict of each pool that is not OK, or has a warning. */
void servers_print(struct server_lists lists, enum server_columns columns);

/* Where the server's requests go now. Empty if it has no primary. */
const char *server_address_in_use(const struct server_status *s);

#endif
