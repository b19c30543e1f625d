#include "common/model/pool/advice.h"

#include <stdio.h>
#include <string.h>

static const char *const texts[] = {
#define ADVICE(id, effect, text) [ADVICE_##id] = (text),
#include "common/model/pool/advice.def"
#undef ADVICE
};

/* --- words for the shell ------------------------------------------------------------------- */

static bool is_plain(unsigned char c)
{
	return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
	       (c != '\0' && strchr("_-+.,:/@%", c) != NULL);
}

/* True if the word has a control character (C0 or C1). Such a character must be escaped. Otherwise
 * our programs would print it as '?', and the pasted command would be wrong. */
static bool has_controls(struct slice word)
{
	const unsigned char *p = (const unsigned char *)word.p;
	for (size_t i = 0; i < word.n; i++)
		if (p[i] < 0x20 || p[i] == 0x7f ||
		    (p[i] == 0xc2 && i + 1 < word.n && p[i + 1] < 0xa0))
			return true;
	return false;
}

void advice_put_word(struct slice word, struct scratch *out)
{
	size_t plain = 0;
	while (plain < word.n && is_plain((unsigned char)word.p[plain])) plain++;
	if (plain == word.n && plain > 0) {
		scratch_puts(out, word);
		return;
	}
	const bool escapes = has_controls(word);
	scratch_printf(out, "%s'", escapes ? "$" : "");
	for (size_t i = 0; i < word.n; i++) {
		const unsigned char c = (unsigned char)word.p[i];
		if (escapes && !is_plain(c)) scratch_printf(out, "\\x%02x", c);
		else if (c == '\'') scratch_puts(out, SLICE("'\\''"));
		else scratch_put(out, &c, 1);
	}
	scratch_put(out, "'", 1);
}

/* --- texts --------------------------------------------------------------------------------- */

static const char *name_of(char letter, const struct advice_names *names)
{
	const char *name = NULL;
	switch (letter) {
	case 'p': name = names->pool; break;
	case 's': name = names->server; break;
	case 'a': name = names->address; break;
	case 'h': name = names->host; break;
	case 'f': name = names->file; break;
	case 'r': name = names->redis_cli; break;
	case 'o': name = names->options; break;
	default: break;
	}
	return name != NULL ? name : "";
}

enum quoting { QUOTING_NONE, QUOTING_SHELL };

static void put_filled(struct slice text, const struct advice_names *names, enum quoting quoting,
		       struct scratch *out)
{
	for (size_t i = 0; i < text.n; i++) {
		if (text.p[i] != '%') {
			scratch_put(out, &text.p[i], 1);
			continue;
		}
		const char letter = text.p[++i];
		const struct slice name = slice_of(name_of(letter, names));
		if (letter == 'n') scratch_put_u64(out, names->number);
		else if (letter == 'r' || letter == 'o' || quoting == QUOTING_NONE)
			scratch_puts(out, name);
		else advice_put_word(name, out);
	}
}

static bool has_name_like_option(struct slice command, const struct advice_names *names)
{
	for (size_t i = 0; i + 1 < command.n; i++)
		if (command.p[i] == '%' && *name_of(command.p[i + 1], names) == '-') return true;
	return false;
}

/* A name that begins with '-' would be parsed as an option. To prevent that, put "--" before the
 * command's operands. The real options come last in advice.def, so they must then be moved in front
 * of the "--". */
static void put_command(struct slice command, const struct advice_names *names, struct scratch *out)
{
	if (!has_name_like_option(command, names)) {
		put_filled(command, names, QUOTING_SHELL, out);
		return;
	}
	const char *end = command.p + command.n;
	const char *operands = memmem(command.p, command.n, " %", 2);
	const char *options = memmem(command.p, command.n, " --", 3);
	if (options == NULL) options = end;
	scratch_put(out, command.p, (size_t)(operands - command.p));
	put_filled((struct slice){ options, (size_t)(end - options) }, names, QUOTING_SHELL, out);
	scratch_puts(out, SLICE(" --"));
	put_filled((struct slice){ operands, (size_t)(options - operands) }, names, QUOTING_SHELL,
		   out);
}

void advice_put(enum advice which, const struct advice_names *names, struct scratch *out)
{
	const char *text = texts[which], *command = strchr(text, '{');
	put_filled((struct slice){ text, (size_t)(command - text) }, names, QUOTING_NONE, out);
	put_command((struct slice){ command + 1, strcspn(command + 1, "}") }, names, out);
}

struct advice_text advice_text_of(enum advice which, const struct advice_names *names)
{
	struct advice_text out;
	struct scratch text = { 0 };
	advice_put(which, names, &text);
	snprintf(out.text, sizeof(out.text), "%.*s", (int)text.n, text.p);
	text_make_valid(out.text);
	scratch_fini(&text);
	return out;
}

bool advice_has_ctl_command(const char *text)
{
	return strstr(text, "twinringctl ") != NULL;
}

size_t advice_prose_length(const char *text)
{
	static const char *const programs[] = { "twinringctl", "redis-cli" };
	size_t n = strlen(text);
	for (size_t i = 0; i < sizeof(programs) / sizeof(programs[0]); i++) {
		const char *found = memmem(text, n, programs[i], strlen(programs[i]));
		if (found != NULL) n = (size_t)(found - text);
	}
	return n;
}

bool advice_edits_spec(const char *text)
{
	static const char program[] = "twinringctl ";
	static const char *const commands[] = { "pool set ", "expand ",	 "shrink ",
						"replace ",  "replica ", "server rename " };
	while ((text = strstr(text, program)) != NULL) {
		text += strlen(program);
		for (size_t i = 0; i < sizeof(commands) / sizeof(commands[0]); i++)
			if (slice_begins(slice_of(text), slice_of(commands[i]))) return true;
	}
	return false;
}
