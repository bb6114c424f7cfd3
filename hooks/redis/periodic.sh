# shellcheck shell=bash disable=SC2034  # The monitor uses the variables.
# Runs `test_readiness` once a minute in the background, and turns its findings into warnings. The tests never delay or fail a check.
# Each folder of hooks must work by itself, so those for PostgreSQL and Redis both have this file.

TEST_INTERVAL_S=60
RETEST_INTERVAL_S=8
# A change of roles goes first.
FIRST_TEST_DELAY_S=5

# For `test_readiness`. The further arguments become a warning once every test for $1 seconds has found them. With 0 they count at
# once, and cause no further tests.
finding() {
  local text="${*:2}"
  findings+="$1 ${text//[$'\r\n']/ }"$'\n'
}

declare -A found_since=()
tester='' tested_for='' tested_at=0 test_due=0 readiness_warnings='' peers=()

take_findings() {
  local findings patience text first
  local -A still_found=()
  read -r -d '' -u "$tester" findings || true
  exec {tester}<&-
  tester='' readiness_warnings=''
  while read -r patience text && [[ -n $text ]]; do
    first=${found_since[$text]:-$tested_at}
    still_found[$text]=$first
    if ((tested_at - first >= patience)); then readiness_warnings+="warning $text"$'\n'; fi
    if ((patience > 0 && test_due > tested_at + RETEST_INTERVAL_S)); then test_due=$((tested_at + RETEST_INTERVAL_S)); fi
  done <<< "$findings"
  found_since=()
  for text in "${!still_found[@]}"; do found_since[$text]=${still_found[$text]}; done
}

# Sets `readiness_warnings` to lines for the report. The arguments are the role and the leader. The tests get `peers`, the servers that
# this one might have to follow. A conclave before release 0.8 names only the leader.
watch_readiness() {
  local now findings=
  IFS=. read -r now _ < /proc/uptime
  peers=()
  if [[ -r ${CONCLAVE_CANDIDATES:-} ]]; then mapfile -t peers < "$CONCLAVE_CANDIDATES"; elif [[ $1 == follower ]]; then peers=("$2"); fi
  if [[ "$* ${peers[*]}" != "$tested_for" ]]; then
    if [[ -z $tested_for ]] || ((test_due > now + FIRST_TEST_DELAY_S)); then test_due=$((now + FIRST_TEST_DELAY_S)); fi
    tested_for="$* ${peers[*]}"
  fi
  if [[ -n $tester ]]; then
    if read -r -t 0 -u "$tester"; then take_findings; fi
  elif ((now >= test_due)); then
    tested_at=$now test_due=$((now + TEST_INTERVAL_S))
    exec {tester}< <(
      test_readiness "$@" < /dev/null >&2 || true
      printf '%s\0' "$findings" 2> /dev/null
    )
  fi
}
