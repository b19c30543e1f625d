/* findings_text.h - prints the document of findings.h for people, the verdict first.
 *
 * Threads:   one.
 * Ownership: the document is borrowed.
 * Errors:    none.
 */
#ifndef TWINRING_AGENT_CTL_DOCTOR_FINDINGS_TEXT_H
#define TWINRING_AGENT_CTL_DOCTOR_FINDINGS_TEXT_H

#include <jansson.h>

void findings_print(const json_t *findings);

#endif
