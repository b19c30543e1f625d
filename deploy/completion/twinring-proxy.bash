# bash completion for twinring-proxy -*- shell-script -*-
# shellcheck shell=bash

_twinring_proxy() {
	local current=${COMP_WORDS[COMP_CWORD]} previous=${COMP_WORDS[COMP_CWORD - 1]} config='' i
	COMPREPLY=()
	case $previous in
	-c | --conf-file | -o | --output | -p | --pid-file | --control)
		mapfile -t COMPREPLY < <(compgen -f -- "$current")
		return
		;;
	-v | --verbose)
		mapfile -t COMPREPLY < <(compgen -W '0 1 2 3 4 5 6 7 8 9 10 11' -- "$current")
		return
		;;
	--protocol)
		mapfile -t COMPREPLY < <(compgen -W 'memcached redis' -- "$current")
		return
		;;
	--where)
		for ((i = 1; i < COMP_CWORD - 1; i++)); do
			case ${COMP_WORDS[i]} in -c | --conf-file) config=${COMP_WORDS[i + 1]} ;; esac
		done
		# The pools of the file, as the proxy itself reads it.
		mapfile -t COMPREPLY < <(compgen -W "$(
			"${COMP_WORDS[0]}" ${config:+-c "$config"} --dump-config 2>/dev/null |
				sed -n '/^  "pools"/,/^  }/s/^    "\([^"]*\)".*/\1/p'
		)" -- "$current")
		return
		;;
	-s | --stats-port | -a | --stats-addr | -i | --stats-interval | -m | --mbuf-size | \
		--threads | --metrics | --servers | --listen)
		return
		;;
	esac
	mapfile -t COMPREPLY < <(compgen -W '--help --version --test-conf --daemonize --describe-stats
		--verbose --output --conf-file --stats-port --stats-addr --stats-interval --pid-file
		--mbuf-size --threads --control --metrics --page-keys --where --dump-config --secrets
		--servers --listen --protocol' -- "$current")
}
complete -F _twinring_proxy twinring-proxy
