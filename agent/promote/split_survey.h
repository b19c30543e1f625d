/* split_survey.h - what a split needs to know of an instance beside its view, and whether an
 * instance can take part. The coordinator and `twinringctl split` use the same checks.
 *
 * Threads:   any; the functions are pure.
 * Ownership: a plain value without pointers.
 * Errors:    false, with a whole sentence in `why`.
 */
#ifndef TWINRING_AGENT_PROMOTE_SPLIT_SURVEY_H
#define TWINRING_AGENT_PROMOTE_SPLIT_SURVEY_H

#include "agent/promote/server_case.h"

struct split_survey {
	uint32_t database; /* set by the owner */

	/* From INFO. */
	uint64_t key_count; /* in `database` */
	uint64_t saved_s;   /* when its last snapshot ended, by its own clock */
	bool is_saving;
	bool is_writing_aof; /* as after a full sync, when a crash would leave it empty */
	uint32_t percent;    /* of receiving a snapshot and then loading it, each counted as half */

	/* From CLIENT LIST: the connections without a proxy that have selected `database`. */
	uint32_t foreign_count;
	char foreign_host[VIEW_NAME_SIZE]; /* of the first */
};

/* Each parses one whole reply. False: the reply is an error. */
bool split_survey_read_info(struct split_survey *s, struct slice reply);
bool split_survey_read_clients(struct split_survey *s, struct slice reply);

/* True if no client uses the database without a proxy. */
bool split_survey_has_only_proxies(const struct split_survey *s, char why[REPORT_WHY_SIZE]);
/* True if `instance`, which answers, can hold all that `primary` has. */
bool split_survey_is_fit(const struct instance *primary, const struct instance *instance,
			 bool accepts_worse, char why[REPORT_WHY_SIZE]);
/* True if `instance` is fit, and is an empty Redis that nothing else uses. */
bool split_survey_admits(const struct instance *primary, const struct instance *instance,
			 bool accepts_worse, char why[REPORT_WHY_SIZE]);

#endif
