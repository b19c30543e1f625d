#include "common/base/host_limits.h"

#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/disk.h"
#include "common/base/memory.h"

/* cgroup v1 shows "no limit" as a number near 2^63. */
#define NO_LIMIT_FROM (1ULL << 62)

/* The first two numbers of a file. A number is 0 if it is missing, "max" or "-1". */
struct numbers {
	uint64_t first, second;
};

static struct numbers read_numbers(const char *folder, const char *name)
{
	struct numbers found = { 0 };
	char text[64];
	char *path = xasprintf("%s/%s", folder, name);
	if (disk_read_proc(path, text, sizeof(text)) && text[0] >= '0' && text[0] <= '9') {
		char *rest = NULL;
		found.first = strtoull(text, &rest, 10);
		found.second = strtoull(rest, NULL, 10);
	}
	free(path);
	return found;
}

static void lower(uint64_t *limit, uint64_t value)
{
	if (value > 0 && value < NO_LIMIT_FROM && value < *limit) *limit = value;
}

static uint64_t cores_of(uint64_t quota_us, uint64_t period_us)
{
	return quota_us && period_us ? (quota_us - 1) / period_us + 1 : 0;
}

/* Try the files of both cgroup versions. A folder has only those of one version. */
static void read_group(const char *folder, struct cgroup_limits *limits)
{
	const struct numbers cpu = read_numbers(folder, "cpu.max");
	lower(&limits->cores, cores_of(cpu.first, cpu.second));
	lower(&limits->cores, cores_of(read_numbers(folder, "cpu.cfs_quota_us").first,
				       read_numbers(folder, "cpu.cfs_period_us").first));
	lower(&limits->memory_bytes, read_numbers(folder, "memory.max").first);
	lower(&limits->memory_bytes, read_numbers(folder, "memory.high").first);
	lower(&limits->memory_bytes, read_numbers(folder, "memory.limit_in_bytes").first);
}

/* Read `group` and each group above it, up to the mount point. Some of these folders may be
 * missing, which does no harm. In a container, for example, the container's own group is often
 * mounted right at the mount point, so the folders that `group` names do not exist. */
static void read_groups(const char *root, const char *mount, const char *group,
			struct cgroup_limits *limits)
{
	const size_t top = strlen(root) + strlen(mount);
	char *folder = xasprintf("%s%s%s", root, mount, strstr(group, "/../") ? "" : group);
	for (char *end = folder + strlen(folder); end; end = strrchr(folder + top, '/')) {
		*end = '\0';
		read_group(folder, limits);
	}
	free(folder);
}

/* True if this line of mountinfo mounts the cgroup hierarchy of `controllers`. For cgroup v2,
 * `controllers` is "". */
static bool mounts_hierarchy(const char *line, const char *controllers)
{
	const char *type = strstr(line, *controllers ? " - cgroup " : " - cgroup2 ");
	if (!type || !*controllers) return type != NULL;
	const char *found = strstr(strrchr(type, ' '), controllers);
	return found && found[-1] == ',' && strchr(",\n", found[strlen(controllers)]);
}

/* Read the limits of `group` from each mount of its hierarchy. A hierarchy may be mounted anywhere,
 * and a mount may show only a subtree of the groups. */
static void read_mounts(const char *root, const char *controllers, const char *group,
			struct cgroup_limits *limits)
{
	char *path = xasprintf("%s/proc/self/mountinfo", root);
	FILE *mounts = fopen(path, "re");
	char *line = NULL;
	size_t room = 0;
	free(path);
	if (!mounts) return;
	while (getline(&line, &room, mounts) > 0) {
		if (!mounts_hierarchy(line, controllers)) continue;
		char *rest = line;
		for (int skipped = 0; skipped < 3; skipped++) strsep(&rest, " ");
		const char *from = strsep(&rest, " ");
		const char *mount = strsep(&rest, " ");
		if (!from || !mount) continue;
		const size_t n = strcmp(from, "/") == 0 ? 0 : strlen(from);
		if (strncmp(group, from, n) == 0 && (group[n] == '/' || group[n] == '\0'))
			read_groups(root, mount, group + n, limits);
	}
	free(line);
	fclose(mounts);
}

/* `line`: "NUMBER:CONTROLLERS:GROUP" of /proc/self/cgroup. */
static void read_hierarchy(const char *root, char *line, struct cgroup_limits *limits)
{
	strsep(&line, ":");
	char *controllers = strsep(&line, ":");
	const char *group = strsep(&line, "\n");
	if (!controllers || !group) return;
	read_mounts(root, controllers, group, limits);
	/* Also try the usual mount points, because some sandboxes omit them from mountinfo. */
	if (!*controllers) read_groups(root, "/sys/fs/cgroup", group, limits);
	while (controllers) {
		const char *name = strsep(&controllers, ",");
		if (strcmp(name, "cpu") == 0)
			read_groups(root, "/sys/fs/cgroup/cpu", group, limits);
		if (strcmp(name, "memory") == 0)
			read_groups(root, "/sys/fs/cgroup/memory", group, limits);
	}
}

struct cgroup_limits cgroup_limits_read(const char *root)
{
	struct cgroup_limits limits = { UINT64_MAX, UINT64_MAX };
	char *path = xasprintf("%s/proc/self/cgroup", root);
	FILE *groups = fopen(path, "re");
	char *line = NULL;
	size_t room = 0;
	free(path);
	if (!groups) return limits;
	while (getline(&line, &room, groups) > 0) read_hierarchy(root, line, &limits);
	free(line);
	fclose(groups);
	return limits;
}

uint32_t host_cores(void)
{
	cpu_set_t cpus;
	return sched_getaffinity(0, sizeof(cpus), &cpus) == 0 ? (uint32_t)CPU_COUNT(&cpus) : 1;
}

uint32_t host_usable_cores(void)
{
	const uint64_t limit = cgroup_limits_read("").cores;
	const uint32_t cores = host_cores();
	return limit < cores ? (uint32_t)limit : cores;
}
