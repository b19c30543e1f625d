/* dest_facts.h - what a server has reported about itself: its label, its version, and whether it
 * supports RESP3 or memcached's meta commands.
 *
 * A *label* is a key in which the coordinator records which ring the server belongs to
 * (common/model/pool/label.h). It lets a proxy detect that its own topology is outdated.
 *
 * Each RESP3 connection begins with HELLO 3. The proxy trusts the reply while that connection is
 * open, and for at least a second. After that the proxy asks again, because a different server may
 * be running at the same address.
 *
 * Threads:   a worker's own.
 * Ownership: the state is dest.told, dest.meta and dest.resp3.
 * Errors:    if a server cannot be asked, its last answer still applies. A server that has never
 *            answered is assumed to speak RESP3.
 */
#ifndef TWINRING_PROXY_SERVER_BASE_DEST_FACTS_H
#define TWINRING_PROXY_SERVER_BASE_DEST_FACTS_H

#include "proxy/server/base/dest.h"

/* Returns NULL if the server has no label, or has not been asked for it. */
const struct label *dest_label(const struct dest *d);
/* Returns ERR_OLD_RING or ERR_STALE if the server's last known label shows that our newest topology
 * is too old to use this server. Otherwise returns ERR_NONE. */
enum err dest_label_verdict(const struct dest *d);
/* True if a database other than 0 may have been fenced without this proxy's knowledge: its agent is
 * late, and the server has lost its label. A promotion writes a lost label again with epoch 0. */
bool dest_may_hide_fence(const struct dest *d);
/* Record the server's label; `text` is empty if it has none. Returns dest_label_verdict(). If that
 * is an error, the main thread is told. */
enum err dest_learn_label(struct dest *d, struct slice text);
/* Send the server's label to the main thread. The main thread compares the labels of all the pool's
 * servers with our topology. While any label shows that the topology is outdated, the proxy refuses
 * requests for the whole pool. */
void dest_tell_label(const struct dest *d);
/* True if the label is from the next step of the pool's ring change, so that our configuration is
 * just one step behind. */
bool label_is_of_next_step(const struct label *l, const struct server_pool *pool);
/* Start waiting for the server's label. This increments core.servers.labels_awaited, and
 * dest_on_label() decrements it again. When the proxy starts, clients wait for that count to reach
 * 0 (core_parts.h). Returns false if the label is known, or is already awaited. */
bool dest_await_label(struct dest *d);
/* Call it when the server has reported its label, or when the request for the label has failed. */
void dest_on_label(struct dest *d);
/* Call it when a different server may be running at the address. */
void dest_forget_label(struct dest *d);
void dest_facts_fini(struct dest *d);

/* Record whether the server supports meta commands, and call core.servers.on_meta. */
void dest_set_meta(struct dest *d, enum dest_meta meta);
/* Call it with memcached's reply to `version`. */
void dest_on_version(struct dest *d, struct slice reply);

/* Whether a server speaks RESP3. The order matters: the verdict for a pool is the highest one among
 * its servers. */
enum resp3_verdict {
	RESP3_ABLE,
	RESP3_ASKED, /* not known yet; core.servers.on_resp3 is called when the answer arrives */
	RESP3_LACKING,
};

/* An answer is awaited for this long. After that the server counts as one that cannot be asked, so
 * that a stalled server does not keep new clients from the other servers. */
enum { RESP3_AWAITED_US = 500000 };

enum resp3_verdict dest_resp3_known(const struct dest *d);
/* True while a question has no answer, even if the answer is no longer awaited. */
bool dest_resp3_is_in_flight(const struct dest *d);
/* True if the server must be asked whether it speaks RESP3: there is no recent answer, and no HELLO
 * in flight. */
bool dest_resp3_is_due(const struct dest *d);
void dest_resp3_begin_question(struct dest *d);
void dest_resp3_end_question(struct dest *d);
/* Record the server's reply to HELLO 3. Returns true if the server does not speak RESP3. */
bool dest_resp3_on_hello(struct dest *d, struct slice reply);

/* The version of a Redis server, encoded as in redis_version.h. It comes from the reply to HELLO 3,
 * or from INFO (see below). */
uint32_t dest_redis_version(const struct dest *d);
/* Returns true if the caller must send INFO to learn the version, because the server has refused
 * HELLO 3. Pass the reply to dest_resp3_on_info(). */
bool dest_resp3_begin_info(struct dest *d);
/* Call it when that INFO has ended. `reply` is empty if INFO got no reply. */
void dest_resp3_on_info(struct dest *d, struct slice reply);

enum { DEST_SCAN_TAG_MAX = 60000 };

/* Returns a number from 1 to DEST_SCAN_TAG_MAX that identifies the server's Redis process, and is
 * the same in every proxy. The number is derived from the process's run_id if that is known, or
 * else from the server's address. */
uint16_t dest_scan_tag(const struct dest *d);

#endif
