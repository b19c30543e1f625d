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
	const struct shard_status *shard; /* NULL: the server has no report on replicas */
	struct arena *a;
	struct credentials login;
	struct advice_names names;
	bool is_redis, is_replicated, is_cluster, is_in_tree, has_dns;
	/* `twinringctl replace` and `expand` can run on this pool right now. */
	bool may_change_ring;
	struct scratch redis_cli, help;
};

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

/* The replicas in the pool's configuration. This is the fallback if the coordinator has not
 * reported on the server. */
static struct texts listed_replicas(const struct patient *p)
{
	struct texts out = { 0 };
	for (uint32_t i = 0; p->is_replicated && i < server_instance_count(p->server); i++) {
		const struct replica_spec listed = server_instance_at(p->server, i);
		const char *address = instance_address(p->a, &listed.endpoint);
		if (!text_eq(address, p->names.address)) texts_add(p->a, &out, address);
	}
	return out;
}

/* Returns the addresses of the replicas that are to blame for unconfirmed writes. A write fails
 * only if no replica confirms it, so every replica that follows the primary must be slow. */
static struct texts slow_replicas(const struct patient *p)
{
	struct texts following = { 0 }, others = { 0 };
	if (p->shard == NULL) return listed_replicas(p);
	array_each (i, p->shard->instances)
		if (!text_eq(i->role, "primary"))
			texts_add(p->a, text_eq(i->role, "away") ? &others : &following,
				  i->address);
	return following.count > 0 ? following : others;
}

static void help_unconfirmed(struct patient *p, struct pool_fault *fault)
{
	fault->slow_replicas = slow_replicas(p);
	if (fault->slow_replicas.count == 0) {
		advise_after(p, "look for a slow replica: ", ADVICE_SEE_SERVERS);
		return;
	}
	turn_to(p, fault->slow_replicas.items[0]);
	advise(p, ADVICE_SEE_SLOWLOG);
	if (may_add_replica(p)) advise(p, ADVICE_ADD_FASTER_REPLICA);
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

/* Advise reading a log. In Kubernetes, the advice names the pod whose proxy saw the fault, or
 * else our own pod. */
static void help_log(struct patient *p, const struct pool_fault *fault, enum advice on_host,
		     enum advice in_pod)
{
	char own[KUBERNETES_NAME_SIZE];
	p->names.host = text_or(fault->seen_in_pod, kubernetes_own_pod(own));
	advise(p, kubernetes_is_in_pod() ? in_pod : on_host);
	p->names.host = NULL;
}

/* --- all faults ---------------------------------------------------------------------------- */

static void help_fault(struct patient *p, struct pool_fault *fault)
{
	switch (fault_by_name(fault->error)) {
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
	case FAULT_NO_DATABASE:
		say(p, "`distribution: single` gives a pool of one server the server's databases. "
		       "The option `databases` adds new, empty ones");
		break;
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

static struct patient patient_of(struct arena *a, const struct diagnosis_context *context,
				 const char *server)
{
	const struct pool_spec *ring = context->pool;
	if (ring != NULL && context->next != NULL && pool_spec_server(ring, server) == NULL)
		ring = context->next;
	struct patient p = {
		.context = context,
		.server = ring != NULL ? pool_spec_server(ring, server) : NULL,
		.shard = array_find(context->shards, server),
		.a = a,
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
static const char *patient_end(struct patient *p)
{
	scratch_fini(&p->redis_cli);
	return arena_take(p->a, &p->help);
}

void diagnosis_add(struct arena *a, const struct diagnosis_context *context,
		   struct pool_fault *fault)
{
	struct patient p = patient_of(a, context, text_or(fault->server, ""));
	fault->instance = text_or(p.shard != NULL ? p.shard->primary : NULL, fault->primary);
	turn_to(&p, text_or(fault->instance, text_or(fault->address, "")));
	help_fault(&p, fault);
	fault->help = patient_end(&p);
}

bool diagnosis_is_outdated(const struct diagnosis_context *context, const struct pool_fault *fault)
{
	const struct shard_status *shard = array_find(context->shards, fault->server);
	if (shard == NULL || !text_is_set(shard->primary) ||
	    text_eq(fault->primary, shard->primary))
		return false;
	/* The fault was seen at an address other than the primary's. The fault is outdated only if
	 * that address belongs to another instance in the report. Proxies give an IP address in a
	 * fault. So if the report lists the instances by host name, no instance matches, and the
	 * fault counts as current. */
	return array_find(shard->instances, fault->primary) != NULL;
}

const char *diagnosis_of_shard(struct arena *a, const struct diagnosis_context *context,
			       const struct shard_status *shard)
{
	const struct instance_status *refusing = NULL;
	bool is_login_good = false;
	if (shard == NULL || text_is_set(shard->primary)) return NULL;
	array_each (i, shard->instances) {
		is_login_good |= i->data.keys.is_known;
		if (refusing == NULL && fault_quoted_in(i->problem) != FAULT_NONE) refusing = i;
	}
	if (refusing == NULL) return NULL;
	struct patient p = patient_of(a, context, shard->server);
	const enum fault f = fault_quoted_in(refusing->problem);
	turn_to(&p, refusing->address);
	if (is_login_good && (f == FAULT_NOAUTH || f == FAULT_WRONGPASS || f == FAULT_DENIED))
		scratch_printf(&p.help, "give %s the same password as the other instances",
			       p.names.address);
	else help_fault(&p, &(struct pool_fault){ .error = fault_name(f) });
	return patient_end(&p);
}

const char *diagnosis_of_old_keys(struct arena *a, const struct diagnosis_context *context,
				  const char *address, uint32_t database)
{
	const struct pool_spec *ring = context->pool;
	struct patient p = patient_of(a, context, ring != NULL ? ring->servers->ring_name : "");
	turn_to(&p, address);
	p.names.number = database;
	advise(&p, ADVICE_USE_OLD_KEYS);
	advise(&p, ADVICE_FLUSH_OLD_KEYS);
	return patient_end(&p);
}
