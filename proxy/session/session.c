#include "proxy/session/session.h"

#include <stdlib.h>

void session_fini(struct session *s)
{
	if (!s->names) return;
	free(s->names->name);
	free(s->names->lib_name);
	free(s->names->lib_ver);
	free(s->names);
	s->names = NULL;
}

const char *session_owner_name(const struct pool_spec *pool)
{
	return pool->auth_user ? pool->auth_user : "default";
}

const char *session_user_name(const struct session *s, const struct pool_spec *pool)
{
	return s->user ? redis_user_name(s->user) : session_owner_name(pool);
}

void session_begin(struct session *s, const struct pool_spec *pool)
{
	if (pool->protocol == PROTOCOL_MEMCACHED) {
		s->user = NULL;
		s->unlimited = pool->sasl_users.count == 0;
		s->apart = s->unlimited ? s->apart & APART_BINARY : s->apart | APART_LOCKED;
		return;
	}
	const struct redis_user *u = redis_users_find(&pool->users, SLICE("default"));
	s->user = u && redis_user_needs_no_password(u) ? u : NULL;
	s->unlimited =
	    s->user ? redis_user_may_all(s->user) : !pool->auth_password && pool->users.count == 0;
}
