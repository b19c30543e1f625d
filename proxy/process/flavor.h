/* flavor.h - mcrouter's flavor files, which hold options in JSON.
 *
 * `mcrouter web.json` reads two files, and each may be missing:
 *	web.json		{"options": {...}}
 *	web-standalone.json	{"standalone_options": {...}, "libmcrouter_options": {...}}
 * The second file wins. Options have mcrouter's inner names there, such as server_timeout_ms.
 *
 * Threads:   any; reads files.
 * Ownership: the caller owns `options` and `warnings`.
 * Errors:    a file or a value that cannot be used adds a text to `warnings`, and is left out.
 */
#ifndef TWINRING_PROXY_PROCESS_FLAVOR_H
#define TWINRING_PROXY_PROCESS_FLAVOR_H

#include <jansson.h>
#include <stdbool.h>

/* Does one of the two files exist? */
bool flavor_exists(const char *flavor);
/* Add the options of both files to the object `options`, each as a string. */
void flavor_read(const char *flavor, json_t *options, json_t *warnings);
/* The router's name: "web" for "/etc/web.json". The caller frees it. */
char *flavor_router_name(const char *flavor);

#endif
