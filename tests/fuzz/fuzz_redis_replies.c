/* Any bytes as a reply to INFO, SCAN or CLIENT LIST: never a crash, every walk ends, and each
 * result lies inside the reply. */
#include <stdlib.h>

#include "common/proto/redis/redis_replies.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n);

static void check_inside(struct slice part, struct slice all)
{
	if (part.n > 0 && (part.p < all.p || part.p + part.n > all.p + all.n)) abort();
}

static void try_info(struct slice info)
{
	struct slice rest = info;
	struct info_database db;
	struct info_replica replica;
	char text[8] = "";
	for (struct info_line line; redis_info_next(&rest, &line);) {
		check_inside(line.name, info);
		check_inside(line.value, info);
		/* The search by name finds each line that the walk finds. */
		const struct slice found = redis_info_field(info, line.name);
		if (line.name.n > 0 && (found.p == NULL || found.p > line.value.p)) abort();
		check_inside(found, info);
		if (redis_info_replica(&line, &replica)) check_inside(replica.ip, line.value);
	}
	for (rest = info; redis_info_next_database(&rest, &db);) check_inside(rest, info);
	check_inside(redis_info_section(info, "Keyspace"), info);
	redis_info_copy(info, "run_id", text, sizeof(text));
	if (memchr(text, '\0', sizeof(text)) == NULL) abort();
}

static void try_clients(struct slice list)
{
	struct slice rest = list;
	for (struct listed_client client; client_list_next(&rest, &client);) {
		check_inside(client.line, list);
		check_inside(client_list_field(client.line, "name"), client.line);
	}
}

/* `reply` is whole and legal. */
static void try_reply(struct slice reply)
{
	struct scan_page page;
	check_inside(redis_info_text(reply), reply);
	check_inside(resp_element(reply, 1), reply);
	check_inside(resp_member(reply, SLICE("version")), reply);
	redis_scan_read(reply, &page);
	while (page.elements.left > 0) {
		const struct slice element = resp_next(&page.elements);
		if (element.n == 0) abort();
		check_inside(element, reply);
		check_inside(resp_text(element), element);
	}
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n)
{
	const struct slice bytes = { (const char *)data, n };
	if (n == 0) return 0;
	try_info(bytes);
	try_clients(bytes);
	try_reply(resp_value(bytes.p, n));
	return 0;
}
