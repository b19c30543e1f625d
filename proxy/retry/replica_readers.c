#include "proxy/retry/replica_readers.h"

#include <stdlib.h>

#include "common/base/memory.h"
#include "common/proto/redis/resp_commands.h"
#include "proxy/server/base/outcome.h"

enum { AFTER_WRITE_US = 1000000, AFTER_TRACKED_READ_US = 1000000 };

struct replica_readers {
	struct reading_client *by_id;
};

void replica_readers_begin(struct core *core)
{
	if (core->servers.readers == NULL)
		core->servers.readers = xcalloc(1, sizeof(*core->servers.readers));
}

struct reading_client *replica_readers_find(const struct core *core, uint32_t id)
{
	struct reading_client *r = NULL;
	HASH_FIND(hh, core->servers.readers->by_id, &id, sizeof(id), r);
	return r;
}

static struct reading_client *reader_of(const struct core *core, uint32_t id)
{
	struct reading_client *r = replica_readers_find(core, id);
	if (r != NULL) return r;
	r = xcalloc(1, sizeof(*r));
	r->id = id;
	HASH_ADD(hh, core->servers.readers->by_id, id, sizeof(r->id), r);
	return r;
}

static void forget_readers(struct core *core, bool all)
{
	struct reading_client *r = NULL, *next = NULL;
	if (core->servers.readers == NULL) return;
	HASH_ITER (hh, core->servers.readers->by_id, r, next) {
		const bool is_needed = r->is_watching || r->on_fallback != NULL ||
				       r->primary_until_us > core_now(core);
		if (is_needed && !all) continue;
		HASH_DEL(core->servers.readers->by_id, r);
		free(r);
	}
}

void replica_readers_sweep(struct core *core)
{
	forget_readers(core, false);
}

void replica_readers_fini(struct core *core)
{
	forget_readers(core, true);
	free(core->servers.readers);
	core->servers.readers = NULL;
}

void replica_readers_record_write(struct core *core, uint32_t client)
{
	if (core->servers.readers != NULL)
		reader_of(core, client)->primary_until_us = core_now(core) + AFTER_WRITE_US;
}

void replica_readers_record_watch(struct core *core, uint32_t client, bool is_watching)
{
	if (core->servers.readers != NULL) reader_of(core, client)->is_watching = is_watching;
}

void replica_readers_record_tracking(struct core *core, uint32_t client, replica_answer_fn *fn)
{
	if (core->servers.readers == NULL) return;
	struct reading_client *reader = reader_of(core, client);
	reader->on_fallback = fn;
	reader->tracked_until_us = fn != NULL ? core_now(core) + AFTER_TRACKED_READ_US : 0;
}

bool replica_readers_must_see(const struct request *req)
{
	if (req->view == NULL || req->info->access == OP_READ) return false;
	if (req->info->access == OP_WRITE) return true;
	return req->info->id == RESP_FLUSHALL || req->info->id == RESP_FLUSHDB ||
	       outcome_effect(req) == EFFECT_WRITE;
}

void replica_readers_on_reply(struct core *core, const struct request *req)
{
	if (replica_readers_must_see(req)) replica_readers_record_write(core, req->lane);
}
