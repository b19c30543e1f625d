#include "common/base/left_mark.h"

#include <errno.h>
#include <libgen.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "common/base/disk.h"
#include "common/base/memory.h"
#include "common/base/path_error.h"

enum { MARK_MODE = 0644 };

static char *mark_path(const char *run_dir)
{
	return xasprintf("%s/deregistered", run_dir);
}

enum err left_mark_set(const char *run_dir, struct err_at *where_out)
{
	char *path = mark_path(run_dir);
	const bool is_written = disk_write(path, NULL, 0, MARK_MODE);
	if (!is_written) {
		snprintf(where_out->why, sizeof(where_out->why), "%s",
			 path_error(path, PATH_WRITE, errno));
		snprintf(where_out->where, sizeof(where_out->where), "%s", path);
	}
	free(path);
	return is_written ? ERR_NONE : ERR_IO;
}

void left_mark_clear(const char *run_dir)
{
	char *path = mark_path(run_dir);
	unlink(path);
	free(path);
}

bool left_mark_is_set(const char *run_dir)
{
	char *path = mark_path(run_dir);
	const bool is_set = access(path, F_OK) == 0;
	free(path);
	return is_set;
}

bool left_mark_is_beside(const char *socket_path)
{
	char *copy = xstrdup(socket_path);
	const bool is_set = left_mark_is_set(dirname(copy));
	free(copy);
	return is_set;
}
