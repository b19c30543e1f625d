#include "common/model/pool/redis_users.h"

#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

#include "common/base/memory.h"
#include "common/model/document/secret_text.h"
#include "common/base/scratch.h"

/* --- commands and their categories --------------------------------------------------------- */

/* The same order as in Redis' ACL CAT. Those after PATHHASH belong to the modules of Redis and
 * Valkey. A rule cannot name any other category, so that a misspelled one is noticed. */
#define CATEGORIES(X)                 \
	X(KEYSPACE, "keyspace")       \
	X(READ, "read")               \
	X(WRITE, "write")             \
	X(SET, "set")                 \
	X(SORTEDSET, "sortedset")     \
	X(LIST, "list")               \
	X(HASH, "hash")               \
	X(STRING, "string")           \
	X(ARRAY, "array")             \
	X(BITMAP, "bitmap")           \
	X(HYPERLOGLOG, "hyperloglog") \
	X(GEO, "geo")                 \
	X(STREAM, "stream")           \
	X(PUBSUB, "pubsub")           \
	X(ADMIN, "admin")             \
	X(FAST, "fast")               \
	X(SLOW, "slow")               \
	X(BLOCKING, "blocking")       \
	X(DANGEROUS, "dangerous")     \
	X(CONNECTION, "connection")   \
	X(TRANSACTION, "transaction") \
	X(SCRIPTING, "scripting")     \
	X(PATHHASH, "pathhash")       \
	X(JSON, "json")               \
	X(SEARCH, "search")           \
	X(TIMESERIES, "timeseries")   \
	X(BLOOM, "bloom")             \
	X(CUCKOO, "cuckoo")           \
	X(CMS, "cms")                 \
	X(TOPK, "topk")               \
	X(TDIGEST, "tdigest")

enum {
#define X(id, name) NUMBER_##id,
	CATEGORIES(X)
#undef X
	    CATEGORY_COUNT
};

enum category {
#define X(id, name) CAT_##id = 1 << NUMBER_##id,
	CATEGORIES(X)
#undef X
	    CAT_ALL = (1u << CATEGORY_COUNT) - 1,
};

static const char *const category_names[] = {
#define X(id, name) name,
	CATEGORIES(X)
#undef X
};

/* What the short words in the rows of resp_commands.def stand for here. */
enum {
	GROUP_ARRAY = CAT_ARRAY,
	GROUP_BITMAP = CAT_BITMAP,
	GROUP_CLUSTER = 0,
	GROUP_CONNECTION = CAT_CONNECTION,
	GROUP_GENERIC = CAT_KEYSPACE,
	GROUP_GEO = CAT_GEO,
	GROUP_HASH = CAT_HASH,
	GROUP_HYPERLOGLOG = CAT_HYPERLOGLOG,
	GROUP_LIST = CAT_LIST,
	GROUP_PATH_HASH = CAT_PATHHASH,
	GROUP_PUBSUB = CAT_PUBSUB,
	GROUP_SCRIPTING = CAT_SCRIPTING,
	GROUP_SERVER = 0,
	GROUP_SET = CAT_SET,
	GROUP_SORTED_SET = CAT_SORTEDSET,
	GROUP_STREAM = CAT_STREAM,
	GROUP_STRING = CAT_STRING,
	GROUP_TRANSACTIONS = CAT_TRANSACTION,
	GROUP_VECTOR_SET = 0,

	HOW_R = CAT_READ | CAT_SLOW,
	HOW_RF = CAT_READ | CAT_FAST,
	HOW_W = CAT_WRITE | CAT_SLOW,
	HOW_WF = CAT_WRITE | CAT_FAST,
	HOW_WM = CAT_WRITE | CAT_SLOW,
	HOW_WMF = CAT_WRITE | CAT_FAST,
	HOW_A = CAT_SLOW,
	HOW_AF = CAT_FAST,
};

/* Numbered as enum resp_id. */
enum {
#define RESP_LETTER(c) FROM_##c, BACK_##c = FROM_##c - 1,
#define ROW(id, ...)   ID_##id,
#include "common/proto/redis/resp_commands.def"
#undef RESP_LETTER
#undef ROW
	ID_COUNT
};

#define RESP_LETTER(c)

static const struct known_command {
	const char *name;
	uint32_t categories; /* enum category, but for the exceptions below */
} commands[] = {
#define ROW(id, name, arity, how, route, merge, reply, miss, rule, first, last, step, group, ...) \
	[ID_##id] = { name, (uint32_t)HOW_##how | (uint32_t)GROUP_##group },
#include "common/proto/redis/resp_commands.def"
#undef ROW
};

/* Where Redis says otherwise. */
static const struct exception {
	const char *names; /* with a blank on each side; "client|" means all whose name begins so */
	uint32_t more, less;
} exceptions[] = {
	{ " lastsave role client|kill client|list client|no-evict client|pause client|unblock "
	  "client|unpause config|get config|resetstat config|rewrite config|set latency|doctor "
	  "latency|graph latency|histogram latency|history latency|latest latency|reset "
	  "slowlog|get slowlog|len slowlog|reset bgrewriteaof bgsave save "
	  "module|list monitor ",
	  CAT_ADMIN | CAT_DANGEROUS, 0 },
	{ " flushall flushdb info keys restore sort sort_ro ", CAT_DANGEROUS, 0 },
	{ " blmove blmpop blpop brpop brpoplpush bzmpop bzpopmax bzpopmin xread xreadgroup ",
	  CAT_BLOCKING, 0 },
	{ " asking readonly readwrite wait waitaof command command| ", CAT_CONNECTION,
	  CAT_KEYSPACE },
	{ " dbsize flushall flushdb ", CAT_KEYSPACE, 0 },
	{ " sort sort_ro ", CAT_LIST | CAT_SET | CAT_SORTEDSET, CAT_KEYSPACE },
	{ " dbsize lolwut ", CAT_READ, 0 },
	{ " eval evalsha fcall eval_ro evalsha_ro fcall_ro ", 0, CAT_READ | CAT_WRITE },
	{ " bzpopmax bzpopmin lastsave role ", CAT_FAST, CAT_SLOW },
	{ " bless|clear bless|set ", CAT_DANGEROUS, CAT_KEYSPACE },
	{ " bless|get ", 0, CAT_READ },
	{ " pubsub|help ", 0, CAT_PUBSUB },
	{ " clusterscan ", CAT_KEYSPACE | CAT_READ, 0 },
	{ " vadd vcard vdim vemb vgetattr vinfo vismember vlinks vrandmember vrange vrem vsetattr "
	  "vsim ",
	  0, CAT_ALL },
};

static bool is_named(const char *names, const char *name)
{
	char word[48];
	const char *bar = strchr(name, '|');
	snprintf(word, sizeof(word), " %s ", name);
	if (strstr(names, word)) return true;
	snprintf(word, sizeof(word), " %.*s| ", bar ? (int)(bar - name) : 0, name);
	return bar && strstr(names, word);
}

static uint32_t categories[ID_COUNT];

static void find_categories(void)
{
	for (int id = 0; id < ID_COUNT; id++) {
		categories[id] = commands[id].categories;
		for (size_t i = 0; i < sizeof(exceptions) / sizeof(exceptions[0]); i++) {
			const struct exception *e = &exceptions[i];
			if (!is_named(e->names, commands[id].name)) continue;
			categories[id] = (categories[id] & ~e->less) | e->more;
		}
	}
}

/* Looked up once: topologies are read and copied while keys move. */
static uint32_t categories_of(int id)
{
	static pthread_once_t once = PTHREAD_ONCE_INIT;
	pthread_once(&once, find_categories);
	return categories[id];
}

uint32_t redis_category_named(struct slice name)
{
	for (int i = 0; i < CATEGORY_COUNT; i++)
		if (name.n == strlen(category_names[i]) &&
		    strncasecmp(name.p, category_names[i], name.n) == 0)
			return 1u << i;
	return 0;
}

bool redis_command_exists(const char *name)
{
	for (size_t i = 0; i < sizeof(commands) / sizeof(commands[0]); i++)
		if (commands[i].name && commands[i].name[0] == name[0] &&
		    strcmp(commands[i].name, name) == 0)
			return true;
	return false;
}

bool redis_command_uses_database(uint16_t id)
{
	return categories_of(id) & (CAT_KEYSPACE | CAT_READ | CAT_WRITE);
}

uint32_t redis_categories(uint16_t id, const char *names_out[REDIS_CATEGORIES])
{
	uint32_t found = categories_of(id), n = 0;
	_Static_assert((int)REDIS_CATEGORIES == (int)CATEGORY_COUNT, "there is a place for each");
	for (int i = 0; i < CATEGORY_COUNT; i++)
		if (found & 1u << i) names_out[n++] = category_names[i];
	return n;
}

/* --- a user -------------------------------------------------------------------------------- */

enum { HASH_BYTES = 32, RULES_MAX = 64 * 1024, USERS_MAX = 1000, RATE_MAX = 10000000 };

struct patterns {
	char **list;
	uint32_t count;
	bool all;
};

/* A rule such as `-@write`. */
struct category_rule {
	uint32_t categories; /* enum category */
	bool runs;
};

enum user_kind { REDIS_USER, MEMCACHED_USER };

struct redis_user {
	enum user_kind kind;
	char *name, *rules;
	struct scratch rights; /* the rules without `rate=` */
	uint32_t index;	       /* in its list */
	uint32_t rate;	       /* requests a second; 0: no limit */
	struct database_set databases;
	bool on, needs_no_password;
	unsigned char (*hashes)[HASH_BYTES]; /* of his passwords: any of them is good */
	uint32_t hash_count;
	struct patterns keys, channels;
	bool runs[ID_COUNT];
	/* For learnt commands: the rules since the last `@all`, which has set runs[ID_LEARNT]. */
	struct category_rule *category_rules;
	uint32_t category_rule_count;
	bool wants_scripts; /* `+@scripting`, or one by its name */
	bool accepts_unconfined_scripts;
};

static void patterns_clear(struct patterns *p)
{
	while (p->count > 0) free(p->list[--p->count]);
	free(p->list);
	*p = (struct patterns){ 0 };
}

static void patterns_add(struct patterns *p, const char *pattern)
{
	if (strcmp(pattern, "*") == 0) p->all = true;
	p->list = xreallocarray(p->list, p->count + 1, sizeof(*p->list));
	p->list[p->count++] = xstrdup(pattern);
}

static void user_free(struct redis_user *u)
{
	patterns_clear(&u->keys);
	patterns_clear(&u->channels);
	database_set_fini(&u->databases);
	scratch_fini(&u->rights);
	free(u->category_rules);
	free(u->hashes);
	free(u->rules);
	free(u->name);
	free(u);
}

/* --- reading rules ------------------------------------------------------------------------- */

static bool add_hash(struct redis_user *u, const char *digits)
{
	u->hashes = xreallocarray(u->hashes, u->hash_count + 1, sizeof(*u->hashes));
	unsigned char *hash = u->hashes[u->hash_count];
	for (int i = 0; i < HASH_BYTES; i++) {
		char two[3] = { digits[2 * i], digits[2 * i] ? digits[2 * i + 1] : 0, 0 }, *end;
		hash[i] = (unsigned char)strtoul(two, &end, 16);
		if (end != two + 2 || two[0] == '+' || two[0] == '-') return false;
	}
	u->hash_count++;
	u->needs_no_password = false;
	return digits[2 * HASH_BYTES] == 0;
}

static bool set_category(struct redis_user *u, const char *name, bool runs)
{
	const uint32_t wanted =
	    strcasecmp(name, "all") == 0 ? CAT_ALL : redis_category_named(slice_of(name));
	for (int i = 0; i < ID_NOT_KNOWN; i++)
		if (wanted == CAT_ALL || (categories_of(i) & wanted)) u->runs[i] = runs;
	if (wanted == CAT_ALL) {
		u->runs[ID_LEARNT] = runs;
		u->category_rule_count = 0;
	} else {
		u->category_rules = xreallocarray(u->category_rules, u->category_rule_count + 1,
						  sizeof(*u->category_rules));
		u->category_rules[u->category_rule_count++] =
		    (struct category_rule){ wanted, runs };
	}
	if (wanted == CAT_SCRIPTING || (wanted == CAT_ALL && !runs)) u->wants_scripts = runs;
	return wanted != 0;
}

/* "get", "client|list", or "client" for all that begin so. */
static bool set_command(struct redis_user *u, const char *name, bool runs)
{
	const size_t n = strlen(name);
	bool found = false;
	for (int i = 0; i < ID_NOT_KNOWN; i++) {
		const char *command = commands[i].name;
		if (strncasecmp(command, name, n) != 0 || (command[n] && command[n] != '|'))
			continue;
		u->runs[i] = runs;
		if (runs && (commands[i].categories & CAT_SCRIPTING)) u->wants_scripts = true;
		found = true;
	}
	return found;
}

static bool set_commands(struct redis_user *u, const char *rule)
{
	const bool runs = rule[0] == '+';
	return rule[1] == '@' ? set_category(u, rule + 2, runs) : set_command(u, rule + 1, runs);
}

/* The words without an argument. */
static bool read_word(struct redis_user *u, const char *rule)
{
	if (strcasecmp(rule, "on") == 0) u->on = true;
	else if (strcasecmp(rule, "off") == 0) u->on = false;
	else if (strcasecmp(rule, "nopass") == 0) u->needs_no_password = true;
	else if (strcasecmp(rule, "allkeys") == 0) patterns_add(&u->keys, "*");
	else if (strcasecmp(rule, "resetkeys") == 0) patterns_clear(&u->keys);
	else if (strcasecmp(rule, "allchannels") == 0) patterns_add(&u->channels, "*");
	else if (strcasecmp(rule, "resetchannels") == 0) patterns_clear(&u->channels);
	else if (strcasecmp(rule, "alldbs") == 0) database_set_fini(&u->databases);
	else if (strcasecmp(rule, "resetdbs") == 0) database_set_read(&u->databases, "");
	else if (strcasecmp(rule, "allcommands") == 0) set_category(u, "all", true);
	else if (strcasecmp(rule, "nocommands") == 0) set_category(u, "all", false);
	else if (strcasecmp(rule, UNCONFINED_SCRIPTS) == 0) u->accepts_unconfined_scripts = true;
	else /* ACL LIST may say these; they are about RESTORE on the server */
		return strcasecmp(rule, "sanitize-payload") == 0 ||
		       strcasecmp(rule, "skip-sanitize-payload") == 0;
	return true;
}

static bool is_rule(const char *rule, const char *name)
{
	return strncasecmp(rule, name, strlen(name)) == 0;
}

static const char *read_rate(struct redis_user *u, const char *digits)
{
	uint64_t rate = 0;
	if (!slice_number(slice_of(digits), &rate) || rate == 0 || rate > RATE_MAX)
		return "must give requests a second, from 1 to 10000000, as in 'rate=5000'";
	u->rate = (uint32_t)rate;
	return NULL;
}

/* NULL: it is good. */
static const char *read_rule(struct redis_user *u, const char *rule)
{
	if (is_rule(rule, "rate=")) return read_rate(u, rule + strlen("rate="));
	scratch_printf(&u->rights, "%s ", rule);
	if (is_rule(rule, "db="))
		return database_set_read(&u->databases, rule + strlen("db="))
			   ? NULL
			   : "must list numbers of databases without blanks, as in 'db=1,2'";
	switch (rule[0]) {
	case '#':
		return add_hash(u, rule + 1) ? NULL
					     : "must be '#' and 64 hexadecimal digits, the "
					       "SHA-256 of a password";
	case '>': return "would show the password: write '#' and its SHA-256";
	case '~': patterns_add(&u->keys, rule + 1); return NULL;
	case '&': patterns_add(&u->channels, rule + 1); return NULL;
	case '+':
	case '-': return set_commands(u, rule) ? NULL : "names no command and no category";
	case '%': return "is not supported: a key may be read and written, or neither";
	case '(': return "is not supported: a user has one set of rules";
	default: return read_word(u, rule) ? NULL : "is no rule";
	}
}

static const char *read_memcached_rule(struct redis_user *u, const char *rule)
{
	bool known = rule[0] == '#' || rule[0] == '>' || strcasecmp(rule, "on") == 0 ||
		     strcasecmp(rule, "off") == 0 || is_rule(rule, "rate=");
	return known ? read_rule(u, rule)
		     : "is no rule of memcached users, who may do everything: write '#' and the "
		       "SHA-256 of a password, 'on', 'off' or 'rate=N'";
}

/* Nobody may get around his rules by a script. */
static void user_finish(struct redis_user *u)
{
	const bool all = redis_user_may_all(u);
	for (int i = 0; i < ID_NOT_KNOWN && !all && !u->wants_scripts; i++)
		if (commands[i].categories & CAT_SCRIPTING) u->runs[i] = false;
	/* What they are answered with says that there are no such commands. */
	u->runs[ID_NOT_KNOWN] = u->runs[ID_NOT_ALLOWED] = true;
	/* The same commands, when they wait. */
	u->runs[ID_XREAD_BLOCK] = u->runs[ID_XREAD];
	u->runs[ID_XREADGROUP_BLOCK] = u->runs[ID_XREADGROUP];
}

/* NULL: `why` says what is wrong. */
static struct redis_user *user_new(enum user_kind kind, const char *name, const char *rules,
				   char *why, size_t cap)
{
	struct redis_user *u = xcalloc(1, sizeof(*u));
	char *words = xstrdup(rules), *rest = words;
	const char *wrong = NULL;
	unsigned number = 0;
	u->kind = kind;
	u->name = xstrdup(name);
	u->rules = xstrdup(rules);
	if (kind == MEMCACHED_USER) {
		u->on = u->keys.all = u->channels.all = true;
		set_category(u, "all", true);
	}
	for (char *rule; !wrong && (rule = strsep(&rest, " \t\r\n"));) {
		if (rule[0] == 0) continue;
		wrong = kind == REDIS_USER ? read_rule(u, rule) : read_memcached_rule(u, rule);
		number++;
		/* Any other word may be a password that stands in place of its hash. */
		if (wrong && (strchr("+-%(~&", rule[0]) || strcmp(rule, "nopass") == 0 ||
			      is_rule(rule, "db=") || is_rule(rule, "rate=")))
			snprintf(why, cap, "the rule '%.80s' of '%.80s' %s", rule, name, wrong);
		else if (wrong)
			snprintf(why, cap, "word %u in the rules of '%.80s' %s", number, name,
				 wrong);
	}
	free(words);
	if (wrong) {
		user_free(u);
		return NULL;
	}
	user_finish(u);
	return u;
}

/* --- the setting --------------------------------------------------------------------------- */

static void users_fini(void *field)
{
	struct redis_users *users = field;
	while (users->count > 0) user_free(users->list[--users->count]);
	free(users->list);
	users->list = NULL;
}

static void users_add(struct redis_users *users, struct redis_user *u)
{
	users->list = xreallocarray(users->list, users->count + 1, sizeof(*users->list));
	u->index = users->count;
	users->list[users->count++] = u;
}

/* NULL: `why` says what is wrong. */
static struct redis_user *user_read(enum user_kind kind, const struct node *n, char *why,
				    size_t cap)
{
	if (!n->key[0] || strpbrk(n->key, " \t\r\n")) {
		snprintf(why, cap, "a user's name must not be empty, nor have blanks");
		return NULL;
	}
	if (n->kind != NODE_STRING || strlen(n->text) > RULES_MAX) {
		snprintf(why, cap, "the rules of '%.80s' must be a text in quotes, such as \"%s\"",
			 secret_text_is_in_key(n) ? "..." : n->key,
			 kind == REDIS_USER ? "on #HASH ~user:* +@read" : "#HASH");
		return NULL;
	}
	return user_new(kind, n->key, n->text, why, cap);
}

static bool users_read(enum user_kind kind, struct redis_users *field, const struct node *value,
		       char *why, size_t cap)
{
	struct redis_users read = { 0 };
	if (value->kind != NODE_MAP || value->count > USERS_MAX) {
		snprintf(why, cap, "must be a mapping of at most %d names to rules", USERS_MAX);
		return false;
	}
	NODE_FOREACH (n, value) {
		struct redis_user *u = user_read(kind, n, why, cap);
		if (!u) {
			users_fini(&read);
			return false;
		}
		users_add(&read, u);
	}
	users_fini(field);
	*field = read;
	return true;
}

static bool redis_users_set(void *field, const struct node *value, char *why, size_t cap)
{
	return users_read(REDIS_USER, field, value, why, cap);
}

static bool sasl_users_set(void *field, const struct node *value, char *why, size_t cap)
{
	return users_read(MEMCACHED_USER, field, value, why, cap);
}

/* Left out when there are none: older programs do not know this option. */
static json_t *users_to_json(const void *field)
{
	const struct redis_users *users = field;
	json_t *out = users->count > 0 ? json_object() : NULL;
	for (uint32_t i = 0; i < users->count; i++)
		json_object_set_new(out, users->list[i]->name, json_string(users->list[i]->rules));
	return out;
}

static void users_copy(void *field, const void *from)
{
	const struct redis_users *had = from;
	struct redis_users copy = { 0 };
	char why[8];
	for (uint32_t i = 0; i < had->count; i++) {
		const struct redis_user *u = had->list[i];
		users_add(&copy, user_new(u->kind, u->name, u->rules, why, sizeof(why)));
	}
	*(struct redis_users *)field = copy;
}

const struct setting_ops redis_users_ops = {
	.set = redis_users_set, .to_json = users_to_json, .fini = users_fini, .copy = users_copy
};
const struct setting_ops sasl_users_ops = {
	.set = sasl_users_set, .to_json = users_to_json, .fini = users_fini, .copy = users_copy
};

/* --- questions ----------------------------------------------------------------------------- */

const struct redis_user *redis_users_find(const struct redis_users *users, struct slice name)
{
	for (uint32_t i = 0; i < users->count; i++)
		if (slice_eq(slice_of(users->list[i]->name), name)) return users->list[i];
	return NULL;
}

const char *redis_user_name(const struct redis_user *u)
{
	return u->name;
}

const char *redis_user_rules(const struct redis_user *u)
{
	return u->rules;
}

bool redis_user_same(const struct redis_user *a, const struct redis_user *b)
{
	return strcmp(a->name, b->name) == 0 &&
	       slice_eq(scratch_slice(&a->rights), scratch_slice(&b->rights));
}

uint32_t redis_user_index(const struct redis_user *u)
{
	return u->index;
}

uint32_t redis_user_rate(const struct redis_user *u)
{
	return u->rate;
}

const struct database_set *redis_user_databases(const struct redis_user *u)
{
	return &u->databases;
}

bool redis_user_needs_no_password(const struct redis_user *u)
{
	return u->on && u->needs_no_password;
}

bool redis_user_may_enter(const struct redis_user *u, struct slice password)
{
	unsigned char hash[EVP_MAX_MD_SIZE];
	unsigned int n;
	bool good = u->needs_no_password;
	if (EVP_Digest(password.p, password.n, hash, &n, EVP_sha256(), NULL) != 1) abort();
	for (uint32_t i = 0; i < u->hash_count; i++)
		good |= CRYPTO_memcmp(hash, u->hashes[i], HASH_BYTES) == 0;
	return u->on && good;
}

bool redis_user_may_all(const struct redis_user *u)
{
	for (int i = 0; i < ID_NOT_KNOWN; i++)
		if (!u->runs[i]) return false;
	uint32_t forbidden = 0;
	for (uint32_t i = 0; i < u->category_rule_count; i++) {
		const struct category_rule *rule = &u->category_rules[i];
		forbidden =
		    rule->runs ? forbidden & ~rule->categories : forbidden | rule->categories;
	}
	return u->runs[ID_LEARNT] && forbidden == 0 && u->keys.all && u->channels.all &&
	       !u->databases.is_confined;
}

bool redis_user_may_run(const struct redis_user *u, uint16_t id)
{
	return id < ID_COUNT && u->runs[id];
}

bool redis_user_may_run_learnt(const struct redis_user *u, uint32_t its_categories)
{
	if ((its_categories & CAT_SCRIPTING) && !u->runs[ID_EVAL]) return false;
	for (uint32_t i = u->category_rule_count; i-- > 0;)
		if (u->category_rules[i].categories & its_categories)
			return u->category_rules[i].runs;
	return u->runs[ID_LEARNT];
}

bool redis_user_escapes_by_scripts(const struct redis_user *u)
{
	const bool runs_scripts = u->runs[ID_EVAL] || u->runs[ID_EVALSHA] || u->runs[ID_EVAL_RO] ||
				  u->runs[ID_EVALSHA_RO] || u->runs[ID_FCALL] ||
				  u->runs[ID_FCALL_RO];
	return u->on && runs_scripts && !u->accepts_unconfined_scripts &&
	       (!u->keys.all || u->databases.is_confined);
}

bool redis_users_check_scripts(const struct redis_users *users, const struct redis_users *active,
			       struct err_at *why_out)
{
	for (uint32_t i = 0; i < users->count; i++) {
		const struct redis_user *u = users->list[i];
		if (!redis_user_escapes_by_scripts(u)) continue;
		const struct redis_user *was =
		    active ? redis_users_find(active, slice_of(u->name)) : NULL;
		if (was && redis_user_same(was, u)) continue;
		snprintf(why_out->where, sizeof(why_out->where), "redis_users");
		snprintf(why_out->why, sizeof(why_out->why), ESCAPING_USER_FORMAT, u->name);
		return false;
	}
	return true;
}

static bool fits_one(const struct patterns *p, struct slice text)
{
	for (uint32_t i = 0; i < p->count && !p->all; i++)
		if (glob_matches(slice_of(p->list[i]), text, GLOB_EXACT)) return true;
	return p->all;
}

bool redis_user_may_use_all_keys(const struct redis_user *u)
{
	return u->keys.all;
}

bool redis_user_may_use_key(const struct redis_user *u, struct slice key)
{
	return fits_one(&u->keys, key);
}

bool redis_user_may_use_channel(const struct redis_user *u, struct slice channel)
{
	return fits_one(&u->channels, channel);
}

bool redis_user_may_use_pattern(const struct redis_user *u, struct slice pattern)
{
	for (uint32_t i = 0; i < u->channels.count; i++)
		if (slice_eq(slice_of(u->channels.list[i]), pattern)) return true;
	return u->channels.all;
}
