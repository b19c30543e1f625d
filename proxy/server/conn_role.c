#include "proxy/server/conn_role.h"

#include "common/client/redis_role.h"
#include "common/model/pool/replication.h"
#include "common/proto/redis/resp_commands.h"
#include "common/proto/redis/resp_value.h"

const struct op_info *conn_role_ask(const struct dest *d, struct scratch *out)
{
	if (d->server->copy == NULL) return NULL;
	/* The nodes of a Cluster redirect what is not theirs. A replica has to be told to serve. */
	if (d->pool->slots != NULL) {
		if (!d->server->copy->is_replica) return NULL;
		scratch_puts(out, SLICE(RESP_REQUEST_READONLY));
		return &resp_command_at(RESP_READONLY)->op;
	}
	/* Redis 6 takes one section only; without any it tells both that we need. */
	scratch_puts(out, SLICE(RESP_REQUEST_INFO));
	return &resp_command_at(RESP_LABEL)->op; /* its reply is a text, too */
}

static bool is_expected(const struct dest *d, struct slice reply)
{
	const struct server_copy *copy = d->server->copy;
	struct redis_role role = { 0 };
	redis_role_read(&role, reply);
	if (copy->is_replica)
		return (role.is_replica || role.is_master) &&
		       strcmp(role.process, copy->process) == 0;
	/* During a long script a client must still be able to send SCRIPT KILL. */
	if (!pool_is_coordinated(d->pool->spec))
		return role.is_master || slice_begins(reply, SLICE("-BUSY "));
	return d->label != NULL && d->label->term >= copy->term &&
	       redis_role_is_labelled_primary(&role, d->label);
}

enum err conn_role_answer(struct dest *d, struct slice reply)
{
	/* The server may have lost its last replica since the question. */
	if (d->server->copy == NULL || d->pool->slots != NULL || is_expected(d, reply))
		return ERR_NONE;
	dest_doubt_address(d);
	return ERR_NO_PRIMARY;
}

const struct op_info *conn_role_ask_node(struct scratch *out)
{
	scratch_puts(out, SLICE("*2\r\n$7\r\nCLUSTER\r\n$4\r\nMYID\r\n"));
	return &resp_command_at(RESP_LABEL)->op; /* its reply is a text, too */
}

static bool is_other_node(const struct server_copy *copy, struct slice reply)
{
	if (resp_is_error(reply))
		return slice_begins(reply,
				    SLICE("-ERR This instance has cluster support disabled"));
	return !slice_eq(resp_text(reply), slice_of(copy->process));
}

enum err conn_role_answer_node(struct dest *d, struct slice reply)
{
	/* Seeds have no id, and get no requests. */
	if (d->pool->slots == NULL || !d->pool->slots->are_known ||
	    !is_other_node(d->server->copy, reply))
		return ERR_NONE;
	dest_doubt_address(d);
	return ERR_NO_PRIMARY;
}
