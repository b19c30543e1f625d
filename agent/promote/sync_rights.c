#include "agent/promote/sync_rights.h"

#include <stdlib.h>

#include "agent/promote/replica_view.h"
#include "common/base/memory.h"

/* Suppose that the coordinator has revoked a user's SYNC and PSYNC, and an operator then restricts
 * the same user. That user must not get the two rights back. To detect this case, look at REPLCONF.
 * It is in the same ACL categories as SYNC and PSYNC, but the coordinator never revokes REPLCONF.
 * So if a user has lost REPLCONF, an operator has restricted that user. */
enum { SYNC = 1, PSYNC = 2, REPLCONF = 4, ALL_THREE = 7 };

static const struct {
	const char *name;
	unsigned rights;
} rule_names[] = {
	{ "sync", SYNC },	{ "psync", PSYNC },	 { "replconf", REPLCONF },
	{ "@all", ALL_THREE },	{ "@admin", ALL_THREE }, { "@dangerous", ALL_THREE },
	{ "@slow", ALL_THREE },
};

struct listed_user {
	struct slice name;
	unsigned rights;
};

static struct slice next_word(struct slice *rest)
{
	const char *blank = rest->n > 0 ? memchr(rest->p, ' ', rest->n) : NULL;
	const struct slice word = { rest->p, blank ? (size_t)(blank - rest->p) : rest->n };
	*rest = blank ? (struct slice){ blank + 1, rest->n - word.n - 1 } : SLICE("");
	return word;
}

static unsigned rights_named(struct slice name)
{
	for (size_t i = 0; i < sizeof(rule_names) / sizeof(*rule_names); i++)
		if (slice_eq(name, slice_of(rule_names[i].name))) return rule_names[i].rights;
	return 0;
}

/* Parse the next line "user NAME RULE..." of ACL LIST. Valkey also lists its roles there. Later
 * rules override earlier ones. Selectors, in parentheses, come last and are ignored. */
static bool next_user(struct resp_cursor *list, struct listed_user *out)
{
	struct slice line;
	do {
		if (list->left == 0) return false;
		line = resp_text(resp_next(list));
	} while (!slice_eq(next_word(&line), SLICE("user")));
	*out = (struct listed_user){ .name = next_word(&line) };
	while (line.n > 0 && line.p[0] != '(') {
		const struct slice rule = next_word(&line);
		if (rule.n == 0) continue;
		const unsigned named = rights_named((struct slice){ rule.p + 1, rule.n - 1 });
		if (rule.p[0] == '+') out->rights |= named;
		if (rule.p[0] == '-') out->rights &= ~named;
	}
	return out->name.n > 0;
}

static struct resp_cursor users_of(struct slice user_rules)
{
	struct resp_cursor list = { 0 };
	if (user_rules.n > 0) resp_enter(user_rules, &list);
	return list;
}

void sync_rights_take(struct slice user_rules, const char *own_user, struct batch *out)
{
	struct resp_cursor list = users_of(user_rules);
	batch_add(out, "ACL", "SETUSER", own_user, "-sync", "-psync");
	for (struct listed_user user; next_user(&list, &user);) {
		if (!(user.rights & (SYNC | PSYNC)) || slice_eq(user.name, slice_of(own_user)) ||
		    slice_begins(user.name, SLICE(REPLICA_USER_PREFIX)))
			continue;
		char *name = xstrndup(user.name.p, user.name.n);
		char *marker = xasprintf(TOOK_USER_PREFIX "%u-%s", user.rights, name);
		batch_add(out, "ACL", "SETUSER", marker, "off");
		batch_add(out, "ACL", "SETUSER", name, "-sync", "-psync");
		free(marker);
		free(name);
	}
}

/* True if the user still exists, and no operator has taken REPLCONF from it. `had` is the user's
 * former rights, as the marker (sync_rights.h) recorded them. */
static bool is_unrestricted(struct slice user_rules, const char *name, unsigned had)
{
	struct resp_cursor list = users_of(user_rules);
	for (struct listed_user user; next_user(&list, &user);)
		if (slice_eq(user.name, slice_of(name))) return !(had & ~user.rights & REPLCONF);
	return false;
}

void sync_rights_give_back(struct slice user_rules, const char *own_user, struct batch *out)
{
	const size_t digit_at = strlen(TOOK_USER_PREFIX);
	struct resp_cursor list = users_of(user_rules);
	batch_add(out, "ACL", "SETUSER", own_user, "+sync", "+psync");
	for (struct listed_user user; next_user(&list, &user);) {
		if (!slice_begins(user.name, SLICE(TOOK_USER_PREFIX)) ||
		    user.name.n <= digit_at + 2)
			continue;
		char *marker = xstrndup(user.name.p, user.name.n);
		const char *name = marker + digit_at + 2;
		unsigned had = (unsigned)(marker[digit_at] - '0');
		if (!is_unrestricted(user_rules, name, had)) had = 0;
		if (had & SYNC) batch_add(out, "ACL", "SETUSER", name, "+sync");
		if (had & PSYNC) batch_add(out, "ACL", "SETUSER", name, "+psync");
		batch_add(out, "ACL", "DELUSER", marker);
		free(marker);
	}
}
