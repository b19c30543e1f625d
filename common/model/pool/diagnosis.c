#include "common/model/pool/diagnosis.h"

#include <string.h>

#include "common/base/kubernetes.h"
#include "common/model/pool/advice.h"
#include "common/model/pool/credentials.h"
#include "common/model/pool/own_names.h"
#include "common/model/pool/replication.h"

/* The state for writing the advice on one fault. */
struct patient {
	const struct diagnosis_context *context;
	const struct server_spec *server; /* NULL: not known, or the fault is the proxy's */
	const json_t *instances;	  /* the instances in the server's report; may be NULL */
	struct credentials login;
	struct advice_names names;
	bool is_redis, is_replicated, is_cluster, is_in_tree, has_dns;
	/* `twinringctl replace` and `expand` can run on this pool right now. */
	bool may_change_ring;
	struct scratch redis_cli, help;
};

static const char *text_in(const json_t *doc, const char *key)
{
	const char *text = json_string_value(json_object_get(doc, key));
	return text != NULL ? text : "";
}

/* --- sentences ----------------------------------------------------------------------------- */

static void say(struct patient *p, const char *text)
{
	scratch_printf(&p->help, "%s%s", p->help.n > 0 ? "; " : "", text);
}

static void advise(struct patient *p, enum advice which)
{
	say(p, "");
	advice_put(which, &p->names, &p->help);
}

/* Append `text`, followed by a piece of advice that consists of a command only. */
static void advise_after(struct patient *p, const char *text, enum advice which)
{
	say(p, text);
	advice_put(which, &p->names, &p->help);
}

static void put_option(const char *option, const char *value, struct scratch *out)
{
	if (value == NULL) return;
	scratch_printf(out, " %s ", option);
	advice_put_word(slice_of(value), out);
}

static void put_tls(const struct tls_spec *tls, struct scratch *out)
{
	if (tls->ca == NULL && !tls->insecure) return;
	scratch_printf(out, " --tls%s", tls->insecure ? " --insecure" : "");
	if (tls->ca != NULL && strcmp(tls->ca, "system") != 0) put_option("--cacert", tls->ca, out);
	put_option("--cert", tls->certificate, out);
	put_option("--key", tls->key, out);
	put_option("--sni", tls->server_name, out);
}

/* Set the address that later advice refers to: "HOST:PORT", "[IPV6]:PORT", or a path. Also build
 * the redis-cli command that connects there. Neither the user nor the password is printed, because
 * anyone may read the status page. */
static void turn_to(struct patient *p, const char *address)
{
	struct scratch *out = &p->redis_cli;
	const char *colon = strrchr(address, ':');
	scratch_clear(out);
	scratch_puts(out, SLICE("redis-cli"));
	if (*address == '/') {
		put_option("-s", address, out);
	} else if (colon != NULL) {
		const size_t bracket = *address == '[' && colon > address + 1;
		scratch_puts(out, SLICE(" -h "));
		advice_put_word(
		    (struct slice){ address + bracket, (size_t)(colon - address) - 2 * bracket },
		    out);
		put_option("-p", colon + 1, out);
	}
	if (p->context->pool != NULL) put_tls(&p->context->pool->tls, out);
	if (p->login.user != NULL) scratch_puts(out, SLICE(" --user ADMIN"));
	if (p->login.password != NULL || p->login.file != NULL || p->login.env != NULL)
		scratch_puts(out, SLICE(" --askpass"));
	scratch_put(out, "", 1);
	p->names.address = address;
	p->names.redis_cli = out->p;
}

/* --- servers ------------------------------------------------------------------------------- */

#define IN_THE_FILE "edit the proxy's file, and reload the proxy"

static void help_password(struct patient *p)
{
	const struct credentials *login = &p->login;
	p->names.file = login->file != NULL ? login->file : login->env;
	if (p->context->source == DIAGNOSIS_OF_DYNOMITE)
		say(p, "put its password into `redis_requirepass` in the file, and send SIGHUP");
	else if (!p->is_in_tree) say(p, "put its password into the pool's `auth`: " IN_THE_FILE);
	else if (p->server != NULL && server_has_own_password(p->server))
		advise(p, ADVICE_CHANGE_OWN_PASSWORD);
	else if (login->file != NULL) advise(p, ADVICE_CHANGE_PASSWORD_FILE);
	else if (login->env != NULL) advise(p, ADVICE_CHANGE_PASSWORD_ENV);
	else if (login->password != NULL) advise(p, ADVICE_CHANGE_PASSWORD);
	else advise(p, p->is_redis ? ADVICE_SET_PASSWORD : ADVICE_SET_LOGIN);
}

/* For a server with replicas, do not advise changing a role: only the coordinator or Sentinel may
 * do that. */
static void help_readonly(struct patient *p)
{
	advise(p, ADVICE_SEE_ROLE);
	if (p->is_replicated || p->is_cluster) {
		say(p, "proxies look for the new primary by themselves");
		return;
	}
	advise(p, ADVICE_MAKE_MASTER);
	if (p->may_change_ring) advise(p, ADVICE_FOLLOW_MASTER);
	else if (p->has_dns) say(p, "if its primary has taken over, point DNS at that primary");
	else if (!p->is_in_tree) say(p, "if its primary has taken over: " IN_THE_FILE);
}

static void help_memory(struct patient *p)
{
	if (p->is_redis) advise(p, ADVICE_MORE_MEMORY);
	else say(p, "delete keys, or start it with more memory (-m), or let it evict (no -M)");
	if (p->may_change_ring)
		advise(p, p->is_replicated ? ADVICE_ADD_REPLICATED_SERVER : ADVICE_ADD_SERVER);
}

static void help_unreachable(struct patient *p)
{
	if (p->is_cluster)
		say(p, "start that node again, or check the network to it. If it has failed, the "
		       "Cluster promotes one of its replicas");
	else if (p->is_replicated)
		advise_after(p,
			     "start that instance again, or check the network to it. To list the "
			     "instances: ",
			     ADVICE_SEE_SERVERS);
	else if (p->may_change_ring) advise(p, ADVICE_REPLACE_DEAD);
	else if (p->has_dns)
		say(p,
		    "start it again to bring it back. If it is gone for good, take it out of DNS");
	else if (p->is_in_tree) say(p, "start it again to bring it back");
	else say(p, "start it again to bring it back. If it is gone for good: " IN_THE_FILE);
}

static void help_cluster(struct patient *p)
{
	if (p->is_cluster)
		say(p, "the Cluster does not serve all slots: check it with its own tools");
	else if (p->has_dns) say(p, "start the server again with `cluster-enabled no`");
	else
		say(p,
		    "give the pool `distribution: redis_cluster`, or start the server again with "
		    "`cluster-enabled no`");
}

static bool may_add_replica(const struct patient *p)
{
	return p->is_replicated && p->is_in_tree && pool_is_coordinated(p->context->pool);
}

/* Append to `out` the address of each replica in the pool's configuration. This is the fallback if
 * the coordinator has not reported on the server. */
static void add_listed_replicas(const struct patient *p, json_t *out)
{
	for (uint32_t i = 0; p->is_replicated && i < server_instance_count(p->server); i++) {
		struct scratch text = { 0 };
		replica_spec_print(
		    &(struct replica_spec){ .endpoint = server_instance_at(p->server, i).endpoint },
		    &text);
		if (!slice_eq(scratch_slice(&text), slice_of(p->names.address)))
			json_array_append_new(out, json_stringn(text.p, text.n));
		scratch_fini(&text);
	}
}

/* Returns the addresses of the replicas that are to blame for unconfirmed writes. A write fails
 * only if no replica confirms it, so every replica that follows the primary must be slow. */
static json_t *slow_replicas(const struct patient *p)
{
	json_t *following = json_array(), *others = json_array();
	const json_t *instance = NULL;
	size_t i = 0;
	json_array_foreach (p->instances, i, instance) {
		const char *role = text_in(instance, "role");
		if (strcmp(role, "primary") == 0) continue;
		json_array_append_new(strcmp(role, "away") == 0 ? others : following,
				      json_string(text_in(instance, "address")));
	}
	if (p->instances == NULL) add_listed_replicas(p, following);
	if (json_array_size(following) == 0) json_array_extend(following, others);
	json_decref(others);
	return following;
}

static void help_unconfirmed(struct patient *p, json_t *fault)
{
	json_t *slow = slow_replicas(p);
	if (json_array_size(slow) == 0) {
		advise_after(p, "look for a slow replica: ", ADVICE_SEE_SERVERS);
	} else {
		json_object_set(fault, "slow_replicas", slow);
		turn_to(p, json_string_value(json_array_get(slow, 0)));
		advise(p, ADVICE_SEE_SLOWLOG);
		if (may_add_replica(p)) advise(p, ADVICE_ADD_FASTER_REPLICA);
	}
	json_decref(slow);
}

/* --- the proxy ----------------------------------------------------------------------------- */

/* Advise enabling an option. For a pool in the tree, `which` selects the twinringctl command to
 * print. For a pool in a file, print `setting`, which is the same option and value as YAML. */
static void help_option(struct patient *p, enum advice which, const char *setting)
{
	if (p->is_in_tree) {
		advise(p, which);
	} else if (p->context->source == DIAGNOSIS_OF_DYNOMITE) {
		say(p, "change the client: a dyn_o_mite.yml has no option for this");
	} else {
		scratch_printf(&p->help, "to allow them, give the pool `%s`: " IN_THE_FILE,
			       setting);
	}
}

/* Scripts without keys need either `broadcast_scripts` or `keyless_scripts`. Describe both options,
 * and let the operator choose. We cannot tell which option the scripts need, and with the wrong
 * option they give wrong results. */
static void help_keyless(struct patient *p)
{
	if (!p->is_in_tree) {
		say(p,
		    "give the pool `broadcast_scripts: true` if these scripts only find or delete "
		    "keys, as with SCAN, or `keyless_scripts: true` if they use no "
		    "keys: " IN_THE_FILE);
		return;
	}
	advise(p, ADVICE_ALLOW_BROADCAST);
	advise(p, ADVICE_ALLOW_KEYLESS);
}

static void help_proxy_memory(struct patient *p)
{
	if (p->context->source == DIAGNOSIS_OF_DYNOMITE)
		say(p, "look for large values, and for a node that hangs");
	else advise_after(p, "raise it, or look for large values: ", ADVICE_SEE_TOP);
}

/* Advise reading a log. In Kubernetes, the advice names the pod whose proxy saw the fault. The
 * fault has that pod in its member "seen_in_pod". If the member is missing, name our own pod. */
static void help_log(struct patient *p, const json_t *fault, enum advice on_host,
		     enum advice in_pod)
{
	char own[KUBERNETES_NAME_SIZE];
	const char *pod = text_in(fault, "seen_in_pod");
	p->names.host = *pod != '\0' ? pod : kubernetes_own_pod(own);
	advise(p, kubernetes_is_in_pod() ? in_pod : on_host);
	p->names.host = NULL;
}

/* --- all faults ---------------------------------------------------------------------------- */

static void help_fault(struct patient *p, json_t *fault)
{
	switch (fault_by_name(text_in(fault, "error"))) {
	case FAULT_NONE:
	case FAULT_MAX: say(p, "read the log of the proxies"); break;
	case FAULT_READONLY: help_readonly(p); break;
	case FAULT_OOM: help_memory(p); break;
	case FAULT_MISCONF: advise(p, ADVICE_SAVE_AGAIN); break;
	case FAULT_NOPERM:
		advise(p, ADVICE_SEE_DENIALS);
		advise(p, p->login.user != NULL ? ADVICE_GRANT_USER : ADVICE_GRANT_DEFAULT);
		if (p->context->pool != NULL && p->context->pool->gutter_ms > 0)
			say(p, "the gutter needs the rule ~" OWN_GUTTER_PREFIX "*");
		break;
	case FAULT_NOREPLICAS:
		advise(p, may_add_replica(p) ? ADVICE_ADD_REPLICA : ADVICE_SEE_REPLICAS);
		break;
	case FAULT_DENIED:
		say(p, "give it a password");
		help_password(p);
		break;
	case FAULT_NOAUTH:
	case FAULT_WRONGPASS: help_password(p); break;
	case FAULT_LOADING: advise(p, ADVICE_SEE_LOADING); break;
	case FAULT_MASTERDOWN: advise(p, ADVICE_SEE_ROLE); break;
	case FAULT_BUSY:
		advise(p, ADVICE_KILL_SCRIPT);
		if (may_add_replica(p)) advise(p, ADVICE_PROMOTE_PAST_SCRIPT);
		break;
	case FAULT_CLUSTER: help_cluster(p); break;
	case FAULT_MAXCLIENTS:
		if (p->is_redis) advise(p, ADVICE_MORE_CLIENTS);
		else say(p, "start it with a higher limit (-c)");
		break;
	case FAULT_NO_DB:
		say(p, "raise `databases` in the server's configuration, and restart it");
		break;
	case FAULT_UNREACHABLE: help_unreachable(p); break;
	case FAULT_TIMEOUT:
		advise_after(p, "check its host and the network. Slow requests and hot keys: ",
			     ADVICE_SEE_TOP);
		break;
	case FAULT_OVERLOADED:
		advise_after(p, "look for a hot key or slow requests: ", ADVICE_SEE_TOP);
		break;
	case FAULT_TLS: help_log(p, fault, ADVICE_SEE_PROXY_LOG, ADVICE_SEE_PROXY_POD_LOG); break;
	case FAULT_PROTOCOL:
		advise_after(
		    p, "check the pool's `protocol`, and that the right program listens there: ",
		    ADVICE_SEE_SERVERS);
		break;
	case FAULT_IS_REDIS:
		advise(p, p->has_dns ? ADVICE_SPEAK_REDIS_CACHE : ADVICE_SPEAK_REDIS);
		break;
	case FAULT_UNCONFIRMED: help_unconfirmed(p, fault); break;
	case FAULT_UNKNOWN_COMMAND:
		say(p, "look for `rename-command` in its configuration, or use a newer version");
		break;
	case FAULT_SERVER_ERROR: say(p, "read the server's log"); break;
	case FAULT_OLD_TOPOLOGY:
		help_log(p, fault, ADVICE_SEE_AGENT_LOG, ADVICE_SEE_AGENT_POD_LOG);
		break;
	case FAULT_MOVING:
		advise_after(p, "see what the change waits for: ", ADVICE_SEE_TRANSITION);
		break;
	case FAULT_PROXY_MEMORY: help_proxy_memory(p); break;
	case FAULT_SPREAD_TRANSACTION:
		help_option(p, ADVICE_SPLIT_TRANSACTIONS, "transactions: per_server");
		break;
	case FAULT_SPREAD_KEYS:
		say(p, "give the keys of such a command one hash tag: see the pool's `hash_tag`");
		break;
	case FAULT_OTHER_TAGS:
		help_option(p, ADVICE_ALLOW_OTHER_TAGS, "keys_together: server");
		break;
	case FAULT_NO_FLUSH: help_option(p, ADVICE_ALLOW_FLUSH, "allow_flush: true"); break;
	case FAULT_NO_SCRIPTS: help_option(p, ADVICE_ALLOW_SCRIPTS, "allow_scripts: true"); break;
	case FAULT_NO_KEYLESS: help_keyless(p); break;
	case FAULT_NO_CONFIG: help_option(p, ADVICE_ALLOW_CONFIG, "allow_config: true"); break;
	case FAULT_NO_DATABASE: say(p, "add the database to the pool's `databases`"); break;
	case FAULT_VALUE_MAX: help_option(p, ADVICE_ALLOW_LARGE_VALUES, "value_max: SIZE"); break;
	case FAULT_REQUEST_MAX: say(p, "raise `request_max`: " IN_THE_FILE); break;
	case FAULT_REPLY_MAX: say(p, "raise `reply_max`: " IN_THE_FILE); break;
	case FAULT_WATCH_MAX: say(p, "raise `watch_max`: " IN_THE_FILE); break;
	case FAULT_CLIENT_LIMIT:
		say(p, "look for an application that leaks connections, or raise the "
		       "limit: " IN_THE_FILE);
		break;
	case FAULT_FILE_LIMIT:
		say(p, "look for an application that leaks connections, or restart the proxy with "
		       "a higher `LimitNOFILE` (ulimit -n)");
		break;
	}
}

static struct patient patient_of(const struct diagnosis_context *context, const char *server)
{
	const struct pool_spec *ring = context->pool;
	if (ring != NULL && context->next != NULL && pool_spec_server(ring, server) == NULL)
		ring = context->next;
	struct patient p = {
		.context = context,
		.server = ring != NULL ? pool_spec_server(ring, server) : NULL,
		.instances =
		    json_object_get(json_object_get(context->replicated, server), "copies"),
		.names = { .pool = context->name, .server = server },
		.is_redis = ring == NULL || ring->protocol == PROTOCOL_REDIS,
		.is_in_tree = context->source == DIAGNOSIS_IN_TREE,
		.has_dns = context->servers == DIAGNOSIS_SERVERS_FROM_DNS,
	};
	p.is_cluster = ring != NULL && pool_is_cluster(ring);
	p.may_change_ring = p.is_in_tree && !p.is_cluster &&
			    context->servers == DIAGNOSIS_SERVERS_LISTED && context->next == NULL &&
			    (ring == NULL || !pool_is_single(ring));
	p.is_replicated = !p.is_cluster && p.server != NULL && p.server->replicas.count > 0;
	if (ring != NULL) p.login = credentials_of(ring, p.server);
	return p;
}

/* Free the state, and return the advice. */
static json_t *patient_end(struct patient *p)
{
	json_t *help = json_stringn(p->help.p, p->help.n);
	scratch_fini(&p->help);
	scratch_fini(&p->redis_cli);
	return help;
}

void diagnosis_add(const struct diagnosis_context *context, json_t *fault)
{
	const char *server = text_in(fault, "server");
	const char *address = text_in(json_object_get(context->replicated, server), "primary");
	struct patient p = patient_of(context, server);
	if (*address == '\0') address = text_in(fault, "primary");
	if (*address != '\0') json_object_set_new(fault, "copy", json_string(address));
	else address = text_in(fault, "address");
	turn_to(&p, address);
	help_fault(&p, fault);
	json_object_set_new(fault, "help", patient_end(&p));
}

bool diagnosis_is_outdated(const struct diagnosis_context *context, const json_t *fault)
{
	const json_t *report = json_object_get(context->replicated, text_in(fault, "server"));
	const char *seen_at = text_in(fault, "primary"), *primary = text_in(report, "primary");
	const json_t *instance = NULL;
	size_t i = 0;
	if (*primary == '\0' || strcmp(seen_at, primary) == 0) return false;
	/* The fault was seen at an address other than the primary's. The fault is outdated only if
	 * that address belongs to another instance in the report. Proxies give an IP address in a
	 * fault. So if the report lists the instances by host name, no instance matches, and the
	 * fault counts as current. */
	json_array_foreach (json_object_get(report, "copies"), i, instance)
		if (strcmp(text_in(instance, "address"), seen_at) == 0) return true;
	return false;
}

json_t *diagnosis_of_instances(const struct diagnosis_context *context, const char *server)
{
	struct patient p = patient_of(context, server);
	const json_t *instance = NULL, *refusing = NULL;
	bool is_login_good = false;
	size_t i = 0;
	if (*text_in(json_object_get(context->replicated, server), "primary") != '\0') return NULL;
	json_array_foreach (p.instances, i, instance) {
		is_login_good |=
		    json_is_integer(json_object_get(json_object_get(instance, "data"), "keys"));
		if (refusing == NULL && fault_quoted_in(text_in(instance, "problem")) != FAULT_NONE)
			refusing = instance;
	}
	if (refusing == NULL) return NULL;
	const enum fault f = fault_quoted_in(text_in(refusing, "problem"));
	json_t *fault = json_pack("{s:s}", "error", fault_name(f));
	turn_to(&p, text_in(refusing, "address"));
	if (is_login_good && (f == FAULT_NOAUTH || f == FAULT_WRONGPASS || f == FAULT_DENIED))
		scratch_printf(&p.help, "give %s the same password as the other instances",
			       p.names.address);
	else help_fault(&p, fault);
	json_decref(fault);
	return patient_end(&p);
}
