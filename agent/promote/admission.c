/* admission.c - chooses the first primary and admits replicas. */
#include "agent/promote/admission.h"

#include <stdio.h>

#include "agent/promote/fitness.h"
#include "agent/promote/progress.h"
#include "common/model/pool/advice.h"

#define SAY(why, ...) snprintf(why, REPORT_WHY_SIZE, __VA_ARGS__)

/* Returns false, with the reason in `why`, if the coordinator cannot manage this Redis. */
static bool is_usable(const struct instance *instance, char why[REPORT_WHY_SIZE])
{
	if (instance->is_answering && instance->view.is_too_old)
		SAY(why, "%s is older than Redis 6.2", instance->address);
	else if (instance->forbidden[0])
		SAY(why, "%s forbids %s; allow that, or use `promoted_by: other`",
		    instance->address, instance->forbidden);
	else if (instance->is_answering && instance->view.is_cluster)
		SAY(why,
		    "%s is a node of a Redis Cluster, which needs 'distribution: redis_cluster'",
		    instance->address);
	else if (instance->is_answering && instance->view.has_bad_label)
		SAY(why, "%s has a key " REDIS_LABEL_KEY " that is not a label", instance->address);
	else return true;
	return false;
}

static bool shares_history(const struct replica_view *primary, const struct replica_view *v)
{
	return v->role.is_replica && (strcmp(v->role.history, primary->role.history) == 0 ||
				      strcmp(v->role.history, primary->history_before) == 0);
}

static bool has_same_owner(const struct label *a, const struct label *b)
{
	return strcmp(a->cluster, b->cluster) == 0 && strcmp(a->pool, b->pool) == 0 &&
	       strcmp(a->server, b->server) == 0;
}

/* Returns another instance that is the same Redis as `instance` (it has the same run_id), or NULL.
 * Only the primary and the instances before `instance` in c->instances are searched. */
static const struct instance *twin_of(const struct server_case *c, const struct instance *primary,
				      const struct instance *instance)
{
	const char *process = instance->view.role.process;
	if (primary != instance && instance_is(primary, process)) return primary;
	for (uint32_t i = 0; c->instances[i] != instance; i++)
		if (instance_is(c->instances[i], process)) return c->instances[i];
	return NULL;
}

static bool has_no_twin(const struct server_case *c, const struct instance *primary,
			const struct instance *instance, char why[REPORT_WHY_SIZE])
{
	const struct instance *twin = twin_of(c, primary, instance);
	if (twin)
		SAY(why, "%.250s and %.250s are the same Redis", twin->address, instance->address);
	return twin == NULL;
}

/* True if `instance` has newer data than the primary. Always false for a replica that is connected
 * to this primary. Such a replica can seem ahead merely because it was polled after the primary. */
static bool is_ahead(const struct server_case *c, const struct instance *primary,
		     const struct instance *instance)
{
	if (instance->view.role.is_linked && shares_history(&primary->view, &instance->view))
		return false;
	const struct data_position own = progress_position(c, instance);
	const struct data_position theirs = progress_position(c, primary);
	return progress_is_known(c, primary) && (own.term != theirs.term || theirs.progress != 0) &&
	       data_position_compare(own, theirs) > 0;
}

/* True if the instance has no label, and is a former primary or a replica of one. It then has the
 * replication id from which the primary has gone on. A restart from an AOF loses that id. So it is
 * also enough that an instance of the ring in force has a progress counter. */
static bool is_unlabelled_ancestor(const struct server_case *c, const struct instance *primary,
				   const struct instance *instance)
{
	const struct replica_view *v = &instance->view;
	return c->has_record && !c->record.is_unverified && !v->has_label &&
	       (strcmp(v->role.history, primary->view.history_before) == 0 ||
		(instance->is_listed && v->has_progress_key));
}

/* True if the data of an unlabelled ancestor may be from before a gap. It is not if the primary was
 * promoted after the last gap, and has gone on from the ancestor's replication id. */
static bool may_predate_gap(const struct primary_record *r, const struct replica_view *primary,
			    const struct replica_view *ancestor)
{
	return r->gap_count > 0 && replica_view_has_data(ancestor) &&
	       (r->primary_since <= r->gaps[r->gap_count - 1].until_term ||
		strcmp(ancestor->role.history, primary->history_before) != 0);
}

bool admission_may_join(const struct server_case *c, const struct instance *primary,
			const struct instance *instance, char why[REPORT_WHY_SIZE])
{
	const struct replica_view *v = &instance->view;
	if (!is_usable(instance, why) || !has_no_twin(c, primary, instance, why)) return false;
	/* If `instance` has newer data than the primary, refuse `instance`: a sync from the primary
	 * would destroy that data.
	 *
	 * Skip this check if the primary has restarted: its run_id then differs from the one in the
	 * record. The coordinator lets no instance sync from that restarted primary, so no data is
	 * at risk. And `instance` must join, so that it can be promoted. */
	const bool leads = !c->has_record || instance_is(primary, c->record.primary.process);
	const bool is_ancestor = is_unlabelled_ancestor(c, primary, instance);
	const bool may_be_in_gap = progress_is_in_gap(c, instance) ||
				   (is_ancestor && may_predate_gap(&c->record, &primary->view, v));
	if (leads && (may_be_in_gap || is_ahead(c, primary, instance))) {
		SAY(why,
		    "%.200s may hold acknowledged writes that the primary is missing, and as a "
		    "replica it would lose them. Keep its files. To save the writes, stop the "
		    "other instances and promote it; otherwise use another Redis",
		    instance->address);
		return false;
	}
	if (is_ancestor || shares_history(&primary->view, v)) return true;
	if (v->is_loading) {
		SAY(why, "%s is loading its data", instance->address);
		return false;
	}
	if (v->has_label &&
	    (case_owns_label(c, &v->label) ||
	     (primary->view.has_label && has_same_owner(&v->label, &primary->view.label))))
		return true;
	if (v->has_label && v->label.server[0]) {
		SAY(why,
		    "%s has the keys of server %.60s of pool %.60s%s; if it is not used there any "
		    "more, flush it",
		    instance->address, v->label.server, v->label.pool,
		    strcmp(v->label.cluster, c->settings.cluster) == 0 ? "" : " in another fleet");
		return false;
	}
	if (!replica_view_has_data(v)) return true;
	SAY(why, "%s has keys and is not an instance of %.100s; as a replica it would lose them",
	    instance->address, c->settings.server);
	return false;
}

/* --- the first primary --------------------------------------------------------------------- */

struct census {
	const struct instance *host, *in_use, *silent;
	/* the instance whose label names it as the primary of the highest term */
	const struct instance *labelled;
	const struct instance *full[2];	       /* up to two different masters that have keys */
	const struct instance *followed;       /* a master that another instance follows */
	const struct instance *latest_replica; /* a replica with a label of the highest term */
	uint64_t term;
};

static bool is_followed(const struct server_case *c, const struct instance *master)
{
	for (uint32_t i = 0; i < c->instance_count; i++)
		if (c->instances[i] != master && c->instances[i]->is_answering &&
		    shares_history(&master->view, &c->instances[i]->view))
			return true;
	return false;
}

static void count_instance(const struct server_case *c, const struct instance *instance,
			   struct census *n)
{
	const struct replica_view *v = &instance->view;
	if (instance->is_host) n->host = instance;
	if (instance->is_in_use) n->in_use = instance;
	if (!instance->is_answering) {
		n->silent = instance;
		return;
	}
	const bool is_latest = n->term > 0 && v->label.term == n->term;
	if (is_latest && case_is_labelled_primary(c, instance)) n->labelled = instance;
	if (is_latest && v->role.is_replica) n->latest_replica = instance;
	/* The rest of this function applies only to instances that could become the primary. Those
	 * are masters, and new instances that have started with `replicaof 127.0.0.1 0`. Operators
	 * put that line into the configuration file of every instance, even of the intended
	 * primary. It makes Redis start as a replica without a primary
	 * (replica_view_is_detached()). An instance counts as new if it has no label. */
	if (!v->role.is_master && !(replica_view_is_detached(v) && !v->has_label)) return;
	if (is_followed(c, instance)) n->followed = instance;
	if (!replica_view_has_data(v)) return;
	if (!n->full[0]) n->full[0] = instance;
	else if (!instance_is(n->full[0], v->role.process)) n->full[1] = instance;
}

static enum admission take_census(const struct server_case *c, struct census *n,
				  char why[REPORT_WHY_SIZE])
{
	*n = (struct census){ .term = case_highest_term(c) };
	for (uint32_t i = 0; i < c->instance_count; i++) {
		const struct instance *instance = c->instances[i];
		if (!is_usable(instance, why)) return ADMISSION_REFUSED;
		count_instance(c, instance, n);
	}
	for (uint32_t i = 0; i < c->instance_count; i++) {
		const struct instance *instance = c->instances[i];
		const struct replica_view *v = &instance->view;
		if (instance->is_answering ? !v->is_loading || v->role.is_replica
					   : case_has_failed(c, instance))
			continue;
		SAY(why, "%s %s", instance->address,
		    instance->is_answering ? "is loading its data" : "has not answered yet");
		return ADMISSION_PENDING;
	}
	return ADMISSION_GOOD;
}

static enum admission choose_first(const struct server_case *c, const struct census *n,
				   const struct instance **out, char why[REPORT_WHY_SIZE])
{
	/* Two masters that both have keys are normally a conflict. But if the labels show which of
	 * them is the primary, there is no conflict. The other master may just be a former replica,
	 * which became a master when it was removed from the spec. */
	const bool is_known = n->labelled || (n->in_use && n->term > 0);
	if (n->in_use && n->in_use->is_answering && !replica_view_has_data(&n->in_use->view) &&
	    n->full[0] && n->full[0]->view.has_label && !c->settings.confirms_loss) {
		SAY(why, "%.200s has keys, and as a replica of the empty %.200s it would lose them",
		    n->full[0]->address, n->in_use->address);
		return ADMISSION_REFUSED;
	}
	if (n->full[1] && !c->settings.confirms_loss && !is_known) {
		SAY(why,
		    "%.80s and %.80s are both masters with keys; flush one, or add confirm_loss to "
		    "keep only the keys of `host`",
		    n->full[0]->address, n->full[1]->address);
		return ADMISSION_REFUSED;
	}
	const struct instance *first = n->in_use ? n->in_use : n->labelled;
	if (!first && !n->full[1]) first = n->full[0] ? n->full[0] : n->followed;
	if (!first) first = n->host;
	*out = first;
	if (!first || !first->is_answering) {
		SAY(why, "%s does not answer: %s", first ? first->address : "its host",
		    first ? first->why : "");
		return n->in_use ? ADMISSION_REFUSED : ADMISSION_ABSENT;
	}
	/* If the chosen instance has no label and another instance does not answer, wait: that
	 * other instance may have the data. Wait even if the pool seems new. An operator may have
	 * removed the pool and added it again, with the data still on its instances. */
	const bool was_in_use = c->settings.was_labelled && c->settings.mode == CASE_IN_FORCE;
	const bool seems_new = !c->settings.was_labelled && !replica_view_has_data(&first->view);
	if (n->silent && !n->in_use && !first->view.has_label && (was_in_use || seems_new)) {
		SAY(why, "%.590s",
		    ADVISE(FORGET_COPY, .pool = c->settings.pool, .server = c->settings.server,
			   .address = n->silent->address));
		return ADMISSION_ABSENT;
	}
	return ADMISSION_GOOD;
}

static bool may_lead(const struct server_case *c, const struct instance *first,
		     char why[REPORT_WHY_SIZE])
{
	const struct replica_view *v = &first->view;
	if (!v->role.is_master && !replica_view_is_detached(v)) {
		SAY(why,
		    "%.200s is a replica of %.200s:%llu, and no other address can be the primary",
		    first->address, v->master_host, (unsigned long long)v->master_port);
		return false;
	}
	if (!v->has_label || first->is_in_use || !v->label.server[0] ||
	    case_owns_label(c, &v->label))
		return true;
	SAY(why,
	    "%s belongs to server %.60s of pool %.60s; if it is not used there any more, delete "
	    "its "
	    "key " REDIS_LABEL_KEY,
	    first->address, v->label.server, v->label.pool);
	return false;
}

/* Called when the tree has no record for this server. True if the labels show that the server had a
 * primary, and that this primary is not among the masters that answer. */
static bool has_lost_primary(const struct server_case *c, const struct census *n,
			     const struct instance *first)
{
	if (n->term == 0 || n->labelled || n->in_use) return false;
	if (!first || !first->is_answering || !first->view.role.is_master) return true;
	return first->view.label.term < n->term || n->silent ||
	       (n->latest_replica && !is_followed(c, first));
}

static bool is_fit(const struct server_case *c, const struct instance *primary,
		   const struct instance *instance, char why[REPORT_WHY_SIZE])
{
	char reason[REPORT_WHY_SIZE];
	if (fitness_check(c, primary && primary->is_answering ? primary : NULL, instance, reason))
		return true;
	SAY(why, "%.100s %.450s", instance->address, reason);
	return false;
}

static enum admission admit_others(const struct server_case *c, const struct instance *first,
				   struct primary_record *record, char why[REPORT_WHY_SIZE])
{
	for (uint32_t i = 0; i < c->instance_count; i++) {
		const struct instance *instance = c->instances[i];
		if (instance == first || !instance->is_answering || instance->view.is_loading)
			continue;
		if (c->settings.mode == CASE_CANDIDATE && !is_fit(c, first, instance, why))
			return ADMISSION_REFUSED;
		if (admission_may_join(c, first, instance, why)) continue;
		/* One bad replica must not block a server that is already in use. The status report
		 * names that replica. */
		if (c->settings.mode == CASE_IN_FORCE && first->view.label.term > 0) continue;
		if (!c->settings.confirms_loss || !has_no_twin(c, first, instance, why) ||
		    record->follower_count == PRIMARIES_FOLLOWERS_MAX)
			return ADMISSION_REFUSED;
		/* The operator has confirmed the loss of this instance's keys. Record the instance
		 * as a follower right away. Otherwise it would have to join later, and
		 * admission_may_join() would refuse it again because of those keys. */
		const struct instance_process process = instance_process_of(instance);
		primary_record_set_follower(record, &process, FOLLOWER_ACTIVE);
	}
	return ADMISSION_GOOD;
}

/* True if taking over the server's replication would cut off a replica. */
static bool has_unlisted_replica(const struct server_case *c, char why[REPORT_WHY_SIZE])
{
	struct listed_instance listed[CASE_INSTANCES_MAX];
	for (uint32_t i = 0; i < c->instance_count; i++) {
		const struct instance *instance = c->instances[i];
		listed[i] =
		    (struct listed_instance){ .host = instance->host, .port = instance->port };
		if (!instance->is_answering) continue;
		listed[i].role = &instance->view.role;
		listed[i].links = &instance->view.links;
	}
	return unlisted_replica_find(listed, c->instance_count, why, REPORT_WHY_SIZE);
}

enum admission admission_first_record(const struct server_case *c, struct primary_record *out,
				      char why[REPORT_WHY_SIZE])
{
	struct census n;
	const struct instance *first = NULL;
	enum admission verdict = take_census(c, &n, why);
	if (verdict != ADMISSION_GOOD) return verdict;
	verdict = choose_first(c, &n, &first, why);
	*out = (struct primary_record){ .term = n.term + 1, .alone = true };
	snprintf(out->server, sizeof(out->server), "%s", c->settings.server);
	if (n.host && has_lost_primary(c, &n, first)) {
		snprintf(out->primary.address, sizeof(out->primary.address), "%s", n.host->address);
		snprintf(out->primary.process, sizeof(out->primary.process), "unknown");
		out->term = n.term;
		out->is_unverified = true;
		return ADMISSION_GOOD;
	}
	if (verdict != ADMISSION_GOOD) return verdict;
	if (!may_lead(c, first, why)) return ADMISSION_REFUSED;
	/* A server that has had a primary must get one again, whatever else replicates from it. */
	if ((c->settings.mode == CASE_CANDIDATE || n.term == 0) && has_unlisted_replica(c, why))
		return ADMISSION_REFUSED;
	out->primary = instance_process_of(first);
	if (first->view.label.term >= out->term) out->term = first->view.label.term + 1;
	/* Proxies never go back to a lower term. So choose a term that is higher than any they may
	 * have seen. The term in the first primary's label can be too low, if that instance was
	 * restored from a backup. */
	if (out->term <= c->past_term) {
		out->term = c->past_term + 1;
		if (progress_is_known(c, first) && first->view.label.term > 0)
			primary_record_add_gap(
			    out, (struct data_gap){ progress_position(c, first), out->term });
	}
	if (first->view.label.intact_since < out->term)
		out->intact_since = first->view.label.intact_since;
	out->primary_since = out->term;
	out->traits = first->view.traits;
	out->cutoff = (struct data_position){ out->term, 0 };
	return admit_others(c, first, out, why);
}

static enum admission admit_new_instances(const struct server_case *c, char why[REPORT_WHY_SIZE])
{
	const struct instance *primary = case_primary(c);
	enum admission verdict = ADMISSION_GOOD;
	for (uint32_t i = 0; primary && i < c->instance_count; i++) {
		const struct instance *instance = c->instances[i];
		if (!instance->is_wanted || instance->is_listed || instance == primary) continue;
		if (!is_usable(instance, why)) return ADMISSION_REFUSED;
		if ((!instance->is_answering && !case_has_failed(c, instance)) ||
		    !primary->is_tried)
			verdict = ADMISSION_PENDING;
		else if (instance->is_answering && !case_is_follower(c, instance) &&
			 (!admission_may_join(c, primary, instance, why) ||
			  !is_fit(c, primary, instance, why)))
			return ADMISSION_REFUSED;
	}
	return verdict;
}

enum admission admission_of_spec(const struct server_case *c, char why[REPORT_WHY_SIZE])
{
	struct primary_record first;
	if (c->has_record && c->settings.mode == CASE_CANDIDATE && has_unlisted_replica(c, why))
		return ADMISSION_REFUSED;
	if (c->has_record) return admit_new_instances(c, why);
	if (c->settings.mode != CASE_CANDIDATE) return ADMISSION_GOOD;
	const enum admission verdict = admission_first_record(c, &first, why);
	return verdict == ADMISSION_ABSENT ? ADMISSION_GOOD : verdict;
}
