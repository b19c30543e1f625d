#compdef twinringctl
# zsh completion for twinringctl, made by: twinringctl completion zsh

typeset -ga _twinringctl_names=(
	'status:show the state of pools, servers and hosts'
	'watch:show the status and refresh it on changes, until Ctrl-C'
	'servers:list servers with their share of the keys, state and traffic'
	'top:show requests, servers, keys, clients and commands, refreshed every second'
	'slow:name the servers, commands, keys and clients that make requests slow'
	'log:print the coordinator'\''s and operators'\'' latest decisions'
	'trace:show which server has a key, and why'
	'transition status:show the progress of ring changes, and what they are waiting for'
	'pool list:list the pools'
	'pool show:print a pool'\''s spec'
	'pool history:list a pool'\''s earlier specs, with time and author'
	'proxy list:list every agent'\''s proxies'
	'expand:add servers to a pool'
	'shrink:remove servers from a pool; their keys are moved first'
	'replace:give servers new addresses, and move their keys there'
	'reweight:change servers'\'' shares of the keys'
	'server rename:rename a server in the ring'
	'server eject:take a server out of the ring at once, without moving its keys'
	'server restore:undo an eject or a pin, so that health checks decide again'
	'server pin:keep a server in the ring, even if it fails health checks'
	'replica add:add a replica to a Redis server'
	'replica remove:remove a replica from a Redis server'
	'replica ready:say whether one instance of a Redis server is ready'
	'replica protected:say whether replicas protect a server'
	'promote:make a replica the primary of its server'
	'split:move a database of a single pool to a new pool'
	'split abort:give up a split that has not switched yet'
	'backup:save a snapshot of each shard of a storage pool'
	'restore:fill an empty pool, or one empty database, from a backup'
	'sentinel check:check that each master of these Sentinels has a pool'
	'sentinel close:close the connections that bypass the proxies'
	'sentinel release:stop promoting, so that Sentinel can take over'
	'sentinel refresh:write the current primaries into a Sentinel'\''s file'
	'copies compare:count the keys that differ between racks'
	'copies repair:make the racks identical, or fill an empty node'
	'diff:show what the spec, or FILE, would change in the running configuration'
	'validate:check a spec in a file or in the tree'
	'pool set:change a pool'\''s spec'
	'pool rollback:restore an earlier spec: the last one, or the one BACK steps ago'
	'pool add:create a pool from a spec'
	'pool remove:remove a pool from every proxy'
	'pool apply:create a pool from a file, or change it to match the file'
	'route list:list the routes, each with the pools that it can reach'
	'route show:print all routes, or one, as `route set` takes them'
	'route set:add or replace routes'
	'route remove:remove a route from every proxy; its pools stay'
	'transition pause:pause a transition in its current phase'
	'transition resume:continue after a manual or automatic pause'
	'transition abort:go back to the old ring, without losing anything'
	'transition retry:restart a change that was aborted'
	'transition skip:in a cache, stop waiting for keys to be moved or cleaned up'
	'transition lose:continue without a permanently lost server, and give up its keys'
	'transition discard:delete stray keys on a new server that block a transition'
	'init:initialize the tree of a new fleet'
	'secure:restrict a tree in ZooKeeper to clients with the digest (password)'
	'doctor:check that Twinring would find the keys of an existing proxy'\''s servers'
	'import:import pools and routes from a twemproxy, mcrouter or Dynomite file'
	'export:print the active configuration as native, nutcracker.yml or ketama.servers'
	'agent deregister:stop waiting for a host that is gone for good'
	'recover:continue from the agents'\'' state after the tree was lost or recreated'
)
typeset -ga _twinringctl_valued=( --source -s --digest-file -d --agent-config --run-dir --timeout -t )
typeset -ga _twinringctl_global=(
	'--source=[zk:HOST:PORT[,...\][/CHROOT\] or file:DIR; else $TWINRING_SOURCE]:SOURCE:'
	'-s+[zk:HOST:PORT[,...\][/CHROOT\] or file:DIR; else $TWINRING_SOURCE]:SOURCE:'
	'--digest-file=[contains USER:PASSWORD for ZooKeeper; mode 0400 or 0600]:FILE:_files'
	'-d+[contains USER:PASSWORD for ZooKeeper; mode 0400 or 0600]:FILE:_files'
	'--agent-config=[read source, digest and run-dir from FILE; default /etc/twinring/agent.yml]:FILE:_files'
	'--run-dir=[where proxies have their control sockets; default /run/twinring]:DIR:_files -/'
	'--timeout=[seconds to wait for each answer from the source; default 10]:S:'
	'-t+[seconds to wait for each answer from the source; default 10]:S:'
	'--json[print JSON]'
	'-j[print JSON]'
	'--secrets[print passwords instead of masking them]'
	'--open[allow a tree without a digest, and new passwords in it]'
	'--help[print this help, or the help of the given command]'
	'-h[print this help, or the help of the given command]'
	'--version[print the version]'
	'-V[print the version]'
)

# Sets `kind`, of the first operand, and `options`.
_twinringctl_command() {
	case $1 in
	('status') kind=pool options=(
	'--check[exit with 1 if a pool, agent or proxy is unhealthy]'
	'-c[exit with 1 if a pool, agent or proxy is unhealthy]'
	'--socket=[ask only the proxy with this control socket; needs no source]:PATH:'
	'--verbose[also print versions, epochs, votes, and every proxy]'
	'-v[also print versions, epochs, votes, and every proxy]'
	) ;;
	('watch') kind=pool options=(
	) ;;
	('servers') kind=pool options=(
	) ;;
	('top') kind=pool options=(
	'--fleet[add up the hosts of the fleet, at most 100; needs a source]'
	'--host=[show this host of the fleet; needs a source]:AGENT:'
	'--once[measure for one second, print once and exit]'
	'-1[measure for one second, print once and exit]'
	'--socket=[ask only the proxy with this control socket]:PATH:'
	) ;;
	('slow') kind=pool options=(
	'--host=[ask only this host]:AGENT:'
	'--local[ask only the proxies of this host; needs no source]'
	'--socket=[ask only the proxy with this control socket; needs no source]:PATH:'
	) ;;
	('log') kind=none options=(
	'--lines=[how many entries to print; default 20]:N:'
	'-n+[how many entries to print; default 20]:N:'
	'--follow[keep printing as decisions are made, until Ctrl-C]'
	'-f[keep printing as decisions are made, until Ctrl-C]'
	) ;;
	('trace') kind=pool options=(
	'--command=[the command to trace through a route; default get]:WORD:'
	'-c+[the command to trace through a route; default get]:WORD:'
	'--log=[the proxies log what happens to the next N requests for the key, for a minute]:N:'
	) ;;
	('transition status') kind=pool options=(
	) ;;
	('pool list') kind=none options=(
	) ;;
	('pool show') kind=pool options=(
	'--effective[as a JSON spec that states the active values of omitted options]'
	'-e[as a JSON spec that states the active values of omitted options]'
	) ;;
	('pool history') kind=pool options=(
	) ;;
	('proxy list') kind=none options=(
	) ;;
	('expand') kind=pool options=(
	'--yes[accept a name that looks like an address, but is not this server'\''s]'
	'-y[accept a name that looks like an address, but is not this server'\''s]'
	'--wait[show progress until the change is done]'
	'-w[show progress until the change is done]'
	'--lose-keys[allow this change to make stored keys unreachable]'
	'--rack=[the rack of the new Redis servers]:RACK:'
	'--replicas=[the replicas of one new Redis server: HOST:PORT,HOST:PORT]:LIST:'
	'--token=[the token for distribution dynomite; default: the middle of the widest range]:N:'
	'--dry-run[write nothing]'
	) ;;
	('shrink') kind=pool options=(
	'--yes[allow removing more than max_shrink_percent at once]'
	'-y[allow removing more than max_shrink_percent at once]'
	'--wait[show progress until the change is done]'
	'-w[show progress until the change is done]'
	'--lose-keys[allow this change to make stored keys unreachable]'
	'--dry-run[write nothing]'
	) ;;
	('replace') kind=pool options=(
	'--has-data[the new servers already have the keys: they are promoted replicas]'
	'--wait[show progress until the change is done]'
	'-w[show progress until the change is done]'
	'--lose-keys[allow this change to make stored keys unreachable]'
	'--dry-run[write nothing]'
	) ;;
	('reweight') kind=pool options=(
	'--wait[show progress until the change is done]'
	'-w[show progress until the change is done]'
	'--lose-keys[allow this change to make stored keys unreachable]'
	'--dry-run[write nothing]'
	) ;;
	('server rename') kind=pool options=(
	'--yes[accept a name that looks like an address, but is not this server'\''s]'
	'-y[accept a name that looks like an address, but is not this server'\''s]'
	'--lose-keys[allow this change to make stored keys unreachable]'
	'--dry-run[write nothing]'
	) ;;
	('server eject') kind=pool options=(
	'--lose-keys[allow this change to make stored keys unreachable]'
	'--dry-run[write nothing]'
	) ;;
	('server restore') kind=pool options=(
	'--dry-run[write nothing]'
	) ;;
	('server pin') kind=pool options=(
	'--dry-run[write nothing]'
	) ;;
	('replica add') kind=pool options=(
	'--rack=[the rack of the new replica]:RACK:'
	'--wait[wait until the replica is in sync]'
	'-w[wait until the replica is in sync]'
	'--dry-run[write nothing]'
	) ;;
	('replica remove') kind=pool options=(
	'--wait[show progress until the change is done]'
	'-w[show progress until the change is done]'
	'--dry-run[write nothing]'
	) ;;
	('replica ready') kind=pool options=(
	'--wait[wait until the answer is yes, without a limit]'
	'-w[wait until the answer is yes, without a limit]'
	) ;;
	('replica protected') kind=pool options=(
	'--wait[wait until the answer is yes, without a limit]'
	'-w[wait until the answer is yes, without a limit]'
	) ;;
	('promote') kind=pool options=(
	'--wait[wait until the new primary takes writes, for a minute at most]'
	'-w[wait until the new primary takes writes, for a minute at most]'
	'--if-primary=[do nothing unless this instance is the primary; use before restarting it]:HOST\:PORT:'
	'--lose-writes[promote even if acknowledged writes may be lost]'
	'--dry-run[write nothing]'
	) ;;
	('split') kind=pool options=(
	'--wait[show progress until the change is done]'
	'-w[show progress until the change is done]'
	'--dry-run[write nothing]'
	) ;;
	('split abort') kind=pool options=(
	'--dry-run[write nothing]'
	) ;;
	('backup') kind=pool options=(
	) ;;
	('restore') kind=file options=(
	'--database=[restore only this database of the backup]:N:'
	'--into=[restore that database, or database 0, under this number]:N:'
	'--server=[the program that reads the snapshots; default: redis-server]:COMMAND:'
	'--verify[only read every key of DIR; needs no POOL and no source]'
	'--abandon[end an interrupted restore of POOL; needs no DIR]'
	'--dry-run[write nothing]'
	) ;;
	('sentinel check') kind=pool options=(
	'--user=[the user at these addresses]:USER:'
	'--password-file=[a file with the password for these addresses]:FILE:_files'
	) ;;
	('sentinel close') kind=pool options=(
	'--user=[the user at these addresses]:USER:'
	'--password-file=[a file with the password for these addresses]:FILE:_files'
	'--dry-run[write nothing]'
	) ;;
	('sentinel release') kind=pool options=(
	'--user=[the replicas'\'' masteruser]:USER:'
	'--password-file=[a file with the replicas'\'' masterauth]:FILE:_files'
	'--dry-run[write nothing]'
	) ;;
	('sentinel refresh') kind=file options=(
	'--dry-run[write nothing]'
	) ;;
	('copies compare') kind=file options=(
	'--from=[compare the others with this rack; default: the file'\''s own]:RACK:'
	'--check[exit with 1 if a key differs]'
	'-c[exit with 1 if a key differs]'
	'--to=[limit the work to these other racks: RACK,RACK]:RACKS:'
	'--keys-per-s=[check this many keys per second; default 20000; 0: no limit]:N:'
	'--bytes-per-s=[read and write this many bytes per second; default: no limit]:N:'
	'--ttl-tolerance-ms=[how far the expiry times of a key may differ; default 2000]:MS:'
	'--settle-ms=[count a key only if it differs for this long; default: the pools'\'' timeout]:MS:'
	'--examples=[list this many keys that differ; default 10]:N:'
	'--route=[the route above the racks, if FILE has several]:NAME:'
	'--store-port=[dyn_o_mite.yml: connect to the servers at this port, not their proxies]:PORT:'
	) ;;
	('copies repair') kind=file options=(
	'--reported[repair only what healing has reported: single keys, or whole nodes]'
	'--from=[the rack whose keys are right; default: decide key by key]:RACK:'
	'--lose-keys[allow overwriting a majority, or copying from a nearly empty rack]'
	'--to=[limit the work to these other racks: RACK,RACK]:RACKS:'
	'--keys-per-s=[check this many keys per second; default 20000; 0: no limit]:N:'
	'--bytes-per-s=[read and write this many bytes per second; default: no limit]:N:'
	'--ttl-tolerance-ms=[how far the expiry times of a key may differ; default 2000]:MS:'
	'--settle-ms=[count a key only if it differs for this long; default: the pools'\'' timeout]:MS:'
	'--examples=[list this many keys that differ; default 10]:N:'
	'--route=[the route above the racks, if FILE has several]:NAME:'
	'--store-port=[dyn_o_mite.yml: connect to the servers at this port, not their proxies]:PORT:'
	'--dry-run[write nothing]'
	) ;;
	('diff') kind=pool options=(
	'--prefix=[prefix for the names of the file'\''s pools and routes]:P:'
	'-p+[prefix for the names of the file'\''s pools and routes]:P:'
	'--name=[name of the mcrouter route (default mcrouter), or of the Dynomite or libketama pool]:NAME:'
	'--route-prefix=[mcrouter: region and cluster of keys without a prefix]:R/C:'
	'-R+[mcrouter: region and cluster of keys without a prefix]:R/C:'
	'--send-invalid-route-to-default[mcrouter: send keys with an unknown prefix to the default route]'
	'--config-params=[mcrouter: values for macros, NAME:VALUE,...]:TEXT:'
	'--server-timeout=[mcrouter: request timeout; default 1000]:MS:'
	'--within-cluster-timeout-ms=[mcrouter: timeout for pools in this cluster]:MS:'
	'--cross-cluster-timeout-ms=[mcrouter: timeout for pools in another cluster]:MS:'
	'--cross-region-timeout-ms=[mcrouter: timeout for pools in another region]:MS:'
	'--timeouts-until-tko=[mcrouter: timeouts before a server is marked down; default 3]:N:'
	'--probe-timeout-initial=[mcrouter: delay before the first probe; default 10000]:MS:'
	'--probe-timeout-max=[mcrouter: longest delay between probes; default 60000]:MS:'
	'--disable-tko-tracking[mcrouter: never mark a server down]'
	'--disable-miss-on-get-errors[mcrouter: a failed read is an error]'
	'--enable-flush-cmd[mcrouter: allow flush_all]'
	'--asynclog-disable[mcrouter: do not keep failed deletes]'
	'--delete-policy=[how to handle failed deletes: spool, failover or both]:WORD:'
	'--allow-only-gets[mcrouter: allow only reads]'
	'--big-value-split-threshold=[mcrouter: store larger values in pieces]:N:'
	'--big-value-batch-size=[mcrouter: pieces in flight at a time]:N:'
	'--ssl-verify-peers[mcrouter: check the servers'\'' certificates]'
	'--pem-cert-path=[mcrouter: the proxies'\'' certificate]:FILE:_files'
	'--pem-key-path=[mcrouter: that certificate'\''s key]:FILE:_files'
	'--pem-ca-path=[mcrouter: the CA certificates for the servers]:FILE:_files'
	) ;;
	('validate') kind=file options=(
	'--pool=[check a file as the next spec of this pool of the tree]:POOL:'
	'-p+[check a file as the next spec of this pool of the tree]:POOL:'
	) ;;
	('pool set') kind=pool options=(
	'--from=[a whole new spec, YAML or JSON; - for standard input]:FILE:_files'
	'-f+[a whole new spec, YAML or JSON; - for standard input]:FILE:_files'
	'--if-version=[write only if the spec still has this version]:N:'
	'-i+[write only if the spec still has this version]:N:'
	'--wait[show progress until the change is done]'
	'-w[show progress until the change is done]'
	'--lose-keys[allow this change to make stored keys unreachable]'
	'--dry-run[write nothing]'
	) ;;
	('pool rollback') kind=pool options=(
	'--yes[allow the rollback to remove many servers at once]'
	'-y[allow the rollback to remove many servers at once]'
	'--wait[show progress until the change is done]'
	'-w[show progress until the change is done]'
	'--lose-keys[allow this change to make stored keys unreachable]'
	'--dry-run[write nothing]'
	) ;;
	('pool add') kind=none options=(
	'--from=[the spec, YAML or JSON; - for standard input]:FILE:_files'
	'-f+[the spec, YAML or JSON; - for standard input]:FILE:_files'
	'--lose-keys[allow this change to make stored keys unreachable]'
	'--dry-run[write nothing]'
	) ;;
	('pool remove') kind=pool options=(
	'--yes[yes, remove it]'
	'-y[yes, remove it]'
	'--wait=[seconds that moving keys may take to go back; default 600]:S:'
	'-w+[seconds that moving keys may take to go back; default 600]:S:'
	'--lose-keys[do not wait for keys that are moving]'
	'--dry-run[write nothing]'
	) ;;
	('pool apply') kind=pool options=(
	'--from=[the spec, YAML or JSON; - for standard input]:FILE:_files'
	'-f+[the spec, YAML or JSON; - for standard input]:FILE:_files'
	'--wait[show progress until the change is done]'
	'-w[show progress until the change is done]'
	'--lose-keys[allow this change to make stored keys unreachable]'
	'--dry-run[write nothing]'
	) ;;
	('route list') kind=none options=(
	) ;;
	('route show') kind=none options=(
	) ;;
	('route set') kind=file options=(
	'--lose-keys[allow this change to make stored keys unreachable]'
	'--dry-run[write nothing]'
	) ;;
	('route remove') kind=none options=(
	'--yes[yes, remove it]'
	'-y[yes, remove it]'
	'--lose-keys[allow this change to make stored keys unreachable]'
	'--dry-run[write nothing]'
	) ;;
	('transition pause') kind=pool options=(
	'--dry-run[write nothing]'
	) ;;
	('transition resume') kind=pool options=(
	'--dry-run[write nothing]'
	) ;;
	('transition abort') kind=pool options=(
	'--yes[yes, undo this change]'
	'-y[yes, undo this change]'
	'--dry-run[write nothing]'
	) ;;
	('transition retry') kind=pool options=(
	'--dry-run[write nothing]'
	) ;;
	('transition skip') kind=pool options=(
	'--yes[yes, accept the misses]'
	'-y[yes, accept the misses]'
	'--dry-run[write nothing]'
	) ;;
	('transition lose') kind=pool options=(
	'--yes[yes, give up this server'\''s data]'
	'-y[yes, give up this server'\''s data]'
	'--lose-keys[also give up the keys that are to move to this server]'
	'--dry-run[write nothing]'
	) ;;
	('transition discard') kind=pool options=(
	'--dry-run[write nothing]'
	) ;;
	('init') kind=none options=(
	'--dry-run[write nothing]'
	) ;;
	('secure') kind=none options=(
	'--force[continue even if that locks out agents without this digest]'
	'--all[without a chroot, also restrict znodes that are not Twinring'\''s]'
	'--dry-run[write nothing]'
	) ;;
	('doctor') kind=file options=(
	'--sample=[keys to list at each server; default 2000]:N:'
	'--keys=[show up to N misplaced keys per pool]:N:'
	'--store-port=[Dynomite: the Redis or memcached port of other nodes; default: as in `servers`]:PORT:'
	'--route-prefix=[mcrouter: region and cluster of keys without a prefix]:R/C:'
	'-R+[mcrouter: region and cluster of keys without a prefix]:R/C:'
	'--send-invalid-route-to-default[mcrouter: send keys with an unknown prefix to the default route]'
	'--config-params=[mcrouter: values for macros, NAME:VALUE,...]:TEXT:'
	'--server-timeout=[mcrouter: request timeout; default 1000]:MS:'
	'--within-cluster-timeout-ms=[mcrouter: timeout for pools in this cluster]:MS:'
	'--cross-cluster-timeout-ms=[mcrouter: timeout for pools in another cluster]:MS:'
	'--cross-region-timeout-ms=[mcrouter: timeout for pools in another region]:MS:'
	'--timeouts-until-tko=[mcrouter: timeouts before a server is marked down; default 3]:N:'
	'--probe-timeout-initial=[mcrouter: delay before the first probe; default 10000]:MS:'
	'--probe-timeout-max=[mcrouter: longest delay between probes; default 60000]:MS:'
	'--disable-tko-tracking[mcrouter: never mark a server down]'
	'--disable-miss-on-get-errors[mcrouter: a failed read is an error]'
	'--enable-flush-cmd[mcrouter: allow flush_all]'
	'--asynclog-disable[mcrouter: do not keep failed deletes]'
	'--delete-policy=[how to handle failed deletes: spool, failover or both]:WORD:'
	'--allow-only-gets[mcrouter: allow only reads]'
	'--big-value-split-threshold=[mcrouter: store larger values in pieces]:N:'
	'--big-value-batch-size=[mcrouter: pieces in flight at a time]:N:'
	'--ssl-verify-peers[mcrouter: check the servers'\'' certificates]'
	'--pem-cert-path=[mcrouter: the proxies'\'' certificate]:FILE:_files'
	'--pem-key-path=[mcrouter: that certificate'\''s key]:FILE:_files'
	'--pem-ca-path=[mcrouter: the CA certificates for the servers]:FILE:_files'
	) ;;
	('import') kind=file options=(
	'--update[replace routes that differ; pools that exist stay as they are]'
	'-u[replace routes that differ; pools that exist stay as they are]'
	'--mode=[of Redis pools: storage, or cache if the data can be reloaded]:MODE:'
	'--lose-keys[allow this change to make stored keys unreachable]'
	'--store-port=[Dynomite: the port of Redis on the other nodes; default: as in `servers`]:PORT:'
	'--own-host=[Dynomite: this node'\''s address, if the file has only a local one]:HOST:'
	'--prefix=[prefix for the names of the file'\''s pools and routes]:P:'
	'-p+[prefix for the names of the file'\''s pools and routes]:P:'
	'--name=[name of the mcrouter route (default mcrouter), or of the Dynomite or libketama pool]:NAME:'
	'--route-prefix=[mcrouter: region and cluster of keys without a prefix]:R/C:'
	'-R+[mcrouter: region and cluster of keys without a prefix]:R/C:'
	'--send-invalid-route-to-default[mcrouter: send keys with an unknown prefix to the default route]'
	'--config-params=[mcrouter: values for macros, NAME:VALUE,...]:TEXT:'
	'--server-timeout=[mcrouter: request timeout; default 1000]:MS:'
	'--within-cluster-timeout-ms=[mcrouter: timeout for pools in this cluster]:MS:'
	'--cross-cluster-timeout-ms=[mcrouter: timeout for pools in another cluster]:MS:'
	'--cross-region-timeout-ms=[mcrouter: timeout for pools in another region]:MS:'
	'--timeouts-until-tko=[mcrouter: timeouts before a server is marked down; default 3]:N:'
	'--probe-timeout-initial=[mcrouter: delay before the first probe; default 10000]:MS:'
	'--probe-timeout-max=[mcrouter: longest delay between probes; default 60000]:MS:'
	'--disable-tko-tracking[mcrouter: never mark a server down]'
	'--disable-miss-on-get-errors[mcrouter: a failed read is an error]'
	'--enable-flush-cmd[mcrouter: allow flush_all]'
	'--asynclog-disable[mcrouter: do not keep failed deletes]'
	'--delete-policy=[how to handle failed deletes: spool, failover or both]:WORD:'
	'--allow-only-gets[mcrouter: allow only reads]'
	'--big-value-split-threshold=[mcrouter: store larger values in pieces]:N:'
	'--big-value-batch-size=[mcrouter: pieces in flight at a time]:N:'
	'--ssl-verify-peers[mcrouter: check the servers'\'' certificates]'
	'--pem-cert-path=[mcrouter: the proxies'\'' certificate]:FILE:_files'
	'--pem-key-path=[mcrouter: that certificate'\''s key]:FILE:_files'
	'--pem-ca-path=[mcrouter: the CA certificates for the servers]:FILE:_files'
	'--dry-run[write nothing]'
	) ;;
	('export') kind=pool options=(
	'--format=[native (default), nutcracker or ketama]:FORMAT:'
	'-f+[native (default), nutcracker or ketama]:FORMAT:'
	'--port=[the port of the first pool; further pools count up; default 22121]:N:'
	'-p+[the port of the first pool; further pools count up; default 22121]:N:'
	) ;;
	('agent deregister') kind=none options=(
	'--dry-run[write nothing]'
	) ;;
	('recover') kind=none options=(
	'--lineage=[continue from the agents of this lineage]:ID:'
	'-l+[continue from the agents of this lineage]:ID:'
	'--dry-run[write nothing]'
	) ;;
	(*) return 1 ;;
	esac
}

# The first word of a command, or the second one.
_twinringctl_word() {
	local name
	local -aU list
	for name in $_twinringctl_names; do
		if (( $#found )); then
			[[ $name == "$found[1] "* ]] && list+=("${name#* }")
		elif [[ ${name%%:*} == *' '* ]]; then
			list+=("${name%% *}")
		else
			list+=("$name")
		fi
	done
	_describe command list
}

_twinringctl_pool() {
	local -a list
	list=(${(f)"$("$words[1]" $source --timeout 2 pool list 2>/dev/null |
		sed '1d;s/ .*//')"})
	compadd -a list
}

_twinringctl() {
	local kind='' w i
	local -a found source options places
	for ((i = 2; i < CURRENT; i++)); do
		w=$words[i]
		case $w in
		(--source=* | --digest-file=* | --agent-config=*) source+=("$w") ;;
		(--source | -s | --digest-file | -d | --agent-config) source+=("$w" "$words[i+1]") ;;
		esac
		if (( $_twinringctl_valued[(Ie)$w] )); then
			(( i++ ))
		elif [[ $w != -* ]]; then
			found+=("$w")
		fi
	done
	if _twinringctl_command "$found[1] $found[2]"; then
		places=('1: :' '2: :')
	elif _twinringctl_command "$found[1]"; then
		places=('1: :')
	else
		places=('*: :_twinringctl_word')
	fi
	case $kind in
	(pool) places+=("$(($#places + 1)):pool:_twinringctl_pool") ;;
	(file) places+=('*:file:_files') ;;
	esac
	_arguments $places $options $_twinringctl_global
}

_twinringctl "$@"
