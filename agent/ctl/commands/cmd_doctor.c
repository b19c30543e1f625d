/* cmd_doctor.c - twinringctl doctor: checks, read-only, whether Twinring would find the keys that
 * are on the servers, if it ran with a given configuration file. */
#include "agent/ctl/args.h"
#include "agent/ctl/commands/commands.h"
#include "agent/ctl/doctor/findings.h"
#include "agent/ctl/doctor/findings_text.h"
#include "agent/ctl/import/config_file.h"
#include "agent/ctl/spec/spec_change.h"
#include "agent/view/out.h"
#include "common/model/pool/advice.h"

enum { SAMPLE_DEFAULT = 2000, SAMPLE_MAX = 1000000, SHOWN_MAX = 10000 };

/* The entries of doctor_options[] from this index on are also options of `twinringctl import`. */
enum { FIRST_IMPORT_OPTION = 3 };

static const struct ctl_option doctor_options[] = {
	{ "sample", 0, "N", "keys to list at each server; default 2000" },
	{ "keys", 0, "N", "show up to N misplaced keys per pool" },
	{ "store-port", 0, "PORT",
	  "Dynomite: the Redis or memcached port of other nodes; default: as in `servers`" },
	MCROUTER_OPTIONS(AS_OPTION){ NULL, 0, NULL, NULL },
};

/* Leaves *number_out alone if the option is not given. */
static bool read_number(const struct args *a, const char *option, uint32_t most,
			uint32_t *number_out)
{
	const char *text = args_option(a, option + strlen("--"));
	return text == NULL || args_number(option, text, 1, most, number_out);
}

/* Append the user's options to `out`, for use in a suggested command. Entries before
 * doctor_options[first] are skipped. The result is a C string, quoted for a shell. */
static void put_options(const struct args *a, size_t first, struct scratch *out)
{
	for (size_t i = first; doctor_options[i].name != NULL; i++) {
		if (a->values[i] == NULL) continue;
		scratch_printf(out, " --%s", doctor_options[i].name);
		if (doctor_options[i].arg == NULL) continue;
		scratch_puts(out, SLICE(" "));
		advice_put_word(slice_of(a->values[i]), out);
	}
	scratch_put(out, "", 1);
}

static enum ctl_exit check_servers(const struct ctl *c, const struct args *a, struct config *config,
				   const struct checkup_options *options,
				   struct findings_request request)
{
	struct scratch all = { 0 }, of_import = { 0 };
	struct checkup checkup;
	put_options(a, 0, &all);
	put_options(a, FIRST_IMPORT_OPTION, &of_import);
	request.options = all.p;
	request.import_options = of_import.p;
	checkup_take(config, options, &checkup);
	json_t *findings = findings_make(&checkup, &request);
	const bool is_ok = json_is_true(json_object_get(findings, "ok"));
	if (c->json) out_json(json_incref(findings));
	else findings_print(findings);
	json_decref(findings);
	checkup_fini(&checkup);
	scratch_fini(&all);
	scratch_fini(&of_import);
	return is_ok ? CTL_OK : CTL_FAILED;
}

static enum ctl_exit doctor_run(struct ctl *c, const struct args *a)
{
	struct checkup_options options = { .sample_keys = SAMPLE_DEFAULT,
					   .timeout_ms = c->timeout_ms };
	struct config_issues issues = { 0 };
	struct findings_request request = { .path = a->operands[0], .warnings = &issues };
	struct config *config = NULL;
	struct scratch text = { 0 };
	uint32_t store_port = 0;
	if (!read_number(a, "--sample", SAMPLE_MAX, &options.sample_keys) ||
	    !read_number(a, "--keys", SHOWN_MAX, &request.shown_keys) ||
	    !read_number(a, "--store-port", PORT_MAX, &store_port))
		return CTL_USAGE;
	options.store_port = (uint16_t)store_port;
	enum ctl_exit e = text_read(request.path, &text);
	if (e == CTL_OK)
		e = config_take_quietly(a, request.path, scratch_slice(&text), &config, &issues);
	if (e != CTL_OK) {
		out_issues(&issues);
	} else if (store_port != 0 && config->dynomite == NULL) {
		ctl_say("--store-port is only for a dyn_o_mite.yml, and %s is not one",
			request.path);
		e = CTL_USAGE;
	} else if (config->topology->pool_count == 0) {
		ctl_say("%s has no pools, so there are no servers to check", request.path);
		e = CTL_REFUSED;
	} else {
		e = check_servers(c, a, config, &options, request);
	}
	config_issues_fini(&issues);
	config_free(&config);
	scratch_fini(&text);
	return e;
}

const struct ctl_command cmd_doctor = {
	.name = "doctor",
	.operands = "FILE",
	.help = "check that Twinring would find the keys of an existing proxy's servers",
	.more =
	    "FILE configures twemproxy, mcrouter, Dynomite or Twinring. For mcrouter, also pass "
	    "its\n"
	    "command-line options. The command needs no agent or tree. It lists some keys of\n"
	    "each server, and says whether Twinring would look for them there. It writes nothing,\n"
	    "reads no value, and does not touch the LRU. --timeout is the wait for a silent "
	    "server.\n"
	    "Exit status 1: Twinring would miss over 10 % of a pool's keys, or a server could not "
	    "be\n"
	    "sampled. In a pool that ejects, keys that an ejection left elsewhere do not count.\n",
	.least = 1,
	.most = 1,
	.first = OPERAND_FILE,
	.options = doctor_options,
	.run = doctor_run,
};
