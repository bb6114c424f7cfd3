#!/usr/bin/env bash
# Uses every recipe with the commands of two releases, while upgrade_test.cc replaces the members below them.
#
#   every_recipe.sh RELEASED CURRENT ENDPOINTS FOLDER residents   starts what runs throughout, and ends it at SIGTERM
#   every_recipe.sh RELEASED CURRENT ENDPOINTS FOLDER ROUND       uses each recipe once; the releases swap in each round
set -Eeuo pipefail
trap 'echo "line $LINENO has failed: $BASH_COMMAND" >&2' ERR
old=$1/conclave new=$2/conclave round=$5
# The candidates' values. A value that is no address would stand for this machine, which the rollout drains.
old_value=127.0.2.1:5432 new_value=127.0.2.2:5432
export CONCLAVE_ENDPOINTS=$3 CONCLAVE_COMMAND_TIMEOUT=30s
cd "$4"

await() {
  for _ in $(seq 300); do
    if "$@" > /dev/null 2>&1; then return; fi
    sleep 0.2
  done
  return 1
}
shows() { "${@:2}" | grep -F -- "$1"; }
# exits_with STATUS COMMAND...
exits_with() {
  local status=0
  "${@:2}" || status=$?
  [ "$status" = "$1" ]
}

candidate() {
  "$1" elect db "$2" --ttl 60 --stay --max-lag 100 --priority-from 'echo 5000' \
    --on-leader "echo $2 leads >> roles" --on-demote "echo $2 is demoted >> roles" &
  await shows "\"value\":\"$2\"" "$new" elect db --list -w json
}

run_residents() {
  # shellcheck disable=SC2046  # a word for each process
  trap 'kill $(jobs -p); wait; exit 0' TERM
  trap 'kill $(jobs -p) 2> /dev/null || true' EXIT
  "$old" register web 127.0.1.1:80 --check true --ttl 60 --drain 0s &
  "$new" register web 127.0.1.2:80 --check true --ttl 60 --drain 0s &
  "$old" lock schema --shared --ttl 60 -- sh -c 'touch reads; exec sleep 3600' &
  "$old" semaphore pinned --limit 1 --id a --durable --pinned --state-dir pinned --ttl 60 -- \
    sh -c 'touch pins; exec sleep 3600' &
  "$old" lock orders --also cache --detach --ttl 1h > token
  "$old" put config/round 0
  echo 'round={{value.round}}' > template
  "$old" render template rendered --prefix config/ &
  "$old" mirror config/ --to ./mirrored/ &
  for program in "$old" "$new"; do
    "$program" tasks work jobs --ttl 60 -q -- sh -c 'sleep 0.05; printenv CONCLAVE_TASK_ID >> finished' &
  done
  candidate "$old" "$old_value"
  candidate "$new" "$new_value"
  "$old" elect db --hand-over "$old_value"
  for file in reads pins rendered; do await test -e "$file"; done
  for host in 1 2; do await shows "127.0.1.$host" "$old" discover web; done
  touch ready
  wait -n
  echo "a process has ended by itself" >&2
  exit 1
}

# The command $one gives the orders, and $other has to obey them.
use_locks() {
  "$one" lock orders --renew "$(cat token)"
  exits_with 120 "$other" lock cache --timeout 0 -- true
  "$one" lock schema --shared --timeout 30 -- true
  exits_with 120 "$one" lock schema --timeout 0 -- true
  exits_with 120 "$one" semaphore pinned --limit 1 --id b --timeout 0 -- true
  "$one" once "job-$round" --every 876000h -- sh -c "echo ran >> job-$round"
  "$other" once "job-$round" --every 876000h -- sh -c "echo ran >> job-$round"
  [ "$(cat "job-$round")" = ran ]
}

use_election() {
  "$one" elect db --pause
  exits_with 1 "$other" elect db --step-down
  "$other" elect db --resume
  "$one" elect db --hand-over "$successor"
  [ "$("$other" elect db --leader)" = "$successor" ]
  # Each round has added one demotion and then one promotion, so no restart of a member has cost a term.
  await shows "$successor leads" tail -n 1 roles
  [ "$(grep -c 'is demoted' roles)" = "$round" ]
  [ "$(tail -n 2 roles)" = "$former is demoted"$'\n'"$successor leads" ]
}

use_rollout() {
  printf '%s\n' h1 h2 > hosts
  "$one" rollout start up --version "v$round" --hosts hosts --canary h1 --keep-up web=1 --deadline 1h
  local run=(rollout run up --state-dir hosts.state --drain-time 10ms --until true)
  exits_with 120 "$other" "${run[@]}" --id h2 --drain-host 127.0.1.2 --timeout 0 -- true
  # Each host sees, through the other release, that only its own instance is drained.
  "$one" "${run[@]}" --id h1 --drain-host 127.0.1.1 --timeout 60 -- sh -c "'$other' discover web -w addr > seen"
  [ "$(cat seen)" = 127.0.1.2:80 ]
  "$other" "${run[@]}" --id h2 --drain-host 127.0.1.2 --timeout 60 -- sh -c "'$one' discover web -w addr > seen"
  [ "$(cat seen)" = 127.0.1.1:80 ]
  "$one" rollout wait up --timeout 60
  [ "$("$other" discover web -w addr | wc -l)" = 2 ]
}

# Without --drain-host, a permit of the current release names its machine. The earlier release must show it, and count it.
use_permit_of_machine() {
  local run=(rollout run plain --state-dir plain.state)
  "$old" rollout start plain --version "v$round" --fleet 2
  "$new" "${run[@]}" --id h1 --drain=false --settle 0 --timeout 60 -- sh -c \
    "'$old' rollout status plain > seen; '$old' ${run[*]} --id h2 --timeout 0 -- true; test \$? = 120"
  grep -E 'running +h1' seen
}

# Two plans hold one instance drained. The earlier release must keep it out of service until both have let go.
use_two_plans() {
  local host=(--id h2 --state-dir two.state --drain-host 127.0.1.2 --drain-time 10ms --settle 0 --until true --timeout 60)
  local plan
  # In the other order, the second plan would replace the first one, and end its drain.
  for plan in second first; do "$new" rollout start "$plan" --version "v$round" --fleet 1; done
  exits_with 1 "$new" rollout run first "${host[@]}" -- false
  "$new" rollout run second "${host[@]}" -- sh -c "'$old' discover web -w addr > seen"
  [ "$(cat seen)" = 127.0.1.1:80 ]
  [ "$("$old" discover web -w addr)" = 127.0.1.1:80 ]
  "$old" rollout retry first h2
  "$old" rollout forgive first
  "$new" rollout run first "${host[@]}" -- true
  [ "$("$old" discover web -w addr | wc -l)" = 2 ]
}

# The next restart of a member falls into the work on these tasks. Those of the earlier rounds have each run once.
use_tasks() {
  "$other" tasks wait jobs --timeout 120
  touch finished
  [ "$(sort -n finished)" = "$(seq $((200 * (round - 1))))" ]
  seq $((200 * round - 199)) $((200 * round)) | "$one" tasks add jobs
}

use_bridges() {
  "$one" put config/round "$round"
  await grep -x "round=$round" rendered
  await grep -x "$round" mirrored/round
}

if [ "$round" = residents ]; then run_residents; fi
if ((round % 2 == 1)); then
  one=$new other=$old former=$old_value successor=$new_value
else
  one=$old other=$new former=$new_value successor=$old_value
fi
use_locks
use_election
use_rollout
use_permit_of_machine
use_two_plans
use_bridges
use_tasks
