#include "proxy/process/quick_pool.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/disk.h"
#include "common/base/memory.h"
#include "common/import/load.h"
#include "common/model/pool/gutter_check.h"
#include "proxy/process/quick_roles.h"

#define PROGRAM "twinring-proxy"
#define POOL	"main"

static const char *const kind_names[] = { [KIND_MEMCACHED] = "memcached", [KIND_REDIS] = "redis" };

/* Append the server of a URL such as redis://HOST:PORT/0, or else `item` as it is. Returns false if
 * the URL has more to say than an address. */
static bool put_server(struct slice item, struct scratch *out)
{
	static const struct {
		struct slice scheme;
		const char *port;
	} schemes[] = { { SLICE("redis://"), ":6379" },
			{ SLICE("valkey://"), ":6379" },
			{ SLICE("memcached://"), ":11211" } };
	for (size_t i = 0; i < sizeof(schemes) / sizeof(schemes[0]); i++) {
		if (!slice_begins(item, schemes[i].scheme)) continue;
		const char *host = item.p + schemes[i].scheme.n, *end = item.p + item.n;
		const struct slice address = { host, strcspn(host, "/?#@, \t\n") };
		const struct slice rest = { host + address.n, (size_t)(end - host) - address.n };
		if (address.n == 0 || !slice_begins(SLICE("/0"), rest)) return false;
		scratch_puts(out, address);
		if (memchr(host, ':', address.n) == NULL || host[address.n - 1] == ']')
			scratch_puts(out, slice_of(schemes[i].port));
		return true;
	}
	scratch_puts(out, item);
	return memmem(item.p, item.n, "://", 3) == NULL &&
	       (item.p[0] == '/' || memchr(item.p, '@', item.n) == NULL);
}

/* Returns NULL if the text has a URL that cannot be used. */
static json_t *server_list(const char *text)
{
	struct scratch server = { 0 };
	bool is_usable = true;
	json_t *list = json_array();
	while (*(text += strspn(text, ", \t\n")) != '\0') {
		const size_t n = strcspn(text, ",\n");
		size_t used = n;
		while (text[used - 1] == ' ' || text[used - 1] == '\t') used--;
		scratch_clear(&server);
		is_usable &= put_server((struct slice){ text, used }, &server);
		/* No UTF-8 check here: the configuration parser reports invalid bytes. */
		json_array_append_new(list, json_stringn_nocheck(server.p, server.n));
		text += n;
	}
	scratch_fini(&server);
	if (is_usable) return list;
	json_decref(list);
	return NULL;
}

/* The message repeats nothing of the argument, because any part of it may belong to a password. */
static bool check_urls(const struct options *o, FILE *messages)
{
	json_t *list = server_list(o->servers);
	if (list == NULL)
		fputs(
		    PROGRAM
		    ": --servers takes HOST:PORT, or a URL with nothing else: redis://HOST:PORT. "
		    "Leave the database in the application's URL. For a password or TLS, save the "
		    "output of --servers HOST:PORT --protocol redis --dump-config, give the pool "
		    "`auth` "
		    "or `tls` there, and start with -c FILE\n",
		    messages);
	json_decref(list);
	return list != NULL;
}

static size_t server_count(const struct options *o)
{
	json_t *list = server_list(o->servers);
	const size_t count = json_array_size(list);
	json_decref(list);
	return count;
}

/* The options that the handbook recommends for a new pool. A Redis server may hold the only copy of
 * its data. So a Redis pool gets no gutter (a fallback cache), and its failures are not turned into
 * misses. One Redis keeps all its databases and commands. */
static json_t *pool_options(const struct options *o, enum server_kind kind)
{
	if (kind == KIND_REDIS && server_count(o) == 1)
		return json_pack("{s:s}", "distribution", "single");
	if (kind == KIND_REDIS) return json_pack("{s:s, s:s}", "hash", "murmur", "hash_tag", "{}");
	if (!o->pending_folder)
		return json_pack("{s:s, s:s}", "hash", "murmur", "on_error", "miss");
	return json_pack("{s:s, s:i, s:s}", "hash", "murmur", "gutter_ms", GUTTER_DEFAULT_MS,
			 "on_error", "miss");
}

/* Returns the address to listen on, which the caller frees. */
static char *listen_address(const struct options *o)
{
	if (o->listen == NULL) return xstrdup(QUICK_POOL_LISTEN);
	const bool is_port = o->listen[strspn(o->listen, "0123456789")] == '\0';
	return xasprintf("%s%s", is_port ? "127.0.0.1:" : "", o->listen);
}

/* Sets o->pending_folder to a folder in the user's state directory, one for each listen address. A
 * gutter without a folder would acknowledge deletes that a restart forgets. */
static void make_pending_folder(struct options *o, FILE *messages)
{
	const char *state = getenv("XDG_STATE_HOME"), *home = getenv("HOME");
	const bool has_state = state != NULL && state[0] == '/';
	char *listen = listen_address(o), *folder = NULL;
	for (char *slash; (slash = strchr(listen, '/')) != NULL;) *slash = '_';
	if (has_state || (home != NULL && home[0] == '/'))
		folder = xasprintf("%s%s/twinring/%s", has_state ? state : home,
				   has_state ? "" : "/.local/state", listen);
	free(listen);
	if (folder != NULL && disk_make_folders(folder, 0700)) {
		o->pending_folder = folder;
		return;
	}
	fprintf(messages,
		PROGRAM ": warning: the pool has no gutter, because its pending deletes cannot be "
			"saved in %s. Set XDG_STATE_HOME to a writable directory\n",
		folder != NULL ? folder : "a home directory");
	free(folder);
}

/* Generates o->config_text for servers of this kind. Returns false if an argument is not UTF-8. */
static bool set_text(struct options *o, enum server_kind kind)
{
	char *listen = listen_address(o);
	json_t *pool = pool_options(o, kind);
	json_object_set_new(pool, "protocol", json_string(kind_names[kind]));
	json_object_set_new(pool, "servers", server_list(o->servers));
	json_t *doc = json_pack("{s:[{s:s, s:s}], s:{s:o}}", "listeners", "listen", listen, "pool",
				POOL, "pools", POOL, pool);
	char *text = doc != NULL ? json_dumps(doc, 0) : NULL;
	json_decref(o->texts);
	o->texts = text != NULL ? json_string(text) : NULL;
	o->config_text = json_string_value(o->texts);
	json_decref(doc);
	free(text);
	free(listen);
	return o->config_text != NULL;
}

/* Generates the configuration and parses it. On failure it prints the errors and returns NULL. The
 * errors have no line numbers, because the user has never seen the generated text. */
static struct config *parse(struct options *o, enum server_kind kind, FILE *messages)
{
	struct config *c = NULL;
	struct config_issues issues = { 0 };
	if (!set_text(o, kind)) {
		fputs(PROGRAM ": --servers and --listen must be UTF-8\n", messages);
		return NULL;
	}
	config_parse(o->config_text, strlen(o->config_text), o->config_file, &c, &issues);
	for (uint32_t i = 0; i < issues.count; i++)
		if (!issues.items[i].warning)
			fprintf(messages, PROGRAM ": %s\n", issues.items[i].at.why);
	config_issues_fini(&issues);
	return c;
}

/* The protocol that the servers speak. On failure it prints the reason and returns KIND_UNKNOWN. */
static enum server_kind found_kind(const struct pool_spec *pool, const struct detected *found,
				   FILE *messages)
{
	const char *first[] = {
		[KIND_UNKNOWN] = NULL, [KIND_MEMCACHED] = NULL, [KIND_REDIS] = NULL
	};
	const char *closed = NULL;
	for (uint32_t i = pool->server_count; i-- > 0;) {
		first[found[i].kind] = pool->servers[i].ring_name;
		if (found[i].wants_login) closed = pool->servers[i].ring_name;
	}
	if ((first[KIND_MEMCACHED] == NULL) == (first[KIND_REDIS] == NULL)) {
		if (first[KIND_REDIS] == NULL)
			fputs(PROGRAM ": no server answers as memcached or Redis", messages);
		else
			fprintf(messages, PROGRAM ": %s is a memcached, but %s is a Redis",
				first[KIND_MEMCACHED], first[KIND_REDIS]);
		fputs(". Check the addresses, or give --protocol memcached or --protocol redis\n",
		      messages);
		return KIND_UNKNOWN;
	}
	if (first[KIND_UNKNOWN] != NULL)
		fprintf(messages, PROGRAM ": warning: %s does not answer\n", first[KIND_UNKNOWN]);
	if (closed != NULL)
		fprintf(messages,
			PROGRAM ": warning: %s wants a password. Save the output of --dump-config, "
				"give the pool `auth` there, and start with -c FILE\n",
			closed);
	return first[KIND_REDIS] != NULL ? KIND_REDIS : KIND_MEMCACHED;
}

static enum server_kind named_kind(const char *name, FILE *messages)
{
	if (strcasecmp(name, "memcached") == 0) return KIND_MEMCACHED;
	if (strcasecmp(name, "redis") == 0 || strcasecmp(name, "valkey") == 0) return KIND_REDIS;
	fprintf(messages, PROGRAM ": --protocol must be memcached or redis, not '%s'\n", name);
	return KIND_UNKNOWN;
}

/* Returns KIND_UNKNOWN, after it has printed the reason, if the servers cannot form a pool. */
static enum server_kind ask_servers(const struct options *o, const struct pool_spec *pool,
				    FILE *messages)
{
	enum server_kind kind =
	    o->protocol != NULL ? named_kind(o->protocol, messages) : KIND_REDIS;
	if (kind != KIND_REDIS) return kind;
	struct detected *found = detect_protocol(pool);
	char *listen = listen_address(o);
	if (o->protocol == NULL) kind = found_kind(pool, found, messages);
	if (kind == KIND_REDIS && !quick_roles_check(pool, found, listen, messages))
		kind = KIND_UNKNOWN;
	free(listen);
	detected_free(found, pool->server_count);
	return kind;
}

static void tell_choice(const struct options *o, enum server_kind kind, FILE *messages)
{
	char *listen = listen_address(o);
	json_t *options = pool_options(o, kind), *value = NULL;
	const char *name = NULL;
	fprintf(messages, "%s pool '" POOL "' on %s, with", kind_names[kind], listen);
	json_object_foreach (options, name, value) {
		if (json_is_string(value))
			fprintf(messages, " %s=%s", name, json_string_value(value));
		else fprintf(messages, " %s=%lld", name, (long long)json_integer_value(value));
	}
	fputs(". To find keys that another proxy has placed, use that proxy's file: -c FILE\n",
	      messages);
	json_decref(options);
	free(listen);
}

bool quick_pool_prepare(struct options *o, FILE *messages)
{
	o->config_file = "--servers";
	struct config *c = check_urls(o, messages) ? parse(o, KIND_MEMCACHED, messages) : NULL;
	if (c == NULL) return false;
	const enum server_kind kind = ask_servers(o, &c->topology->pools[0], messages);
	config_free(&c);
	if (kind == KIND_MEMCACHED) make_pending_folder(o, messages);
	if (kind == KIND_UNKNOWN || !set_text(o, kind)) return false;
	tell_choice(o, kind, messages);
	return true;
}
