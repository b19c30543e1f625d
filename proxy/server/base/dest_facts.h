/* dest_facts.h - what a server has reported about itself: its label, its version, and its dialects.
 *
 * Each connection for RESP3 begins with HELLO 3. Its answer holds while that connection is open,
 * and at least for a second: another program may take the server's place.
 *
 * Threads:   a worker's own.
 * Ownership: the state is dest.told, dest.meta and dest.resp3.
 * Errors:    a server that cannot be asked keeps its last answer. Without one it speaks RESP3.
 */
#ifndef TWINRING_PROXY_SERVER_BASE_DEST_FACTS_H
#define TWINRING_PROXY_SERVER_BASE_DEST_FACTS_H

#include "proxy/server/base/dest.h"

/* NULL: it has none, or has not been asked. */
const struct label *dest_label(const struct dest *d);
/* Why the server must not be served by the newest topology, as far as its label is known:
 * ERR_OLD_RING or ERR_STALE. ERR_NONE: it may be. */
enum err dest_label_verdict(const struct dest *d);
/* The server has this label; empty: none. Returns the verdict. Main learns of a bad one. */
enum err dest_learn_label(struct dest *d, struct slice text);
/* Tell main the label, so that it stops the whole pool, or allows it again. */
void dest_tell_label(const struct dest *d);
/* True if the label is only one step of a transition ahead of the pool. */
bool label_is_of_next_step(const struct label *l, const struct server_pool *pool);
/* Clients wait for its label until dest_on_label(). False: it is known, or awaited already. */
bool dest_await_label(struct dest *d);
/* The server has reported its label, or cannot. */
void dest_on_label(struct dest *d);
/* Another server may have the address now. */
void dest_forget_label(struct dest *d);
void dest_facts_fini(struct dest *d);

/* It calls core.servers.on_meta. */
void dest_set_meta(struct dest *d, enum dest_meta meta);
/* memcached's reply to `version`. */
void dest_on_version(struct dest *d, struct slice reply);

/* In ascending order of precedence for a pool. */
enum resp3_verdict {
	RESP3_ABLE,
	RESP3_ASKED, /* core.servers.on_resp3 is called when the answer is there */
	RESP3_LACKING,
};

enum resp3_verdict dest_resp3_known(const struct dest *d);
/* True if there is no recent answer, and no open question. */
bool dest_resp3_is_due(const struct dest *d);
void dest_resp3_begin_question(struct dest *d);
void dest_resp3_end_question(struct dest *d);
/* The server's reply to HELLO 3. True: it does not speak RESP3. */
bool dest_resp3_on_hello(struct dest *d, struct slice reply);

/* Redis: as in redis_version.h. The answer to HELLO 3 has it. */
uint32_t dest_redis_version(const struct dest *d);
/* True if the server has refused HELLO 3, so that INFO must tell its version. The question is open
 * until dest_resp3_on_info(). */
bool dest_resp3_begin_info(struct dest *d);
/* `reply`: empty if there is none. */
void dest_resp3_on_info(struct dest *d, struct slice reply);

enum { DEST_SCAN_TAG_MAX = 60000 };

/* Redis: a number from 1 to DEST_SCAN_TAG_MAX for the process at this destination, the same at
 * every proxy. It comes from the run id of an instance, or else from the address. */
uint16_t dest_scan_tag(const struct dest *d);

#endif
