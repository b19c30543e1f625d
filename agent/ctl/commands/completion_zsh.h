/* completion_zsh.h - the completion for zsh, from the tables of the commands.
 *
 * Threads:   one.
 * Ownership: none.
 * Errors:    the caller checks stdout.
 */
#ifndef TWINRING_AGENT_CTL_COMMANDS_COMPLETION_ZSH_H
#define TWINRING_AGENT_CTL_COMMANDS_COMPLETION_ZSH_H

/* Print the completion for zsh. */
void completion_zsh(void);

#endif
