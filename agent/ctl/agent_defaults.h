/* agent_defaults.h - what twinringctl takes from the configuration of this host's agent.
 *
 * Only three keys are read. So the file may be of a newer release, and may name secrets that the
 * operator cannot read.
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

/* `path` NULL: the agent's usual file, which need not exist. "": no file is read. */
void agent_defaults_read(const char *path, struct agent_defaults *out);
void agent_defaults_fini(struct agent_defaults *d);

#endif
