/* survey_notes.h - what operators should know about the Redis servers of a transition, although it
 * does not block the transition: which features are unavailable, and how the servers differ.
 *
 * Pure.
 */
#ifndef TWINRING_AGENT_COORDINATE_TRANSITION_SURVEY_NOTES_H
#define TWINRING_AGENT_COORDINATE_TRANSITION_SURVEY_NOTES_H

#include <jansson.h>

#include "agent/coordinate/transition/survey.h"

enum { SURVEY_NOTES_MAX = 1600 };

/* Appends to the text in `out` one note of each kind, about the first server that it applies to,
 * with a newline between them. */
void survey_notes(const struct surveyed *servers, uint32_t count, bool store,
		  char out[SURVEY_NOTES_MAX]);
/* Such lines as a list of texts; a new reference. */
json_t *survey_notes_list(const char *lines);
/* The same as one text with "; " between the notes, or null if there is none; a new reference. */
json_t *survey_notes_text(const char *lines);

#endif
