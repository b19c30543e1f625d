#!/usr/bin/env bash
# check.sh - build and run the tests. It ends with the 30 slowest tests, the seconds of each part, and
# the line "N passed, N failed" over all parts; ", N skipped" follows if any test was skipped.
#
#   tests/check.sh              make check: unit, simulation, corpora, quick models, the gate's cases
#   tests/check.sh more         make check-more: all end-to-end cases that are not slow
#   tests/check.sh e2e-newer    of these, the Redis cases of clients and commands, on the newer SERVERS
#   tests/check.sh long         make check-long: all parts of tests/long_parts.txt
#   tests/check.sh unit e2e     only these parts (lint unit sim fuzz model e2e chaos, and more below)
#
# MODE=asan|tsan builds and tests with sanitizers, MODE=mutations with rules switched off.
# PYTEST_ARGS is passed on, and E2E_JOBS is the number of end-to-end tests that run at a time.
# E2E_FOLDERS names folders or files of tests/e2e to run, or with ! those to leave out.
# Only `all` (the default) and `more` install missing packages; the other parts name them.
# A test that did not run, or crashed before it could say anything, counts as failed.
# shellcheck disable=SC2317  # it does not see that `timed` calls its arguments
set -uo pipefail
cd "$(dirname "$0")/.." || exit 1

if [ "${1:-}" = long ]; then exec make --no-print-directory check-long; fi

mode=${MODE:-release}
jobs=$(nproc)
# Most tests wait most of the time. The gate takes few workers all the same, so that none starves.
gate_workers=${E2E_JOBS:-$((jobs < 6 ? 3 * jobs : 16))}
workers=${E2E_JOBS:-$((jobs < 4 ? 4 * jobs : 16))}
# The folders and files of tests/e2e whose tests guard data. CI runs them under the sanitizers.
data_tests='transition replicas backup split dynomite caching faults/test_life.py faults/test_put_off.py
	redis/test_gone_waiter.py redis/test_redis_pops.py redis/test_redis_waits.py
	redis/test_redis_wakeups.py cluster/test_cluster_redirections.py cluster/test_cluster_failures.py'
parts=("${@:-all}")
out=build/check-$mode
# Some parts run in processes of their own, so all write their results to files in this folder.
results=$out/results

count() { # PASSED FAILED NAME [SKIPPED]
	echo "$1 $2 ${4:-0} $3" >>"$results/counts"
}

finish() {
	local good bad left name passed=0 failed=0 skipped=0
	if [ -s "$results/tests" ]; then
		step "the slowest tests"
		sort -rn "$results/tests" | awk 'NR <= 30 { s = $1; $1 = ""; printf "%6d s %s\n", s, $0 }'
	fi
	step "seconds of each part"
	cat "$results/parts"
	printf '%6d s  in all\n' "$SECONDS"
	while read -r good bad left name; do
		passed=$((passed + good)) failed=$((failed + bad)) skipped=$((skipped + left))
		[ "$left" -eq 0 ] || echo "  $name: $left skipped"
		[ "$bad" -eq 0 ] || echo "  $name: $bad failed"
	done <"$results/counts"
	sed 's/^/  /' "$results/failures"
	echo "$passed passed, $failed failed$([ "$skipped" -eq 0 ] || echo ", $skipped skipped")"
	[ "$failed" -eq 0 ] && [ $((passed + skipped)) -gt 0 ]
	exit
}

give_up() { # a step that everything else needs
	count 0 1 "$1"
	finish
}

step() { printf '== %s\n' "$*"; }

timed() { # NAME COMMAND...
	local began=$SECONDS status=0
	step "$1"
	"${@:2}" || status=$?
	printf '%6d s  %s\n' $((SECONDS - began)) "$1" >>"$results/parts"
	return $status
}

# Warnings and errors go to standard error, and still show.
build() { make --no-print-directory -j"$jobs" MODE="$mode" "$@" >/dev/null; }

# One libcheck program; its output goes to $out/NAME.log. The time limits only end a test that hangs.
run_program() { # NAME PROGRAM
	local began=$SECONDS
	CK_VERBOSITY=normal CK_FORK=$([ "$mode" = release ] && echo yes || echo no) \
		CK_DEFAULT_TIMEOUT=30 CK_TIMEOUT_MULTIPLIER=15 \
		timeout --foreground 3000 "$2" >"$out/$1.log" 2>&1 ||
		printf '\nexit status %s\n' "$?" >>"$out/$1.log"
	echo "$((SECONDS - began)) $2" >>"$results/tests"
}

# Its own summary line says how many checks there were. It prints "skipped: " for each that it leaves out.
count_program() { # NAME
	local log=$out/$1.log summary checks failures errors
	summary=$(grep -aE '^[0-9]+%: Checks: [0-9]+, Failures: [0-9]+, Errors: [0-9]+$' "$log" | tail -n 1)
	if [ -z "$summary" ]; then
		tail -n 40 "$log"
		count 0 1 "$1 (no summary)"
		return
	fi
	read -r checks failures errors <<<"$(tr -dc '0-9 ' <<<"${summary#*:}")"
	if [ $((failures + errors)) -ne 0 ] || [[ $(tail -n 1 "$log") = "exit status "* ]]; then
		tail -n 60 "$log"
		grep -aE '^[^ ]+:[0-9]+:[FE]:' "$log" | head -n 3 | cut -c 1-300 >>"$results/failures"
		[ $((failures + errors)) -ne 0 ] || failures=1
	fi
	count $((checks > failures + errors ? checks - failures - errors : 0)) $((failures + errors)) "$1" \
		"$(grep -ac '^skipped: ' "$log")"
}

# Two programs for each CPU at a time, because many wait for timers.
run_folders() ( # unit|sim...
	local source name names=()
	build "${@/#/check-build-}" || { count 0 1 "building the tests of: $*"; return; }
	while IFS= read -r source; do
		name=${source#tests/}
		name=${name%.c}
		names+=("$(tr / - <<<"$name")")
		while [ "$(jobs -rp | wc -l)" -ge $((2 * jobs)) ]; do wait -n; done
		run_program "${names[-1]}" "build/$mode/tests/$name" &
	done < <(find "${@/#/tests/}" -name 'test_*.c' 2>/dev/null | sort)
	wait
	for name in "${names[@]}"; do count_program "$name"; done
)

# All of `make lint` but its slow part: clang-tidy for the old files.
run_lint() {
	local word name
	if build format FORMAT_CHECK=1 >"$out/format.log" 2>&1; then
		count 1 0 "format"
	else
		tail -n 40 "$out/format.log"
		count 0 1 "format (make format)"
	fi
	tests/lint/run.sh "build/$mode" | tee "$out/lint.log"
	while read -r word name; do
		case $word in
		ok) count 1 0 "lint $name" ;;
		FAILED) count 0 1 "lint $name" ;;
		esac
	done <"$out/lint.log"
}

# Every input that fuzzing ever found interesting, once more.
run_corpora() { # MODE PREFIX-OF-THE-PROGRAMS MAKE-TARGET [ARGUMENT]
	local source name corpus log
	build MODE="$1" T=all "$3" || { count 0 1 "building the fuzzing programs"; return; }
	for source in tests/fuzz/fuzz_*.c; do
		name=$(basename "$source" .c)
		name=${name#fuzz_}
		corpus=tests/fuzz/corpus/$name
		log=$out/$2_$name.log
		if [ ! -d "$corpus" ]; then
			count 0 1 "fuzz_$name has no corpus"
		elif ! timeout --foreground 900 "build/$1/tests/fuzz/$2_$name" "${@:4}" "$corpus" >"$log" 2>&1; then
			tail -n 40 "$log"
			count 0 1 "$2_$name"
		else
			count 1 0 "$2_$name"
		fi
	done
}

# The protocol itself: the models say whether it is right, table.txt what the code must do for it.
run_model() { # quick|small
	local log=$out/model.log good bad
	tests/model/check "$1" | tee "$log"
	if read -r good _ bad _ < <(grep -E '^[0-9]+ passed, [0-9]+ failed$' "$log"); then
		count "$good" "$bad" "models"
	else
		count 0 1 "models (no summary)"
	fi
}

run_e2e() { # MARKERS JOBS [NAME [ARGUMENT OF PYTEST]...]
	local xml=$out/e2e.xml good bad left name args=() more=() paths=()
	eval "more=(${PYTEST_ARGS:-})" || { count 0 1 "PYTEST_ARGS"; return; }
	# Under TSan only what makes threads meet; the rest would say nothing new, slowly.
	if [ "$mode" = tsan ]; then
		args=(tests/e2e/faults/test_swap.py tests/e2e/faults/test_scale.py tests/e2e/faults/test_faults.py
			tests/e2e/faults/test_limits.py tests/e2e/memcached/test_protocol_mc.py tests/e2e/redis/test_protocol_redis.py
			tests/e2e/faults/test_takeover.py tests/e2e/faults/test_life.py tests/e2e/redis/test_pubsub.py
			tests/e2e/redis/test_redis_wakeups.py tests/e2e/caching)
	elif [ "$mode" = mutations ]; then
		args=(tests/e2e/transition/test_transition_races.py tests/e2e/transition/test_transition_mutations.py
			tests/e2e/transition/test_command_table.py::test_the_table_notices
			tests/e2e/faults/test_life.py::test_calls_before_the_first_snapshot_are_noticed)
	else
		for name in ${E2E_FOLDERS:-}; do
			if [[ $name = '!'* ]]; then args+=("--ignore=tests/e2e/${name:1}"); else paths+=("tests/e2e/$name"); fi
		done
		args+=("${paths[@]:-tests/e2e}" -m "$1")
		[ "$1" != gate ] || [ -n "${E2E_FOLDERS:-}" ] || args+=(--whole-gate)
	fi
	rm -f "$xml"
	# This compiles the test files once. Otherwise each worker would compile them all.
	PYTHONDONTWRITEBYTECODE='' run_pytest /dev/null --collect-only tests/e2e >/dev/null
	run_pytest "$xml" -n "$2" "${args[@]}" "${@:4}" "${more[@]}"
	read -r good bad left < <(tests/e2e_result.py "$xml" "$results/tests") ||
		{ count 0 1 "pytest gave no result"; return; }
	count "$good" "$bad" "${3:-end-to-end}" "$left"
}

# The Redis cases of clients and commands, with each newer server in the place of redis-server.
run_newer() {
	local found lines line name path folder=$PWD/$out/newer
	found=$(tests/newer_servers.py) || { count 0 1 "SERVERS"; return; }
	[ -n "$found" ] || { count 0 0 "newer servers (SERVERS or PATH has no Redis 8 or Valkey 9)" 1; return; }
	mapfile -t lines <<<"$found"
	mkdir -p "$folder"
	for line in "${lines[@]}"; do
		read -r name path <<<"$line"
		ln -sfn "$path" "$folder/redis-server"
		PATH=$folder:$PATH SERVERS=$path E2E_FOLDERS='redis clients caching' \
			timed "clients and commands on $name" run_e2e "not slow" "$workers" "$name" -k 'redis or tracking'
	done
}

# With Debian's Python, which has Debian's modules; another may come first in PATH.
run_pytest() { # XML ARGUMENTS
	TWINRING_BUILD=$mode /usr/bin/python3 -m pytest -q --junitxml="$1" "${@:2}"
}

run_chaos() { # ARGUMENT...
	local slow=1
	[ "$mode" = release ] || slow=4
	if [ "$(id -u)" != 0 ]; then
		count 0 0 "chaos (needs root)" 1
	elif tests/chaos/run.py --build "build/$mode" --slow "$slow" "$@"; then
		count 1 0 "chaos"
	else
		count 0 1 "chaos $*"
	fi
}

# Every metric moved in some test, so that none counts nothing.
run_moved() {
	if tests/moved.py "$TWINRING_MOVED"; then
		count 1 0 "metrics"
	else
		count 0 1 "metrics that no test moves"
	fi
}

run_parts() { # PART...
	local part
	for part; do
		case $part in
		lint) timed "linters" run_lint ;;
		unit) timed "unit tests" run_folders unit ;;
		sim) timed "simulation" run_folders sim ;;
		c) timed "unit tests and simulation" run_folders unit sim ;;
		fuzz) timed "fuzzing corpora" run_corpora "$mode" replay replay-build ;;
		libfuzzer) timed "fuzzing corpora, with libFuzzer" run_corpora fuzz fuzz fuzz-build -runs=0 ;;
		model-quick) timed "quick models" run_model quick ;;
		model) timed "models" run_model small ;;
		gate) timed "the gate's end-to-end tests" run_e2e gate "$gate_workers" ;;
		data-gate) E2E_FOLDERS=$data_tests timed "the gate's tests of data" run_e2e gate $(((gate_workers * 2 + 2) / 3)) ;;
		data-more)
			E2E_FOLDERS=$data_tests timed "the other tests of data" run_e2e "not gate and not slow" $((workers * 3 / 4))
			;;
		e2e) timed "end-to-end tests" run_e2e "not slow" "$workers" ;;
		e2e-newer) run_newer ;;
		e2e-alone) TWINRING_LONG=1 timed "end-to-end tests that need the machine" run_e2e alone 0 ;;
		# These tests compute. More of them at a time overload two cores.
		e2e-long) TWINRING_LONG=1 timed "long end-to-end tests" run_e2e "(long or slow) and not alone" "${E2E_JOBS:-4}" ;;
		# Known actions, so that a failure comes from the last change.
		chaos) timed "the whole system at random" run_chaos --seconds 120 --seed 2002 ;;
		chaos-replicas) timed "replicas at random" run_chaos --seconds 300 --replicas ;;
		chaos-single) timed "databases at random" run_chaos --seconds 300 --single --runs 2 --jobs 2 ;;
		chaos-caching)
			timed "caches at random" run_chaos --seconds 180 --rate 200 --caching
			timed "caches and replicas at random" run_chaos --seconds 180 --rate 200 --caching --replicas
			;;
		chaos-evicting) timed "full caches at random" run_chaos --seconds 180 --rate 400 --evicting ;;
		chaos-unattended) timed "caches without an operator" run_chaos --unattended --seconds 180 --runs 4 --jobs 4 ;;
		chaos-gutter) timed "gutters without an operator" run_chaos --gutter --seconds 180 --runs 4 --jobs 4 ;;
		# New actions, and no program may keep growing.
		chaos-long) timed "17 minutes at random" run_chaos --seconds 1020 --watch-memory ;;
		all) run_all ;;
		more) run_more ;;
		*) give_up "usage: $0 [all|more|long|lint|unit|sim|fuzz|model|gate|e2e|chaos]..." ;;
		esac
	done
	return 0
}

run_all() {
	run_parts c fuzz
	[ "$mode" != release ] || run_parts model-quick # no build changes the models
	run_parts gate
}

# The simulation and the gate's cases run again, because some metrics move only there.
run_more() {
	export TWINRING_MOVED=$PWD/$results/moved
	run_parts sim e2e e2e-newer
	if [ "$mode" = release ] && [ -z "${PYTEST_ARGS:-}" ]; then timed "metrics" run_moved; fi
}

asked() { [[ " ${parts[*]} " =~ \ ($1)\  ]]; } # PART|PART...

# So that later complaints are about the code and not about the machine.
check_packages() {
	local missing need=unit
	! asked 'model|model-quick|gate|data-.*|e2e|e2e-newer|chaos|chaos-.*|all|more' || need=check
	! asked 'e2e-alone|e2e-long|libfuzzer' || need=long
	if asked lint; then need=$([ ${#parts[@]} -eq 1 ] && echo lint || echo all); fi
	missing=$(deploy/install-deps.sh -n "$need")
	[ -n "$missing" ] || return 0
	echo "missing: $missing"
	if asked 'all|more'; then
		deploy/install-deps.sh "$need"
	else
		echo "deploy/install-deps.sh $need installs them"
	fi
}

build_programs() {
	local targets=(all)
	! asked 'gate|data-.*|e2e|e2e-newer|e2e-alone|e2e-long|all|more' || targets+=(check-build-e2e)
	build "${targets[@]}" || return
	! asked 'chaos|chaos-long|chaos-replicas|chaos-single|chaos-caching|chaos-evicting' || build MODE=release check-build-chaos
}

rm -rf "$results"
mkdir -p "$results" && touch "$results"/{counts,failures,parts,tests} || exit 1
! asked lint || tests/lint/versions.sh || give_up "the versions of the linters"
timed "packages" check_packages || give_up "deploy/install-deps.sh"
timed "build ($mode)" build_programs || give_up "the build"
run_parts "${parts[@]}"
finish
