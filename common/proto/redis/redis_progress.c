#include "common/proto/redis/redis_progress.h"

#include <pthread.h>
#include <string.h>

#include "common/model/pool/replication.h"
#include "common/proto/redis/codec_resp.h"
#include "common/proto/redis/lua/scripts.h"

#define KEY_BULK "$17\r\n" REDIS_PROGRESS_KEY "\r\n"

_Static_assert(sizeof(REDIS_PROGRESS_KEY) - 1 == 17, "the length in KEY_BULK");

static struct scratch by_script;

static void build_by_script(void)
{
	scratch_puts(&by_script, SLICE("*4\r\n$4\r\nEVAL\r\n"));
	resp_put_bulk(&by_script, slice_of(lua_progress_incr));
	scratch_puts(&by_script, SLICE("$1\r\n1\r\n" KEY_BULK));
}

struct slice redis_progress_request(enum progress_way way)
{
	static pthread_once_t once = PTHREAD_ONCE_INIT;
	if (way == PROGRESS_BY_INCR) return SLICE("*2\r\n$4\r\nINCR\r\n" KEY_BULK);
	pthread_once(&once, build_by_script);
	return scratch_slice(&by_script);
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
