/* survey_warnings.h - writes the text of the warnings about a transition's Redis servers. These
 * warnings do not block the transition. They are about missing features, and differences between
 * the servers.
 *
 * The input comes from the survey, which checks each server before keys move (survey.h). The
 * functions are pure.
 */
#ifndef TWINRING_AGENT_COORDINATE_TRANSITION_SURVEY_WARNINGS_H
#define TWINRING_AGENT_COORDINATE_TRANSITION_SURVEY_WARNINGS_H

#include <jansson.h>

#include "agent/coordinate/transition/survey.h"

enum { SURVEY_WARNINGS_MAX = 1600 };

/* Append the warnings to the text in `out`, separated by newlines. Each kind of warning appears at
 * most once, for the first server that it applies to. `store` is true for a storage pool. */
void survey_warnings(const struct surveyed *servers, uint32_t count, bool store,
		     char out[SURVEY_WARNINGS_MAX]);
/* The lines from survey_warnings() as a JSON array; a new reference. */
json_t *survey_warnings_list(const char *lines);
/* The lines from survey_warnings() joined with "; ", or JSON null if there are none; a new
 * reference. */
json_t *survey_warnings_text(const char *lines);

#endif
