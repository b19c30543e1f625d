/* survey_notes.h - warnings about the Redis servers of a transition that do not block it: missing
 * features, and differences between the servers.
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
/* The lines from survey_notes() as a JSON array; a new reference. */
json_t *survey_notes_list(const char *lines);
/* The lines from survey_notes() joined with "; ", or JSON null if there are none; a new
 * reference. */
json_t *survey_notes_text(const char *lines);

#endif
