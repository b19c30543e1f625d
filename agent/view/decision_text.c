#include "agent/view/decision_text.h"

#include <string.h>

#include "agent/view/out.h"
#include "common/base/scratch.h"

static const struct {
	const char *phase, *text;
} phases[] = {
	{ "prepare", "preparing the servers that get keys" },
	{ "hold", "handing over to the new servers; writes wait for a moment" },
	{ "dual", "keys are moving to their new servers" },
	{ "drain", "all keys are moved; cleaning up" },
	{ "hold-r", "handing back to the old servers; writes wait for a moment" },
	{ "dual-r", "keys are moving back to their old servers" },
	{ "drain-r", "all keys are back; cleaning up" },
	{ "stable", "the old servers have all keys" },
};

/* Reasons that only say that all goes as planned, or that the phase's text has already. */
static const char *const usual_reasons[] = {
	"targets are usable and clean",
	"no proxy writes by the old ring any more",
	"all keys are moved",
	"on the way back",
	"the sources have their keys back",
};

static bool is_usual(const char *reason)
{
	for (size_t i = 0; i < sizeof(usual_reasons) / sizeof(usual_reasons[0]); i++)
		if (strcmp(reason, usual_reasons[i]) == 0) return true;
	return false;
}

/* `why`: "PHASE > PHASE: REASON". False: it has another form. */
static bool put_step(const char *why, struct scratch *out)
{
	const char *arrow = strstr(why, " > "), *colon = arrow != NULL ? strstr(arrow, ": ") : NULL;
	if (colon == NULL) return false;
	const struct slice from = { why, (size_t)(arrow - why) };
	const struct slice to = { arrow + 3, (size_t)(colon - arrow) - 3 };
	const char *reason = colon + 2;
	for (size_t i = 0; i < sizeof(phases) / sizeof(phases[0]); i++) {
		if (!slice_eq(to, slice_of(phases[i].phase))) continue;
		if (is_usual(reason)) scratch_printf(out, "transition: %s", phases[i].text);
		else if (slice_eq(from, to)) scratch_printf(out, "transition: %s", reason);
		else scratch_printf(out, "transition: %s (%s)", phases[i].text, reason);
		return true;
	}
	return false;
}

/* `why`: "3 servers, ring HEX, epoch 2", and perhaps a remark behind it. */
static void put_applied(const char *why, const char *change, struct scratch *out)
{
	const char *ring = strstr(why, ", ring "), *epoch = strstr(why, ", epoch ");
	const char *remark = epoch != NULL ? epoch + strlen(", epoch ") : "";
	scratch_puts(out, SLICE("spec applied: "));
	if (*change != '\0') scratch_printf(out, "%s", change);
	else if (slice_begins(slice_of(why), SLICE("1 servers,")))
		scratch_puts(out, SLICE("1 server"));
	else scratch_printf(out, "%.*s", ring != NULL ? (int)(ring - why) : (int)strlen(why), why);
	scratch_printf(out, "%s", remark + strspn(remark, "0123456789"));
}

/* `why`: "+ s4; ring HEX to HEX, epoch 2". */
static void put_begun(const char *why, const char *change, struct scratch *out)
{
	const char *ring = strstr(why, "; ring ");
	scratch_puts(out, SLICE("transition begun"));
	if (*change != '\0') scratch_printf(out, ": %s", change);
	else if (ring != NULL) scratch_printf(out, ": %.*s", (int)(ring - why), why);
}

/* False: the entry's own words are good as they are. */
static bool put_known(const json_t *entry, struct scratch *out)
{
	const char *what = out_string(entry, "what"), *why = out_string(entry, "why");
	const char *change = out_string(entry, "change"), *where = out_string(entry, "where");
	const char *epoch = strstr(why, ": epoch ");
	if (strcmp(what, "step") == 0) return put_step(why, out);
	if (strcmp(what, "applied") == 0) put_applied(why, change, out);
	else if (strcmp(what, "transition begun") == 0) put_begun(why, change, out);
	else if (strcmp(what, "transition done") == 0)
		scratch_puts(out, SLICE("transition done: the new list of servers is in force"));
	else if (strcmp(what, "transition undone") == 0)
		scratch_puts(out, SLICE("transition undone: the servers stay as they were"));
	else if (strcmp(what, "failing") == 0 || strcmp(what, "hits collapsed") == 0)
		scratch_printf(out, "%s", why);
	else if (strcmp(what, "server restarted") == 0 && *out_string(entry, "server") != '\0')
		scratch_printf(out, "server restarted: %s; %s", out_string(entry, "server"), why);
	else if (strcmp(what, "refused") == 0)
		scratch_printf(out, "spec refused: %s%s%s", where, *where != '\0' ? ": " : "", why);
	else if (strcmp(what, "put back") == 0 && epoch != NULL)
		scratch_printf(out, "put back: %.*s", (int)(epoch - why), why);
	else if (*change != '\0') scratch_printf(out, "%s: %s", what, change);
	else return false;
	return true;
}

void decision_add_text(json_t *entry)
{
	struct scratch text = { 0 };
	const char *server = out_string(entry, "server"), *why = out_string(entry, "why");
	if (!put_known(entry, &text))
		scratch_printf(&text, "%s%s%s%s%s", server, *server != '\0' ? " " : "",
			       out_string(entry, "what"), *why != '\0' ? ": " : "", why);
	scratch_put(&text, "", 1);
	json_object_set_new(entry, "text", json_string(text.p));
	scratch_fini(&text);
}
