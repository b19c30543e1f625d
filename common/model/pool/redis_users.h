/* redis_users.h - the users of a pool, and what each may do: the options `redis_users` and
 * `sasl_users`.
 *
 * Their rules are written as for ACL SETUSER, and read from left to right:
 *
 *	app: "on #HASH ~user:* &news +@read +set"
 *
 * The user `app` has the password whose SHA-256 is HASH. He may use keys that begin with "user:",
 * the channel "news", every command that only reads, and SET.
 *
 * `db=1,2` keeps a user to these databases, as in Valkey. `rate=N` is our own: it limits the user's
 * requests a second at each proxy, and is no restriction of rights.
 *
 * One thing differs from Redis. The servers run scripts with the rights of the proxy, and so a
 * script could use any key and any command. That is why `+@all` gives a user no scripts if anything
 * else is kept from him: he needs `+@scripting`, or the name of a command. A user who is kept to
 * some keys or databases also needs our word `unconfined-scripts`.
 *
 * The users of a memcached pool stand in `sasl_users`. Who has logged in may do everything, so
 * their rules are only `#HASH`, `rate=N`, `on` and `off`, and they are `on` if nothing is said.
 *
 * Threads:   constant once read.
 * Ownership: a pool_spec owns its users.
 * Errors:    a text that says which rule is wrong.
 */
#ifndef TWINRING_COMMON_MODEL_POOL_REDIS_USERS_H
#define TWINRING_COMMON_MODEL_POOL_REDIS_USERS_H

#include "common/base/err.h"
#include "common/base/slice.h"
#include "common/model/document/settings.h"
#include "common/model/pool/database_set.h"

#define UNCONFINED_SCRIPTS "unconfined-scripts"
/* Takes the name of a user for which redis_user_escapes_by_scripts() holds. */
#define ESCAPING_USER_FORMAT                                                                \
	"user '%.60s' may run scripts, and scripts can read and delete every key of every " \
	"database. Remove scripts from its rules, or add the word " UNCONFINED_SCRIPTS      \
	" to accept "                                                                       \
	"that"

struct redis_user;

struct redis_users {
	struct redis_user **list;
	uint32_t count;
};

/* The settings: {NAME: RULES}. */
extern const struct setting_ops redis_users_ops, sasl_users_ops;

/* The user of this name, or NULL. */
const struct redis_user *redis_users_find(const struct redis_users *users, struct slice name);

const char *redis_user_name(const struct redis_user *u);
const char *redis_user_rules(const struct redis_user *u);
/* Its place in the list. */
uint32_t redis_user_index(const struct redis_user *u);
/* Requests a second; 0: no limit. */
uint32_t redis_user_rate(const struct redis_user *u);
const struct database_set *redis_user_databases(const struct redis_user *u);
/* Have both the same name and the same rules, apart from their rates? */
bool redis_user_same(const struct redis_user *a, const struct redis_user *b);
/* He is `on`, and this is one of his passwords, or he needs none. */
bool redis_user_may_enter(const struct redis_user *u, struct slice password);
/* He is `on`, and `nopass`. */
bool redis_user_needs_no_password(const struct redis_user *u);

/* Is there a command of Redis with this name, in lower case? */
bool redis_command_exists(const char *name);

/* The categories of a command, as Redis has them: at most so many names. `id`: enum resp_id of
 * resp_commands.h, here and below. */
enum { REDIS_CATEGORIES = 31 };
uint32_t redis_categories(uint16_t id, const char *names_out[REDIS_CATEGORIES]);
/* The bit of a category such as "read", in any case. 0: rules cannot name this category. */
uint32_t redis_category_named(struct slice name);
/* True if the command reads or writes the selected database, even without naming a key. */
bool redis_command_uses_database(uint16_t id);

/* Every command, key, channel and database. */
bool redis_user_may_all(const struct redis_user *u);
bool redis_user_may_run(const struct redis_user *u, uint16_t id);
/* For a command that only servers know. `its_categories`: bits of redis_category_named(). */
bool redis_user_may_run_learnt(const struct redis_user *u, uint32_t its_categories);
/* True if the user may run scripts, is kept to some keys or databases, and lacks the word
 * UNCONFINED_SCRIPTS. */
bool redis_user_escapes_by_scripts(const struct redis_user *u);
/* False, with the reason in *why_out, if there is such a user. A user that `active` has with the
 * same rules does not count. `active` may be NULL. */
bool redis_users_check_scripts(const struct redis_users *users, const struct redis_users *active,
			       struct err_at *why_out);
bool redis_user_may_use_all_keys(const struct redis_user *u);
bool redis_user_may_use_key(const struct redis_user *u, struct slice key);
bool redis_user_may_use_channel(const struct redis_user *u, struct slice channel);
/* PSUBSCRIBE: the pattern must be one of his own. */
bool redis_user_may_use_pattern(const struct redis_user *u, struct slice pattern);

#endif
