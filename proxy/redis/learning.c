#include "proxy/redis/learning.h"

#include "common/proto/redis/resp_learnt.h"
#include "proxy/redis/leaves.h"
#include "proxy/session/replies.h"

struct learning {
	struct worker *worker;
	struct learnt *command;
};

static void learning_on_answer(struct frame *f, struct request *req, const struct answer *a)
{
	struct learning *l = f->owner;
	struct worker *w = l->worker;
	bool told = !a->err && a->kind != REPLY_ERROR;
	learnt_tell(l->command, told ? a->bytes : (struct slice){ 0 });
	free(l);
	request_drop(&w->core, req);
	worker_look_at_paused(w);
}

static void learning_ask(struct client_conn *c, const struct route *entry, const struct route *leaf,
			 struct learnt *command, struct slice question)
{
	struct core *core = &c->worker->core;
	struct learning *l = xcalloc(1, sizeof(*l));
	const struct frame bottom = { .reply = learning_on_answer, .owner = l };
	struct request *req =
	    request_new_own(core, &resp_command_at(RESP_COMMAND_INFO)->op, bottom, question);
	*l = (struct learning){ c->worker, command };
	request_enter_view(req, entry->pool, core->view);
	req->lane = c->id;
	if (c->worker->stopping) request_fail_later(core, req, ERR_SHUTDOWN, NULL);
	else route_send(leaf, req);
}

void client_learn(struct client_conn *c, const struct route *entry,
		  const struct codec_limits *limits, const struct command *cmd)
{
	struct core *core = &c->worker->core;
	struct learnt_commands *all = core->parser.learnt;
	uint32_t first = 0;
	const struct resp_command *row;
	if (learnt_find(all, limits->pool, cmd, &row) == LEARNT_ASKED)
		return; /* for another client */
	const struct route *leaf = entry ? leaf_next_up(entry, core->view, &first) : NULL;
	struct scratch question = { 0 };
	struct learnt *command = learnt_ask(all, limits->pool, cmd, &question);
	if (leaf) {
		learning_ask(c, entry, leaf, command, scratch_slice(&question));
	} else {
		learnt_tell(command, (struct slice){ 0 });
		client_look_again(c);
	}
	scratch_fini(&question);
}
