#include "proxy/server/conn/conn_expiry.h"

#include "proxy/server/conn/late_writes.h"

void conn_time_out(struct conn *c, struct request *req)
{
	req->flags |= REQ_EXPIRED;
	late_writes_on_timeout(c, req);
	c->core->conns.in_flight--;
	conn_count(c, SERVER_server_timedout, 1);
	conn_count(c, SERVER_unresolved, 1);
	metric_add(&c->core->servers.unresolved, 1);
}

void conn_count_resolved(struct conn *c)
{
	metric_sub(&c->dest->stats->m[SERVER_unresolved], 1);
	metric_sub(&c->core->servers.unresolved, 1);
}

void conn_replace(struct conn *c, struct request **link, struct request *other)
{
	const struct request *req = *link;
	*link = other;
	if (c->cursor == req) c->cursor = other;
	if (c->tail == &req->dest_next) c->tail = &other->dest_next;
	if (c->last_held == req) c->last_held = other;
}
