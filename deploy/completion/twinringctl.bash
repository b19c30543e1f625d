# bash completion for twinringctl, made by: twinringctl completion bash
# shellcheck shell=bash

declare -A _twinringctl_commands=(
	[status]='pool --check --socket --verbose'
	[watch]='pool'
	[servers]='pool'
	[top]='pool --fleet --host --once --socket'
	[slow]='pool --host --local --socket'
	[log]='none --lines --follow'
	[trace]='pool --command --log'
	[transition status]='pool'
	[pool list]='none'
	[pool show]='pool --effective'
	[pool history]='pool'
	[proxy list]='none'
	[expand]='pool --yes --wait --lose-keys --rack --replicas --token --dry-run'
	[shrink]='pool --yes --wait --lose-keys --dry-run'
	[replace]='pool --has-data --wait --lose-keys --dry-run'
	[reweight]='pool --wait --lose-keys --dry-run'
	[server rename]='pool --yes --lose-keys --dry-run'
	[server eject]='pool --lose-keys --dry-run'
	[server restore]='pool --dry-run'
	[server pin]='pool --dry-run'
	[replica add]='pool --rack --wait --dry-run'
	[replica remove]='pool --wait --dry-run'
	[replica ready]='pool --wait'
	[replica protected]='pool --wait'
	[promote]='pool --wait --if-primary --lose-writes --dry-run'
	[split]='pool --wait --dry-run'
	[split abort]='pool --dry-run'
	[backup]='pool'
	[restore]='file --database --into --server --verify --abandon --dry-run'
	[sentinel check]='pool --user --password-file'
	[sentinel close]='pool --user --password-file --dry-run'
	[sentinel release]='pool --user --password-file --dry-run'
	[sentinel refresh]='file --dry-run'
	[copies compare]='file --from --check --to --keys-per-s --bytes-per-s --ttl-tolerance-ms --settle-ms --examples --route --store-port'
	[copies repair]='file --reported --from --lose-keys --to --keys-per-s --bytes-per-s --ttl-tolerance-ms --settle-ms --examples --route --store-port --dry-run'
	[diff]='pool --prefix --name --route-prefix --send-invalid-route-to-default --config-params --server-timeout --within-cluster-timeout-ms --cross-cluster-timeout-ms --cross-region-timeout-ms --timeouts-until-tko --probe-timeout-initial --probe-timeout-max --disable-tko-tracking --disable-miss-on-get-errors --enable-flush-cmd --asynclog-disable --delete-policy --allow-only-gets --big-value-split-threshold --big-value-batch-size --ssl-verify-peers --pem-cert-path --pem-key-path --pem-ca-path'
	[validate]='file --pool'
	[pool set]='pool --from --if-version --wait --lose-keys --dry-run'
	[pool rollback]='pool --yes --wait --lose-keys --dry-run'
	[pool add]='none --from --lose-keys --dry-run'
	[pool remove]='pool --yes --wait --lose-keys --dry-run'
	[pool apply]='pool --from --wait --lose-keys --dry-run'
	[route list]='none'
	[route show]='none'
	[route set]='file --lose-keys --dry-run'
	[route remove]='none --yes --lose-keys --dry-run'
	[transition pause]='pool --dry-run'
	[transition resume]='pool --dry-run'
	[transition abort]='pool --yes --dry-run'
	[transition retry]='pool --dry-run'
	[transition skip]='pool --yes --dry-run'
	[transition lose]='pool --yes --lose-keys --dry-run'
	[transition discard]='pool --dry-run'
	[init]='none --dry-run'
	[secure]='none --force --all --dry-run'
	[doctor]='file --sample --keys --store-port --route-prefix --send-invalid-route-to-default --config-params --server-timeout --within-cluster-timeout-ms --cross-cluster-timeout-ms --cross-region-timeout-ms --timeouts-until-tko --probe-timeout-initial --probe-timeout-max --disable-tko-tracking --disable-miss-on-get-errors --enable-flush-cmd --asynclog-disable --delete-policy --allow-only-gets --big-value-split-threshold --big-value-batch-size --ssl-verify-peers --pem-cert-path --pem-key-path --pem-ca-path'
	[import]='file --update --mode --lose-keys --store-port --own-host --prefix --name --route-prefix --send-invalid-route-to-default --config-params --server-timeout --within-cluster-timeout-ms --cross-cluster-timeout-ms --cross-region-timeout-ms --timeouts-until-tko --probe-timeout-initial --probe-timeout-max --disable-tko-tracking --disable-miss-on-get-errors --enable-flush-cmd --asynclog-disable --delete-policy --allow-only-gets --big-value-split-threshold --big-value-batch-size --ssl-verify-peers --pem-cert-path --pem-key-path --pem-ca-path --dry-run'
	[export]='pool --format --port'
	[agent deregister]='none --dry-run'
	[recover]='none --lineage --dry-run'
)
_twinringctl_global='--source --digest-file --agent-config --run-dir --timeout --json --secrets --open --help --version'
_twinringctl_valued=' --source -s  --digest-file -d  --agent-config  --run-dir  --timeout -t '

_twinringctl() {
	local current=${COMP_WORDS[COMP_CWORD]} previous=${COMP_WORDS[COMP_CWORD - 1]}
	local words=() source=() name kind='' options='' list='' i w
	COMPREPLY=()
	case $previous in
	--from | -f | --digest-file | -d | --agent-config | --run-dir)
		mapfile -t COMPREPLY < <(compgen -f -- "$current")
		return
		;;
	--format)
		mapfile -t COMPREPLY < <(compgen -W 'native nutcracker ketama' -- "$current")
		return
		;;
	esac
	for ((i = 1; i < COMP_CWORD; i++)); do
		w=${COMP_WORDS[i]}
		case $w in
		--source | -s | --digest-file | -d | --agent-config)
			source+=("$w" "${COMP_WORDS[i + 1]}")
			;;
		esac
		if [[ $_twinringctl_valued == *" $w "* ]]; then
			i=$((i + 1))
		elif [[ $w != -* && $w != '=' ]]; then
			words+=("$w")
		fi
	done
	for i in 1 2; do
		name="${words[*]:0:i}"
		if [ -n "$name" ] && [ -n "${_twinringctl_commands[$name]:-}" ]; then
			kind=${_twinringctl_commands[$name]%% *}
			options=${_twinringctl_commands[$name]#"$kind"}
			break
		fi
	done
	if [ -z "$kind" ]; then
		for name in "${!_twinringctl_commands[@]}"; do
			if [ ${#words[@]} -eq 0 ]; then
				list+=" ${name%% *}"
			elif [ "${name%% *}" = "${words[0]}" ]; then
				list+=" ${name#* }"
			fi
		done
	elif [ ${#words[@]} -eq "$i" ] && [ "$kind" = pool ] && [[ $current != -* ]]; then
		list=$("${COMP_WORDS[0]}" "${source[@]}" --timeout 2 pool list 2>/dev/null |
			sed '1d;s/ .*//')
	elif [ "$kind" = file ] && [[ $current != -* ]]; then
		mapfile -t COMPREPLY < <(compgen -f -- "$current")
		return
	fi
	mapfile -t COMPREPLY < <(
		compgen -W "$list $options $_twinringctl_global" -- "$current"
	)
}
complete -F _twinringctl twinringctl
