#include "common/model/pool/replica_list.h"

#include <stdlib.h>
#include <string.h>
#include <sys/un.h>

#include "common/base/memory.h"

enum { HOST_BYTES_MAX = 255, PRIMARY_RACKS_MAX = 64 };

/* --- words --------------------------------------------------------------------------------- */

const char *promoted_by_name(enum promoted_by who)
{
	switch (who) {
	case PROMOTED_BY_UNSET: break;
	case PROMOTED_BY_AGENT: return "agent";
	case PROMOTED_BY_OPERATOR: return "operator";
	case PROMOTED_BY_SENTINEL: return "sentinel";
	case PROMOTED_BY_OTHER: return "other";
	}
	return NULL;
}

const char *reads_name(unsigned reads)
{
	static const char *const words[] = { [READS_PRIMARY] = "primary",
					     [READS_CONFIRMED] = "confirmed",
					     [READS_NEAR] = "near",
					     [READS_REPLICAS] = "replicas" };
	return reads < sizeof(words) / sizeof(words[0]) ? words[reads] : NULL;
}

static bool promoted_by_set(void *field, const struct node *value, char *why, size_t cap)
{
	const char *text = value->kind == NODE_STRING ? value->text : "";
	for (enum promoted_by who = PROMOTED_BY_AGENT; who <= PROMOTED_BY_OTHER; who++) {
		if (strcmp(text, promoted_by_name(who)) != 0) continue;
		*(enum promoted_by *)field = who;
		return true;
	}
	snprintf(why, cap, "must be agent, operator, sentinel or other");
	return false;
}

static json_t *promoted_by_to_json(const void *field)
{
	const char *name = promoted_by_name(*(const enum promoted_by *)field);
	return name != NULL ? json_string(name) : NULL;
}

const struct setting_ops promoted_by_ops = { .set = promoted_by_set,
					     .to_json = promoted_by_to_json };

/* --- racks --------------------------------------------------------------------------------- */

static bool has_blank_or_control(struct slice text)
{
	for (size_t i = 0; i < text.n; i++)
		if ((unsigned char)text.p[i] <= ' ' || text.p[i] == 0x7f) return true;
	return false;
}

const char *rack_name_fault(const char *name)
{
	if (name[0] == '\0' || strlen(name) > RACK_BYTES_MAX)
		return "the name of a rack must have 1 to 64 bytes";
	if (has_blank_or_control(slice_of(name)))
		return "the name of a rack must not have blanks or control characters";
	return NULL;
}

/* The text of any scalar, including a number: a rack may be called 1. Returns "" for other
 * nodes. */
static const char *scalar_text(const struct node *n)
{
	return node_is_scalar(n) && n->kind != NODE_NULL && n->text != NULL ? n->text : "";
}

static bool rack_is_valid(const struct node *value, char *why, size_t cap)
{
	const char *fault = rack_name_fault(scalar_text(value));
	if (fault != NULL) snprintf(why, cap, "is wrong: %s", fault);
	return fault == NULL;
}

static void rack_fini(void *field)
{
	free(*(char **)field);
	*(char **)field = NULL;
}

static bool rack_set(void *field, const struct node *value, char *why, size_t cap)
{
	if (!rack_is_valid(value, why, cap)) return false;
	rack_fini(field);
	*(char **)field = xstrdup(value->text);
	return true;
}

static json_t *rack_to_json(const void *field)
{
	const char *rack = *(char *const *)field;
	return rack != NULL ? json_string(rack) : NULL;
}

static void rack_copy(void *field, const void *from)
{
	*(char **)field = xstrdup(*(char *const *)from);
}

const struct setting_ops rack_ops = {
	.set = rack_set, .to_json = rack_to_json, .fini = rack_fini, .copy = rack_copy
};

/* A single value counts as a list of one. */
static const struct node *first_item(const struct node *value)
{
	return value->kind == NODE_LIST ? value->first : value;
}

static const struct node *next_item(const struct node *value, const struct node *item)
{
	return item == value ? NULL : item->next;
}

static bool list_fits(const struct node *value, uint32_t max, char *why, size_t cap)
{
	if (value->kind != NODE_LIST || value->count <= max) return true;
	snprintf(why, cap, "may have %u entries at most, not %u", max, value->count);
	return false;
}

static void rack_list_fini(void *field)
{
	struct rack_list *list = field;
	for (uint32_t i = 0; i < list->count; i++) free(list->names[i]);
	free((void *)list->names);
	*list = (struct rack_list){ 0 };
}

static void rack_list_add(struct rack_list *list, const char *name)
{
	list->names = (char **)xreallocarray((void *)list->names, list->count + 1, sizeof(char *));
	list->names[list->count++] = xstrdup(name);
}

static bool rack_list_set(void *field, const struct node *value, char *why, size_t cap)
{
	if (!list_fits(value, PRIMARY_RACKS_MAX, why, cap)) return false;
	for (const struct node *n = first_item(value); n != NULL; n = next_item(value, n))
		if (!rack_is_valid(n, why, cap)) return false;
	rack_list_fini(field);
	for (const struct node *n = first_item(value); n != NULL; n = next_item(value, n))
		rack_list_add(field, n->text);
	return true;
}

static json_t *rack_list_to_json(const void *field)
{
	const struct rack_list *list = field;
	json_t *out = list->count > 0 ? json_array() : NULL;
	for (uint32_t i = 0; i < list->count; i++)
		json_array_append_new(out, json_string(list->names[i]));
	return out;
}

static void rack_list_copy(void *field, const void *from)
{
	const struct rack_list source = *(const struct rack_list *)from;
	*(struct rack_list *)field = (struct rack_list){ 0 };
	for (uint32_t i = 0; i < source.count; i++) rack_list_add(field, source.names[i]);
}

const struct setting_ops rack_list_ops = { .set = rack_list_set,
					   .to_json = rack_list_to_json,
					   .fini = rack_list_fini,
					   .copy = rack_list_copy };

/* --- addresses ----------------------------------------------------------------------------- */

/* Split host:port or [v6]:port. Returns NULL, or what is wrong. */
static const char *split_address(struct slice address, struct slice *host_out, uint16_t *port_out)
{
	const char *colon = address.n > 0 ? memrchr(address.p, ':', address.n) : NULL;
	if (colon == NULL || address.p[address.n - 1] == ']')
		return "write HOST:PORT; the port is missing";
	if (memmem(address.p, address.n, "://", 3) != NULL) return "write HOST:PORT, not a URL";
	struct slice host = { address.p, (size_t)(colon - address.p) };
	const struct slice digits = { colon + 1, address.n - host.n - 1 };
	uint64_t port = 0;
	if (!slice_number(digits, &port) || port == 0 || port > UINT16_MAX)
		return "the port must be a whole number from 1 to 65535";
	if (host.n >= 2 && host.p[0] == '[' && host.p[host.n - 1] == ']')
		host = (struct slice){ host.p + 1, host.n - 2 };
	else if (memchr(host.p, ':', host.n) != NULL)
		return "write HOST:PORT without a weight, and an IPv6 address in brackets";
	if (host.n == 0 || host.n > HOST_BYTES_MAX) return "the host must have 1 to 255 bytes";
	if (memchr(host.p, '[', host.n) || memchr(host.p, ']', host.n) ||
	    memchr(host.p, '/', host.n) || memchr(host.p, ',', host.n))
		return "write one HOST:PORT";
	*host_out = host;
	*port_out = (uint16_t)port;
	return NULL;
}

const char *replica_spec_parse(const char *text, struct replica_spec *out)
{
	const struct slice address = { text, strcspn(text, " ") };
	const char *rack = text + address.n + strspn(text + address.n, " "), *fault = NULL;
	struct slice host = address;
	uint16_t port = 0;
	if (has_blank_or_control(address)) return "the address holds a control character";
	if (text[0] != '/') fault = split_address(address, &host, &port);
	else if (address.n >= sizeof(((struct sockaddr_un *)0)->sun_path))
		fault = "the path of the unix socket is too long";
	if (fault == NULL && strchr(rack, ' ') != NULL && strchr(rack, ':') != NULL)
		fault = "it has several addresses: is a comma missing?";
	if (fault == NULL && rack[0] != '\0') fault = rack_name_fault(rack);
	if (fault != NULL) return fault;
	*out = (struct replica_spec){ .endpoint = { xstrndup(host.p, host.n), port },
				      .rack = rack[0] != '\0' ? xstrdup(rack) : NULL };
	return NULL;
}

void replica_spec_print(const struct replica_spec *instance, struct scratch *out)
{
	const struct endpoint *e = &instance->endpoint;
	if (e->port == 0) scratch_printf(out, "%s", e->host);
	else if (strchr(e->host, ':') != NULL) scratch_printf(out, "[%s]:%u", e->host, e->port);
	else scratch_printf(out, "%s:%u", e->host, e->port);
	if (instance->rack != NULL) scratch_printf(out, " %s", instance->rack);
}

void replica_spec_fini(struct replica_spec *instance)
{
	endpoint_fini(&instance->endpoint);
	free(instance->rack);
	instance->rack = NULL;
}

int replica_list_find(const struct replica_list *list, const struct endpoint *endpoint)
{
	for (uint32_t i = 0; i < list->count; i++)
		if (endpoint_equal(&list->items[i].endpoint, endpoint)) return (int)i;
	return -1;
}

static void replica_list_fini(void *field)
{
	struct replica_list *list = field;
	for (uint32_t i = 0; i < list->count; i++) replica_spec_fini(&list->items[i]);
	free(list->items);
	*list = (struct replica_list){ 0 };
}

/* The list takes ownership of the strings in `instance`. */
static void replica_list_add(struct replica_list *list, struct replica_spec instance)
{
	list->items = xreallocarray(list->items, list->count + 1, sizeof(*list->items));
	list->items[list->count++] = instance;
}

static bool replica_list_read(struct replica_list *list, const struct node *value, char *why,
			      size_t cap)
{
	struct replica_list read = { 0 };
	for (const struct node *n = first_item(value); n != NULL; n = next_item(value, n)) {
		struct replica_spec instance;
		const char *fault = replica_spec_parse(scalar_text(n), &instance);
		if (fault == NULL) {
			replica_list_add(&read, instance);
			continue;
		}
		if (scalar_text(n)[0] != '\0')
			snprintf(why, cap, "has '%.60s': %s", n->text, fault);
		else snprintf(why, cap, "must be a list of addresses, such as [\"10.0.0.2:6379\"]");
		replica_list_fini(&read);
		return false;
	}
	replica_list_fini(list);
	*list = read;
	return true;
}

static bool replicas_set(void *field, const struct node *value, char *why, size_t cap)
{
	return list_fits(value, REPLICAS_MAX, why, cap) &&
	       replica_list_read(field, value, why, cap);
}

static bool sentinels_set(void *field, const struct node *value, char *why, size_t cap)
{
	for (const struct node *n = first_item(value); n != NULL; n = next_item(value, n)) {
		if (strchr(scalar_text(n), ' ') == NULL) continue;
		snprintf(why, cap,
			 "has '%.60s': write HOST:PORT and nothing else; is a comma missing?",
			 n->text);
		return false;
	}
	return list_fits(value, SENTINELS_MAX, why, cap) &&
	       replica_list_read(field, value, why, cap);
}

static json_t *replica_list_to_json(const void *field)
{
	const struct replica_list *list = field;
	json_t *out = list->count > 0 ? json_array() : NULL;
	struct scratch text = { 0 };
	for (uint32_t i = 0; i < list->count; i++) {
		scratch_clear(&text);
		replica_spec_print(&list->items[i], &text);
		json_array_append_new(out, json_stringn(text.p, text.n));
	}
	scratch_fini(&text);
	return out;
}

static void replica_list_copy(void *field, const void *from)
{
	const struct replica_list source = *(const struct replica_list *)from;
	*(struct replica_list *)field = (struct replica_list){ 0 };
	for (uint32_t i = 0; i < source.count; i++)
		replica_list_add(field,
				 (struct replica_spec){ endpoint_copy(&source.items[i].endpoint),
							xstrdup(source.items[i].rack) });
}

const struct setting_ops replicas_ops = { .set = replicas_set,
					  .to_json = replica_list_to_json,
					  .fini = replica_list_fini,
					  .copy = replica_list_copy };

const struct setting_ops sentinels_ops = { .set = sentinels_set,
					   .to_json = replica_list_to_json,
					   .fini = replica_list_fini,
					   .copy = replica_list_copy };
