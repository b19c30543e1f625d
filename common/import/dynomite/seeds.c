#include "common/import/dynomite/seeds.h"

#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "common/base/memory.h"
#include "common/base/scratch.h"

enum { HOST_MAX = 240, SHOWN_MAX = 40 };

/* How much of a text a message shows, for "%.*s". */
static int shown(struct slice text)
{
	return text.n < SHOWN_MAX ? (int)text.n : SHOWN_MAX;
}

static bool has_control(struct slice text)
{
	for (size_t i = 0; i < text.n; i++)
		if ((unsigned char)text.p[i] < 0x20 || text.p[i] == 0x7f) return true;
	return false;
}

bool dynomite_token_read(struct slice text, const struct node *at, uint32_t *token_out,
			 struct report *r)
{
	uint64_t token = 0;
	if (memchr(text.p, ',', text.n) != NULL) {
		report_error(r, at, AT_VALUE,
			     "a node has one token, not '%.*s': Dynomite never supported several",
			     shown(text), text.p);
		return false;
	}
	if (!slice_number(text, &token) || token > UINT32_MAX) {
		report_error(r, at, AT_VALUE,
			     "a token must be a whole number from 0 to 4294967295, not '%.*s'",
			     shown(text), text.p);
		return false;
	}
	*token_out = (uint32_t)token;
	return true;
}

bool dynomite_name_check(struct slice name, const char *what, const struct node *at,
			 struct report *r)
{
	const char *fault = NULL;
	if (name.n == 0) fault = "is empty";
	else if (name.n > DYNOMITE_NAME_MAX) fault = "is longer than 120 bytes";
	else if (has_control(name)) fault = "holds a control character";
	else if (memchr(name.p, ':', name.n) != NULL)
		fault = "holds a ':', which separates the fields of a seed";
	if (fault != NULL) report_error(r, at, AT_VALUE, "the name of the %s %s", what, fault);
	return fault == NULL;
}

/* --- one seed ------------------------------------------------------------------------------ */

/* Cut `text` at its last `delimiter`. False: it has none. */
static bool cut_tail(struct slice *text, char delimiter, struct slice *tail_out)
{
	const char *cut = memrchr(text->p, delimiter, text->n);
	if (cut == NULL) return false;
	*tail_out = (struct slice){ cut + 1, text->n - (size_t)(cut + 1 - text->p) };
	text->n = (size_t)(cut - text->p);
	return true;
}

static bool seed_read_endpoint(struct slice host, struct slice port, const struct node *at,
			       struct endpoint *out, struct report *r)
{
	uint64_t number = 0;
	if (!slice_number(port, &number) || number == 0 || number > UINT16_MAX) {
		report_error(r, at, AT_VALUE,
			     "the port must be a whole number from 1 to 65535, not '%.*s': a seed "
			     "is host:port:rack:datacenter:token",
			     shown(port), port.p);
		return false;
	}
	if (host.n > 2 && host.p[0] == '[' && host.p[host.n - 1] == ']')
		host = (struct slice){ host.p + 1, host.n - 2 };
	/* A host has no colon, or at least two if it is an IPv6 address. Exactly one colon means
	 * that the seed has too many fields. */
	const char *colon = memchr(host.p, ':', host.n);
	const bool has_one_colon = colon != NULL && colon == memrchr(host.p, ':', host.n);
	if (host.n == 0 || host.n > HOST_MAX || has_one_colon || has_control(host) ||
	    strcspn(host.p, " []/|,") < host.n) {
		report_error(r, at, AT_VALUE,
			     "'%.*s' is no host: a seed is one host:port:rack:datacenter:token",
			     shown(host), host.p);
		return false;
	}
	*out = (struct endpoint){ .host = xstrndup(host.p, host.n), .port = (uint16_t)number };
	return true;
}

/* Parse from the right, as Dynomite does. A name after the token is ignored. */
static bool seed_read(const struct node *at, struct dynomite_node *out, struct report *r)
{
	struct slice host = slice_of(at->text), port, rack, site, token;
	if (!cut_tail(&host, ':', &token) || !cut_tail(&host, ':', &site) ||
	    !cut_tail(&host, ':', &rack) || !cut_tail(&host, ':', &port)) {
		report_error(r, at, AT_VALUE, "'%.80s' is not host:port:rack:datacenter:token",
			     at->text);
		return false;
	}
	token.n = strcspn(token.p, " ");
	if (!dynomite_token_read(token, at, &out->token, r) ||
	    !dynomite_name_check(rack, "rack", at, r) ||
	    !dynomite_name_check(site, "datacenter", at, r) ||
	    !seed_read_endpoint(host, port, at, &out->endpoint, r))
		return false;
	out->rack = xstrndup(rack.p, rack.n);
	out->site = xstrndup(site.p, site.n);
	out->line = at->line;
	return true;
}

/* --- all nodes ----------------------------------------------------------------------------- */

bool dynomite_same_rack(const struct dynomite_node *a, const struct dynomite_node *b)
{
	return strcmp(a->rack, b->rack) == 0 && strcmp(a->site, b->site) == 0;
}

static bool is_ipv4(const char *host)
{
	return host[strspn(host, "0123456789.")] == '\0';
}

/* True if the seed is this node. Many clusters give all nodes the same list of seeds, so each node
 * finds itself in the list. */
static bool seed_is_self(const struct dynomite_seeds *s, const struct dynomite_node *seed)
{
	const struct dynomite_node *self = &s->nodes[0];
	if (!dynomite_same_rack(seed, self) || seed->token != self->token) return false;
	if (seed->endpoint.port != self->endpoint.port) return false;
	/* Rack, token and port match. We do not resolve host names here, so if the seed's host or
	 * our own host is a name, assume that the two hosts are the same. */
	return s->listens_everywhere || endpoint_equal(&seed->endpoint, &self->endpoint) ||
	       !is_ipv4(seed->endpoint.host) || !is_ipv4(self->endpoint.host);
}

/* Returns false, and reports the problem, if the seed repeats or contradicts a node of the list. */
static bool seed_is_new(const struct dynomite_seeds *s, const struct dynomite_node *seed,
			const struct node *at, struct report *r)
{
	for (const struct dynomite_node *n = s->nodes; n < s->nodes + s->count; n++) {
		const bool same_place = n->token == seed->token && dynomite_same_rack(n, seed);
		const bool same_address = endpoint_equal(&n->endpoint, &seed->endpoint);
		if (same_place && same_address)
			report_warning(r, at, AT_VALUE,
				       "this seed repeats line %u, and is left out", n->line);
		else if (same_place)
			report_error(r, at, AT_VALUE,
				     "rack '%.40s' of datacenter '%.40s' has the token %u twice, "
				     "first at line %u",
				     seed->rack, seed->site, seed->token, n->line);
		else if (same_address)
			report_error(r, at, AT_VALUE,
				     "%.80s:%u is %s, with another rack, datacenter or token",
				     seed->endpoint.host, seed->endpoint.port,
				     n == s->nodes ? "this node's dyn_listen" : "an earlier seed");
		if (same_place || same_address) return false;
	}
	return true;
}

/* Warn of swapped or misspelled names. Such names silently create another rack or site, which
 * changes the quorum. */
static void seed_warn_of_names(const struct dynomite_seeds *s, const struct dynomite_node *seed,
			       const struct node *at, struct report *r)
{
	const struct dynomite_node *self = &s->nodes[0];
	if (strcmp(seed->rack, self->site) == 0 && strcmp(seed->site, self->site) != 0)
		report_warning(r, at, AT_VALUE,
			       "the rack '%.40s' has the name of this node's datacenter: a seed is "
			       "host:port:rack:datacenter:token",
			       seed->rack);
	for (const struct dynomite_node *n = s->nodes; n < s->nodes + s->count; n++) {
		if (strcasecmp(n->site, seed->site) != 0) continue;
		const bool same_site = strcmp(n->site, seed->site) == 0;
		if (same_site &&
		    (strcasecmp(n->rack, seed->rack) != 0 || dynomite_same_rack(n, seed)))
			continue;
		report_warning(r, at, AT_VALUE,
			       "'%.40s' and '%.40s' differ only in case: they are two %s",
			       same_site ? seed->rack : seed->site, same_site ? n->rack : n->site,
			       same_site ? "racks" : "datacenters");
		return;
	}
}

void dynomite_seeds_add(struct dynomite_seeds *s, const struct node *seed, struct report *r)
{
	struct dynomite_node node = { 0 };
	if (!seed_read(seed, &node, r)) return;
	if (seed_is_self(s, &node)) {
		report_warning(r, seed, AT_VALUE,
			       "this seed has the rack, datacenter and token of this node: it is "
			       "treated as this node, and left out");
	} else if (seed_is_new(s, &node, seed, r)) {
		seed_warn_of_names(s, &node, seed, r);
		s->nodes[s->count++] = node;
		return;
	}
	dynomite_node_fini(&node);
}

void dynomite_node_fini(struct dynomite_node *n)
{
	endpoint_fini(&n->endpoint);
	free(n->rack);
	free(n->site);
}
