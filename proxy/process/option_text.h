/* option_text.h - normalizes the values of mcrouter's options.
 *
 * Threads:   any.
 * Ownership: each function returns a new string, which the caller frees.
 * Errors:    a function returns NULL if the value is invalid.
 */
#ifndef TWINRING_PROXY_PROCESS_OPTION_TEXT_H
#define TWINRING_PROXY_PROCESS_OPTION_TEXT_H

#include <stdint.h>

/* Remove the blanks at both ends. Never returns NULL. */
char *option_trim(const char *text);
/* Replace each %CPU_CORES% with `cores`. Never returns NULL. */
char *option_put_cores(const char *text, uint32_t cores);
/* Turn "--name value" in a single argument into "--name=value". Never returns NULL. */
char *option_join_long(const char *argument);

/* Returns "1" for 1, true, yes, on, t or y, and "0" for their opposites. Case is ignored. */
char *option_toggle(const char *text);
/* Accepts a decimal number up to `max`. */
char *option_number(const char *text, uint32_t max);
/* Accepts a path or a name unless it is empty, is too long, or has control characters. */
char *option_name(const char *text);
/* Clean up a comma-separated list: trim each item, and drop empty or repeated items. */
char *option_list(const char *text);
/* Like option_list(), for a list of ports. */
char *option_ports(const char *text);
/* Accepts "/region/cluster/". The outer slashes may be missing. */
char *option_route_prefix(const char *text);
/* Accepts "both", "spool" or "failover". */
char *option_delete_policy(const char *text);

#endif
