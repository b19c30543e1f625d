/* decision_text.h - turns an entry of the coordinator's decision log into a sentence for operators.
 *
 * An entry's members `what` and `why` are meant for scripts and webhooks, and use internal terms
 * such as phases, rings and epochs. The sentence for operators is not stored, but built when the
 * entry is read.
 *
 * Threads:   any; the function touches only its argument.
 * Ownership: the entry is borrowed.
 * Errors:    none. An entry of an unknown kind is shown with its own `what` and `why`.
 */
#ifndef TWINRING_AGENT_VIEW_DECISION_TEXT_H
#define TWINRING_AGENT_VIEW_DECISION_TEXT_H

#include <jansson.h>

/* Mask the entry's secret values, and add the member "text". The text describes everything except
 * the time, the author and the pool. */
void decision_add_text(json_t *entry);

#endif
