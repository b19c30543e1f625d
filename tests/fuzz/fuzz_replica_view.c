/* Any bytes as each reply that the coordinator reads from an instance of a server: never a crash,
 * the lists keep their bounds, and the texts end. */
#include <stdlib.h>
#include <string.h>

#include "agent/promote/replica_view.h"
#include "common/proto/redis/codec_resp_reply.h"
#include "common/proto/redis/codec_resp_request.h"
#include "common/proto/redis/resp_value.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n);

static void check_ends(const char *text, size_t size)
{
	if (memchr(text, '\0', size) == NULL) abort();
}

static void try_reply(struct slice reply)
{
	struct replica_view v = { 0 };
	replica_view_read_info(&v, reply);
	replica_view_read_label(&v, reply);
	replica_view_read_copies(&v, reply);
	replica_view_read_progress(&v, reply);
	replica_view_read_config(&v, reply);
	replica_view_read_users(&v, reply);
	replica_view_read_replicas(&v, reply);
	if (v.user_count > VIEW_LIST_MAX || v.replica_count > VIEW_LIST_MAX) abort();
	if (v.ack_count > VIEW_LIST_MAX) abort();
	for (uint32_t i = 0; i < v.ack_count; i++) check_ends(v.acks[i].ip, VIEW_NAME_SIZE);
	check_ends(v.saved_user, sizeof(v.saved_user));
	if (v.has_label && v.has_bad_label) abort();
	check_ends(v.master_host, sizeof(v.master_host));
	check_ends(v.history_before, sizeof(v.history_before));
	check_ends(v.label_text, sizeof(v.label_text));
	for (uint32_t i = 0; i < v.user_count; i++) check_ends(v.users[i], INSTANCE_PROCESS_SIZE);
	for (uint32_t i = 0; i < v.replica_count; i++)
		check_ends(v.replicas[i].process, INSTANCE_PROCESS_SIZE);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n)
{
	const struct slice bytes = { (const char *)data, n };
	struct scratch bulk = { 0 };
	if (n == 0) return 0;
	/* The connection passes on only whole replies. */
	const struct slice reply = resp_value(bytes.p, n);
	if (reply.n > 0) try_reply(reply);
	resp_put_bulk(&bulk, bytes);
	try_reply(scratch_slice(&bulk));
	scratch_fini(&bulk);
	return 0;
}
