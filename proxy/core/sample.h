/* sample.h - notes slow requests and large values, and takes samples of keys and clients.
 *
 * A worker takes about 20 samples a second. Each request has the same chance, and a sample stands
 * for the requests that were passed over. Sizes are not sampled: a large value may be rare. After
 * 16 of them in a second, only still larger ones are noted.
 *
 * Threads:   a worker's own. The results go to stats/notable.h and stats/heavy.h, under their
 * locks.
 */
#ifndef TWINRING_PROXY_CORE_SAMPLE_H
#define TWINRING_PROXY_CORE_SAMPLE_H

#include "proxy/core/route.h"
#include "proxy/stats/heavy.h"

/* Before the request is sent. It has entered at `entry`. */

/* For a closer look at a request (core_inspection): how many requests it stands for as a sample.
 * 0: it is none. */
uint32_t sample_weight(struct core *core);
void request_sample(struct core *core, const struct route *entry, struct request *req,
		    const struct notable_client *client, uint32_t weight);
void request_note_large(struct core *core, const struct route *entry, struct request *req,
			const struct notable_client *client);
/* For a command with op_info.scripts: keep what it calls, in case that it turns out to be slow. */
void request_keep_script(struct request *req);

/* With the request's answer. */

enum { NOTED_SLOW_PLACES = 64 };

/* The slow requests that a worker has noted last, by a hash of their client and command. */
struct noted_slow {
	struct {
		uint64_t turn_us, start_us;
		uint32_t client;
		uint16_t command;
		enum err err : 16;
	} places[NOTED_SLOW_PLACES];
};

/* Count a slow request. Returns true if the caller must also note it. If a pipeline is slow, all
 * its requests are, and to note each would deepen an overload. So a request is left out if one of
 * the same client, command and result was noted in this turn of the loop, and was at least as slow.
 */
bool request_count_slow(struct core *core, const struct request *req, const struct answer *a,
			uint32_t client, struct noted_slow *noted);
void request_note_slow(struct core *core, const struct request *req, const struct answer *a,
		       const struct notable_client *client);
void request_note_large_reply(struct core *core, const struct request *req, const struct answer *a,
			      const struct notable_client *client);
/* For request.is_sample. */
void request_note_server(const struct request *req, const struct answer *a);

/* Once a second: adapt to the load. */
void samples_on_second(struct core *core);

#endif
