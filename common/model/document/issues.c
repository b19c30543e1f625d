#include "common/model/document/issues.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

#include "common/base/disk.h"
#include "common/base/memory.h"
#include "common/base/path_error.h"
#include "common/model/document/yaml.h"

void config_issues_take(struct config_issues *issues, struct report *r)
{
	report_sort(r);
	if (r->dropped > 0)
		report_error(r, NULL, AT_VALUE, "%u more problems are not shown", r->dropped);
	issues->items = xcalloc(r->count + 1, sizeof(*issues->items));
	for (uint32_t i = 0; i < r->count; i++)
		issues->items[i] = (struct config_issue){ r->items[i].warning, r->items[i].at };
	issues->count = r->count;
	issues->error_count = r->error_count;
}

void config_issues_fini(struct config_issues *issues)
{
	free(issues->items);
	sources_fini(&issues->tried);
	*issues = (struct config_issues){ 0 };
}

bool config_read_file(const char *path, struct scratch *text_out, struct config_issues *issues_out)
{
	*issues_out = (struct config_issues){ 0 };
	/* It may be a pipe. */
	int fd = open(path, O_RDONLY | O_CLOEXEC);
	bool good = fd >= 0 && disk_read_fd(fd, YAML_TEXT_MAX, text_out);
	int why = errno;
	if (fd >= 0) close(fd);
	if (good) return true;
	struct report r = { .label = path };
	report_error(&r, NULL, AT_VALUE, "cannot be read: %s", path_error(path, PATH_READ, why));
	config_issues_take(issues_out, &r);
	report_fini(&r);
	sources_put(&issues_out->tried, path, SLICE(""), why);
	return false;
}
