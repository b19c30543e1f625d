/* destination_resp3.h - whether a Redis server speaks RESP3.
 *
 * Each connection for RESP3 begins with HELLO 3, so to ask a server is to open such a connection.
 * An answer holds while that connection is open, and at least for a second: another program may
 * take the server's place.
 *
 * Threads:   the worker's own.
 * Ownership: the state is dest.resp3.
 * Errors:    a server that cannot be asked keeps its last answer. Without one it counts as able.
 */
#ifndef TWINRING_PROXY_SERVER_DESTINATION_RESP3_H
#define TWINRING_PROXY_SERVER_DESTINATION_RESP3_H

#include "proxy/core/request.h"

struct conn;

struct dest_resp3 {
	uint64_t asked_us; /* when the open question was asked; 0: there is none */
	uint64_t until_us; /* the server is not asked again before then          */
	bool is_lacking;   /* it has refused the last HELLO 3                    */
};

/* In rising order of what counts for a pool. */
enum resp3_verdict {
	RESP3_ABLE,
	RESP3_ASKED, /* core.servers.on_resp3 is called when the answer is there */
	RESP3_LACKING,
};

/* Asks the server if there is no recent answer. */
enum resp3_verdict dest_resp3_verdict(struct dest *d);

/* The server's reply to HELLO 3. True: it does not speak RESP3. */
bool dest_resp3_on_hello(struct dest *d, struct slice reply);
/* This connection takes no more requests. Call it while it is still among dest.lanes. */
void dest_resp3_on_conn_gone(struct dest *d, const struct conn *c);

#endif
