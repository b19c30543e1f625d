/* host_limits.h - how much of this host the process may use: its cores and its control group.
 *
 * Threads:   any; the functions read files of /proc and /sys.
 * Ownership: none.
 * Errors:    none. A limit that cannot be read counts as no limit.
 */
#ifndef TWINRING_COMMON_BASE_HOST_LIMITS_H
#define TWINRING_COMMON_BASE_HOST_LIMITS_H

#include <stdint.h>

/* The lowest limits of the control group and of the groups above it. UINT64_MAX: no limit. */
struct cgroup_limits {
	uint64_t cores; /* rounded up */
	uint64_t memory_bytes;
};

/* Reads versions 1 and 2. `root` goes before each path: "" for the real files. */
struct cgroup_limits cgroup_limits_read(const char *root);

/* The cores on which the process may run; at least 1. */
uint32_t host_cores(void);
/* host_cores(), or the CPU limit of the control group if that is lower. */
uint32_t host_usable_cores(void);

#endif
