/* Any bytes as a replica's address, as the text of INFO, and as a Sentinel's reply: never a crash,
 * and an address that is taken survives its own text. */
#include <stdlib.h>

#include "common/base/memory.h"
#include "common/client/sentinel_probe.h"
#include "common/proto/redis/codec_resp.h"
#include "common/proto/redis/resp_commands.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n);

static void try_address(const char *text)
{
	struct replica_spec first, second;
	struct scratch printed = { 0 };
	if (replica_spec_parse(text, &first) != NULL) return;
	replica_spec_print(&first, &printed);
	scratch_put(&printed, "", 1);
	if (replica_spec_parse(printed.p, &second) != NULL ||
	    !endpoint_equal(&first.endpoint, &second.endpoint))
		abort();
	replica_spec_fini(&first);
	replica_spec_fini(&second);
	scratch_fini(&printed);
}

/* The connection passes on only replies that the codec has found legal. */
static void try_reply(struct slice bytes)
{
	struct reply_resume resume = { 0 };
	struct reply reply = { 0 };
	struct endpoint master = { 0 };
	uint64_t epoch = 0;
	reply_resume_reset(&resume);
	if (codec_resp.parse_reply(codec_resp.op(RESP_EVAL), (struct slice){ 0 }, bytes.p, bytes.n,
				   &resume, &reply) != PARSE_OK)
		return;
	bytes.n = reply.n;
	sentinel_parse_epoch(bytes, &epoch);
	if (sentinel_parse_address(bytes, &master) && master.port == 0) abort();
	endpoint_fini(&master);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n)
{
	const struct slice bytes = { (const char *)data, n };
	struct redis_role role = { 0 };
	if (n == 0) return 0;
	redis_role_read(&role, bytes);
	if (role.is_master && role.is_replica) abort();
	char *text = xstrndup(bytes.p, n);
	try_address(text);
	free(text);
	try_reply(bytes);
	return 0;
}
