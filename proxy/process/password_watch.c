#include "proxy/process/password_watch.h"

#include <stdio.h>

#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/model/pool/credentials.h"
#include "proxy/process/life.h"
#include "proxy/process/publish.h"

/* A little under the caller's period of 1 s, so that no check is skipped. */
enum { CHECK_US = 900000 };

static void tell_trouble(struct proxy *p, const char *trouble)
{
	if (strcmp(trouble, p->password_trouble) == 0) return;
	snprintf(p->password_trouble, sizeof(p->password_trouble), "%s", trouble);
	if (*trouble != '\0') log_warn("the last good password stays in use: %s", trouble);
}

void password_watch_run(struct proxy *p)
{
	const uint64_t now_us = clock_now_us();
	if (now_us - p->passwords_read_us < CHECK_US || !life_allows(p, ACT_FOLLOW)) return;
	p->passwords_read_us = now_us;
	struct err_at at = { 0 };
	struct topology *t = NULL;
	for (uint32_t i = 0; i < p->topology->pool_count; i++) {
		const struct pool_spec *pool = &p->topology->pools[i];
		if (!pool_password_file_changed(pool, &at)) continue;
		if (t == NULL) t = topology_share(p->topology);
		/* The new topology shares its pools with the old one, but proxy_apply() does not
		 * reread the password file of a shared pool. So give the new topology its own copy
		 * of this pool. */
		pool_spec_unshare(&t->pools[i]);
	}
	if (t != NULL && proxy_apply(p, t, &at) == ERR_NONE)
		log_notice("a password file has changed: its new password is in use");
	tell_trouble(p, at.why);
}
