#include "agent/ctl/spec/list_mistakes.h"

#include <stdlib.h>

#include "agent/ctl/spec/edit.h"
#include "common/base/memory.h"
#include "common/model/document/yaml.h"
#include "common/model/pool/advice.h"
#include "common/model/pool/server_text.h"

/* Split `text` into a JSON list of servers. Each address begins an item, and the words after it are
 * that server's name. Returns NULL if `text` is not such a list. */
static json_t *items_of(char *text)
{
	json_t *items = json_array();
	bool good = true; /* jansson refuses text that is not UTF-8 */
	for (char *rest = text; good && rest != NULL;) {
		const char *word = strsep(&rest, ",; \n\"'");
		const size_t count = json_array_size(items);
		if (*word == '\0') continue;
		if (server_text_is_address(word, NULL)) {
			good = json_array_append_new(items, json_string(word)) == 0;
		} else if (count > 0 && strchr(word, ':') == NULL) {
			const char *last = json_string_value(json_array_get(items, count - 1));
			good = json_array_set_new(items, count - 1,
						  json_sprintf("%s %s", last, word)) == 0;
		} else {
			good = false;
		}
	}
	if (good && json_array_size(items) > 0) return items;
	json_decref(items);
	return NULL;
}

/* Remove the brackets around the whole text, but not those of an address such as "[::1]:11211". */
static char *without_brackets(char *text)
{
	size_t n = strlen(text);
	if (n == 0 || text[n - 1] != ']') return text;
	text[n - 1] = '\0';
	return text + (text[0] == '[');
}

/* Print how to write `value` as a list. Returns false, and prints nothing, if `value` does not look
 * like addresses. */
static bool say_list(struct slice key, char *value)
{
	/* Skip a value with a login, because the hint would print its password. */
	json_t *items = strchr(value, '@') == NULL ? items_of(without_brackets(value)) : NULL;
	if (items == NULL) return false;
	struct scratch quoted = { 0 };
	char *list = yaml_json_take(items, 0);
	char *word = xasprintf("%.*s=%s", (int)key.n, key.p, list);
	advice_put_word(slice_of(word), &quoted);
	ctl_say("%.*s: a list needs brackets, and quotes for the shell. Write %.*s", (int)key.n,
		key.p, (int)quoted.n, quoted.p);
	scratch_fini(&quoted);
	free(word);
	free(list);
	return true;
}

static bool is_list(const char *assignment)
{
	struct assign owner;
	struct edit edit;
	struct err_at why;
	const bool good =
	    assign_parse(assignment, &owner, &edit, &why) && json_is_array(owner.value);
	assign_fini(&owner);
	return good;
}

/* Check the operand at index `at`. The shell splits an unquoted value at its spaces, so the
 * following operands count as part of the value, up to the next operand with a '='. */
static enum ctl_exit check_operand(const struct args *a, unsigned at)
{
	const char *operand = a->operands[at], *equals = strchr(operand, '=');
	const struct slice key = equals != NULL
				     ? (struct slice){ operand, (size_t)(equals - operand) }
				     : SLICE("servers");
	const char *first = equals != NULL ? equals + 1 : operand;
	const bool is_servers = slice_eq(key, SLICE("servers"));
	if (!is_servers && !slice_eq(key, SLICE("sentinels"))) return CTL_OK;
	struct scratch value = { 0 };
	unsigned end = at + 1;
	scratch_puts(&value, slice_of(first));
	for (; end < a->count && strchr(a->operands[end], '=') == NULL; end++)
		scratch_printf(&value, " %s", a->operands[end]);
	scratch_put(&value, "", 1);
	const bool is_cut = equals == NULL || end > at + 1;
	/* `sentinels` also accepts a single address without brackets. */
	const bool is_fine = !is_cut && (is_list(operand) || (!is_servers && !strchr(first, ',')));
	const bool is_said = !is_fine && say_list(key, value.p);
	scratch_fini(&value);
	if (!is_said) return CTL_OK;
	return is_cut ? CTL_USAGE : CTL_REFUSED;
}

enum ctl_exit list_mistakes_check(const struct args *a)
{
	enum ctl_exit e = CTL_OK;
	for (unsigned i = 1; i < a->count && e == CTL_OK; i++) e = check_operand(a, i);
	return e;
}
