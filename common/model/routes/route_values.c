#include "common/model/routes/route_values.h"

#include <stdlib.h>

#include "common/base/memory.h"

enum { ROUTE_NUMBER_MAX = INT32_MAX, PREFIX_MAX = 200 };

static int word_find(const char *const *words, const char *word)
{
	for (int i = 0; words[i]; i++)
		if (strcmp(words[i], word) == 0) return i;
	return -1;
}

/* A list for all commands, or a mapping with one for each kind; the others keep their default. */
static void param_read_errors(uint32_t *errors, const struct node *n, struct report *r)
{
	static const char *const kinds[] = {
		[ROUTE_GETS] = "gets", [ROUTE_SETS] = "updates", [ROUTE_DELETES] = "deletes", NULL
	};
	if (n->kind != NODE_MAP) {
		const uint32_t found = route_errors_read(n, r);
		for (int i = 0; i < ROUTE_KINDS; i++) errors[i] = found;
		return;
	}
	NODE_FOREACH (child, n) {
		const int i = word_find(kinds, child->key);
		if (i >= 0) errors[i] = route_errors_read(child, r);
		else report_error(r, child, AT_KEY, "must be gets, updates or deletes");
	}
}

/* -1: it is no number from 0 on. */
static double read_real(const struct node *n)
{
	if (n->kind != NODE_INT && n->kind != NODE_REAL) return -1;
	const double number = strtod(n->text, NULL);
	return number >= 0 && number <= ROUTE_NUMBER_MAX ? number : -1;
}

/* [from, below] */
static bool read_range(const struct node *n, double range_out[2])
{
	if (n->kind != NODE_LIST || n->count != 2) return false;
	range_out[0] = read_real(n->first);
	range_out[1] = read_real(n->first->next);
	return range_out[0] >= 0 && range_out[0] <= range_out[1];
}

static void param_read_keys(double *keys, const struct node *n, struct report *r)
{
	if (!read_range(n, keys) || keys[1] > 1)
		report_error(r, n, AT_VALUE, "'%s' must be like [0, 0.1]: a part of 0 to 1",
			     n->key);
}

static int compare_texts(const void *a, const void *b)
{
	return strcmp(*(char *const *)a, *(char *const *)b);
}

static void param_read_listed(struct route_keys *out, const struct node *n, struct report *r)
{
	if (!settings_expect(n, NODE_LIST, n->key, r) || n->count == 0) return;
	out->keys = xcalloc(n->count, sizeof(*out->keys));
	NODE_FOREACH (child, n)
		if (settings_expect(child, NODE_STRING, "a key", r))
			out->keys[out->count++] = xstrdup(child->text);
	qsort(out->keys, out->count, sizeof(*out->keys), compare_texts);
}

static void param_read_servers(uint32_t *servers, const struct node *n, struct report *r)
{
	double range[2];
	if (!read_range(n, range) || n->first->kind != NODE_INT ||
	    n->first->next->kind != NODE_INT) {
		report_error(r, n, AT_VALUE,
			     "'%s' must be like [0, 2]: the first two servers of the pool", n->key);
		return;
	}
	for (int i = 0; i < 2; i++) servers[i] = (uint32_t)range[i];
}

static void param_read_part(double *fraction, const struct node *n, struct report *r)
{
	*fraction = read_real(n);
	if (*fraction < 0 || *fraction > 1)
		report_error(r, n, AT_VALUE, "'%s' must be from 0 to 1", n->key);
}

static void param_read_rates(struct route_rate *rates, const struct node *n, struct report *r)
{
	static const char *const names[ROUTE_OTHERS][2] = {
		[ROUTE_GETS] = { "gets_rate", "gets_burst" },
		[ROUTE_SETS] = { "sets_rate", "sets_burst" },
		[ROUTE_DELETES] = { "deletes_rate", "deletes_burst" },
	};
	if (!settings_expect(n, NODE_MAP, n->key, r)) return;
	NODE_FOREACH (child, n) {
		const double number = read_real(child);
		double *field = NULL;
		for (int i = 0; i < ROUTE_OTHERS; i++) {
			if (strcmp(child->key, names[i][0]) == 0) field = &rates[i].per_s;
			if (strcmp(child->key, names[i][1]) == 0) field = &rates[i].burst;
		}
		if (!field) report_error(r, child, AT_KEY, "'%.40s' is no rate", child->key);
		else if (number <= 0)
			report_error(r, child, AT_VALUE, "'%s' must be a number above 0",
				     child->key);
		else *field = number;
	}
	if (!n->first) report_error(r, n, AT_VALUE, "'%s' limits nothing", n->key);
	/* At least one request has to fit. */
	for (struct route_rate *rate = rates; rate < rates + ROUTE_OTHERS; rate++) {
		if (rate->burst > 0 && rate->per_s == 0)
			report_error(r, n, AT_VALUE, "a burst needs a rate");
		if (rate->burst == 0) rate->burst = rate->per_s;
		if (rate->burst < 1) rate->burst = 1;
	}
}

static void param_read_warmth(struct route_warmth *warmth, const struct node *n, struct report *r)
{
	struct {
		const char *name;
		double *field;
	} const fields[] = {
		{ "enable_threshold", &warmth->cold_below },
		{ "disable_threshold", &warmth->warm_from },
		{ "start", &warmth->least },
		{ "step", &warmth->step },
		{ "min_requests", &warmth->reads },
	};
	const size_t count = sizeof(fields) / sizeof(fields[0]);
	if (!settings_expect(n, NODE_MAP, n->key, r)) return;
	NODE_FOREACH (child, n) {
		const double number = read_real(child);
		size_t i = 0;
		while (i < count && strcmp(fields[i].name, child->key) != 0) i++;
		if (i == count)
			report_error(r, child, AT_KEY, "'%.40s' is no setting here", child->key);
		else if (number < 0 || (number > 1 && fields[i].field != &warmth->reads))
			report_error(r, child, AT_VALUE, "'%s' must be a part of 1, like 0.1",
				     child->key);
		else *fields[i].field = number;
	}
	if (warmth->cold_below > warmth->warm_from)
		report_error(r, n, AT_VALUE,
			     "'enable_threshold' must not be above 'disable_threshold'");
}

static void param_read_number(uint32_t *out, const struct route_param *p, const struct node *n,
			      struct report *r)
{
	const long long most = p->most > 0 ? p->most : ROUTE_NUMBER_MAX;
	const long long number = n->kind == NODE_INT ? strtoll(n->text, NULL, 10) : -1;
	const bool is_negative = p->type == PARAM_SIGNED && n->kind == NODE_INT && number < 0;
	if (is_negative) *out = (uint32_t)-1;
	else if (number >= p->least && number <= most) *out = (uint32_t)number;
	else if (p->most > 0)
		report_error(r, n, AT_VALUE, "'%s' must be a number from %u to %u", n->key,
			     p->least, p->most);
	else report_error(r, n, AT_VALUE, "'%s' must be a number from %u on", n->key, p->least);
}

static void param_read_word(unsigned *out, const struct route_param *p, const struct node *n,
			    const char *text, struct report *r)
{
	const int index = word_find(p->words, text);
	struct scratch all = { 0 };
	if (index >= 0) {
		*out = (unsigned)index;
		return;
	}
	for (int i = 0; p->words[i]; i++)
		scratch_printf(&all, "%s%s",
			       i == 0		 ? ""
			       : p->words[i + 1] ? ", "
						 : " or ",
			       p->words[i]);
	report_error(r, n, AT_VALUE, "must be %.*s", (int)all.n, all.p);
	scratch_fini(&all);
}

static bool may_be_in_key(const char *text)
{
	for (const char *c = text; *c; c++)
		if ((unsigned char)*c <= ' ' || *c == 0x7f || c - text >= PREFIX_MAX) return false;
	return true;
}

static void *field_of(union route_options *options, const struct route_param *p)
{
	return (char *)options + p->offset;
}

bool route_value_is_text(const struct route_param *p)
{
	return p->type == PARAM_POOL || p->type == PARAM_TEXT || p->type == PARAM_KEY_PART ||
	       p->type == PARAM_REGION || p->type == PARAM_WORD;
}

void route_value_read_text(union route_options *options, const struct route_param *p,
			   const struct node *n, const char *text, struct report *r)
{
	if (p->type == PARAM_WORD) {
		param_read_word(field_of(options, p), p, n, text, r);
		return;
	}
	if ((p->type == PARAM_KEY_PART || p->type == PARAM_REGION) && !may_be_in_key(text))
		report_error(r, n, AT_VALUE, "this cannot be the start of a key");
	if (p->type == PARAM_REGION && *text && !route_is_region(text))
		report_error(r, n, AT_VALUE, "'%.60s' is not like /region/cluster/", text);
	else *(char **)field_of(options, p) = xstrdup(text);
}

void route_value_read(union route_options *options, const struct route_param *p,
		      const struct node *n, struct report *r)
{
	void *field = field_of(options, p);
	switch (p->type) {
	case PARAM_NUMBER:
	case PARAM_SIGNED: param_read_number(field, p, n, r); break;
	case PARAM_BOOL:
		if (!node_truth(n, field)) settings_expect(n, NODE_BOOL, p->key, r);
		break;
	case PARAM_ERRORS: param_read_errors(field, n, r); break;
	case PARAM_KEYS: param_read_keys(field, n, r); break;
	case PARAM_LISTED: param_read_listed(field, n, r); break;
	case PARAM_SERVERS: param_read_servers(field, n, r); break;
	case PARAM_PART: param_read_part(field, n, r); break;
	case PARAM_RATES: param_read_rates(field, n, r); break;
	case PARAM_WARMTH: param_read_warmth(field, n, r); break;
	case PARAM_NONE:
	case PARAM_ROUTE:
	case PARAM_ROUTES:
	case PARAM_CHOICES:
	case PARAM_POOL:
	case PARAM_TEXT:
	case PARAM_KEY_PART:
	case PARAM_REGION:
	case PARAM_WORD:
	case PARAM_LATE: break;
	}
}

void route_values_fini(union route_options *options, const struct route_rule *rule)
{
	ROUTE_PARAM_FOREACH (p, rule) {
		if (p->type == PARAM_LISTED) {
			const struct route_keys *list = field_of(options, p);
			for (uint32_t i = 0; i < list->count; i++) free(list->keys[i]);
			free(list->keys);
		} else if (route_value_is_text(p) && p->type != PARAM_WORD) {
			free(*(char **)field_of(options, p));
		}
	}
}
