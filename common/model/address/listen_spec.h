/* listen_spec.h - addresses to listen on: read them from text, compare and print them.
 *
 * Threads:   any; the functions are pure.
 * Ownership: a listen_spec owns its texts; free them with listen_spec_fini().
 * Errors:    false, with a reason.
 */
#ifndef TWINRING_COMMON_MODEL_ADDRESS_LISTEN_SPEC_H
#define TWINRING_COMMON_MODEL_ADDRESS_LISTEN_SPEC_H

#include "common/model/document/settings.h"

/* An address to listen on, both as typed and parsed. */
struct listen_spec {
	char *text;    /* as the user wrote it: "host:port", "[v6]:port", "/path" or "/path mode" */
	char *host;    /* if `port` is 0, a socket's path; "" means all addresses */
	uint16_t port; /* 0: unix socket, unless port_any                              */
	bool port_any; /* "host:0": the kernel picks the port; for tests */
	uint32_t mode; /* permissions of a unix socket's file; 0: use the umask */
	uint32_t gid;  /* the group of that file; 0: do not change it */
};

/* The addresses of one listener. */
struct listen_list {
	struct listen_spec *items;
	uint32_t count;
};

/* Parse "host:port", "[v6]:port", ":port" or "/path [mode]". On failure, returns false and sets
 * *why_out to a static message. */
bool listen_spec_parse(const char *text, struct listen_spec *out, const char **why_out);
void listen_spec_fini(struct listen_spec *l);

/* Format the address in the syntax of listen_spec_parse(). The caller frees the result. */
char *listen_spec_text(const struct listen_spec *l);
/* Returns 0 if both specs name the same socket. Hosts are compared as text: "localhost" is not
 * "127.0.0.1". */
int listen_spec_compare(const struct listen_spec *a, const struct listen_spec *b);

/* The list takes ownership of the strings in `address`. */
void listen_list_add(struct listen_list *l, struct listen_spec address);
/* Returns the addresses as typed: "127.0.0.1:22121, /run/cache.sock 0660". The caller frees the
 * text. */
char *listen_list_text(const struct listen_list *l);

extern const struct setting_ops listen_ops;	     /* for a struct listen_spec */
extern const struct setting_ops optional_listen_ops; /* as listen_ops, but also accepts `off` */
extern const struct setting_ops listen_list_ops;     /* for a struct listen_list */

#endif
