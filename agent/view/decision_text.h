/* decision_text.h - an entry of the decision log, in an operator's words.
 *
 * `what` and `why` of an entry are for scripts and webhooks, and name phases, rings and epochs. The
 * text is made when an entry is read, so it is also there for entries of older agents.
 *
 * Threads:   any; the function touches only its argument.
 * Ownership: the entry is borrowed.
 * Errors:    none. An entry of an unknown kind is shown with its own `what` and `why`.
 */
#ifndef TWINRING_AGENT_VIEW_DECISION_TEXT_H
#define TWINRING_AGENT_VIEW_DECISION_TEXT_H

#include <jansson.h>

/* Add the member "text" to the entry. It describes everything except the time, the author and the
 * pool. */
void decision_add_text(json_t *entry);

#endif
