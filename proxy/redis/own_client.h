/* own_client.h - the CLIENT commands about the client's own connection.
 *
 * The CLIENT commands about other clients are in client_commands.h.
 *
 * Threads:   the worker's own.
 */
#ifndef TWINRING_PROXY_REDIS_OWN_CLIENT_H
#define TWINRING_PROXY_REDIS_OWN_CLIENT_H

#include "proxy/redis/reply.h"

void answer_client_setname(struct local_reply *a);
void answer_client_getname(struct local_reply *a);
void answer_client_setinfo(struct local_reply *a);
void answer_client_id(struct local_reply *a);
void answer_client_info(struct local_reply *a);
void answer_client_switch(struct local_reply *a);
void answer_client_reply(struct local_reply *a);
void answer_client_tracking(struct local_reply *a);
void answer_client_trackinginfo(struct local_reply *a);
void answer_client_getredir(struct local_reply *a);
void answer_client_caching(struct local_reply *a);

/* Checks the client name that was given to CLIENT SETNAME or HELLO SETNAME. If it is invalid,
 * writes the error reply and returns false. */
bool check_client_name(struct local_reply *a, struct slice name);
/* An empty name clears the name. */
void session_set_name(struct session *s, struct slice name);
/* Append the client's line for CLIENT LIST. `command` names the client's last command. */
void session_describe(const struct local_env *env, const char *command, struct scratch *line);

#endif
