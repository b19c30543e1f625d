/* survey_notes.h - what operators should know about the Redis servers of a transition, though the
 * transition does not wait for it: what it does without, and how the servers differ.
 *
 * Pure.
 */
#ifndef TWINRING_AGENT_COORDINATE_TRANSITION_SURVEY_NOTES_H
#define TWINRING_AGENT_COORDINATE_TRANSITION_SURVEY_NOTES_H

#include "agent/coordinate/transition/survey.h"

enum { SURVEY_NOTES_MAX = 1600 };

/* Appends to the text in `out` one note of each kind, about the first server that it applies to,
 * with "; " between them. */
void survey_notes(const struct surveyed *servers, uint32_t count, bool store,
		  char out[SURVEY_NOTES_MAX]);

#endif
