#include "common/model/sentinel_spec.h"

#include <stdlib.h>

#include "common/base/memory.h"

enum { MASTERS_MAX = 256 };

/* --- reading ------------------------------------------------------------------------------- */

/* Check the addresses of the option `key` of the mapping `n`. */
static void check_addresses(const struct replica_list *list, const struct node *n, const char *key,
			    struct report *r)
{
	for (uint32_t i = 0; i < list->count; i++) {
		const struct endpoint *e = &list->items[i].endpoint;
		if (e->port == 0)
			report_error(r, node_get(n, key), AT_VALUE,
				     "'%s' has '%.60s', but Sentinel names only HOST:PORT", key,
				     e->host);
		if (strcmp(e->host, "0.0.0.0") == 0 || strcmp(e->host, "::") == 0)
			report_error(r, node_get(n, key), AT_VALUE,
				     "'%s' has '%s': write an address that clients can connect to",
				     key, e->host);
		if (replica_list_find(list, e) != (int)i)
			report_error(r, node_get(n, key), AT_VALUE, "'%s' has '%.60s:%u' twice",
				     key, e->host, e->port);
	}
}

static void master_read(struct master_spec *m, const struct node *n, struct report *r)
{
	if (!settings_expect(n, NODE_MAP, "master", r)) return;
	const uint32_t errors_before = r->error_count;
	settings_read(&master_settings, m, n, r);
	if (r->error_count > errors_before) return;
	if (m->name == NULL || m->announce.count == 0) {
		report_error(r, n, AT_VALUE, "a master needs 'name' and 'announce'");
		return;
	}
	/* Clients split Sentinel's events at blanks. */
	if (strchr(m->name, ' ') != NULL)
		report_error(r, node_get(n, "name"), AT_VALUE, "'name' must not have blanks");
	if (m->pool == NULL) m->pool = xstrdup(m->name);
	check_addresses(&m->announce, n, "announce", r);
	check_addresses(&m->replicas, n, "replicas", r);
	for (uint32_t i = 0; i < m->replicas.count; i++) {
		const struct endpoint *e = &m->replicas.items[i].endpoint;
		if (replica_list_find(&m->announce, e) < 0) continue;
		report_error(r, node_get(n, "replicas"), AT_VALUE,
			     "'%.60s:%u' is in 'announce' too; 'replicas' takes listeners with "
			     "'read_only'",
			     e->host, e->port);
	}
}

static void masters_read(struct sentinel_spec *s, const struct node *list, struct report *r)
{
	if (!settings_expect(list, NODE_LIST, "masters", r)) return;
	if (list->count == 0 || list->count > MASTERS_MAX) {
		report_error(r, list, AT_VALUE, "there must be 1 to %d masters, not %u",
			     MASTERS_MAX, list->count);
		return;
	}
	s->masters = xcalloc(list->count, sizeof(*s->masters));
	NODE_FOREACH (n, list) {
		struct master_spec *m = &s->masters[s->master_count++];
		master_read(m, n, r);
		for (const struct master_spec *other = s->masters; other < m; other++)
			if (m->name != NULL && other->name != NULL &&
			    strcmp(m->name, other->name) == 0)
				report_error(r, n, AT_VALUE, "two masters have the name '%.60s'",
					     m->name);
	}
}

static void check_ping_tls(const struct sentinel_spec *s, const struct node *n, bool has_tls,
			   struct report *r)
{
	const struct node *at = node_get(n, "ping_tls");
	const struct tls_spec *t = &s->ping_tls;
	if (at != NULL && (t->ca != NULL) == t->insecure)
		report_error(r, at, AT_KEY, "'ping_tls' needs either 'ca' or 'insecure'");
	if (at != NULL && (t->certificate != NULL) != (t->key != NULL))
		report_error(r, at, AT_KEY, "'certificate' and 'key' need each other");
	if (s->peers.count > 0 && has_tls != (at != NULL))
		report_error(r, node_get(n, "peers"), AT_KEY,
			     "with 'peers', the listener's 'tls' and 'ping_tls' need each other");
}

struct sentinel_spec *sentinel_spec_read(const struct node *n, bool has_tls, struct report *r)
{
	struct sentinel_spec *s = xcalloc(1, sizeof(*s));
	settings_defaults(&listener_sentinel_settings, s, SETTING_NATIVE);
	if (!settings_expect(n, NODE_MAP, "sentinel", r)) return s;
	settings_read(&listener_sentinel_settings, s, n, r);
	const struct node *masters = node_get(n, "masters");
	if (masters != NULL) masters_read(s, masters, r);
	else report_error(r, n, AT_VALUE, "'sentinel' needs 'masters'");
	check_addresses(&s->peers, n, "peers", r);
	check_ping_tls(s, n, has_tls, r);
	const struct credentials c = { s->user, s->password, s->password_file, s->password_env };
	const char *fault = credentials_fault(&c);
	if (fault != NULL) report_error(r, node_get(n, "auth"), AT_KEY, "'sentinel' %s", fault);
	return s;
}

uint32_t sentinel_spec_address_count(const struct sentinel_spec *s)
{
	uint32_t count = s->peers.count;
	for (uint32_t i = 0; i < s->master_count; i++)
		count += s->masters[i].announce.count + s->masters[i].replicas.count;
	return count;
}

/* --- copies -------------------------------------------------------------------------------- */

struct sentinel_spec *sentinel_spec_copy(const struct sentinel_spec *from)
{
	struct sentinel_spec *s = xmalloc(sizeof(*s));
	*s = *from;
	settings_copy(&listener_sentinel_settings, s, from);
	s->masters = xcalloc(from->master_count, sizeof(*s->masters));
	for (uint32_t i = 0; i < from->master_count; i++) {
		s->masters[i] = from->masters[i];
		settings_copy(&master_settings, &s->masters[i], &from->masters[i]);
	}
	return s;
}

static json_t *spec_to_json(const struct sentinel_spec *s)
{
	json_t *out = settings_to_json(&listener_sentinel_settings, s), *masters = json_array();
	for (uint32_t i = 0; i < s->master_count; i++)
		json_array_append_new(masters, settings_to_json(&master_settings, &s->masters[i]));
	json_object_set_new(out, "masters", masters);
	return out;
}

bool sentinel_spec_equal(const struct sentinel_spec *a, const struct sentinel_spec *b)
{
	json_t *x = spec_to_json(a), *y = spec_to_json(b);
	const bool is_equal = json_equal(x, y);
	json_decref(x);
	json_decref(y);
	return is_equal;
}

void sentinel_spec_free(struct sentinel_spec **s)
{
	if (*s == NULL) return;
	for (uint32_t i = 0; i < (*s)->master_count; i++)
		settings_fini(&master_settings, &(*s)->masters[i]);
	free((*s)->masters);
	settings_fini(&listener_sentinel_settings, *s);
	free(*s);
	*s = NULL;
}

/* --- the tables ---------------------------------------------------------------------------- */

/* NOLINTNEXTLINE(readability-non-const-parameter): struct setting_ops gives the type. */
static bool field_set(void *, const struct node *, char *, size_t)
{
	return true;
}

static json_t *field_to_json(const void *field)
{
	const struct sentinel_spec *s = *(struct sentinel_spec *const *)field;
	return s != NULL ? spec_to_json(s) : NULL;
}

static void field_fini(void *field)
{
	sentinel_spec_free((struct sentinel_spec **)field);
}

static void field_copy(void *field, const void *from)
{
	const struct sentinel_spec *s = *(struct sentinel_spec *const *)from;
	*(struct sentinel_spec **)field = s != NULL ? sentinel_spec_copy(s) : NULL;
}

const struct setting_ops sentinel_spec_ops = {
	.set = field_set, .to_json = field_to_json, .fini = field_fini, .copy = field_copy
};

/* clang-format off */
#define COUNT(a) (sizeof(a) / sizeof((a)[0]))
#define FIELD(name) .offset = offsetof(struct master_spec, name)

static const struct setting master_items[] = {
	{ .key = "name", .type = SETTING_NAME, FIELD(name), .min = 1, .max = NAME_BYTES_MAX,
	  .help = "the master name that clients ask for" },
	{ .key = "pool", .type = SETTING_NAME, FIELD(pool), .min = 1, .max = NAME_BYTES_MAX,
	  .def = "(`name`)", .help = "the Redis pool that the addresses lead to. `PING` uses its "
		"password" },
	{ .key = "announce", .type = SETTING_CUSTOM, FIELD(announce), .ops = &sentinels_ops,
	  .unit = "list of up to 16 addresses",
	  .help = "listeners of that pool, as `host:port`. Clients get the first that answers "
		"`PING`" },
	{ .key = "replicas", .type = SETTING_CUSTOM, FIELD(replicas), .ops = &sentinels_ops,
	  .unit = "list of up to 16 addresses",
	  .help = "listeners of that pool with `read_only`, for clients that ask for replicas" },
};
#undef FIELD

const struct settings master_settings = {
	.title = "sentinel master",
	.intro = "Each entry of `masters`.",
	.items = master_items, .count = COUNT(master_items),
};

#define FIELD(name) .offset = offsetof(struct sentinel_spec, name)

static const struct setting auth_items[] = {
	{ .key = "user", .type = SETTING_SECRET, FIELD(user), .min = 1, .max = 4096,
	  .def = "(`default`)", .help = "the user name that clients must give" },
	{ .key = "password", .type = SETTING_SECRET, FIELD(password), .min = 1, .max = 4096,
	  .help = "Sentinel's `requirepass`" },
	{ .key = "password_file", .type = SETTING_NAME, FIELD(password_file), .min = 1, .max = 4095,
	  .help = "a file with the password. The proxy reads it again each second" },
	{ .key = "password_env", .type = SETTING_NAME, FIELD(password_env), .min = 1,
	  .max = NAME_BYTES_MAX, .help = "an environment variable with the password" },
};

const struct settings listener_auth_settings = {
	.title = "sentinel login",
	.intro = "`auth` of a listener's `sentinel`.",
	.items = auth_items, .count = COUNT(auth_items),
};

static const struct setting ping_tls_items[] = {
	{ .key = "ca", .type = SETTING_NAME, FIELD(ping_tls.ca), .min = 1, .max = 4096,
	  .help = "a file with the trusted CA certificates, or `system`" },
	{ .key = "insecure", .type = SETTING_BOOL, FIELD(ping_tls.insecure), .def = "false",
	  .late = true, .help = "do not verify certificates, instead of `ca`" },
	{ .key = "server_name", .type = SETTING_NAME, FIELD(ping_tls.server_name), .min = 1,
	  .max = 253, .help = "the name to expect in every certificate, instead of the host" },
	{ .key = "certificate", .type = SETTING_NAME, FIELD(ping_tls.certificate), .min = 1,
	  .max = 4096, .help = "the client certificate file, for listeners that require one" },
	{ .key = "key", .type = SETTING_NAME, FIELD(ping_tls.key), .min = 1, .max = 4096,
	  .help = "the certificate's private key file" },
};

const struct settings ping_tls_settings = {
	.title = "sentinel ping tls",
	.intro = "`ping_tls` of a listener's `sentinel`.",
	.items = ping_tls_items, .count = COUNT(ping_tls_items),
};

static const struct setting sentinel_items[] = {
	{ .key = "masters", .type = SETTING_READER, .unit = "list of mappings",
	  .help = "see [sentinel master](#sentinel-master)" },
	{ .key = "peers", .type = SETTING_CUSTOM, FIELD(peers), .ops = &sentinels_ops,
	  .unit = "list of up to 16 addresses",
	  .help = "all Sentinel listeners, which may include this one. Clients learn of them, and "
		"a starting listener asks them which address they announce" },
	{ .key = "auth", .type = SETTING_GROUP, .group = &listener_auth_settings,
	  .help = "what clients must log in with. It is also sent to `peers`" },
	{ .key = "ping_tls", .type = SETTING_GROUP, .group = &ping_tls_settings,
	  .help = "use TLS for `PING` to `announce`, `replicas` and `peers`" },
	{ .key = "down_after_ms", .type = SETTING_U32, FIELD(down_after_ms), .min = 80,
	  .max = 3600000, .def = "2000", .unit = "ms",
	  .help = "an address is down when it has not answered `PING` for this long" },
	{ .key = "return_after_ms", .type = SETTING_U32, FIELD(return_after_ms), .max = NUMBER_MAX,
	  .def = "60000", .unit = "ms",
	  .help = "go back to an earlier address of `announce` when it has answered for this long" },
};
#undef FIELD

const struct settings listener_sentinel_settings = {
	.title = "listener sentinel",
	.intro = "`sentinel` of a listener, which then [answers as Redis Sentinel](sentinel-listener.md).",
	.items = sentinel_items, .count = COUNT(sentinel_items),
};
/* clang-format on */
