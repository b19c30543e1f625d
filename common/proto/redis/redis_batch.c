#include "common/proto/redis/redis_batch.h"

#include "common/proto/redis/redis_import_lua.h"

/* clang-format off */

/* ARGV[3]: the most bytes of a dump. From ARGV[4] on: the keys, each with `width` arguments.
 * each() ends early when `spent`, the work done in bytes, is worth about half a millisecond. */
#define LUA_EACH \
	"local spent=0\n" \
	"local function each(width,fn)\n" \
	" local out,n={},0\n" \
	" for i=4,#ARGV,width do\n" \
	"  local ok,r=pcall(fn,i)\n" \
	"  if not ok and type(r)~='table' then r={err='ERR '..tostring(r)} end\n" \
	"  n=n+1 out[n]=r\n" \
	"  if spent>131072 then break end\n" \
	" end\n" \
	" return out\n" \
	"end\n"

/* Most keys have no lifetime and are on their way forward: their answer is only the value. */
static const char dump_script[] =
	LUA_BEGIN LUA_DUMP LUA_EACH
	"local max=ARGV[3]+0\n"
	"return each(1,function(i)\n"
	" local k,t,given=find(ARGV[i])\n"
	" if t=='none' then return given==1 and {ok='GIVEN'} end\n"
	" local v,size=dump(k,t,max)\n"
	" spent=spent+(size or 32768)\n"
	" if not v then return {err='BIGKEY goes in pieces'} end\n"
	" local left=call('PTTL',k)\n"
	" if left==-1 and given==0 then return v end\n"
	" return {v,left,given}\n"
	"end)";

/* A command costs a script as much as the work that it does. So these scripts ask once for all
 * keys, take a short way with the keys that have nothing special, and leave all others to the
 * functions for one key. records() returns nil if the server does not allow HMGET. */
#define LUA_RECORDS \
	"local function records(keys)\n" \
	" local r=redis.pcall('HMGET',KEYS[3],unpack(keys))\n" \
	" if not r.err then return r end\n" \
	"end\n"

/* A key has three arguments: its name; "g" if it is `given`, then the milliseconds to live, if it
 * has a lifetime; its value.
 *
 * A full server refuses only a script's first write, and would take all keys behind one that it has
 * room for. So the script asks first, by a SET that changes nothing.
 *
 * The short way: forward, to a server with room that has neither the key nor a record of it. */
static const char restore_script[] =
	LUA_BEGIN LUA_RESTORE LUA_EACH LUA_RECORDS
	"local r=try('SET',KEYS[2],ARGV[1],'NX')\n"
	"if full(r) then oom=r end\n"
	"local keys,new,n={},{},0\n"
	"for i=4,#ARGV,3 do keys[(i-1)/3]=ARGV[i] end\n"
	"local known=not fwd and not oom and try('EXISTS',unpack(keys))==0 and records(keys)\n"
	"local out=each(3,function(i)\n"
	" local key,given,left,v=ARGV[i],'',ARGV[i+1],ARGV[i+2]\n"
	" if left~='' then given,left=left:match('^(g?)(.*)$') end\n"
	" if known and not known[(i-1)/3] and v~='' and\n"
	"  not try('RESTORE',key,left=='' and '0' or date(left),v,'ABSTTL','REPLACE').err then\n"
	"  new[n+1],new[n+2],n=key,'1',n+2\n"
	"  return 1\n"
	" end\n"
	" over=false\n"
	" return restore(key,left=='' and -1 or left,given=='g',v)\n"
	"end)\n"
	"if n>0 then call('HSET',KEYS[3],unpack(new)) end\n"
	"return out";

/* The short way: a store has all keys, keeps no copies under other marks, and unlink() has noted
 * this mark for an earlier key. */
static const char unlink_script[] =
	LUA_BEGIN LUA_UNLINK LUA_EACH LUA_RECORDS
	"local keys,prefix,n={unpack(ARGV,4)},copy(ARGV[1],''),0\n"
	"local known=store and try('EXISTS',unpack(keys))==#keys and records(keys)\n"
	"local out=each(1,function(i)\n"
	" local key=ARGV[i]\n"
	" if known and not known[i-3] and noted and #marks<=1 and (marks[1] or ARGV[1])==ARGV[1] and\n"
	"  not try('RENAME',key,prefix..key).err then n=n+1 return 1 end\n"
	" return unlink(key)\n"
	"end)\n"
	"if n>0 then call('INCRBY',room,n) end\n"
	"return out";

/* Only a record that exists is changed: a target that was restarted may have lost the key. */
static const char release_script[] =
	LUA_EPOCH_OR_REFUSE LUA_RECORDS
	"local keys,fields,n={unpack(ARGV,4)},{},0\n"
	"for i,record in ipairs(records(keys) or {}) do\n"
	" if record then fields[n+1],fields[n+2],n=keys[i],ARGV[1],n+2 end\n"
	"end\n"
	"if n>0 then " REDIS_WRITE_EVEN_IF_FULL "redis.call('HSET',KEYS[3],unpack(fields)) end\n"
	"return n/2";

/* ARGV[3], ARGV[4]: cursor and count. SCAN may return more names than unpack() takes. */
static const char drop_script[] =
	LUA_BEGIN
	"local r=call('SCAN',ARGV[3],'MATCH','" REDIS_KEPT_PREFIX "*:*','COUNT',ARGV[4])\n"
	"for i=1,#r[2],1000 do call('UNLINK',unpack(r[2],i,math.min(i+999,#r[2]))) end\n"
	"return {r[1],#r[2]}";

/* clang-format on */

void redis_batch_put_head(struct scratch *out, enum redis_batch_step step,
			  const struct redis_import *im, uint64_t max_bytes, uint32_t key_count)
{
	static const char *const scripts[BATCH_STEPS] = { [BATCH_DUMP] = dump_script,
							  [BATCH_RESTORE] = restore_script,
							  [BATCH_UNLINK] = unlink_script,
							  [BATCH_RELEASE] = release_script };
	const uint64_t width = step == BATCH_RESTORE ? 3 : 1;
	redis_import_put_eval(out, scripts[step], SLICE(REDIS_EPOCH_KEY), im,
			      1 + width * key_count);
	redis_import_put_limit(out, max_bytes);
}

void redis_batch_put_value(struct scratch *out, const struct redis_dump *dump)
{
	struct scratch facts = { 0 };
	if (dump->given) scratch_puts(&facts, SLICE("g"));
	if (dump->left_ms >= 0) scratch_put_u64(&facts, (uint64_t)dump->left_ms);
	resp_put_bulk(out, facts.n ? scratch_slice(&facts) : SLICE(""));
	scratch_fini(&facts);
	resp_put_head(out, '$', dump->value.n - 2);
	scratch_puts(out, dump->value);
}

void redis_batch_put_drop(struct scratch *out, const struct redis_import *im, uint64_t cursor,
			  uint32_t count)
{
	struct scratch digits = { 0 };
	scratch_put_u64(&digits, cursor);
	redis_import_put_eval(out, drop_script, SLICE(REDIS_EPOCH_KEY), im, 2);
	resp_put_bulk(out, scratch_slice(&digits));
	redis_import_put_number(out, count);
	scratch_fini(&digits);
}

bool redis_batch_read_drop(struct slice reply, uint64_t *cursor_out, uint64_t *copies_out)
{
	size_t head = 0;
	uint64_t count = 0;
	int64_t copies = 0;
	if (!resp_array(reply, &head, &count) || count != 2) return false;
	struct slice rest = { reply.p + head, reply.n - head };
	if (!slice_number(resp_text(resp_next_value(&rest)), cursor_out)) return false;
	if (!resp_integer(rest, &copies) || copies < 0) return false;
	*copies_out = (uint64_t)copies;
	return true;
}
