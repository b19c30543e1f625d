/* redis_import_lua.h - the parts from which the import scripts are put together.
 *
 * Every script has the same first arguments: see redis_import_put_eval().
 *   KEYS: the key, the epoch key, the hash of moved keys, the set of marks with kept copies
 *   ARGV: the mark, "1" for a store
 *
 * Threads, ownership, errors: none; these are texts.
 */
#ifndef TWINRING_COMMON_PROTO_REDIS_REDIS_IMPORT_LUA_H
#define TWINRING_COMMON_PROTO_REDIS_REDIS_IMPORT_LUA_H

/* clang-format off */

#define LUA_EPOCH_OR_REFUSE \
	"if redis.call('GET',KEYS[2])~=ARGV[1] then\n" \
	" return redis.error_reply('EPOCH is not '..ARGV[1]) end\n"

/* `id` is "7" on the way forward and "7-r" on the way back; `fwd` is "7" on the way back, else nil.
 * Before 7.0 a script that writes after TIME or a scan must say so before it writes anything. */
#define LUA_BEGIN \
	LUA_EPOCH_OR_REFUSE \
	"if redis.replicate_commands then redis.replicate_commands() end\n" \
	"local call,try,store=redis.call,redis.pcall,ARGV[2]=='1'\n" \
	"local id=KEYS[3]:match('[^:]*$')\n" \
	"local fwd=id:match('^(.*)%-r$')\n" \
	"local function has(k) return call('EXISTS',k)==1 end\n" \
	"local function copy(m,k) return '" REDIS_KEPT_PREFIX "'..m..':'..k end\n"

#define LUA_NUMBER "local function num(n) return string.format('%.0f',n) end\n"

#define LUA_LENGTHS \
	"local len={string='STRLEN',list='LLEN',set='SCARD',zset='ZCARD',hash='HLEN'," \
	"stream='XLEN'}\n"

/* At the source. find() returns the name under which the value is, its type, and 1 if this server
 * was given the key on the way forward. A store also looks for a copy that was kept under an
 * earlier mark: the target knows whether it still has the key. */
#define LUA_FIND \
	LUA_LENGTHS \
	"local function find(key)\n" \
	" local k,t=key,call('TYPE',key).ok\n" \
	" if store and t=='none' then\n" \
	"  for _,m in ipairs(call('SMEMBERS',KEYS[4])) do\n" \
	"   if m~=ARGV[1] and has(copy(m,key)) then k=copy(m,key) end\n" \
	"  end\n" \
	"  if k~=key then t=call('TYPE',k).ok end\n" \
	" end\n" \
	" return k,t,fwd and call('HEXISTS','" REDIS_MOVED_PREFIX "'..fwd,key) or 0\n" \
	"end\n"

/* At the source. dump() returns the value and the key's size; or nil if the key has to go in
 * pieces: it is large, or the server does not allow DUMP or MEMORY. It counts the elements first,
 * so that MEMORY USAGE can look at all of them in about a millisecond. No server may be set to
 * refuse an argument of 1,000,000 bytes. */
#define LUA_DUMP \
	LUA_FIND \
	"local function dump(k,t,max)\n" \
	" local n=len[t] and call(len[t],k) or 0\n" \
	" if t~='string' then n=n<=8192 and try('MEMORY','USAGE',k,'SAMPLES',0) end\n" \
	" local v=type(n)=='number' and n<=max and try('DUMP',k)\n" \
	" if type(v)=='string' and #v<=1000000 then return v,n end\n" \
	"end\n"

/* At the target.
 *
 * write() makes the script's first write. A full server of a store may take as many keys as it has
 * given away: it frees their memory only when all keys have moved. A script that knows that the
 * server is full puts the error into `oom`.
 *
 * settle() gives the value under the name `part` (nil: there is none) its real name, and records
 * the key as moved. `given`: the source's word counts, and what is here is out of date. Otherwise,
 * on the way back, a kept copy takes the place of a lost key. If the key is here without a record,
 * it stays, and a store keeps the other value beside it. The record comes last: a script that fails
 * must not leave a key that counts as moved. */
#define LUA_SETTLE \
	LUA_NUMBER \
	"local room,over,oom='" REDIS_ROOM_PREFIX "'..(fwd or id),false,nil\n" \
	"local function failed(r) return type(r)=='table' and r.err end\n" \
	"local function full(r) return failed(r) and r.err:find('OOM') end\n" \
	"local function write(...)\n" \
	" local r=oom or try(...)\n" \
	" if not full(r) or (tonumber(call('GET',room)) or 0)<=0 then return r end\n" \
	" over=true " REDIS_WRITE_EVEN_IF_FULL "return try(...)\n" \
	"end\n" \
	"local function date(ms)\n" \
	" local t=call('TIME') return num(t[1]*1000+math.floor(t[2]/1000)+ms)\n" \
	"end\n" \
	"local function staged(key) return '" REDIS_PART_PREFIX "'..id..':'..key end\n" \
	"local function settle(key,part,given)\n" \
	" local n,cost=0,over\n" \
	" if given and has(key) then call('UNLINK',key) end\n" \
	" for _,m in ipairs(fwd and call('SMEMBERS','" REDIS_KEPT_PREFIX "'..fwd) or {}) do\n" \
	"  local c=copy(m,key)\n" \
	"  if has(c) then\n" \
	"   cost=false\n" \
	"   if given then call('UNLINK',c) elseif not has(key) then call('RENAME',c,key) end\n" \
	"  end\n" \
	" end\n" \
	" if part and has(part) then\n" \
	"  if not has(key) then call('RENAME',part,key) n=1\n" \
	"  elseif not store then call('UNLINK',part)\n" \
	"  else\n" \
	"   local c='" REDIS_CONFLICT_PREFIX "'..redis.sha1hex(date(0)..key)\n" \
	"   call('RENAME',part,c) call('HSET','" REDIS_CONFLICTS_KEY "',c,key)\n" \
	"  end\n" \
	" end\n" \
	" if cost then call('INCRBY',room,-1) end\n" \
	" call('HSET',KEYS[3],key,'1')\n" \
	" return n\n" \
	"end\n"

/* At the target. restore() returns 1 if it has put the value there, 0 if there was no need, or an
 * error. RESTORE gets a date of this server's clock: it takes 0 ms for "no expiry", and older
 * servers write a relative time to their AOF, which begins anew with each restart. */
#define LUA_RESTORE \
	LUA_SETTLE \
	"local function restore(key,left,given,v)\n" \
	" if call('HEXISTS',KEYS[3],key)==1 then return 0 end\n" \
	" local here=has(key)\n" \
	" if v=='' or (here and not given and (not store or try('DUMP',key)==v)) then\n" \
	"  if fwd or v~='' then " REDIS_WRITE_EVEN_IF_FULL "end\n" \
	"  return settle(key,nil,given)\n" \
	" end\n" \
	" local to=(fwd or here) and staged(key) or key\n" \
	" local r=write('RESTORE',to,left+0<0 and '0' or date(left),v,'ABSTTL','REPLACE')\n" \
	" if full(r) then return r end\n" \
	" if failed(r) then return redis.error_reply('UNREADABLE '..r.err) end\n" \
	" if to~=key then return settle(key,to,given) end\n" \
	" settle(key) return 1\n" \
	"end\n"

/* At the source. A store keeps a copy, which takes the place of an earlier one. RENAME comes before
 * SADD, which a full server refuses as the first write. */
#define LUA_UNLINK \
	"local marks,noted,room=nil,false,'" REDIS_ROOM_PREFIX "'..(fwd or id)\n" \
	"local function unlink(key)\n" \
	" if call('HEXISTS',KEYS[3],key)==1 then return 0 end\n" \
	" if not store then return call('UNLINK',key) end\n" \
	" local did=has(key)\n" \
	" if did then\n" \
	"  call('RENAME',key,copy(ARGV[1],key)) call('INCRBY',room,'1')\n" \
	" end\n" \
	" marks=marks or call('SMEMBERS',KEYS[4])\n" \
	" for _,m in ipairs(marks) do\n" \
	"  if m~=ARGV[1] and has(copy(m,key)) then\n" \
	"   if did then call('UNLINK',copy(m,key))\n" \
	"   else call('RENAME',copy(m,key),copy(ARGV[1],key)) end\n" \
	"   did=true\n" \
	"  end\n" \
	" end\n" \
	" if did and not noted then call('SADD',KEYS[4],ARGV[1]) noted=true end\n" \
	" return did and 1 or 0\n" \
	"end\n"

/* clang-format on */

#endif
