/* agent_values.h - the kinds of values that only the agent's configuration has.
 *
 * Threads:   any.
 * Ownership: a value owns its texts until its `fini`.
 * Errors:    `why` gets the reason.
 */
#ifndef TWINRING_AGENT_CONFIG_AGENT_VALUES_H
#define TWINRING_AGENT_CONFIG_AGENT_VALUES_H

#include "common/model/document/settings.h"

enum agent_source_kind { AGENT_SOURCE_ZK, AGENT_SOURCE_FILE };

struct agent_source {
	enum agent_source_kind kind;
	char *text;	   /* as typed: "zk:HOST:PORT,.../chroot" or "file:DIR"; never NULL */
	const char *where; /* the part after the kind: servers and chroot, or the directory */
};

/* A secret and the file, private to its owner, that it was read from. */
struct agent_secret {
	char *path; /* NULL: none */
	char *text; /* without the end of its line; NULL: none */
};

struct text_list {
	char **items; /* `count` of them and a NULL; NULL: none */
	uint32_t count;
};

enum { AGENT_ID_MAX = 128, AGENT_SECRET_MAX = 4096, TEXT_LIST_MAX = 64 };

/* `set` of those with a secret reads the file. */
extern const struct setting_ops agent_source_ops;  /* struct agent_source                  */
extern const struct setting_ops agent_secret_ops;  /* struct agent_secret                  */
extern const struct setting_ops agent_digest_ops;  /* the same, and it is user:password    */
extern const struct setting_ops agent_id_ops;	   /* char *: a name for a node in the tree */
extern const struct setting_ops agent_url_ops;	   /* char *                               */
extern const struct setting_ops agent_path_ops;	   /* char *: absolute                     */
extern const struct setting_ops agent_command_ops; /* struct text_list: a program's words  */
extern const struct setting_ops agent_events_ops;  /* struct text_list: names, or `all`    */

/* Why `id` cannot be an agent's id, as static text; NULL: it can. */
const char *agent_id_fault(const char *id);

/* Read a file that has one secret. false: `why` has the reason. */
bool agent_secret_read(const char *path, char **text_out, char *why, size_t cap);

#endif
