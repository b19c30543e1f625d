/* old_words.h - parses the messages that releases before 0.5.0 wrote into the tree.
 *
 * Those releases wrote some facts only as prose, not as JSON members. This is the only file that
 * may parse our own messages. The sentences in it are those of the old releases, and must not
 * change.
 *
 * Threads:   any.
 * Ownership: arguments are borrowed.
 * Errors:    a sentence of another form gives no information.
 */
#ifndef TWINRING_AGENT_STORE_OLD_WORDS_H
#define TWINRING_AGENT_STORE_OLD_WORDS_H

#include <jansson.h>
#include <stdbool.h>

/* The "parts" of an entry of the decision log; a new reference. */
json_t *old_words_decision_parts(const char *what, const char *why);
/* The "note_list" of a transition, from its "notes"; a new reference. */
json_t *old_words_note_list(const char *notes);
/* The "reason" of an ejection. It points into `why`. */
const char *old_words_ejection_reason(const char *why);
/* The "by_hand" of a pinned ejection. */
bool old_words_pin_is_by_hand(const char *why);
/* The "untested" of a vote. */
bool old_words_vote_is_untested(const char *why);

#endif
