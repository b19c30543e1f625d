/* findings.h - all that `doctor` has found, as the document that --json prints.
 *
 * deploy/doc/reference/json-output.md describes its members.
 *
 * Threads:   one.
 * Ownership: the result is a new reference.
 * Errors:    none.
 */
#ifndef TWINRING_AGENT_CTL_DOCTOR_FINDINGS_H
#define TWINRING_AGENT_CTL_DOCTOR_FINDINGS_H

#include "agent/ctl/doctor/checkup.h"

struct findings_request {
	const char *path;
	const char *options;	    /* of this command, as for advice_names.options */
	const char *import_options; /* those options that `import` also takes */
	uint32_t shown_keys;	    /* how many example keys to show for each pool */
	const struct config_issues *warnings;
};

json_t *findings_make(const struct checkup *c, const struct findings_request *request);

#endif
