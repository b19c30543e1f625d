/* completion_zsh.c - what `twinringctl completion zsh` prints, from the tables of commands and
 * options. */
#include "agent/ctl/commands/completion_zsh.h"

#include <stdio.h>

#include "agent/ctl/args.h"
#include "agent/ctl/commands/commands.h"
#include "agent/ctl/ctl.h"

/* Inside single quotes. A backslash goes before each character of `special`. */
static void print_quoted(const char *text, const char *special)
{
	for (; *text != '\0'; text++) {
		if (strchr(special, *text) != NULL) putchar('\\');
		if (*text == '\'') fputs("'\\''", stdout);
		else putchar(*text);
	}
}

/* One spelling of an option, in the language of zsh's _arguments. */
static void print_spelling(const struct ctl_option *o, const char *dashes, const char *name)
{
	const char *files = "";
	printf("\t'%s%s%s[", dashes, name, o->arg == NULL ? "" : dashes[1] ? "=" : "+");
	print_quoted(o->help, "]\\");
	putchar(']');
	if (o->arg != NULL) {
		if (strcmp(o->arg, "FILE") == 0) files = "_files";
		if (strcmp(o->arg, "DIR") == 0) files = "_files -/";
		putchar(':');
		print_quoted(o->arg, ":\\");
		printf(":%s", files);
	}
	printf("'\n");
}

static void print_options(const struct ctl_option *o, bool dry_run)
{
	for (; o != NULL && o->name != NULL; o++) {
		const char letter[] = { o->letter, '\0' };
		if (!dry_run && strcmp(o->name, "dry-run") == 0) continue;
		print_spelling(o, "--", o->name);
		if (o->letter != 0) print_spelling(o, "-", letter);
	}
}

static void print_command(const struct ctl_command *command)
{
	static const char *const kinds[] = {
		[OPERAND_NONE] = "none", [OPERAND_POOL] = "pool", [OPERAND_FILE] = "file"
	};
	printf("\t('%s') kind=%s options=(\n", command->name, kinds[command->first]);
	print_options(command->options, true);
	if (command->writes) printf("\t'--dry-run[write nothing]'\n");
	printf("\t) ;;\n");
}

static void print_names(void)
{
	printf("typeset -ga _twinringctl_names=(\n");
	for (unsigned i = 0; commands[i] != NULL; i++) {
		if (commands[i]->hidden) continue;
		printf("\t'%s:", commands[i]->name);
		print_quoted(commands[i]->help, "\\");
		printf("'\n");
	}
	printf(")\n");
}

/* Options with a value, so that the command is found behind them. */
static void print_valued(void)
{
	printf("typeset -ga _twinringctl_valued=(");
	for (const struct ctl_option *o = global_options; o->name != NULL; o++) {
		if (o->arg == NULL) continue;
		printf(" --%s", o->name);
		if (o->letter != 0) printf(" -%c", o->letter);
	}
	printf(" )\n");
}

static const char script[] =
    "\n"
    "# The first word of a command, or the second one.\n"
    "_twinringctl_word() {\n"
    "\tlocal name\n"
    "\tlocal -aU list\n"
    "\tfor name in $_twinringctl_names; do\n"
    "\t\tif (( $#found )); then\n"
    "\t\t\t[[ $name == \"$found[1] \"* ]] && list+=(\"${name#* }\")\n"
    "\t\telif [[ ${name%%:*} == *' '* ]]; then\n"
    "\t\t\tlist+=(\"${name%% *}\")\n"
    "\t\telse\n"
    "\t\t\tlist+=(\"$name\")\n"
    "\t\tfi\n"
    "\tdone\n"
    "\t_describe command list\n"
    "}\n"
    "\n"
    "_twinringctl_pool() {\n"
    "\tlocal -a list\n"
    "\tlist=(${(f)\"$(\"$words[1]\" $source --timeout 2 pool list 2>/dev/null |\n"
    "\t\tsed '1d;s/ .*//')\"})\n"
    "\tcompadd -a list\n"
    "}\n"
    "\n"
    "_twinringctl() {\n"
    "\tlocal kind='' w i\n"
    "\tlocal -a found source options places\n"
    "\tfor ((i = 2; i < CURRENT; i++)); do\n"
    "\t\tw=$words[i]\n"
    "\t\tcase $w in\n"
    "\t\t(--source=* | --digest-file=* | --agent-config=*) source+=(\"$w\") ;;\n"
    "\t\t(--source | -s | --digest-file | -d | --agent-config) source+=(\"$w\" \"$words[i+1]\") "
    ";;\n"
    "\t\tesac\n"
    "\t\tif (( $_twinringctl_valued[(Ie)$w] )); then\n"
    "\t\t\t(( i++ ))\n"
    "\t\telif [[ $w != -* ]]; then\n"
    "\t\t\tfound+=(\"$w\")\n"
    "\t\tfi\n"
    "\tdone\n"
    "\tif _twinringctl_command \"$found[1] $found[2]\"; then\n"
    "\t\tplaces=('1: :' '2: :')\n"
    "\telif _twinringctl_command \"$found[1]\"; then\n"
    "\t\tplaces=('1: :')\n"
    "\telse\n"
    "\t\tplaces=('*: :_twinringctl_word')\n"
    "\tfi\n"
    "\tcase $kind in\n"
    "\t(pool) places+=(\"$(($#places + 1)):pool:_twinringctl_pool\") ;;\n"
    "\t(file) places+=('*:file:_files') ;;\n"
    "\tesac\n"
    "\t_arguments $places $options $_twinringctl_global\n"
    "}\n"
    "\n"
    "_twinringctl \"$@\"\n";

void completion_zsh(void)
{
	printf("#compdef twinringctl\n"
	       "# zsh completion for twinringctl, made by: twinringctl completion zsh\n\n");
	print_names();
	print_valued();
	printf("typeset -ga _twinringctl_global=(\n");
	print_options(global_options, false);
	printf(")\n\n# Sets `kind`, of the first operand, and `options`.\n"
	       "_twinringctl_command() {\n\tcase $1 in\n");
	for (unsigned i = 0; commands[i] != NULL; i++)
		if (!commands[i]->hidden) print_command(commands[i]);
	printf("\t(*) return 1 ;;\n\tesac\n}\n");
	fputs(script, stdout);
}
