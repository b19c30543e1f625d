#include "agent/view/peaks.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/memory.h"
#include "common/model/pool/replication.h"
#include "common/model/pool/ring_body.h"
#include "common/proto/redis/redis_checkpoint.h"

/* The overhead of one entry in the list by hash tag, in its plain and its packed form. These are
 * the figures of Redis 7.0, rounded up. */
enum { LISTED_BYTES = 150, PACKED_BYTES = 16 };

enum { MIB = 1 << 20, BUFFER_BYTES = 256 << 10, SHOWN_MAX = 20 };

/* A margin on the incoming data, because keys are not spread quite evenly, and hash tables grow by
 * doubling. */
static const double spare_part = 0.05;
/* A key also moves when a client uses it. In a storage pool, assume that clients move this share of
 * the keys before the coordinator reaches those keys. */
static const double clients_part = 0.5;
/* A margin on the maxmemory that we suggest, because the data may grow before the operator sets
 * it. */
static const double advice_factor = 1.02;

/* The data that one server gains and loses in the change. */
struct key_traffic {
	const struct server_spec *server;
	const struct redis_memory *memory; /* NULL if not known */
	/* the server is new, so the change first deletes its keys */
	bool is_emptied;
	uint32_t samples; /* how many sample keys it owns in `from` */
	double in_bytes, out_bytes;
	double record_bytes, kept_bytes, listed_bytes, packed_bytes;
};

static const struct redis_memory *known_memory(const struct peak_question *q,
					       const struct server_spec *s, bool is_source)
{
	const struct redis_memory *m = q->memory_of(q->ctx, s, is_source);
	return m && m->is_known ? m : NULL;
}

/* Fill `all` with the servers of `from`, followed by the new servers of `to`. Returns their number.
 * place_out[i] gets the index in `all` of server i of `to`. */
static uint32_t list_servers(const struct peak_question *q, struct key_traffic *all,
			     uint32_t *place_out)
{
	const uint32_t old_count = q->from->server_count;
	uint32_t count = old_count;
	for (uint32_t i = 0; i < old_count; i++) {
		all[i].server = &q->from->servers[i];
		all[i].memory = known_memory(q, all[i].server, true);
	}
	for (uint32_t i = 0; i < q->to->server_count; i++) {
		const struct server_spec *s = &q->to->servers[i];
		uint32_t k = 0;
		while (k < old_count && !servers_share_data(q->from, all[k].server, s)) k++;
		place_out[i] = k < old_count ? k : count;
		if (k < old_count) continue;
		/* The change normally flushes a new server first, so its present keys do not count
		 * towards its peak. The exception is a new server that takes the name of an old
		 * server and already has that server's data, as a promoted replica does. Nothing is
		 * moved from such an old server, so the old server's `memory` is NULL. That field
		 * is also NULL if the old server has not answered. The two cases look the same
		 * here, so in both the new server's present keys count towards its peak. */
		const struct server_spec *old = pool_spec_server(q->from, s->ring_name);
		const bool may_have_data = old && !all[old - q->from->servers].memory;
		all[count++] = (struct key_traffic){ .server = s,
						     .memory = known_memory(q, s, false),
						     .is_emptied = !q->is_abort && !may_have_data };
	}
	return count;
}

static uint32_t owner_of_sample(const struct ring *ring, uint32_t sample)
{
	char key[24];
	const int n = snprintf(key, sizeof(key), "key-%u", sample);
	return ring_lookup(ring, (struct slice){ key, (size_t)n }, NULL);
}

/* Account for one sample key that moves. */
static void add_sample(struct key_traffic *source, struct key_traffic *target)
{
	const struct redis_memory *m = source->memory;
	if (!m || m->keys == 0) return;
	if (target->memory && m->run_id[0] && strcmp(m->run_id, target->memory->run_id) == 0)
		return;
	const double keys = (double)m->keys / source->samples;
	const double bytes = (double)m->data_bytes / source->samples;
	const double listed_bytes = keys * m->tagged_part * (LISTED_BYTES + 1.5 * m->name_bytes);
	source->out_bytes += bytes;
	source->kept_bytes += keys * REDIS_KEPT_BYTES;
	target->in_bytes += bytes;
	target->record_bytes += keys * (REDIS_RECORD_BYTES + (double)m->name_bytes);
	target->listed_bytes += listed_bytes;
	target->packed_bytes += keys * m->tagged_part * (PACKED_BYTES + 1.15 * m->name_bytes);
}

static void add_samples(const struct ring *from, const struct ring *to, struct key_traffic *all,
			const uint32_t *place)
{
	uint32_t *sources = xcalloc(RING_SAMPLES, sizeof(*sources));
	for (uint32_t i = 0; i < RING_SAMPLES; i++) {
		sources[i] = owner_of_sample(from, i);
		if (sources[i] != RING_NONE) all[sources[i]].samples++;
	}
	for (uint32_t i = 0; i < RING_SAMPLES; i++) {
		const uint32_t target = owner_of_sample(to, i);
		if (sources[i] != RING_NONE && target != RING_NONE && place[target] != sources[i])
			add_sample(&all[sources[i]], &all[place[target]]);
	}
	free(sources);
}

/* Returns the memory that a storage pool's server needs if checkpoints free its records and kept
 * copies. Checkpoints also shorten the list by hash tag, and a full server stores that list in a
 * packed form. `peak` is the need without checkpoints. */
static double need_with_checkpoints(const struct peak_question *q, const struct key_traffic *t,
				    double peak)
{
	const struct redis_memory *m = t->memory;
	double need = (double)(m->used_bytes - (t->is_emptied ? m->data_bytes : 0));
	need += fmax(t->packed_bytes, q->is_abort ? 0 : t->in_bytes);
	if (t->in_bytes > 0 && !q->is_abort) need += t->in_bytes * spare_part + BUFFER_BYTES;
	return fmin(peak, need + (double)redis_checkpoint_due_bytes((uint64_t)need));
}

static struct peak peak_of(const struct peak_question *q, const struct key_traffic *t)
{
	const struct redis_memory *m = t->memory;
	const bool gains = t->in_bytes > t->out_bytes;
	double peak = (double)(m->used_bytes - (t->is_emptied ? m->data_bytes : 0));
	peak += t->record_bytes + t->listed_bytes;
	/* If a storage pool's change is aborted, each key that moves back replaces its own kept
	 * copy, and so needs no extra memory. */
	const double gain = q->is_store ? t->in_bytes * !q->is_abort : t->in_bytes - t->out_bytes;
	if (q->is_store && !q->is_abort) peak += t->kept_bytes;
	/* When the coordinator moves a key, it removes the key from the list by hash tag. That
	 * frees memory, which offsets part of `gain`. But a key that moves because a client uses it
	 * stays in the list. */
	peak += fmax(gain - t->listed_bytes * (q->is_store ? 1 - clients_part : 1), 0);
	if (q->is_store && t->in_bytes > 0) peak += t->in_bytes * spare_part + BUFFER_BYTES;
	double needed =
	    q->is_store ? peak : peak - t->record_bytes; /* a cache evicts its records */
	/* Rely on checkpoints only if the server does not evict. A server that evicts would lose
	 * keys if a checkpoint came too late. */
	if (q->is_store && !m->evicts && m->limit_bytes > 0) {
		const double full = (double)m->limit_bytes * (CHECKPOINT_FULL_PERCENT + 1) / 100;
		needed = need_with_checkpoints(q, t, peak);
		peak = fmax(needed, fmin(peak, full));
	}
	struct peak p = { .server = t->server,
			  .cpu_percent = t->out_bytes > 0 ? m->cpu_percent : 0,
			  .used_bytes = m->used_bytes,
			  .peak_bytes = (uint64_t)peak,
			  .limit_bytes = m->limit_bytes,
			  .needed_bytes = (uint64_t)ceil(needed * advice_factor / MIB) * MIB };
	if (m->limit_bytes == 0 || needed <= (double)m->limit_bytes) p.verdict = PEAK_FITS;
	else if (!q->is_store)
		p.verdict = !gains ? PEAK_FITS : m->evicts_most ? PEAK_EVICTS : PEAK_GIVES_UP;
	else p.verdict = (gains || m->evicts) && !q->is_abort ? PEAK_LACKS_ROOM : PEAK_FULL;
	if (!q->is_store && m->limit_bytes > 0 && p.peak_bytes > m->limit_bytes)
		p.peak_bytes = m->limit_bytes;
	return p;
}

void peaks_find(const struct peak_question *q, struct peaks *out)
{
	const size_t most = (size_t)q->from->server_count + q->to->server_count + 1;
	struct key_traffic *all = xcalloc(most, sizeof(*all));
	uint32_t *place = xcalloc(most, sizeof(*place));
	struct ring *from = NULL, *to = NULL;
	const uint32_t count = list_servers(q, all, place);
	*out = (struct peaks){ .items = xcalloc(most, sizeof(*out->items)) };
	if (pool_ring_build(q->from, &from) == ERR_NONE && pool_ring_build(q->to, &to) == ERR_NONE)
		add_samples(from, to, all, place);
	for (const struct key_traffic *t = all; t < all + count; t++)
		if (t->memory && t->in_bytes + t->out_bytes > 0)
			out->items[out->count++] = peak_of(q, t);
	ring_free(&from);
	ring_free(&to);
	free(place);
	free(all);
}

void peaks_fini(struct peaks *p)
{
	free(p->items);
	*p = (struct peaks){ 0 };
}

/* --- in words and in JSON ------------------------------------------------------------------ */

void peak_text(const struct peak *p, struct scratch *out)
{
	static const char *const troubles[] = {
		[PEAK_FITS] = "has enough memory",
		[PEAK_LACKS_ROOM] = "has too little memory for this change",
		[PEAK_FULL] = "may refuse writes until the change is over, or evict keys",
		[PEAK_EVICTS] = "will evict keys",
		[PEAK_GIVES_UP] = "cannot evict, so some keys will be given up",
	};
	scratch_printf(out, "%.60s (%.80s:%u) %s: it needs maxmemory %llumb, and has %.1fmb",
		       p->server->ring_name, p->server->endpoint.host, p->server->endpoint.port,
		       troubles[p->verdict], (unsigned long long)(p->needed_bytes / MIB),
		       (double)p->limit_bytes / MIB);
}

void peaks_text(const struct peaks *peaks, struct scratch *out)
{
	for (uint32_t i = 0; i < peaks->count && i < SHOWN_MAX; i++) {
		const struct peak *p = &peaks->items[i];
		scratch_printf(out, "%s%s (%s:%u) %.1fmb", i > 0 ? ", " : "", p->server->ring_name,
			       p->server->endpoint.host, p->server->endpoint.port,
			       (double)p->peak_bytes / MIB);
		if (p->limit_bytes > 0)
			scratch_printf(out, " of %.1fmb", (double)p->limit_bytes / MIB);
	}
	if (peaks->count > SHOWN_MAX) scratch_printf(out, "; --json has all %u", peaks->count);
}

json_t *peaks_json(const struct peaks *peaks)
{
	json_t *list = json_array();
	for (uint32_t i = 0; i < peaks->count; i++) {
		const struct peak *p = &peaks->items[i];
		json_t *address =
		    json_sprintf("%s:%u", p->server->endpoint.host, p->server->endpoint.port);
		json_array_append_new(
		    list,
		    json_pack("{s:s, s:o?, s:I, s:I, s:I, s:I, s:b}", "server",
			      p->server->ring_name, "address", address, "used_bytes",
			      (json_int_t)p->used_bytes, "peak_bytes", (json_int_t)p->peak_bytes,
			      "maxmemory", (json_int_t)p->limit_bytes, "needed_maxmemory",
			      (json_int_t)p->needed_bytes, "fits", p->verdict == PEAK_FITS));
	}
	return list;
}
