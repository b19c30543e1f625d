/* option_text.h - normalizes the values of mcrouter's options.
 *
 * Threads:   any.
 * Ownership: each function returns a new string, which the caller frees.
 * Errors:    NULL: the value is wrong.
 */
#ifndef TWINRING_PROXY_PROCESS_OPTION_TEXT_H
#define TWINRING_PROXY_PROCESS_OPTION_TEXT_H

#include <stdint.h>

/* Without blanks at both ends. Never NULL. */
char *option_trim(const char *text);
/* Each %CPU_CORES% becomes `cores`. Never NULL. */
char *option_put_cores(const char *text, uint32_t cores);
/* "--name value" in one argument becomes "--name=value". Never NULL. */
char *option_join_long(const char *argument);

/* "1" or "0", from true, yes, on, t, y and their opposites, in any case. */
char *option_toggle(const char *text);
/* Decimal digits, for a number up to `max`. */
char *option_number(const char *text, uint32_t max);
/* A path or a name: not empty, not too long, no control characters. */
char *option_name(const char *text);
/* A list with commas, without blanks around items, empty items and repeated items. */
char *option_list(const char *text);
/* Like option_list(), for a list of ports. */
char *option_ports(const char *text);
/* "/region/cluster/"; the outer slashes may be missing. */
char *option_route_prefix(const char *text);
/* "both", "spool" or "failover". */
char *option_delete_policy(const char *text);

#endif
