/* server_label.h - write the label of one server of a store (common/model/pool/label.h).
 *
 * The writer first reads the label, and replaces only the text that it has read. Two coordinators
 * can therefore not overwrite each other's label unnoticed. The label of another pool or cluster
 * stays, and so does one that names a later ring than the tree does: an operator has to decide.
 * The members that name the primary of a server with replicas stay as they are.
 *
 * Threads:   the loop's.
 * Ownership: the caller owns the struct. What it points to must last until `done` is called. If
 *            the connection breaks, `done` is not called: start again on the next connection.
 * Errors:    `done` gets the reason.
 */
#ifndef TWINRING_AGENT_SERVER_SERVER_LABEL_H
#define TWINRING_AGENT_SERVER_SERVER_LABEL_H

#include <jansson.h>

#include "agent/server/failure.h"
#include "common/client/server_conn.h"
#include "common/model/pool/label.h"

struct label_order {
	struct label label;   /* `server` is set for each server                               */
	const json_t *former; /* lineages that this cluster had before                        */
	const json_t *pools;  /* names of the pools that the cluster has now                  */
	/* label_ring() of the ring in force, or of the old ring while keys move. A label with this
	 * ring belongs to our servers, even if it names another pool or cluster. */
	char in_force[LABEL_RING_CHARS + 1];
};

/* Is the name in this array of names? */
bool names_have(const json_t *names, const char *name);
/* NULL names nobody, an empty list everybody. */
bool names_apply_to(const json_t *names, const char *name);

enum label_change {
	LABEL_STANDS,	/* what is there says the same, or is later and means the same ring */
	LABEL_REPLACE,	/* write ours                                                       */
	LABEL_CONFLICT, /* leave it alone                                                   */
};

enum { LABEL_WHY_MAX = 400 };

/* Pure. `why` is set with LABEL_CONFLICT. */
enum label_change server_label_change(const struct label *there, const struct label_order *order,
				      char why[LABEL_WHY_MAX]);

struct server_label;
/* `why` is NULL: the label is right. `conflict`: an operator has to act. */
typedef void (*server_label_fn)(void *ctx, const char *why, bool conflict);

struct server_label {
	struct server_conn *conn;
	const struct label_order *order;
	const char *server; /* its name in the ring */
	unsigned tries;
	enum failure_code code; /* of the failure that `done` gets */
	server_label_fn done;
	void *ctx;
};

/* Start. The caller has set all members but `tries` and `code`. */
void server_label_write(struct server_label *w);

#endif
