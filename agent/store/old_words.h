/* old_words.h - parses the messages that releases before 0.5.0 wrote into the tree.
 *
 * Those releases wrote some facts only as prose, not as JSON members. This is the only file that
 * may parse our own messages. The strings in old_words.c are copied from the old releases, and must
 * not change.
 *
 * Threads:   any.
 * Ownership: arguments are borrowed.
 * Errors:    a sentence of another form gives no information.
 */
#ifndef TWINRING_AGENT_STORE_OLD_WORDS_H
#define TWINRING_AGENT_STORE_OLD_WORDS_H

#include <jansson.h>
#include <stdbool.h>

/* Newer releases write these facts as JSON members (see tree.md). Each function below derives one
 * such member from an old message.
 *
 * The first function returns the "parts" of an entry in the coordinator's decision log, as a new
 * reference. */
json_t *old_words_decision_parts(const char *what, const char *why);
/* The "note_list" of a transition, from its "notes"; a new reference. */
json_t *old_words_note_list(const char *notes);
/* The "reason" of an ejection: `why` without the count of the votes. The result points into
 * `why`. */
const char *old_words_ejection_reason(const char *why);
/* Returns the member "by_hand" of a pin, which keeps a server ejected until an operator acts. The
 * result is true if an operator has set the pin, and false if the coordinator has. */
bool old_words_pin_is_by_hand(const char *why);
/* Returns the member "untested" of a nanny's vote against a server. True if no probe has failed,
 * and the nanny votes against the server only because it is already ejected. */
bool old_words_vote_is_untested(const char *why);

#endif
