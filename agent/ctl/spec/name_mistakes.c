#include "agent/ctl/spec/name_mistakes.h"

#include <stdio.h>
#include <stdlib.h>

#include "agent/ctl/args.h"
#include "agent/ctl/keyboard.h"
#include "agent/view/out.h"
#include "common/base/memory.h"
#include "common/model/pool/advice.h"
#include "common/model/pool/server_text.h"

/* --- addresses and names ------------------------------------------------------------------- */

static bool is_address(const char *word)
{
	return server_text_is_address(word, NULL);
}

/* True if `name` can be parsed as an address, and that address differs from `own`. */
static bool is_other_address(const char *name, const struct endpoint *own)
{
	struct endpoint read = { 0 };
	const bool is_other = server_text_is_address(name, &read) && !endpoint_equal(&read, own);
	endpoint_fini(&read);
	return is_other;
}

static bool is_mistake(const char *address, const char *name)
{
	struct endpoint own = { 0 };
	const bool mistake = server_text_is_address(address, &own) && is_other_address(name, &own);
	endpoint_fini(&own);
	return mistake;
}

static void put_word(const char *word, struct scratch *out)
{
	scratch_put(out, " ", 1);
	advice_put_word(slice_of(word), out);
}

/* Returns the text of the advice `which`, with `words` as the arguments of its command. Frees
 * `words`. The caller frees the result. */
static char *advice_with(enum advice which, const char *pool, struct scratch *words)
{
	struct scratch text = { 0 };
	scratch_put(words, "", 1);
	advice_put(which, &(struct advice_names){ .pool = pool, .options = words->p }, &text);
	scratch_put(&text, "", 1);
	scratch_fini(words);
	return text.p;
}

/* --- the command that adds every address ---------------------------------------------------- */

static bool is_taken(const struct pool_view *now, const struct args *a, const char *name)
{
	for (unsigned i = 1; i < a->count; i++)
		if (strcmp(a->operands[i], name) == 0) return true;
	return now->spec != NULL && pool_spec_server(now->spec->pool, name) != NULL;
}

/* Returns the operands after the pool's name as a JSON list. An operand such as "A:1,B:2" is split
 * at its commas. */
static json_t *words_of(const struct args *a)
{
	json_t *words = json_array();
	for (unsigned i = 1; i < a->count; i++) {
		char *all = xstrdup(a->operands[i]), *rest = all;
		const char *commas = strchr(all, ':') != NULL ? "," : "";
		while (rest != NULL) {
			const char *word = strsep(&rest, commas);
			if (*word != '\0') json_array_append_new(words, json_string_nocheck(word));
		}
		free(all);
	}
	return words;
}

/* Suggest a command that adds every address as a server. If an operand next to an address is a
 * name, the server gets that name. Otherwise a name is generated. Returns NULL if some name has no
 * address next to it. */
static char *advice_to_add_all(const struct pool_view *now, const struct args *a)
{
	json_t *words = words_of(a);
	struct scratch pairs = { 0 };
	uint32_t number = now->spec != NULL ? now->spec->pool->server_count : 0;
	size_t i = 0;
	for (; i < json_array_size(words); i++) {
		const char *word = json_string_value(json_array_get(words, i));
		const char *next = json_string_value(json_array_get(words, i + 1));
		char made[16];
		if (is_address(word) && (next == NULL || is_mistake(word, next))) {
			do snprintf(made, sizeof(made), "s%u", ++number);
			while (is_taken(now, a, made));
			put_word(word, &pairs);
			put_word(made, &pairs);
			continue;
		}
		if (next == NULL || (!is_address(word) && !is_address(next))) break;
		put_word(is_address(word) ? word : next, &pairs);
		put_word(is_address(word) ? next : word, &pairs);
		i++;
	}
	const bool is_whole = i > 0 && i == json_array_size(words);
	json_decref(words);
	static const char *const kept[] = { "rack", "replicas", "token" };
	for (size_t k = 0; k < sizeof(kept) / sizeof(kept[0]); k++) {
		if (args_option(a, kept[k]) == NULL) continue;
		scratch_printf(&pairs, " --%s", kept[k]);
		put_word(args_option(a, kept[k]), &pairs);
	}
	if (is_whole) return advice_with(ADVICE_ADD_EACH_ADDRESS, now->name, &pairs);
	scratch_fini(&pairs);
	return NULL;
}

/* --- asking -------------------------------------------------------------------------------- */

/* Ask whether to go on; the caller has already printed the warning. After a "no", or with
 * --dry-run, print the corrected command. The undo command is not printed in these cases, because
 * nothing is written. */
static enum ctl_exit confirm(const struct ctl *c, const struct args *a,
			     const struct name_mistake *mistake)
{
	const bool asks = !c->dry_run && !c->json && args_option(a, "yes") == NULL;
	const bool is_declined = asks && keyboard_has_person() && !keyboard_confirm("Go on?");
	if (is_declined) ctl_say("%s: nothing was changed", a->operands[0]);
	if ((is_declined || c->dry_run) && mistake->redo != NULL) out_note("%s", mistake->redo);
	return is_declined ? CTL_REFUSED : CTL_OK;
}

/* --- expand -------------------------------------------------------------------------------- */

/* True if the operands after the pool look like ADDRESS NAME pairs. A word without a colon or a
 * slash is never an address. Other mistakes are left to the parser. */
static bool are_pairs(const struct args *a)
{
	for (unsigned i = 1; i + 1 < a->count; i += 2) {
		const char *address = a->operands[i], *name = a->operands[i + 1];
		if (strpbrk(address, ":/") == NULL && is_address(name)) return false;
		if (address[0] != '/' && strchr(address, ',') != NULL) return false;
	}
	return a->count % 2 == 1;
}

static enum ctl_exit warn_of_names(const struct ctl *c, const struct args *a,
				   const struct pool_view *now, struct name_mistake *out)
{
	struct scratch names = { 0 };
	for (unsigned i = 1; i < a->count; i += 2) {
		const char *address = a->operands[i], *name = a->operands[i + 1];
		put_word(name, &names);
		if (is_mistake(address, name))
			out_note(
			    "warning: %s becomes the NAME of the server at %s. No server at %s "
			    "is added",
			    name, address, name);
	}
	/* Add --wait to the suggested undo command, so that the keys have moved back before the
	 * user runs the corrected command. */
	scratch_printf(&names, " --yes%s", now->has_state ? " --wait" : "");
	out->undo = advice_with(ADVICE_UNDO_EXPAND, now->name, &names);
	if (args_option(a, "replicas") == NULL && args_option(a, "token") == NULL)
		out->redo = advice_to_add_all(now, a);
	return confirm(c, a, out);
}

enum ctl_exit name_mistake_of_expand(struct ctl *c, const struct args *a, struct name_mistake *out)
{
	struct pool_views views;
	const bool is_paired = are_pairs(a);
	bool has_mistake = false;
	*out = (struct name_mistake){ 0 };
	for (unsigned i = 1; is_paired && i < a->count; i += 2)
		has_mistake |= is_mistake(a->operands[i], a->operands[i + 1]);
	if (is_paired && !has_mistake) return CTL_OK;
	if (!is_paired) ctl_say("usage: twinringctl %s %s", a->command->name, a->command->operands);
	enum ctl_exit e = views_read(c, a->operands[0], VIEW_SPEC | VIEW_STATE, &views);
	/* Suggest nothing for a pool with `dns`, because `expand` never works there. */
	const bool may_expand = e == CTL_OK && !view_has_dns(views.items);
	if (may_expand && is_paired) e = warn_of_names(c, a, views.items, out);
	else if (may_expand) out->redo = advice_to_add_all(views.items, a);
	if (!is_paired && out->redo != NULL) out_note("%s", out->redo);
	views_fini(&views);
	return is_paired ? e : CTL_USAGE;
}

/* --- rename -------------------------------------------------------------------------------- */

enum ctl_exit name_mistake_of_rename(struct ctl *c, const struct args *a, struct name_mistake *out)
{
	const char *pool = a->operands[0], *old = a->operands[1], *name = a->operands[2];
	struct pool_views views;
	*out = (struct name_mistake){ 0 };
	if (!is_address(name)) return CTL_OK;
	enum ctl_exit e = views_read(c, pool, VIEW_SPEC, &views);
	const struct spec *spec =
	    e == CTL_OK && !view_has_dns(views.items) ? views.items->spec : NULL;
	const struct server_spec *s = spec != NULL ? pool_spec_server(spec->pool, old) : NULL;
	if (s != NULL && is_other_address(name, &s->endpoint)) {
		out_note("warning: %s becomes the NAME of %s. Its address stays as it is", name,
			 old);
		out->undo =
		    xstrdup(ADVISE(UNDO_RENAME, .pool = pool, .server = old, .address = name));
		out->redo =
		    xstrdup(ADVISE(NEW_ADDRESS, .pool = pool, .server = old, .address = name));
		e = confirm(c, a, out);
	}
	views_fini(&views);
	return e;
}

void name_mistake_fini(struct name_mistake *mistake)
{
	free(mistake->undo);
	free(mistake->redo);
	*mistake = (struct name_mistake){ 0 };
}
