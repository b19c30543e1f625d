/* site_link.h - sends a write to another site once, and not once for each of its racks.
 *
 * A route makes one request for each rack, and marks those for other sites with site_mark_write().
 * The link of a site sends one of them to the forwarder, a node of that site, on a connection of
 * its own. The forwarder writes to all racks of its site, and answers when one of them has the
 * write. All marked requests get that answer. From then on the forwarder is responsible for the
 * write.
 *
 * If no node agrees to forward, the requests go straight to their racks. A node refuses if it is
 * too old, or if it knows other racks or tokens than we do.
 *
 * Order:     all writes for a site take one path. Before the path changes, the link holds new
 *            writes until those on the old path are answered.
 * Threads:   the worker's own.
 * Ownership: the links are in core.sites. A link holds requests as a connection does.
 * Errors:    if the forwarder fails, its writes fail for all racks, with an unknown outcome.
 */
#ifndef TWINRING_PROXY_SERVER_SITE_LINK_H
#define TWINRING_PROXY_SERVER_SITE_LINK_H

#include "proxy/server/base/dest.h"

enum { SITE_STRAIGHT = 0x4000 }; /* in via.own, above the numbers of writes */

/* The requests of one write have the same number, and reach dest_send() one after the other. */
static inline void site_mark_write(struct request *req, uint16_t write_number)
{
	req->via.kind = LANE_SITE;
	req->via.own = write_number & (SITE_STRAIGHT - 1);
}

/* The request needs its own rack's answer, and must not overtake forwarded writes. So it waits for
 * them, and all writes for its site go straight for the next seconds. */
static inline void site_mark_straight(struct request *req)
{
	req->via.kind = LANE_SITE;
	req->via.own = SITE_STRAIGHT;
}

/* For dest_send(). False: the request goes straight to `d`, and its `via` says so. */
bool site_link_take(struct dest *d, struct request *req);

enum { SITE_WORDS_MAX = 32 };

/* The first request of a link, for a site with this pool_spec.site_digest. */
struct slice site_link_words(uint32_t digest, char room[SITE_WORDS_MAX]);
/* A command that has the same replies as those words. */
const struct op_info *site_link_op(const struct codec *codec);

/* True if a write for the site has waited for its forwarder for more than a second. A request that
 * goes straight to a rack would overtake it. */
bool site_link_lags(struct core *core, const char *site);
/* True while writes wait for a change of path. */
bool site_links_hold_writes(const struct core *core);
/* After conns_close(): fail those writes, and free the links. */
void site_links_close(struct core *core);

#endif
