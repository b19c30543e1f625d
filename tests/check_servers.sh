#!/usr/bin/env bash
# check_servers.sh - ring changes and Redis Clusters of the programs in SERVERS; ends in "N passed, N failed".
#
#   SERVERS='PATH PATH ...' tests/check_servers.sh [ARGUMENTS OF PYTEST]
set -uo pipefail
cd "$(dirname "$0")/.." || exit 1

export TWINRING_BUILD=${MODE:-release}
xml=build/$TWINRING_BUILD/check-servers.xml
rm -f "$xml"
tests=(tests/e2e/transition/server_programs.py
	tests/e2e/caching/test_local_cache.py::test_no_field_outlives_its_lifetime
	tests/e2e/dynomite/test_healthy_racks.py::test_filling_is_no_use_of_a_key_from_redis_7_2_on
	tests/e2e/cluster/test_cluster_{caching,replica_reads,routes}.py
	tests/e2e/cluster/test_cluster_resharding.py
	tests/e2e/redis/test_server_databases.py
	tests/e2e/redis/test_{newer,newest,servers}_commands.py
	tests/e2e/transition/test_key_attributes.py
	tests/e2e/dynomite/test_rack_attributes.py
	tests/e2e/backup/test_restore.py::test_keys_keep_their_flags_and_members_their_deadlines
	tests/e2e/replicas/test_users_settings.py::test_a_role_is_not_taken_for_a_user
	tests/e2e/redis/test_redis_forms.py::test_a_cluster_in_and_out_of_transactions)
if [ -z "$(deploy/install-deps.sh -n long)" ]; then
	tests+=(tests/e2e/cluster/test_cluster_jobs.py)
else
	echo "test_cluster_jobs.py is left out: it needs deploy/install-deps.sh long"
fi
TWINRING_LONG=${TWINRING_LONG:-1} /usr/bin/python3 -m pytest -v -n "${E2E_JOBS:-2}" --junitxml="$xml" \
	"${tests[@]}" "$@"
status=$?
read -r passed failed _ < <(tests/e2e_result.py "$xml" /dev/null) || { passed=0 failed=1; }
echo "$passed passed, $failed failed"
[ "$status" -eq 0 ] && [ "$passed" -gt 0 ]
