#include "proxy/redis/tracking/tracking_options.h"

enum { PREFIXES_MAX = 256, PREFIX_MAX_BYTES = 1024 };

#define DISABLE_FIRST                                                                           \
	" before disabling tracking for this client, and then re-enabling it with a different " \
	"mode."

static const char *read_redirect(struct slice word, struct tracking_mode *mode)
{
	int64_t id = 0;
	if (mode->redirect) return "A client can only redirect to a single other client";
	if (!arg_integer(word, &id)) return "value is not an integer or out of range";
	mode->redirect = (uint64_t)id;
	return id > 0 ? NULL : NO_REDIRECT_TARGET;
}

static const char *read_prefix(struct slice word, struct key_prefixes *prefixes)
{
	if (prefixes->count >= PREFIXES_MAX || word.n > PREFIX_MAX_BYTES)
		return "this proxy allows a client 256 prefixes of up to 1024 bytes";
	key_prefixes_add(prefixes, word);
	return NULL;
}

static const char *read_words(const struct command *cmd, struct tracking_mode *mode,
			      struct key_prefixes *prefixes)
{
	const char *wrong = NULL;
	for (uint32_t i = 3; !wrong && i < cmd->argc; i++) {
		const struct slice word = cmd->argv[i];
		const bool has_more = i + 1 < cmd->argc;
		if (resp_is(word, "redirect") && has_more)
			wrong = read_redirect(cmd->argv[++i], mode);
		else if (resp_is(word, "prefix") && has_more)
			wrong = read_prefix(cmd->argv[++i], prefixes);
		else if (resp_is(word, "bcast")) mode->is_broadcast = true;
		else if (resp_is(word, "optin")) mode->opts_in = true;
		else if (resp_is(word, "optout")) mode->opts_out = true;
		else if (resp_is(word, "noloop")) mode->skips_own = true;
		else wrong = "syntax error";
	}
	mode->is_on = resp_is(cmd->argv[2], "on");
	return wrong || mode->is_on || resp_is(cmd->argv[2], "off") ? wrong : "syntax error";
}

static const char *check_modes(const struct tracking_mode *was, const struct tracking_mode *is,
			       bool has_prefix)
{
	if (has_prefix && !is->is_broadcast)
		return "PREFIX option requires BCAST mode to be enabled";
	if (was->is_on && was->is_broadcast != is->is_broadcast)
		return "You can't switch BCAST mode on/off" DISABLE_FIRST;
	if (is->is_broadcast && (is->opts_in || is->opts_out))
		return "OPTIN and OPTOUT are not compatible with BCAST";
	if (is->opts_in && is->opts_out) return "You can't use both OPTIN and OPTOUT";
	if ((is->opts_in && was->opts_out) || (is->opts_out && was->opts_in))
		return "You can't switch OPTIN/OPTOUT mode" DISABLE_FIRST;
	return NULL;
}

static bool check_overlaps(struct local_reply *a, const struct key_prefixes *all,
			   uint32_t old_count)
{
	for (uint32_t i = old_count; i < all->count; i++) {
		for (uint32_t k = 0; k < all->count; k++) {
			const struct slice one = all->items[i], other = all->items[k];
			if (i == k || !(slice_begins(one, other) || slice_begins(other, one)))
				continue;
			put_error(a,
				  "ERR Prefix '%.64s' overlaps with %s prefix '%.64s'. Prefixes "
				  "for a single client must not overlap.",
				  one.p, k < old_count ? "an existing" : "another provided",
				  other.p);
			return false;
		}
	}
	return true;
}

static int compare_prefixes(const void *one, const void *other)
{
	return strcmp(((const struct slice *)one)->p, ((const struct slice *)other)->p);
}

bool tracking_options_read(struct local_reply *a, const struct tracking_mode *mode,
			   const struct key_prefixes *prefixes, struct tracking_mode *mode_out,
			   struct key_prefixes *prefixes_out)
{
	*mode_out = (struct tracking_mode){ 0 };
	*prefixes_out = (struct key_prefixes){ 0 };
	for (uint32_t i = 0; i < prefixes->count; i++)
		key_prefixes_add(prefixes_out, prefixes->items[i]);
	const char *wrong = read_words(a->cmd, mode_out, prefixes_out);
	const bool has_prefix = prefixes_out->count > prefixes->count;
	if (!wrong && mode_out->is_on) wrong = check_modes(mode, mode_out, has_prefix);
	if (wrong) put_error(a, "ERR %s", wrong);
	if (wrong || !mode_out->is_on || !mode_out->is_broadcast) return !wrong;
	if (!check_overlaps(a, prefixes_out, prefixes->count)) return false;
	if (!has_prefix && !key_prefixes_match(prefixes, SLICE("")))
		key_prefixes_add(prefixes_out, SLICE(""));
	if (prefixes_out->count > 1)
		qsort(prefixes_out->items, prefixes_out->count, sizeof(struct slice),
		      compare_prefixes);
	return true;
}
