/* session.h - who a client is, and what it has chosen: user, database, dialect, name.
 *
 * Threads:   the worker's own.
 * Ownership: part of the client; session_fini() frees its names.
 */
#ifndef TWINRING_PROXY_SESSION_SESSION_H
#define TWINRING_PROXY_SESSION_SESSION_H

#include "common/model/pool/topology.h"

/* What a Redis client has said of itself; allocated when it first says something. */
struct session_names {
	char *name;	/* CLIENT SETNAME, or NULL          */
	char *lib_name; /* CLIENT SETINFO LIB-NAME, or NULL */
	char *lib_ver;
};

/* CLIENT REPLY: which requests get no reply. */
enum muted {
	MUTED_ALWAYS = 1, /* OFF                                   */
	MUTED_NOW = 2,	  /* the one that was started last         */
	MUTED_NEXT = 4,	  /* the one behind it, because of SKIP    */
	MUTED = MUTED_ALWAYS | MUTED_NOW,
};

/* Why a memcached client's requests are not simply read as text. */
enum session_apart {
	APART_BINARY = 1, /* it has begun with the binary protocol                          */
	APART_LOCKED = 2, /* it has to log in first                                         */
	APART_STEPS = 4,  /* SASL: user and password come in a second request               */
};

/* The options of CLIENT TRACKING: redis/tracking. */
struct tracking_mode {
	bool is_on, is_broadcast, opts_in, opts_out;
	bool skips_own;	   /* NOLOOP */
	bool is_broken;	   /* the target of `redirect` has gone */
	uint64_t redirect; /* a client's id; 0: none */
};

/* The part of a client that local answers may change. */
struct session {
	struct session_names *names; /* NULL: nothing said; session_fini() frees it */
	uint8_t resp;		     /* dialect: 2 or 3                             */
	bool unlimited : 1;	     /* it may do everything: nothing need be checked */
	uint8_t side_route : 4;	     /* enum side_route */
	uint8_t apart : 3;	     /* memcached: enum session_apart */
	uint16_t last_command;	     /* its op_info.id + 1; 0: none yet */
	union {
		struct {
			bool in_transaction;	/* behind a MULTI */
			bool subscribed;	/* to at least one channel */
			uint8_t muted;		/* enum muted */
			bool is_read_only : 1;	/* its listener has `read_only` */
			bool meets_restore : 1; /* some pool has `restoring` */
			bool meets_split : 1; /* its pool has fenced a database, or split one off */
		};
		uint32_t any_state; /* each request tests all at once */
	};
	uint32_t database;	  /* SELECT */
	uint16_t server_database; /* the same with `distribution: single`; else 0 */
	uint8_t silent; /* so many SUBSCRIBEs were answered by the process that it came from */
	uint8_t prefix_bytes;	       /* of `prefix`; 0: keys are as on the servers */
	const char *prefix;	       /* of its database's keys. The newest snapshot's */
	const struct redis_user *user; /* the same; NULL: none of `redis_users` */
};

/* A client that has just come, or sends RESET: with `redis_users` it is the user `default` if that
 * one needs no password, else nobody. With `sasl_users` it is nobody. */
void session_begin(struct session *s, const struct pool_spec *pool);
/* The name of the user who has the pool's own password. */
const char *session_owner_name(const struct pool_spec *pool);
const char *session_user_name(const struct session *s, const struct pool_spec *pool);
void session_fini(struct session *s);

/* A request has come: is it the one that CLIENT REPLY SKIP meant? SUBSCRIBE does not count if it is
 * only repeated after a takeover. */
static inline void session_count_muted(struct session *s)
{
	if (s->silent > 0) return;
	s->muted = (s->muted & MUTED_ALWAYS) | (s->muted & MUTED_NEXT ? MUTED_NOW : 0);
}

#endif
