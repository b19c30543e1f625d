#include "proxy/redis/own_client.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/base/memory.h"

enum { NAME_MAX_BYTES = 256 }; /* memory that an idle client may hold by each name */

static bool is_plain(struct slice s)
{
	for (size_t i = 0; i < s.n; i++)
		if (s.p[i] < '!' || s.p[i] > '~') return false;
	return true;
}

static struct session_names *session_names(struct session *s)
{
	if (!s->names) s->names = xcalloc(1, sizeof(*s->names));
	return s->names;
}

static void set_name(char **name, struct slice value)
{
	free(*name);
	*name = NULL;
	if (value.n == 0) return;
	*name = strndup(value.p, value.n);
	if (!*name) abort();
}

bool check_client_name(struct local_reply *a, struct slice name)
{
	bool plain = is_plain(name);
	if (!plain)
		put_error(a, "ERR Client names cannot contain spaces, newlines or special "
			     "characters.");
	else if (name.n > NAME_MAX_BYTES)
		put_error(a, "ERR Client names cannot be longer than %d bytes.", NAME_MAX_BYTES);
	return plain && name.n <= NAME_MAX_BYTES;
}

void session_set_name(struct session *s, struct slice name)
{
	if (name.n || s->names) set_name(&session_names(s)->name, name);
}

void answer_client_setname(struct local_reply *a)
{
	if (!check_client_name(a, arg(a, 2))) return;
	session_set_name(a->env->session, arg(a, 2));
	put_status(a, "OK");
}

void answer_client_getname(struct local_reply *a)
{
	const struct session_names *names = a->env->session->names;
	if (names && names->name) put_bulk(a, names->name);
	else put_nil(a);
}

void answer_client_setinfo(struct local_reply *a)
{
	struct slice what = arg(a, 2), value = arg(a, 3);
	bool lib_name = resp_is(what, "lib-name"), lib_ver = resp_is(what, "lib-ver");
	int shown = (int)(what.n < 64 ? strnlen(what.p, what.n) : 64);
	if (!lib_name && !lib_ver) {
		put_error(a, "ERR Unrecognized option '%.*s'", shown, what.p);
	} else if (!is_plain(value)) {
		put_error(a, "ERR %.*s cannot contain spaces, newlines or special characters.",
			  shown, what.p);
	} else if (value.n > NAME_MAX_BYTES) {
		put_error(a, "ERR %.*s cannot be longer than %d bytes.", shown, what.p,
			  NAME_MAX_BYTES);
	} else {
		struct session_names *names = session_names(a->env->session);
		set_name(lib_name ? &names->lib_name : &names->lib_ver, value);
		put_status(a, "OK");
	}
}

void answer_client_id(struct local_reply *a)
{
	put_int(a, (int64_t)a->env->client_id);
}

static const char *text_of(const char *s)
{
	return s ? s : "";
}

/* With the fields of redis that mean something here. */
void session_describe(const struct local_env *env, const char *command, struct scratch *line)
{
	const struct session *s = env->session;
	struct session_names none = { 0 };
	const struct session_names *names = s->names ? s->names : &none;
	const struct tracking_mode t = env->tracking ? *env->tracking : (struct tracking_mode){ 0 };
	char flags[8];
	snprintf(flags, sizeof(flags), "%s%s%s%s",
		 s->subscribed	     ? "P"
		 : env->waits	     ? "b"
		 : s->in_transaction ? "x"
				     : "",
		 t.is_on ? "t" : "", t.is_broken ? "R" : "", t.is_broadcast ? "B" : "");
	scratch_printf(line,
		       "id=%llu addr=%s laddr=%s fd=0 name=%s age=%llu idle=%llu flags=%s db=%u ",
		       (unsigned long long)env->client_id, env->peer, env->here,
		       text_of(names->name), (unsigned long long)env->connected_s,
		       (unsigned long long)env->idle_s, flags[0] ? flags : "N", s->database);
	scratch_puts(line, SLICE("sub=0 psub=0 ssub=0 multi=-1 qbuf=0 qbuf-free=0 argv-mem=0 "
				 "multi-mem=0 rbs=0 rbp=0 obl=0 oll=0 omem=0 tot-mem=0 events=r "));
	scratch_printf(line, "cmd=%s user=%s redir=%lld resp=%d lib-name=%s lib-ver=%s\n", command,
		       session_user_name(s, env->pool), t.is_on ? (long long)t.redirect : -1,
		       s->resp, text_of(names->lib_name), text_of(names->lib_ver));
}

void answer_client_info(struct local_reply *a)
{
	struct scratch line = { 0 };
	session_describe(a->env, a->cmd->info->name, &line);
	put_text(a, scratch_slice(&line));
	scratch_fini(&line);
}

/* ON or OFF that changes nothing here: who is evicted, and what is touched, the servers decide. */
void answer_client_switch(struct local_reply *a)
{
	if (resp_is(arg(a, 2), "on") || resp_is(arg(a, 2), "off")) put_status(a, "OK");
	else put_error(a, "ERR syntax error");
}

void answer_client_reply(struct local_reply *a)
{
	struct session *s = a->env->session;
	if (resp_is(arg(a, 2), "on")) {
		s->muted = 0;
		put_status(a, "OK");
	} else if (resp_is(arg(a, 2), "off")) {
		s->muted = MUTED_ALWAYS;
	} else if (resp_is(arg(a, 2), "skip")) {
		s->muted |= MUTED_NEXT;
	} else {
		put_error(a, "ERR syntax error");
	}
}

/* The next four are for a client whose tracking is off and stays off: tracking/tracking.h. */
void answer_client_tracking(struct local_reply *a)
{
	if (resp_is(arg(a, 2), "off")) put_status(a, "OK");
	else put_error(a, "ERR syntax error");
}

void answer_client_trackinginfo(struct local_reply *a)
{
	put_map(a, 3);
	put_bulk(a, "flags");
	put_set(a, 1);
	put_bulk(a, "off");
	put_bulk(a, "redirect");
	put_int(a, -1);
	put_bulk(a, "prefixes");
	put_array(a, 0);
}

void answer_client_getredir(struct local_reply *a)
{
	put_int(a, -1);
}

void answer_client_caching(struct local_reply *a)
{
	if (resp_is(arg(a, 2), "yes") || resp_is(arg(a, 2), "no"))
		put_error(a, "ERR CLIENT CACHING can be called only when the client is in tracking "
			     "mode with OPTIN or OPTOUT mode enabled");
	else put_error(a, "ERR syntax error");
}
