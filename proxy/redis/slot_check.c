#include "proxy/redis/slot_check.h"

#include "common/client/cluster_map.h"
#include "common/proto/redis/redis_replies.h"
#include "proxy/server/destination.h"

bool slot_check_is_needed(const struct route *leaf)
{
	return leaf->pool->slots != NULL && !leaf->pool->slots->is_rebalancing;
}

void slot_check_send(const struct route *leaf, struct request *req)
{
	req->top = &req->bottom;
	req->deadline_us = 0;
	req->head = SLICE("*2\r\n$7\r\nCLUSTER\r\n$5\r\nNODES\r\n");
	req->key_count = 0;
	route_send(leaf, req);
}

static bool node_keeps_slots(const struct cluster_map *told, const struct pool_slots *slots,
			     uint32_t server)
{
	for (uint32_t i = 0; i < told->move_count; i++)
		if (slots->owners[told->moves[i].slot] == server &&
		    told->owners[told->moves[i].slot] == told->reporter &&
		    strcmp(told->moves[i].from, told->nodes[told->reporter].id) == 0)
			return false;
	for (uint32_t slot = 0; slot < SLOT_COUNT; slot++)
		if (slots->owners[slot] == server && told->owners[slot] != told->reporter &&
		    told->owners[slot] != NO_NODE)
			return false;
	return true;
}

bool slot_check_passes(const struct route *leaf, const struct request *req, struct slice reply)
{
	struct dest *d = req->view->dests[leaf->leaf];
	struct cluster_map *told =
	    cluster_map_read(redis_info_text(reply), d->server->spec->endpoint.host, NODES_BY_IP);
	const uint32_t server = leaf->leaf - leaf->pool->dest_base;
	/* If the reply cannot be parsed, the check passes. After a failed check, the caller would
	 * wait for the main thread to read a newer slot map. But the main thread would be unable to
	 * parse that node's reply too.
	 *
	 * If the node's id is not the expected one, the check fails. A different id means that
	 * there was a failover during the scan. The new primary has then continued from the old
	 * primary's cursor, and may have skipped keys. */
	const bool passes =
	    told == NULL || (strcmp(told->nodes[told->reporter].id,
				    leaf->pool->servers[server].copy->process) == 0 &&
			     node_keeps_slots(told, leaf->pool->slots, server));
	cluster_map_free(&told);
	if (!passes) dest_recheck_role(d);
	return passes;
}
