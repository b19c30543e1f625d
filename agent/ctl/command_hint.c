#include "agent/ctl/command_hint.h"

#include <limits.h>
#include <stdio.h>

#include "common/base/scratch.h"
#include "common/model/document/settings.h"

enum { WORDS_MAX = 80 }; /* in bytes; far longer than any command */

struct synonym {
	/* `theirs` lists synonyms of `ours`, with a comma before and after each. */
	const char *ours, *theirs;
};

static const struct synonym verbs[] = {
	{ "add", ",create,new,make,define," },
	{ "remove", ",delete,del,rm,drop,destroy," },
	{ "list", ",ls," },
	{ "show", ",get,describe,info,cat,view," },
	{ "set", ",edit,update,change,modify,apply,config," },
	{ "abort", ",cancel," },
	{ "pause", ",stop,suspend," },
	{ "resume", ",continue,unpause," },
	{ "rollback", ",undo,revert," },
};

/* Synonyms of whole commands, for the cases where translating only the verb is not enough. */
static const struct synonym tasks[] = {
	{ "expand", ",server add," },
	{ "shrink", ",server remove," },
	{ "replace", ",server move," },
	{ "servers", ",server list,server show,replica list,replica show," },
	{ "server restore", ",server unpin," },
	{ "route set", ",route add," },
	{ "transition status", ",transition show,transition list," },
	{ "proxy list", ",agent list," },
	{ "agent deregister", ",agent remove,proxy remove," },
};

/* If `table` lists `word` as a synonym, returns twinringctl's own word for it. Otherwise returns
 * `word`. */
static const char *translate(const struct synonym *table, size_t count, const char *word)
{
	char item[WORDS_MAX + 2];
	snprintf(item, sizeof(item), ",%.*s,", WORDS_MAX - 1, word);
	for (size_t i = 0; i < count; i++)
		if (strcasestr(table[i].theirs, item) != NULL) return table[i].ours;
	return word;
}

/* Returns the second word of the command `name`, or NULL if its first word is not `group`. */
static const char *verb_of(const char *name, const char *group)
{
	const size_t n = strlen(group);
	return strncmp(name, group, n) == 0 && name[n] == ' ' ? name + n + 1 : NULL;
}

bool command_is_group(const struct ctl_command *const commands[], const char *word)
{
	for (unsigned i = 0; commands[i] != NULL; i++)
		if (verb_of(commands[i]->name, word) != NULL) return true;
	return false;
}

/* Returns the command that is most like `word`, or NULL. Hidden commands are skipped. If `group` is
 * not NULL, consider only the commands of that group, and compare `word` with their second word.
 * Compared as whole names, `pool create` would match `pool set` just because both begin with
 * "pool". */
static const char *nearest(const struct ctl_command *const commands[], const char *group,
			   const char *word)
{
	const char *best = NULL;
	unsigned least = UINT_MAX;
	for (unsigned i = 0; commands[i] != NULL; i++) {
		const char *name = commands[i]->name;
		const char *part = group != NULL ? verb_of(name, group) : name;
		if (commands[i]->hidden || part == NULL) continue;
		const unsigned distance = settings_distance(word, part);
		if (distance >= least) continue;
		least = distance;
		best = name;
	}
	return best;
}

/* The visible command of this name, or NULL. */
static const char *named(const struct ctl_command *const commands[], const char *name)
{
	const char *near = nearest(commands, NULL, name);
	return near != NULL && strcmp(near, name) == 0 ? near : NULL;
}

/* Find the group of commands that `word` names, allowing a plural or one typo. Returns false if
 * there is none. */
static bool find_group(const struct ctl_command *const commands[], const char *word,
		       char group_out[WORDS_MAX])
{
	for (unsigned i = 0; commands[i] != NULL; i++) {
		const char *name = commands[i]->name, *blank = strchr(name, ' ');
		if (blank == NULL) continue;
		snprintf(group_out, WORDS_MAX, "%.*s", (int)(blank - name), name);
		if (settings_distance(word, group_out) <= 1) return true;
	}
	return false;
}

/* Returns the command that the user probably meant by "NOUN VERB", or NULL. */
static const char *meaning(const struct ctl_command *const commands[], const char *noun,
			   const char *verb)
{
	char group[WORDS_MAX], both[2 * WORDS_MAX];
	if (!find_group(commands, noun, group)) return NULL;
	verb = translate(verbs, sizeof(verbs) / sizeof(verbs[0]), verb);
	snprintf(both, sizeof(both), "%s %.*s", group, WORDS_MAX - 1, verb);
	const char *found =
	    named(commands, translate(tasks, sizeof(tasks) / sizeof(tasks[0]), both));
	/* For example, `pool status` means `status`. */
	if (found == NULL) found = named(commands, verb);
	return found != NULL ? found : nearest(commands, group, verb);
}

/* If exactly one visible command has `verb` as its second word, returns that command; else NULL. */
static const char *only_one_with_verb(const struct ctl_command *const commands[], const char *verb)
{
	const char *found = NULL;
	for (unsigned i = 0; commands[i] != NULL; i++) {
		const char *blank = strchr(commands[i]->name, ' ');
		if (commands[i]->hidden || blank == NULL || strcmp(blank + 1, verb) != 0) continue;
		if (found != NULL) return NULL;
		found = commands[i]->name;
	}
	return found;
}

static const char *guess(const struct ctl_command *const commands[], const char *first,
			 const char *second)
{
	const char *found = meaning(commands, first, *second != '\0' ? second : "list");
	if (found != NULL || command_is_group(commands, first)) return found;
	found = meaning(commands, second, first);
	if (found == NULL) found = only_one_with_verb(commands, first);
	return found != NULL ? found : nearest(commands, NULL, first);
}

void command_hint_say(const struct ctl_command *const commands[], const char *first,
		      const char *second)
{
	const bool is_group = command_is_group(commands, first);
	const char *meant = guess(commands, first, second);
	struct scratch hint = { 0 };
	if (meant != NULL) scratch_printf(&hint, "did you mean '%s'?", meant);
	for (unsigned i = 0; meant == NULL && commands[i] != NULL; i++)
		if (!commands[i]->hidden && verb_of(commands[i]->name, first) != NULL)
			scratch_printf(&hint, "%s'%s'", hint.n > 0 ? ", " : "there is ",
				       commands[i]->name);
	if (meant == NULL)
		scratch_printf(&hint, "%ssee twinringctl --help", hint.n > 0 ? "; " : "");
	ctl_say("unknown command '%s%s%s': %.*s", first, is_group ? " " : "",
		is_group ? second : "", (int)hint.n, hint.p);
	scratch_fini(&hint);
}
