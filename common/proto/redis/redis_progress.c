#include "common/proto/redis/redis_progress.h"

#include <string.h>

#include "common/model/pool/replication.h"
#include "common/proto/redis/codec_resp.h"
#include "common/proto/redis/redis_import.h"

/* INCRBY, because a ring change needs that command anyway. */
#define SCRIPT	 REDIS_WRITE_EVEN_IF_FULL "return redis.call('INCRBY',KEYS[1],1)"
#define KEY_BULK "$17\r\n" REDIS_PROGRESS_KEY "\r\n"

_Static_assert(sizeof(REDIS_PROGRESS_KEY) - 1 == 17, "the length in KEY_BULK");
_Static_assert(sizeof(SCRIPT) - 1 == 74, "the length in the request");

struct slice redis_progress_request(enum progress_way way)
{
	if (way == PROGRESS_BY_INCR) return SLICE("*2\r\n$4\r\nINCR\r\n" KEY_BULK);
	return SLICE("*4\r\n$4\r\nEVAL\r\n$74\r\n" SCRIPT "\r\n$1\r\n1\r\n" KEY_BULK);
}

enum progress_result redis_progress_result(struct slice reply)
{
	/* Redis 6 puts its own words in front of the error that stops a script. */
	static const char *const states[] = { "-READONLY ", "-NOREPLICAS ", "-MISCONF ",
					      "-LOADING ",  "-MASTERDOWN ", "-BUSY " };
	if (!resp_is_error(reply)) return PROGRESS_RAISED;
	for (size_t i = 0; i < sizeof(states) / sizeof(states[0]); i++)
		if (memmem(reply.p, reply.n, states[i], strlen(states[i])))
			return PROGRESS_NO_WRITES;
	return PROGRESS_TRY_NEXT;
}
