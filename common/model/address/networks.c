#include "common/model/address/networks.h"

#include <arpa/inet.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/base/memory.h"
#include "common/base/scratch.h"

enum { IP_BYTES = 16, IP_BITS = 8 * IP_BYTES, V4_BYTES = 4, V4_AT = IP_BYTES - V4_BYTES };

/* IPv4 is ::ffff:0:0/96. */
struct network {
	unsigned char bytes[IP_BYTES];
	uint8_t bits; /* so many of them count */
	bool v4;
};

static const unsigned char v4_begins[V4_AT] = { [10] = 0xff, [11] = 0xff };

static void put_v4(unsigned char bytes[IP_BYTES], const void *v4)
{
	memcpy(bytes, v4_begins, V4_AT);
	memcpy(bytes + V4_AT, v4, V4_BYTES);
}

static bool is_in(const struct network *n, const unsigned char bytes[IP_BYTES])
{
	const unsigned whole = n->bits / 8, rest = n->bits % 8;
	if (memcmp(n->bytes, bytes, whole) != 0) return false;
	return rest == 0 || (n->bytes[whole] ^ bytes[whole]) >> (8 - rest) == 0;
}

bool networks_have(const struct networks *n, const struct sockaddr_storage *address)
{
	unsigned char bytes[IP_BYTES];
	if (address->ss_family == AF_INET)
		put_v4(bytes, &((const struct sockaddr_in *)address)->sin_addr);
	else if (address->ss_family == AF_INET6)
		memcpy(bytes, &((const struct sockaddr_in6 *)address)->sin6_addr, IP_BYTES);
	else return false;
	for (uint32_t i = 0; i < n->count; i++)
		if (is_in(&n->items[i], bytes)) return true;
	return false;
}

/* "10.0.0.0/8", or an address alone. */
static bool network_read(const char *text, struct network *out)
{
	char address[INET6_ADDRSTRLEN];
	unsigned char v4[V4_BYTES];
	const char *slash = strchr(text, '/');
	const size_t n = slash ? (size_t)(slash - text) : strlen(text);
	uint64_t bits;
	if (n >= sizeof(address)) return false;
	memcpy(address, text, n);
	address[n] = 0;
	out->v4 = inet_pton(AF_INET, address, v4) == 1;
	if (out->v4) put_v4(out->bytes, v4);
	else if (inet_pton(AF_INET6, address, out->bytes) != 1) return false;
	const unsigned most = out->v4 ? 8 * V4_BYTES : IP_BITS;
	if (!slash) bits = most;
	else if (!slice_number(slice_of(slash + 1), &bits) || bits > most) return false;
	out->bits = (uint8_t)(IP_BITS - most + bits);
	return true;
}

static bool networks_set(void *field, const struct node *value, char *why, size_t cap)
{
	struct networks *n = field;
	struct network read = { .bits = 0 };
	if (value->kind != NODE_STRING || !network_read(value->text, &read)) {
		snprintf(why, cap, "must be networks such as 10.0.0.0/8 or \"::1\", not '%.80s'",
			 value->text ? value->text : node_kind_name(value));
		return false;
	}
	n->items = xreallocarray(n->items, n->count + 1, sizeof(*n->items));
	n->items[n->count++] = read;
	return true;
}

static json_t *network_to_json(const struct network *n)
{
	char address[INET6_ADDRSTRLEN];
	unsigned bits = n->v4 ? n->bits - 8u * V4_AT : n->bits;
	inet_ntop(n->v4 ? AF_INET : AF_INET6, n->v4 ? n->bytes + V4_AT : n->bytes, address,
		  sizeof(address));
	return json_sprintf("%s/%u", address, bits);
}

static json_t *networks_to_json(const void *field)
{
	const struct networks *n = field;
	json_t *out = n->count > 0 ? json_array() : NULL;
	for (uint32_t i = 0; i < n->count; i++)
		json_array_append_new(out, network_to_json(&n->items[i]));
	return out;
}

static void networks_fini(void *field)
{
	struct networks *n = field;
	free(n->items);
	*n = (struct networks){ 0 };
}

static void networks_copy(void *field, const void *from)
{
	const struct networks *had = from;
	struct networks *n = field;
	n->items = xcalloc(had->count + 1, sizeof(*n->items));
	for (uint32_t i = 0; i < had->count; i++) n->items[i] = had->items[i];
}

const struct setting_ops networks_ops = { .list = true,
					  .set = networks_set,
					  .to_json = networks_to_json,
					  .fini = networks_fini,
					  .copy = networks_copy };
