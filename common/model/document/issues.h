/* issues.h - the errors and warnings of a configuration file, for the program that reads it.
 *
 * Threads:   any; a call touches only its arguments.
 * Ownership: the caller frees issues with config_issues_fini().
 * Errors:    a file that cannot be read becomes an issue.
 */
#ifndef TWINRING_COMMON_MODEL_DOCUMENT_ISSUES_H
#define TWINRING_COMMON_MODEL_DOCUMENT_ISSUES_H

#include "common/base/scratch.h"
#include "common/model/document/report.h"
#include "common/model/document/sources.h"

/* One problem. An error makes the program refuse the file; a warning does not. */
struct config_issue {
	bool warning;
	struct err_at at;
};

struct config_issues {
	struct config_issue *items; /* in file order */
	uint32_t count;
	uint32_t error_count;
	/* If the configuration was refused, this field has the files that were read for it. */
	struct sources tried;
};

void config_issues_fini(struct config_issues *issues);

/* Make issues from a report, in file order. The caller still frees the report. */
void config_issues_take(struct config_issues *issues, struct report *r);

/* Append the whole file to *text_out. False: *issues_out says why it cannot be read. */
bool config_read_file(const char *path, struct scratch *text_out, struct config_issues *issues_out);

#endif
