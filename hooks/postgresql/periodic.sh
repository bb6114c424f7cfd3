# shellcheck shell=bash disable=SC2034  # The monitor uses the variables.
# Runs `test_readiness` once a minute in the background, and turns its findings into warnings. The tests never delay or fail a check.
# The folder for Redis has a link to this file. An install replaces the link by a copy, so that each folder works by itself.

TEST_INTERVAL_S=60
RETEST_INTERVAL_S=8
# Delay the first test, so that it does not slow down a change of roles.
FIRST_TEST_DELAY_S=5
POSTPONEMENT_MAX_S=600

# Records a problem that `test_readiness` has found. The text after $1 becomes a warning once every test for $1 seconds has found the
# problem. If $1 is 0, the warning appears at once, and causes no extra tests.
finding() {
  local text="${*:2}"
  findings+="$1 ${text//[$'\r\n']/ }"$'\n'
}

# Some tests burden other hosts. For example, a wrong password can get this host banned. So such a test runs less often the longer its
# result stays the same. This maps each test's name, which must be one word, to "SINCE DUE INPUTS [FINDING]".
declare -A postponed=()

# Records that the test $1 has run with the inputs $2 and the finding $5, and postpones its next run by $4 seconds. If $3 is given, the
# delay is at most $3 percent of the time for which the result has been unchanged.
postpone() {
  local since inputs found wait text=${5:-}
  read -r since _ inputs found <<< "${postponed[$1]:-}"
  [[ $inputs == "=${2//[[:space:]]/_}" && ${found:+yes} == "${text:+yes}" ]] || since=$tested_at
  if [[ -n $3 ]]; then wait=$(((tested_at - since) * $3 / 100)); else wait=$4; fi
  postponed[$1]="$since $((tested_at + (wait < $4 ? wait : $4))) =${2//[[:space:]]/_} ${text//[$'\r\n']/ }"
  [[ -z $text ]] || finding 5 "$text"
}

# After a failure, the attempts come 8 s, about a minute and then ten minutes apart. By default, fail2ban allows four in ten minutes.
postpone_failure() { postpone "$1" "$2" 800 "$POSTPONEMENT_MAX_S" "$3"; }
postpone_success() { postpone "$1" "$2" 50 "$POSTPONEMENT_MAX_S"; }
end_postponement() { postponed[$1]=; }

# Whether the test $1 can wait, because its inputs are still $2. If so, this repeats its finding.
is_postponed() {
  local due inputs found
  read -r _ due inputs found <<< "${postponed[$1]:-}"
  [[ $inputs == "=${2//[[:space:]]/_}" ]] && ((tested_at < due)) || return 1
  [[ -z $found ]] || finding 5 "$found"
}

declare -A found_since=()
tester='' tested_for='' tested_at=0 test_due=0 readiness_warnings='' peers=()

take_findings() {
  local findings patience text first
  local -A still_found=()
  read -r -d '' -u "$tester" findings || true
  exec {tester}<&-
  tester='' readiness_warnings='' postponed=()
  while read -r patience text && [[ -n $text ]]; do
    if [[ $patience == postponed ]]; then
      postponed[${text%% *}]=${text#* }
      continue
    fi
    first=${found_since[$text]:-$tested_at}
    still_found[$text]=$first
    if ((tested_at - first >= patience)); then readiness_warnings+="warning $text"$'\n'; fi
    if ((patience > 0 && test_due > tested_at + RETEST_INTERVAL_S)); then test_due=$((tested_at + RETEST_INTERVAL_S)); fi
  done <<< "$findings"
  found_since=()
  for text in "${!still_found[@]}"; do found_since[$text]=${still_found[$text]}; done
}

# Sets `readiness_warnings` to lines for the report. The arguments are the role, the leader, and any other value whose change should trigger a test.
# `peers` lists the servers that this server might have to follow: CONCLAVE_CANDIDATES, or else the leader. Call read_clock first.
watch_readiness() {
  local findings=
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
      for name in "${!postponed[@]}"; do
        if [[ -n ${postponed[$name]} ]]; then findings+="postponed $name ${postponed[$name]}"$'\n'; fi
      done
      printf '%s\0' "$findings" 2> /dev/null
    )
  fi
}

# Reports which of the saved copies $@ exist, because nothing removes them automatically. Their size is measured only when the list changes.
note_saved() {
  local each saved=() key
  for each; do if [[ -e $each ]]; then saved+=("$each"); fi; done
  ((${#saved[@]} > 0)) || return 0
  printf -v key %s "${saved[@]//[[:space:]]/_}"
  [[ ${postponed[saved]:-} == "$key "* ]] || postponed[saved]="$key $(du -sch -- "${saved[@]}" 2> /dev/null |
    awk -F '\t' '{ list = list entry; entry = ", " $2 " (" $1 ")"; total = $1 } END { print total " of saved data; delete what you no longer need:" substr(list, 2) }')"
  finding 0 "note: keeps ${postponed[saved]#* }"
}
