#include "common/model/pool/credentials.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/base/disk.h"
#include "common/base/log.h"
#include "common/base/memory.h"
#include "common/base/path_error.h"

#define TREE_FILE_SUFFIX ".password"
#define TREE_ENV_PREFIX	 "TWINRING_PASSWORD"

static struct credentials own_credentials(const struct server_spec *s)
{
	return (struct credentials){ s->auth_user, s->auth_password, s->auth_password_file,
				     s->auth_password_env };
}

static struct credentials sentinel_credentials(const struct pool_spec *p)
{
	return (struct credentials){ p->sentinel_user, p->sentinel_password,
				     p->sentinel_password_file, p->sentinel_password_env };
}

bool server_has_own_password(const struct server_spec *server)
{
	return server->auth_password || server->auth_password_file || server->auth_password_env;
}

struct credentials credentials_of(const struct pool_spec *pool, const struct server_spec *server)
{
	if (server == NULL || !server_has_own_password(server))
		return (struct credentials){ pool->auth_user, pool->auth_password,
					     pool->auth_password_file, pool->auth_password_env };
	struct credentials own = own_credentials(server);
	if (own.user == NULL) own.user = pool->auth_user;
	return own;
}

struct pool_spec pool_spec_for_server(const struct pool_spec *pool,
				      const struct server_spec *server)
{
	struct pool_spec copy = *pool;
	if (server == NULL || !server_has_own_password(server)) return copy;
	if (server->auth_user != NULL) copy.auth_user = server->auth_user;
	copy.auth_password = server->auth_password;
	return copy;
}

bool pool_has_extended_auth(const struct pool_spec *pool)
{
	bool has = pool->auth_password_file || pool->auth_password_env;
	for (uint32_t i = 0; i < pool->server_count && !has; i++)
		has = server_has_own_password(&pool->servers[i]);
	return has;
}

/* --- reading ------------------------------------------------------------------------------- */

/* Strip a final newline, which editors and `echo` add, and a byte order mark. */
static struct slice without_framing(struct slice text)
{
	const struct slice mark = SLICE("\xef\xbb\xbf");
	if (text.n >= mark.n && slice_begins(text, mark))
		text = (struct slice){ text.p + mark.n, text.n - mark.n };
	while (text.n > 0 && (text.p[text.n - 1] == '\n' || text.p[text.n - 1] == '\r')) text.n--;
	return text;
}

/* Returns what is wrong with the password, or NULL. */
static const char *password_fault(struct slice password, enum protocol protocol)
{
	if (password.n == 0) return "is empty";
	if (password.n > PASSWORD_BYTES_MAX) return "has more than 4096 bytes";
	if (memchr(password.p, '\0', password.n)) return "holds a NUL byte: it must be UTF-8 text";
	if (memchr(password.p, '\n', password.n)) return "has more than one line";
	for (size_t i = 0; protocol == PROTOCOL_MEMCACHED && i < password.n; i++)
		if (strchr(" \t\r", password.p[i]))
			return "has blanks, which memcached does not allow";
	return NULL;
}

char *credentials_read(const struct credentials *c, enum protocol protocol, char *why, size_t cap)
{
	struct scratch text = { 0 };
	char *password = NULL;
	const char *value = c->file == NULL ? getenv(c->env) : NULL;
	if (value != NULL) scratch_puts(&text, slice_of(value));
	if (c->file == NULL && value == NULL) {
		snprintf(why, cap, "the password variable %.120s is not set", c->env);
	} else if (c->file != NULL &&
		   !disk_read(c->file, 2 * (size_t)PASSWORD_BYTES_MAX, &text, NULL)) {
		snprintf(why, cap, "the password file %.160s cannot be read: %s", c->file,
			 errno == EINVAL ? "it is not a regular file"
					 : path_error(c->file, PATH_READ, errno));
	} else {
		const struct slice found = without_framing(scratch_slice(&text));
		const char *fault = password_fault(found, protocol);
		if (fault == NULL) password = xstrndup(found.p, found.n);
		else
			snprintf(why, cap, "the password %s %.160s %s",
				 c->file ? "file" : "variable", c->file ? c->file : c->env, fault);
	}
	scratch_fini(&text);
	return password;
}

/* Returns the password that was read from `file` for `pool` or for the ring that it is migrating
 * to, or NULL. */
static const char *known_in_pool(const struct pool_spec *pool, const char *file)
{
	if (pool->sentinel_password_file != NULL && strcmp(pool->sentinel_password_file, file) == 0)
		return pool->sentinel_password;
	for (uint32_t i = 0; i <= pool->server_count; i++) {
		const struct credentials c =
		    credentials_of(pool, i < pool->server_count ? &pool->servers[i] : NULL);
		if (c.file != NULL && strcmp(c.file, file) == 0) return c.password;
	}
	return pool->transition != NULL ? known_in_pool(pool->transition->next, file) : NULL;
}

/* Warn if the password begins or ends with white space. The white space is not stripped, because it
 * may be intended. `known` is the file's previous password, or NULL; an unchanged password causes
 * no second warning. */
static void warn_of_blank(const char *file, const char *password, const char *known)
{
	const bool at_end = strchr(" \t", password[strlen(password) - 1]) != NULL;
	if (!at_end && strchr(" \t", password[0]) == NULL) return;
	if (known != NULL && strcmp(known, password) == 0) return;
	log_warn(
	    "warning: the password file %s %s with a blank, which counts as part of the password",
	    file, at_end ? "ends" : "begins");
}

/* If `c` names a file or a variable, read it again into *password. */
static bool refresh(const struct pool_spec *pool, struct credentials c, char **password,
		    const struct topology *before, struct err_at *where_out)
{
	char why[sizeof(where_out->why)];
	if (c.file == NULL && c.env == NULL) return true;
	char *read = credentials_read(&c, pool->protocol, why, sizeof(why));
	const struct pool_spec *old = before ? topology_pool(before, slice_of(pool->name)) : NULL;
	if (read != NULL && c.file != NULL)
		warn_of_blank(c.file, read, old != NULL ? known_in_pool(old, c.file) : NULL);
	if (read == NULL && c.file != NULL && old != NULL) {
		read = xstrdup(known_in_pool(old, c.file));
		if (read != NULL) log_warn("pool %s keeps its password: %s", pool->name, why);
	}
	if (read == NULL) {
		snprintf(where_out->where, sizeof(where_out->where), "pool %.100s", pool->name);
		memcpy(where_out->why, why, sizeof(why));
		return false;
	}
	free(*password);
	*password = read;
	return true;
}

static bool pool_read_passwords(struct pool_spec *pool, const struct topology *before,
				struct err_at *where_out)
{
	bool good =
	    refresh(pool, credentials_of(pool, NULL), &pool->auth_password, before, where_out) &&
	    refresh(pool, sentinel_credentials(pool), &pool->sentinel_password, before, where_out);
	for (uint32_t i = 0; i < pool->server_count && good; i++) {
		struct server_spec *s = &pool->servers[i];
		good = refresh(pool, own_credentials(s), &s->auth_password, before, where_out);
	}
	return good && (pool->transition == NULL ||
			pool_read_passwords(pool->transition->next, before, where_out));
}

enum err topology_read_passwords(struct topology *t, const struct topology *before,
				 struct err_at *where_out)
{
	for (uint32_t i = 0; i < t->pool_count; i++)
		/* Skip a pool that is shared with an older topology. Its passwords were read
		 * already, and must not be replaced while they are in use. */
		if (!pool_spec_is_shared(&t->pools[i]) &&
		    !pool_read_passwords(&t->pools[i], before, where_out))
			return ERR_INVALID;
	return ERR_NONE;
}

static bool file_changed(struct credentials c, enum protocol protocol, struct err_at *trouble_out)
{
	if (c.file == NULL) return false;
	char *now = credentials_read(&c, protocol, trouble_out->why, sizeof(trouble_out->why));
	const bool differs = now != NULL && (c.password == NULL || strcmp(now, c.password) != 0);
	free(now);
	return differs;
}

bool pool_password_file_changed(const struct pool_spec *pool, struct err_at *trouble_out)
{
	bool changed = file_changed(credentials_of(pool, NULL), pool->protocol, trouble_out) ||
		       file_changed(sentinel_credentials(pool), pool->protocol, trouble_out);
	for (uint32_t i = 0; i < pool->server_count && !changed; i++)
		changed =
		    file_changed(own_credentials(&pool->servers[i]), pool->protocol, trouble_out);
	return changed || (pool->transition != NULL &&
			   pool_password_file_changed(pool->transition->next, trouble_out));
}

/* --- checks -------------------------------------------------------------------------------- */

/* A rule returns NULL, or the rest of an error message that begins with "pool 'NAME' ". */
typedef const char *credentials_rule_fn(const struct pool_spec *pool, const struct credentials *c);

static bool has_blanks(const char *text)
{
	return text != NULL && strpbrk(text, " \t\r\n") != NULL;
}

const char *credentials_fault(const struct credentials *c)
{
	const int sources = (c->password != NULL) + (c->file != NULL) + (c->env != NULL);
	if (sources == 0) return c->user != NULL ? "has an 'auth' user but no password" : NULL;
	if (sources > 1)
		return "may have only one of 'password', 'password_file' and 'password_env'";
	if (c->password != NULL && strcmp(c->password, SECRET_MASK) == 0)
		return "has a password that is masked: print the configuration again with "
		       "--secrets";
	if (c->file != NULL && c->file[0] != '/')
		return "needs an absolute path in 'password_file'";
	if (c->env != NULL && strpbrk(c->env, "$={} ") != NULL)
		return "needs the bare name of a variable in 'password_env', such as "
		       "TWINRING_PASSWORD";
	return NULL;
}

static const char *rule_auth(const struct pool_spec *pool, const struct credentials *c)
{
	const char *fault = credentials_fault(c);
	const bool has_password = c->password != NULL || c->file != NULL || c->env != NULL;
	if (fault != NULL || !has_password || pool->protocol != PROTOCOL_MEMCACHED) return fault;
	if (c->user == NULL && pool->auth_user == NULL)
		return "is a memcached pool: its 'auth' needs a user, too";
	/* memcached reads the user and the password as two words of one line. */
	if (has_blanks(c->user) || has_blanks(c->password))
		return "is a memcached pool: user and password of its 'auth' must not have blanks";
	return NULL;
}

static const char *rule_tree_names(const struct pool_spec *pool, const struct credentials *c)
{
	(void)pool;
	const char *suffix = c->file != NULL ? strrchr(c->file, '.') : NULL;
	if (c->file != NULL && (suffix == NULL || strcmp(suffix, TREE_FILE_SUFFIX) != 0))
		return "is in the tree: the name of a 'password_file' must end in " TREE_FILE_SUFFIX
		       ", so that a spec cannot read other files";
	if (c->env != NULL && !slice_begins(slice_of(c->env), SLICE(TREE_ENV_PREFIX)))
		return "is in the tree: a 'password_env' must begin with " TREE_ENV_PREFIX
		       ", so that a spec cannot read other variables";
	return NULL;
}

static void check_each(const struct pool_spec *pool, credentials_rule_fn *rule,
		       const struct node *at, struct report *r)
{
	struct credentials c = credentials_of(pool, NULL);
	const char *fault = rule(pool, &c);
	if (fault != NULL) report_error(r, at, AT_KEY, "pool '%.60s' %s", pool->name, fault);
	/* Check the Sentinels' password only if it comes from a file or a variable.
	 * replication_check.c checks a literal password. */
	c = sentinel_credentials(pool);
	fault = c.file != NULL || c.env != NULL ? rule(pool, &c) : NULL;
	if (fault != NULL)
		report_error(r, at, AT_KEY, "'sentinel_auth': pool '%.60s' %s", pool->name, fault);
	for (uint32_t i = 0; i < pool->server_count; i++) {
		const struct server_spec *s = &pool->servers[i];
		c = own_credentials(s);
		fault = s->ring_name != NULL ? rule(pool, &c) : NULL;
		if (fault != NULL)
			report_error(r, at, AT_KEY, "server '%.40s': pool '%.40s' %s", s->ring_name,
				     pool->name, fault);
	}
}

void pool_check_credentials(const struct pool_spec *pool, const struct node *at, struct report *r)
{
	check_each(pool, rule_auth, at, r);
}

void pool_check_password_names(const struct pool_spec *pool, const struct node *at,
			       struct report *r)
{
	check_each(pool, rule_tree_names, at, r);
}
