/* agent_defaults.h - twinringctl takes its defaults from the local agent's configuration file.
 *
 * Only three settings are read: `source` (where the tree is), `digest_file` (the ZooKeeper login)
 * and `run_dir`. All others are ignored. So the file may be written for a newer release, and it may
 * name secret files that the operator cannot read.
 *
 * Threads:   any; reads the disk.
 * Ownership: the struct owns its texts until agent_defaults_fini().
 * Errors:    `problem` says why the file cannot be used.
 */
#ifndef TWINRING_AGENT_CTL_AGENT_DEFAULTS_H
#define TWINRING_AGENT_CTL_AGENT_DEFAULTS_H

/* A member is NULL if the file does not set it. */
struct agent_defaults {
	char *source, *digest_file, *run_dir;
	char *problem;
};

/* Read the file at `path`. If `path` is NULL, read the agent's default file, which need not exist.
 * If `path` is "", read nothing. */
void agent_defaults_read(const char *path, struct agent_defaults *out);
void agent_defaults_fini(struct agent_defaults *d);

#endif
