#include "proxy/spool/pending_record.h"

#include <endian.h>
#include <string.h>

struct record_head {
	uint16_t kind, port, pool_bytes, host_bytes;
	uint32_t key_bytes;
};

void pending_record_put(const struct pending_record *record, struct scratch *out)
{
	const bool is_optional = record->name.kind == PENDING_OPTIONAL_KEY;
	const struct slice mark = is_optional ? SLICE(PENDING_OPTIONAL) : SLICE("");
	const size_t pool_bytes = strlen(record->pool) + 1;
	const size_t host_bytes = strlen(record->server.host) + 1;
	const struct record_head head = { .kind = htole16(is_optional ? PENDING_KEY
								      : record->name.kind),
					  .port = htole16(record->server.port),
					  .pool_bytes = htole16(mark.n + pool_bytes),
					  .host_bytes = htole16(host_bytes),
					  .key_bytes = htole32(record->name.key.n) };
	scratch_put(out, &head, sizeof(head));
	scratch_puts(out, mark);
	scratch_put(out, record->pool, pool_bytes);
	scratch_put(out, record->server.host, host_bytes);
	scratch_puts(out, record->name.key);
}

static bool is_name(const char *p, size_t bytes)
{
	return bytes > 1 && bytes <= NAME_BYTES_MAX + 1 && strnlen(p, bytes) == bytes - 1;
}

bool pending_record_next(struct slice *rest, struct pending_record *out)
{
	struct record_head head;
	if (rest->n < sizeof(head)) return false;
	memcpy(&head, rest->p, sizeof(head));
	const size_t pool_bytes = le16toh(head.pool_bytes), host_bytes = le16toh(head.host_bytes);
	const size_t key_bytes = le32toh(head.key_bytes);
	const size_t bytes = sizeof(head) + pool_bytes + host_bytes + key_bytes;
	if (bytes > rest->n || le16toh(head.kind) > PENDING_GUTTER_VALUE) return false;
	const char *pool = rest->p + sizeof(head), *host = pool + pool_bytes;
	const bool is_optional =
	    slice_begins((struct slice){ pool, pool_bytes }, SLICE(PENDING_OPTIONAL));
	if (is_optional) pool += strlen(PENDING_OPTIONAL);
	if (!is_name(pool, (size_t)(host - pool)) || !is_name(host, host_bytes)) return false;
	*out = (struct pending_record){ .pool = pool,
					.server = { (char *)host, le16toh(head.port) },
					.name = { is_optional ? PENDING_OPTIONAL_KEY
							      : le16toh(head.kind),
						  { host + host_bytes, key_bytes } } };
	*rest = (struct slice){ rest->p + bytes, rest->n - bytes };
	return true;
}
