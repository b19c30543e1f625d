#include "agent/server/search_indexes.h"

#include "common/base/scratch.h"
#include "common/proto/redis/codec_resp.h"
#include "common/proto/redis/redis_import.h"
#include "common/proto/redis/redis_replies.h"

/* Returns false if the connection broke, or if the server is busy. */
static bool has_replied(struct search_indexes *indexes, const struct server_answer *answer)
{
	if (answer->why != NULL) return false;
	indexes->met_busy_server |= redis_must_ask_again(answer->bytes);
	return !indexes->met_busy_server;
}

/* The names are simple strings or bulk strings, depending on the module and its version. */
static struct slice name_in(struct slice element)
{
	if (!slice_begins(element, SLICE("+"))) return resp_text(element);
	return slice_trim_newline((struct slice){ element.p + 1, element.n - 1 });
}

static void on_list(void *ctx, const struct server_answer *answer)
{
	struct search_indexes *indexes = ctx;
	struct resp_cursor list;
	if (!has_replied(indexes, answer) || !resp_enter(answer->bytes, &list)) return;
	struct scratch name = { 0 };
	indexes->names = json_object();
	while (list.left > 0) {
		scratch_clear(&name);
		scratch_put_printable(&name, name_in(resp_next(&list)), UINT16_MAX);
		scratch_put(&name, "", 1);
		json_object_set_new(indexes->names, name.p, json_true());
	}
	scratch_fini(&name);
}

/* Our FT.SEARCH request names an index that does not exist, so it always fails. The kind of error
 * shows whether the command is available. If it is, the error is "no such index". Otherwise the
 * error says that the command is unknown or forbidden. */
static void on_search(void *ctx, const struct server_answer *answer)
{
	struct search_indexes *indexes = ctx;
	if (has_replied(indexes, answer) && indexes->names == NULL)
		indexes->may_have_unnamed =
		    resp_is_error(answer->bytes) && !redis_refuses_command(answer->bytes);
}

static void on_info(void *ctx, const struct server_answer *answer)
{
	struct search_indexes *indexes = ctx;
	uint64_t count = 0;
	if (!has_replied(indexes, answer) || indexes->names != NULL) return;
	const struct slice info = resp_text(answer->bytes);
	if (slice_number(redis_info_field(info, SLICE("search_number_of_indexes")), &count))
		indexes->may_have_unnamed = count > 0;
}

void search_indexes_ask(struct search_indexes *out, struct server_conn *conn)
{
	search_indexes_fini(out);
	server_conn_command(conn, on_list, out, "FT._LIST");
	server_conn_command(conn, on_search, out, "FT.SEARCH", (REDIS_TEST_PREFIX "none"), "*");
	server_conn_command(conn, on_info, out, "INFO", "modules");
}

void search_indexes_fini(struct search_indexes *indexes)
{
	json_decref(indexes->names);
	*indexes = (struct search_indexes){ 0 };
}
