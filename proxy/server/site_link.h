/* site_link.h - sends a write to another site (a data center) only once, instead of once for each
 * rack of that site.
 *
 * As in Dynomite, each rack has a copy of all keys, and a *node* is a proxy in front of one server
 * of a rack. For each write, a route creates one request per rack. The route calls
 * site_mark_write() for each request that goes to a rack in another site. The worker keeps one
 * *link* for each of those sites. The link sends just one of the marked requests, on a separate
 * connection. That request goes to a node of the site, called the *forwarder*. The forwarder writes
 * to all racks of its site, and answers as soon as one rack has the write. All marked requests get
 * that answer. From then on the forwarder is responsible for delivering the write to the remaining
 * racks.
 *
 * If no node agrees to forward, the requests go *straight*: each to its own rack. A node refuses if
 * its version is too old, or if its configuration of racks and tokens differs from ours.
 *
 * Writes must stay in order, so all writes for a site take the same *path*: they all go through one
 * forwarder, or they all go straight. Before the path changes, the link holds new writes until
 * those on the old path are answered.
 *
 * Threads:   the worker's own.
 * Ownership: the links are in core.sites. A link keeps its requests alive with request_hold().
 * Errors:    if the forwarder fails, its writes fail for all racks, with an unknown outcome.
 */
#ifndef TWINRING_PROXY_SERVER_SITE_LINK_H
#define TWINRING_PROXY_SERVER_SITE_LINK_H

#include "proxy/server/base/dest.h"

/* The two functions below store their mark in the request's field via.own. The mark is
 * SITE_STRAIGHT if the request must go straight, and otherwise `write_number` modulo
 * SITE_STRAIGHT. */
enum { SITE_STRAIGHT = 0x4000 };

/* Mark `req` as one of the per-rack requests of a write. All requests of one write must get the
 * same `write_number`, and reach dest_send() consecutively. */
static inline void site_mark_write(struct request *req, uint16_t write_number)
{
	req->via.kind = LANE_SITE;
	req->via.own = write_number & (SITE_STRAIGHT - 1);
}

/* Mark a request that needs its own rack's answer, and so cannot be forwarded. The request must not
 * overtake the forwarded writes, so it waits for them. All writes for its site then go straight for
 * the next few seconds. */
static inline void site_mark_straight(struct request *req)
{
	req->via.kind = LANE_SITE;
	req->via.own = SITE_STRAIGHT;
}

/* dest_send() calls it for a marked request. Returns true if the link has taken the request.
 * Otherwise the caller must send it straight to `d`; its `via` has been reset to a shared
 * connection. */
bool site_link_take(struct dest *d, struct request *req);

enum { SITE_WORDS_MAX = 32 };

/* Builds the command that asks a node to become the forwarder. It is the first command that a link
 * sends on its connection. The returned text is stored in `room`. `digest` is
 * pool_spec.site_digest, with which the node checks that it has the same racks and tokens. */
struct slice site_link_words(uint32_t digest, char room[SITE_WORDS_MAX]);
/* Returns a standard command whose reply has the same form as the reply to site_link_words(). The
 * codec then parses the node's reply as if that standard command had been sent. */
const struct op_info *site_link_op(const struct codec *codec);

/* True if the link is holding writes for the site, or if the forwarder has left a write unanswered
 * for more than a second. A request that is sent straight to a rack now could overtake those
 * writes. */
bool site_link_lags(struct core *core, const char *site);
/* True while writes wait for a change of path. */
bool site_links_hold_writes(const struct core *core);
/* Call it after conns_close(). Fails the held writes, and frees the links. */
void site_links_close(struct core *core);

#endif
