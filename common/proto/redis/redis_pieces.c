#include "common/proto/redis/redis_pieces.h"

#include "common/proto/redis/redis_import_lua.h"

/* A piece is an array of texts:
 *
 *   its cursor; the next one, or "end"; the type; the length of the whole value; milliseconds to
 *   live; `given` of struct redis_dump; the places of texts that continue the one before them;
 *   then commands, each as the number of its words and the words, without the key.
 *
 * A long word is cut into several texts, as the target may refuse long arguments
 * (proto-max-bulk-len). A command that begins with "?" may fail: older servers lack it. */

/* clang-format off */

/* put() adds a command, add() one for each 256 of `items`. Nobody knows how large elements are
 * before they are read. So the number `n` that is read at a time begins at 1, and grows while the
 * elements are small. fit() returns those of a batch that the piece has room for. */
#define LUA_PIECE \
	"local out,joins,bytes,n={},{},0,1\n" \
	"local function put(words)\n" \
	" out[#out+1]=tostring(#words)\n" \
	" for _,s in ipairs(words) do\n" \
	"  bytes=bytes+#s\n" \
	"  out[#out+1]=#s>1e6 and s:sub(1,1e6) or s\n" \
	"  for i=1e6+1,#s,1e6 do out[#out+1]=s:sub(i,i+1e6-1) joins[#joins+1]=#out end\n" \
	" end\n" \
	"end\n" \
	"local function add(verb,items)\n" \
	" for i=1,#items,256 do put({verb,unpack(items,i,math.min(i+255,#items))}) end\n" \
	"end\n" \
	"local function filled() return bytes>=max or #out>=4096 end\n" \
	"local function grow(before)\n" \
	" n=math.max(1,math.min(n*4,64,math.floor(max*n/(bytes-before+1))))\n" \
	"end\n" \
	"local function fit(items,step)\n" \
	" local sum=bytes\n" \
	" for i=1,#items,step do\n" \
	"  if sum>0 and sum+#items[i]>max then return {unpack(items,1,i-1)} end\n" \
	"  sum=sum+#items[i]\n" \
	" end\n" \
	" return items\n" \
	"end\n"

/* Each reader adds commands, and returns the next cursor or nil. */

/* The first piece sets the last byte, so that the target allocates the string only once. */
#define LUA_READ_STRING \
	"function read.string()\n" \
	" local i=tonumber(at) or 0\n" \
	" local v=count>0 and call('GETRANGE',k,i,i+max-1) or ''\n" \
	" if #v==count then return put({'SET',v}) end\n" \
	" if i==0 then put({'SETRANGE',num(count-1),'x'}) end\n" \
	" put({'SETRANGE',num(i),v})\n" \
	" if i+#v<count then return num(i+#v) end\n" \
	"end\n"

#define LUA_READ_RANKED \
	"function read.list()\n" \
	" local i,step=tonumber(at) or 0,t=='list' and 1 or 2\n" \
	" while i<count do\n" \
	"  local before,e=bytes,fit(step==1 and call('LRANGE',k,i,i+n-1)\n" \
	"   or call('ZRANGE',k,i,i+n-1,'WITHSCORES'),step)\n" \
	"  if #e==0 or filled() then return num(i) end\n" \
	"  for j=1,step==2 and #e or 0,2 do e[j],e[j+1]=e[j+1],e[j] end\n" \
	"  add(step==1 and 'RPUSH' or 'ZADD',e)\n" \
	"  i=i+#e/step grow(before)\n" \
	" end\n" \
	"end\n" \
	"read.zset=read.list\n"

/* The cursor begins with "L" once a field had a lifetime. A server that knows HPTTL but does not
 * allow it fails the script: lifetimes are never dropped in silence. */
#define LUA_READ_SCANNED \
	"local timed,knows=at:match('^L?'),true\n" \
	"local function lifetimes(e)\n" \
	" for i=1,knows and #e or 0,512 do\n" \
	"  local f={}\n" \
	"  for j=i,math.min(i+511,#e),2 do f[#f+1]=e[j] end\n" \
	"  local r=try('HPTTL',k,'FIELDS',#f,unpack(f))\n" \
	"  if r.err and r.err:find('nknown') then knows=false return end\n" \
	"  if r.err then error('HPTTL: '..r.err) end\n" \
	"  for j,ms in ipairs(r) do\n" \
	"   if ms~=-1 then timed='L' put({'HPEXPIREAT',num(math.max(ms,0)),'FIELDS','1',f[j]}) end\n" \
	"  end\n" \
	" end\n" \
	"end\n" \
	"function read.set()\n" \
	" local c=at:match('%d+') or '0'\n" \
	" for _=1,256 do\n" \
	"  local before,r=bytes,call(t=='set' and 'SSCAN' or 'HSCAN',k,c,'COUNT',n)\n" \
	"  c=r[1] add(t=='set' and 'SADD' or 'HSET',r[2])\n" \
	"  if t=='hash' then lifetimes(r[2]) end\n" \
	"  if c=='0' then return end\n" \
	"  if filled() then break end\n" \
	"  grow(before)\n" \
	" end\n" \
	" return timed..c\n" \
	"end\n" \
	"read.hash=read.set\n"

/* The groups come first. Then entries and pending entries go together, in the order of their ids:
 * XCLAIM takes only an entry that exists. So one that is pending but deleted is added, claimed and
 * deleted again; by XTRIM if it was before the first entry, as XDEL would spoil the groups' lag.
 * `last` is the id up to which the batch has seen everything. The cursor is the last id copied. */
#define LUA_READ_STREAM \
	"local function map(a) local m={} for i=1,#a,2 do m[a[i]]=a[i+1] end return m end\n" \
	"local function pad(x)\n" \
	" local a,b=x:match('(%d+)%-(%d+)')\n" \
	" return ('0'):rep(20-#a)..a..('0'):rep(20-#b)..b\n" \
	"end\n" \
	"local function begin_stream(groups)\n" \
	" put({'XGROUP','CREATE','twinring','0','MKSTREAM'}) put({'XGROUP','DESTROY','twinring'})\n" \
	" for _,g in ipairs(groups) do\n" \
	"  put({'XGROUP','CREATE',g.name,g['last-delivered-id']})\n" \
	"  for _,c in ipairs(call('XINFO','CONSUMERS',k,g.name)) do\n" \
	"   put({'?XGROUP','CREATECONSUMER',g.name,map(c).name})\n" \
	"  end\n" \
	" end\n" \
	"end\n" \
	"local function end_stream(groups)\n" \
	" local s=map(call('XINFO','STREAM',k))\n" \
	" put({'XSETID',s['last-generated-id']})\n" \
	" if s['entries-added'] then\n" \
	"  put({'?XSETID',s['last-generated-id'],'ENTRIESADDED',num(s['entries-added']),\n" \
	"   'MAXDELETEDID',s['max-deleted-entry-id']})\n" \
	" end\n" \
	" for _,g in ipairs(groups) do\n" \
	"  if g['entries-read'] then\n" \
	"   put({'?XGROUP','SETID',g.name,g['last-delivered-id'],'ENTRIESREAD',\n" \
	"    num(g['entries-read'])})\n" \
	"  end\n" \
	" end\n" \
	"end\n" \
	"local function put_entry(x)\n" \
	" local words={'XADD',x.id}\n" \
	" for i,s in ipairs(x.values or {'-','-'}) do words[i+2]=s end\n" \
	" put(words)\n" \
	" for _,claim in ipairs(x) do put(claim) end\n" \
	" if x.values then return end\n" \
	" local first=#call('XRANGE',k,'-',x.id,'COUNT',1)==0\n" \
	" put(first and {'XTRIM','MAXLEN','0'} or {'XDEL',x.id})\n" \
	"end\n" \
	"function read.stream()\n" \
	" local groups,from=call('XINFO','GROUPS',k),at\n" \
	" for i,g in ipairs(groups) do groups[i]=map(g) end\n" \
	" if from=='' then from='0-0' begin_stream(groups) end\n" \
	" repeat\n" \
	"  local before,all,ids,last=bytes,{},{},nil\n" \
	"  local function take(list,group)\n" \
	"   for _,e in ipairs(list) do\n" \
	"    local p=pad(e[1])\n" \
	"    if not all[p] then all[p]={id=e[1]} ids[#ids+1]=e[1]~=from and p or nil end\n" \
	"    if not group then all[p].values=e[2] else\n" \
	"     table.insert(all[p],{'XCLAIM',group,e[2],'0',e[1],'IDLE',num(e[3]),\n" \
	"      'RETRYCOUNT',num(e[4]),'FORCE','JUSTID'})\n" \
	"    end\n" \
	"   end\n" \
	"   local p=#list>n and pad(list[#list][1])\n" \
	"   if p and (not last or p<last) then last=p end\n" \
	"  end\n" \
	"  take(call('XRANGE',k,from,'+','COUNT',n+1))\n" \
	"  for _,g in ipairs(groups) do\n" \
	"   if g.pending>0 then take(call('XPENDING',k,g.name,from,'+',n+1),g.name) end\n" \
	"  end\n" \
	"  table.sort(ids)\n" \
	"  for _,p in ipairs(ids) do\n" \
	"   if last and p>last then break end\n" \
	"   if filled() then return from end\n" \
	"   put_entry(all[p]) from=all[p].id\n" \
	"  end\n" \
	"  grow(before)\n" \
	" until not last\n" \
	" end_stream(groups)\n" \
	"end\n"

/* ARGV[3]: the cursor. ARGV[4]: most bytes. If this server has a cursor for the key, it is the
 * target itself, under another name: then the type is "same". */
static const char read_script[] =
	LUA_BEGIN LUA_FIND LUA_NUMBER
	"local k,t,given=find(KEYS[1])\n"
	"if t=='none' then return false end\n"
	"local at,max,read=ARGV[3],ARGV[4]+0,{}\n"
	"local count=len[t] and call(len[t],k) or 0\n"
	LUA_PIECE LUA_READ_STRING LUA_READ_RANKED LUA_READ_SCANNED LUA_READ_STREAM
	"local next\n"
	"if call('HEXISTS','" REDIS_PARTS_PREFIX "'..id,KEYS[1])==1 then t='same'\n"
	"elseif read[t] then next=read[t]()\n"
	"else put({'RESTORE','0',call('DUMP',k)}) end\n"
	"local piece={at,next or 'end',timed=='L' and 'timed' or t,num(count),num(call('PTTL',k)),\n"
	" num(given),table.concat(joins,' ')}\n"
	"for i,s in ipairs(out) do piece[i+7]=s end\n"
	"return piece";

/* ARGV[3] and those behind it: the piece. The hash of cursors has "MARK HRC" for each key. H: 1 if
 * the copy existed after the last piece. R: how often the copy was begun again. C: the cursor.
 *
 * Fields may expire while a hash is copied. So such a copy may be longer than the original; and it
 * may be shorter, if that happens twice. */
static const char write_script[] =
	LUA_BEGIN LUA_SETTLE LUA_LENGTHS
	"local key,parts=KEYS[1],'" REDIS_PARTS_PREFIX "'..id\n"
	"if call('HEXISTS',KEYS[3],key)==1 then return 0 end\n"
	"local part=staged(key)\n"
	"local mark,had,round,at=(call('HGET',parts,key) or ''):match('^(%S+) (%d)(%d)(.*)$')\n"
	"if mark~=ARGV[1] then had,round,at=0,0,'' end\n"
	"if had=='1' and not has(part) then had,at=0,'' end\n"
	"local function note() return write('HSET',parts,key,ARGV[1]..' '..had..round..at) end\n"
	"local function give_up(why)\n"
	" call('UNLINK',part) call('HDEL',parts,key) return redis.error_reply('CANNOT '..why)\n"
	"end\n"
	"local r=note()\n"
	"if failed(r) then return r end\n"
	"if ARGV[3]~=at then return at end\n"
	"if at=='' then call('UNLINK',part) end\n"
	"if ARGV[5]=='same' then\n"
	" if not has(key) then return give_up('tell the source from the target') end\n"
	" call('HDEL',parts,key) return settle(key)\n"
	"end\n"
	"local i,joined=10,{}\n"
	"for j in ARGV[9]:gmatch('%d+') do joined[j+9]=true end\n"
	"local function word()\n"
	" local first=i\n"
	" repeat i=i+1 until not joined[i]\n"
	" return i==first+1 and ARGV[first] or table.concat(ARGV,'',first,i-1)\n"
	"end\n"
	"while ARGV[i] do\n"
	" local a={}\n"
	" for j=1,word()+0 do a[j]=word() end\n"
	" local optional,verb=a[1]:match('^([?]?)(.*)')\n"
	" if verb=='HPEXPIREAT' then a[2]=date(a[2]) end\n"
	" if #a>7900 then return give_up('copy a stream entry of so many fields') end\n"
	" a[1]=verb table.insert(a,verb=='XGROUP' and 3 or 2,part)\n"
	" r=try(unpack(a))\n"
	" if failed(r) and optional=='' then return give_up(verb..': '..r.err) end\n"
	"end\n"
	"if ARGV[4]~='end' then had,at=call('EXISTS',part),ARGV[4] note() return at end\n"
	"local timed=ARGV[5]=='timed'\n"
	"local length=len[timed and 'hash' or ARGV[5]]\n"
	"local extra=length and call(length,part)-ARGV[6] or 0\n"
	"if extra~=0 and not (timed and (extra>0 or round+0>0)) then\n"
	" if round+0>1 then return give_up('make a copy of the same length') end\n"
	" had,round,at=0,round+1,'' note() return at\n"
	"end\n"
	"if ARGV[7]+0>=0 then call('PEXPIREAT',part,date(ARGV[7])) end\n"
	"call('HDEL',parts,key)\n"
	"return settle(key,part,ARGV[8]=='1')";

/* clang-format on */

enum { PIECE_HEAD_TEXTS = 7 };

void redis_pieces_put_read(struct scratch *out, struct slice key, const struct redis_import *im,
			   struct slice cursor, uint64_t max_bytes)
{
	redis_import_put_eval(out, read_script, key, im, 2);
	resp_put_bulk(out, cursor);
	redis_import_put_limit(out, max_bytes);
}

void redis_pieces_put_write(struct scratch *out, struct slice key, const struct redis_import *im,
			    const struct redis_texts *piece)
{
	redis_import_put_eval(out, write_script, key, im, piece->count);
}

static enum redis_piece_result read_error(struct slice reply)
{
	return slice_begins(reply, SLICE("-EPOCH ")) ? PIECE_REFUSED : PIECE_FAILED;
}

enum redis_piece_result redis_pieces_on_read(struct slice reply, struct redis_texts *piece_out)
{
	if (resp_is_nil(reply)) return PIECE_OVER;
	if (redis_import_read_texts(reply, piece_out) && piece_out->count >= PIECE_HEAD_TEXTS)
		return PIECE_MORE;
	return read_error(reply);
}

enum redis_piece_result redis_pieces_on_write(struct slice reply, struct slice *cursor_out)
{
	int64_t placed;
	if (resp_integer(reply, &placed)) return PIECE_OVER;
	if (slice_begins(reply, SLICE("-CANNOT "))) return PIECE_CANNOT;
	*cursor_out = resp_text(reply);
	return cursor_out->p ? PIECE_MORE : read_error(reply);
}
