#include "proxy/spool/missed_flush.h"

#include "proxy/shared/write_stamps.h"

enum pending_result missed_flush_record(const struct server_pool *pool,
					const struct pool_server *server)
{
	struct scratch epoch = { 0 };
	const enum pending_result result = pending_delete_add(
	    server->notes, (struct pending_name){ PENDING_FLUSH, SLICE("") }, NULL);
	if (pool->in_transition) scratch_puts(&epoch, SLICE("moving"));
	else scratch_put_u64(&epoch, pool->spec->ring_epoch);
	pending_delete_add(server->notes,
			   (struct pending_name){ PENDING_WATCH, scratch_slice(&epoch) }, NULL);
	if (pool->has_local_cache) stamp_change(stamp_of_server(server->id));
	scratch_fini(&epoch);
	return result;
}

bool missed_flush_watch(const struct server_pool *pool, struct pending_list *list,
			struct slice epoch)
{
	uint64_t number = 0;
	if (pool->in_transition) return false;
	if (slice_number(epoch, &number) && number == pool->spec->ring_epoch)
		return !pending_delete_exists(list,
					      (struct pending_name){ PENDING_FLUSH, SLICE("") });
	for (uint32_t i = 0; i < pool->spec->server_count; i++)
		if (pool->servers[i].notes) missed_flush_record(pool, &pool->servers[i]);
	return true;
}
