/* site_link.h - sends a write to another site (a data center) once, and not once for each rack of
 * that site.
 *
 * A route creates one request for each rack, and marks those for other sites with
 * site_mark_write(). Each site has a *link*. The link sends one of the marked requests, on a
 * separate connection, to a node of that site, the *forwarder*. The forwarder writes to all racks
 * of its site, and answers when one of them has the write. All marked requests get that answer.
 * From then on the forwarder is responsible for the write.
 *
 * If no node agrees to forward, the requests go *straight*: each to its own rack. A node refuses if
 * its version is too old, or if its racks or tokens differ from ours.
 *
 * To keep their order, all writes for a site take the same path. Before the path changes, the link
 * holds new writes until those on the old path are answered.
 *
 * Threads:   the worker's own.
 * Ownership: the links are in core.sites. A link holds requests as a connection does.
 * Errors:    if the forwarder fails, its writes fail for all racks, with an unknown outcome.
 */
#ifndef TWINRING_PROXY_SERVER_SITE_LINK_H
#define TWINRING_PROXY_SERVER_SITE_LINK_H

#include "proxy/server/base/dest.h"

enum { SITE_STRAIGHT = 0x4000 }; /* a value of via.own that is above all numbers of writes */

/* The requests of one write must have the same number, and reach dest_send() consecutively. */
static inline void site_mark_write(struct request *req, uint16_t write_number)
{
	req->via.kind = LANE_SITE;
	req->via.own = write_number & (SITE_STRAIGHT - 1);
}

/* Mark a request that needs its own rack's answer, and so cannot be forwarded. It must not overtake
 * the forwarded writes, so it waits for them. All writes for its site then go straight for the next
 * few seconds. */
static inline void site_mark_straight(struct request *req)
{
	req->via.kind = LANE_SITE;
	req->via.own = SITE_STRAIGHT;
}

/* For dest_send(). Returns false if the request must go straight to `d`; its `via` is then reset to
 * a shared connection. */
bool site_link_take(struct dest *d, struct request *req);

enum { SITE_WORDS_MAX = 32 };

/* The first request on a link's connection, which asks the node to forward. `digest` is the site's
 * pool_spec.site_digest. */
struct slice site_link_words(uint32_t digest, char room[SITE_WORDS_MAX]);
/* A command whose replies have the same form as the replies to site_link_words(). */
const struct op_info *site_link_op(const struct codec *codec);

/* True if a write for the site has waited for its forwarder for more than a second. A request that
 * goes straight to a rack would overtake it. */
bool site_link_lags(struct core *core, const char *site);
/* True while writes wait for a change of path. */
bool site_links_hold_writes(const struct core *core);
/* Call it after conns_close(). Fails the held writes, and frees the links. */
void site_links_close(struct core *core);

#endif
