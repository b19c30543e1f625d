/* spec_change.h - write a spec: read it, change it, check it, then write it with compare-and-set.
 *
 * If somebody else changed the spec meanwhile, all of that is repeated. A spec that the
 * coordinator would refuse is not written. Before the write the operator reads how many keys
 * change their server, and what happens to them. A change that puts keys of a store out of reach
 * needs --lose-keys.
 *
 * Threads:   one; calls block.
 * Ownership: texts are borrowed for the call.
 * Errors:    printed on stderr; the exit status is returned.
 */
#ifndef TWINRING_AGENT_CTL_SPEC_SPEC_CHANGE_H
#define TWINRING_AGENT_CTL_SPEC_SPEC_CHANGE_H

#include "agent/ctl/ctl.h"
#include "agent/ctl/spec/edit.h"
#include "agent/view/view.h"

/* Write the new text of the spec to *text_out. Called again, with another view, if the spec was
 * changed meanwhile. */
typedef enum ctl_exit (*spec_change_fn)(void *ctx, const struct pool_view *now,
					struct scratch *text_out);

struct spec_change {
	const char *pool; /* which exists */
	spec_change_fn fn;
	void *ctx;
	const char *label;    /* of the new text, for messages; NULL: its place in the tree */
	const char *done;     /* said when it is written: "server s3 added" */
	const char *how;      /* for the log, when no server changes: "timeout_ms=200"; or NULL */
	const char *notes[2]; /* printed on stderr once it is written; NULL: none */
	bool lose_keys;	      /* the operator accepts that this change costs stored keys */
	bool wait;	      /* follow it until it is done                              */
	bool is_applied;      /* by `pool apply`, as the Helm chart does it */
	bool is_quiet;	      /* it is a step of another command: print nothing on stdout */
	bool is_guarded;      /* by `split` or `restore`, which check their own options */
	/* With `wait`: then wait for the copy `copy` of this server to be in step. NULL: for none.
	 */
	const char *copies_of;
	const char *copy;	 /* NULL: all of them */
	const char *replicas_of; /* it only edits the replicas of this server; NULL: it does more */
};

/* The option --lose-keys: for tables of options, and the value for struct spec_change. */
#define LOSE_KEYS_OPTION                                                                  \
	{                                                                                 \
		"lose-keys", 0, NULL, "allow this change to make stored keys unreachable" \
	}
extern const struct ctl_option lose_keys_options[];

/* The option --wait. */
#define WAIT_OPTION                                                         \
	{                                                                   \
		"wait", 'w', NULL, "show progress until the change is done" \
	}

bool lose_keys_given(const struct args *a);

enum ctl_exit spec_change(struct ctl *c, const struct spec_change *change);

/* Write into the log of decisions that this operator, USER@HOST, did something to the pool, or to
 * the agent: the other one is "". A failure is only noted. */
void operator_log(struct ctl *c, const char *pool, const char *what, const char *agent);

/* Earlier specs are in pools/P/history/n-SEQ, {"time", "by", "what", "spec"}: the last HISTORY_KEEP
 * that twinringctl wrote or replaced. */
enum { HISTORY_KEEP = 10 };
/* The latest first: a new reference. */
enum ctl_exit history_read(struct ctl *c, const char *pool, json_t **out);
/* An earlier spec without the words that were meant for one change. `confirm`: it may have many
 * servers less than the present one. */
enum ctl_exit history_text(const char *pool, const char *text, bool confirm,
			   struct scratch *text_out);

/* The spec of `now` with these edits, which keep the author's comments where they can be kept.
 * Words that were meant for an earlier change alone are taken out first: confirm_loss, `transition:
 * instant` of a store and, once the coordinator has acted on them, confirm_shrink_to and has_data.
 */
enum ctl_exit spec_change_edits(const struct pool_view *now, const struct edit *edits,
				uint32_t count, struct scratch *text_out);

/* CTL_REFUSED: the spec says that `server` has its keys at its new address, and the coordinator has
 * not acted on that yet. Then the server cannot be removed, renamed or replaced again. */
enum ctl_exit spec_check_settled(const struct pool_view *now, const char *server);

/* Would the coordinator accept this text as the spec of pool now->name? Prints every problem, or
 * puts them into *issues_out, if that is not NULL. spec_out may be NULL. */
enum ctl_exit spec_check(struct ctl *c, const struct pool_view *now, struct slice text,
			 const char *label, struct spec **spec_out,
			 struct config_issues *issues_out);
/* Give the spec the defaults that it has below the tree's routes. spec_check() does that too. */
void spec_fit_to_routes(struct ctl *c, struct spec *spec);

/* Append a spec's text for people: with passwords masked, unless --secrets was given. */
void spec_show_text(const struct ctl *c, struct slice text, struct scratch *out);
json_t *spec_show_json(const struct ctl *c, struct slice text);
/* With --dry-run: print what would be written. */
void spec_show_dry(const struct ctl *c, const char *path, struct slice text);

/* Read a whole file, or standard input for "-". */
enum ctl_exit text_read(const char *path, struct scratch *out);

/* --- removed/P ----------------------------------------------------------------------------- */

/* This node says that a pool was removed on purpose. It keeps the pool's epoch and ring, because
 * the servers of a store keep their keys and labels. A new pool of the same name continues with the
 * next epoch, and its ring is refused if clients would not find those keys. */

/* The node of an earlier pool of the same name; zeroed: there is none. */
struct tombstone {
	struct scratch text; /* of the node, which is there; empty: it is not */
};

void tombstone_fini(struct tombstone *t);

/* Write the node, so that every agent drops the pool. */
enum ctl_exit tombstone_put(struct ctl *c, const struct pool_view *gone);
/* The pool stays after all. */
void tombstone_take_back(struct ctl *c, const char *pool);

/* Make a pool that does not exist. CTL_REFUSED: a store whose servers have keys of the earlier pool
 * that its ring would not find, unless `lose_keys`. The caller frees *out in any case. */
enum ctl_exit pool_create(struct ctl *c, const char *pool, struct slice spec, bool lose_keys,
			  struct tombstone *out);
/* Undo pool_create(), and write the tombstone again. */
void pool_uncreate(struct ctl *c, const char *pool, const struct tombstone *t);

/* --- what an operator wants of a pool's transition ----------------------------------------- */

/* The node pools/P/wish has the operator's command and the epoch for which it counts. The
 * coordinator deletes it after it has executed the command, or when that epoch is over. */

/* `word`: "pause", "resume", "abort", "lose", "discard" or "retry"; `server` for lose and discard,
 * else NULL. Replaces an earlier wish. Says what is wrong. */
enum ctl_exit wish_write(struct ctl *c, const struct pool_view *v, const char *word,
			 const char *server);
/* "lose", and also give up the keys that are to move to `server`. */
enum ctl_exit wish_write_lose_incoming(struct ctl *c, const struct pool_view *v,
				       const char *server);

#endif
