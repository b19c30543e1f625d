#include <check.h>
#include <ftw.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "common/base/host_limits.h"

#define NONE UINT64_MAX
#define V1   "/sys/fs/cgroup/"

static const struct {
	const char *name;
	const char *files[7][2];
	uint64_t cores, memory_bytes;
} hosts[] = {
	{ "no control groups", { { NULL } }, NONE, NONE },
	{ "version 2 without limits",
	  { { "/proc/self/cgroup", "0::/a\n" },
	    { V1 "a/cpu.max", "max 100000\n" },
	    { V1 "a/memory.max", "max\n" } },
	  NONE,
	  NONE },
	{ "version 2 in a container",
	  { { "/proc/self/cgroup", "0::/\n" },
	    { V1 "cpu.max", "25000 100000\n" },
	    { V1 "memory.max", "536870912\n" } },
	  1,
	  536870912 },
	{ "version 2, the lowest of the groups above",
	  { { "/proc/self/cgroup", "0::/pods/pod 1/proxy\n" },
	    { V1 "pods/pod 1/proxy/cpu.max", "800000 100000\n" },
	    { V1 "pods/pod 1/cpu.max", "125000 50000\n" },
	    { V1 "pods/pod 1/memory.max", "9000\n" },
	    { V1 "pods/memory.high", "8000\n" },
	    { V1 "pods/other/cpu.max", "1000 100000\n" } },
	  3,
	  8000 },
	{ "version 1 without limits",
	  { { "/proc/self/cgroup", "3:cpu,cpuacct:/\n2:memory:/\n" },
	    { V1 "cpu/cpu.cfs_quota_us", "-1\n" },
	    { V1 "cpu/cpu.cfs_period_us", "100000\n" },
	    { V1 "memory/memory.limit_in_bytes", "9223372036854771712\n" } },
	  NONE,
	  NONE },
	{ "version 1, the container's group at the mount point",
	  { { "/proc/self/cgroup", "4:cpuset:/x\n3:cpu,cpuacct:/docker/1\n2:memory:/docker/1\n" },
	    { V1 "cpu/cpu.cfs_quota_us", "200000\n" },
	    { V1 "cpu/cpu.cfs_period_us", "100000\n" },
	    { V1 "cpu/x/cpu.cfs_quota_us", "1000\n" },
	    { V1 "cpu/x/cpu.cfs_period_us", "100000\n" },
	    { V1 "memory/docker/memory.limit_in_bytes", "4096\n" } },
	  2,
	  4096 },
	{ "version 1, mounted elsewhere from a group",
	  { { "/proc/self/cgroup", "3:cpu,cpuacct:/docker/1/proxy\n" },
	    { "/proc/self/mountinfo",
	      "9 8 0:3 /docker/1 /groups rw shared:4 - cgroup cgroup rw,cpu,cpuacct\n" },
	    { "/groups/proxy/cpu.cfs_quota_us", "400000\n" },
	    { "/groups/proxy/cpu.cfs_period_us", "100000\n" } },
	  4,
	  NONE },
	{ "version 2, mounted elsewhere",
	  { { "/proc/self/cgroup", "1:name=systemd:/\n0::/a\n" },
	    { "/proc/self/mountinfo", "9 8 0:3 / /unified rw - cgroup2 none rw\n" },
	    { "/unified/a/memory.max", "7000\n" } },
	  NONE,
	  7000 },
	{ "broken files",
	  { { "/proc/self/cgroup", "\n:\n0::/../b\n" },
	    { "/proc/self/mountinfo", " - cgroup2 \n" },
	    { V1 "cpu.max", "5 0" },
	    { V1 "memory.max", "" } },
	  NONE,
	  NONE },
};

static void put(const char *root, const char *name, const char *text)
{
	char path[200];
	snprintf(path, sizeof(path), "%s%s", root, name);
	for (char *slash = path + strlen(root); slash; slash = strchr(slash + 1, '/')) {
		*slash = '\0';
		mkdir(path, 0700);
		*slash = '/';
	}
	FILE *f = fopen(path, "w");
	ck_assert_ptr_nonnull(f);
	fputs(text, f);
	fclose(f);
}

static int remove_one(const char *path, const struct stat *st, int kind, struct FTW *at)
{
	(void)st, (void)kind, (void)at;
	return remove(path);
}

START_TEST(limits_of_each_host)
{
	char root[] = "/tmp/test_host_limits.XXXXXX";
	ck_assert_ptr_nonnull(mkdtemp(root));
	for (int i = 0; hosts[_i].files[i][0]; i++)
		put(root, hosts[_i].files[i][0], hosts[_i].files[i][1]);
	const struct cgroup_limits got = cgroup_limits_read(root);
	nftw(root, remove_one, 8, FTW_DEPTH | FTW_PHYS);
	ck_assert_msg(got.cores == hosts[_i].cores && got.memory_bytes == hosts[_i].memory_bytes,
		      "%s: %llu cores, %llu bytes", hosts[_i].name, (unsigned long long)got.cores,
		      (unsigned long long)got.memory_bytes);
}
END_TEST

int main(void)
{
	Suite *s = suite_create("host_limits");
	TCase *t = tcase_create("host_limits");
	tcase_add_loop_test(t, limits_of_each_host, 0, sizeof(hosts) / sizeof(hosts[0]));
	suite_add_tcase(s, t);
	SRunner *r = srunner_create(s);
	srunner_run_all(r, CK_ENV);
	int failed = srunner_ntests_failed(r);
	srunner_free(r);
	return failed != 0;
}
