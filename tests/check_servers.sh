#!/usr/bin/env bash
# check_servers.sh - ring changes over the server programs in SERVERS; ends in "N passed, N failed".
#
#   SERVERS='PATH PATH ...' tests/check_servers.sh [ARGUMENTS OF PYTEST]
set -uo pipefail
cd "$(dirname "$0")/.." || exit 1

export TWINRING_BUILD=${MODE:-release}
xml=build/$TWINRING_BUILD/check-servers.xml
rm -f "$xml"
/usr/bin/python3 -m pytest -v -n "${E2E_JOBS:-2}" --junitxml="$xml" tests/e2e/transition/server_programs.py \
	tests/e2e/caching/test_local_cache.py::test_no_field_outlives_its_lifetime "$@"
status=$?
read -r passed failed _ < <(tests/e2e_result.py "$xml" /dev/null) || { passed=0 failed=1; }
echo "$passed passed, $failed failed"
[ "$status" -eq 0 ] && [ "$passed" -gt 0 ]
