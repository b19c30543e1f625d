#include "proxy/process/stop_mark.h"

#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

#include "common/base/clock.h"
#include "common/base/disk.h"
#include "common/base/log.h"
#include "common/base/path_error.h"
#include "proxy/process/saved_topology.h"

enum { MARK_MODE = 0600, CACHES_WAIT_S = 10 };

void stop_mark_set(const struct proxy *p)
{
	if (!p->pushed || !p->control || p->left || !p->hooks->has_agent(p)) return;
	char *path = proxy_stop_mark_path(&p->config->proxy);
	if (path && !disk_write(path, NULL, 0, MARK_MODE))
		log_warn("%s: %s", path, path_error(path, PATH_WRITE, errno));
	free(path);
}

void stop_mark_read(struct proxy *p)
{
	char *path = proxy_stop_mark_path(&p->config->proxy);
	if (p->pushed && p->control && path && access(path, F_OK) == 0) {
		p->caches_wait_until_us = clock_now_us() + CACHES_WAIT_S * 1000000ULL;
		log_notice("caches wait up to %d s for the agent to confirm the saved topology",
			   CACHES_WAIT_S);
	}
	free(path);
}

void stop_mark_clear(const struct proxy *p)
{
	char *path = proxy_stop_mark_path(&p->config->proxy);
	if (path && !p->left) unlink(path);
	free(path);
}
