#!/usr/bin/env bash
# Has a release store a little of everything, and records what its command then answers. See README.md.
#
#   tests/releases/record_samples.sh PROGRAMS SHARD_HOLDER FOLDER
#
# PROGRAMS has the release's conclave and conclaved. FOLDER gets samples.tar.gz and answers.txt.
set -euo pipefail
if [ "$(hostname)" != sample ]; then
  # In a network of its own, the usual ports are free.
  exec "$(dirname "$0")/as_sample_host.sh" unshare --net sh -c 'ip link set lo up && exec "$@"' - "$0" "$@"
fi
PATH=$(realpath "$1"):$PATH
shard_holder=$(realpath "$2")
folder=$(realpath "$3")
work=$(mktemp -d)
# shellcheck disable=SC2046  # a word for each process
trap 'kill -9 $(jobs -p) 2> /dev/null || true; rm -rf "$work"' EXIT
cd "$work"
# State files name the machine's boot. With a made-up one, every test finds the host rebooted since the recording.
echo 00000000-0000-4000-8000-000000000000 > boot-of-sample
mount --bind boot-of-sample /proc/sys/kernel/random/boot_id
# "${on_machine[@]}" NAME COMMAND... runs the command with the fingerprint of another machine. Services and candidates run on such a
# machine, because a permit of the host "sample" would otherwise count against them all.
# shellcheck disable=SC2016  # the inner shell has the variables
on_machine=(unshare --uts --mount sh -ec 'hostname "$0"; [ -e "boot-of-$0" ] || echo "$0" > "boot-of-$0"
  mount --bind "boot-of-$0" /proc/sys/kernel/random/boot_id; exec "$@"')
elsewhere=("${on_machine[@]}" elsewhere)

await() {
  for _ in $(seq 300); do
    if "$@" > /dev/null 2>&1; then return; fi
    sleep 0.1
  done
  echo "record_samples: this does not succeed: $*" >&2
  exit 1
}
# shows TEXT WORD...: the command's output has the text.
shows() { conclave "${@:2}" | grep -F -- "$1"; }
serve() {
  conclaved --data-dir "$1" >> server.log 2>&1 &
  server=$!
  await conclave get any
}
# in_background TEXT WORD...: starts the command, and waits until the store has a key or value with the text.
in_background() {
  "${elsewhere[@]}" conclave "$2" --ttl 24h "${@:3}" > /dev/null 2>&1 &
  await shows "$1" get --from-key ''
}

store_keys() {
  for i in $(seq 12); do conclave put "key$((i % 5))" "value$i"; done
  conclave del key3
  conclave put $'bytes\xff\x01' $'\xfe\n\x02'
  conclave put empty ''
  printf '%9000s' 'longer than a page' | conclave put "$(printf 'long%0600d' 0)"
  printf '\nput one 1\nput two 2\ndel key4\n\n\n' | conclave txn
  lease=$(conclave lease grant 86400 | cut -d ' ' -f 2)
  conclave put --lease "$lease" leased yes
  conclave compaction 6
}

store_recipes() {
  in_background holder lock deploy --label holder
  in_background waiter lock deploy --label waiter
  in_background leader elect master leader
  in_background candidate elect master candidate
  local upgrades=(upgrades --limit 50% --fleet 4 --zone-limit 1 --failure-budget 5)
  conclave semaphore "${upgrades[@]}" --id failed --zone rack-1 -- sh -c 'conclave checkpoint put early; exit 3' || true
  in_background rebooting semaphore "${upgrades[@]}" --id durable --zone rack-2 --durable --deadline 876000h -- \
    sh -c 'conclave checkpoint put rebooting; sleep 600'
  in_background leased-permit semaphore "${upgrades[@]}" --zone rack-3 --label leased-permit -- sleep 600
  in_background next-in-line semaphore "${upgrades[@]}" --zone rack-3 --label next-in-line -- sleep 600
  conclave semaphore backups --limit 3 -- true
  conclave semaphore backups --freeze --reason 'disk is full'
  conclave once report --every 1h -- false || true
  conclave once report --every 1h --attempts 2 -- true
  in_background 127.0.0.1:81 register web 127.0.0.1:81 --check true --zone rack-1 --weight 7 --version 2 --meta colour=blue
  in_background 127.0.0.1:82 register web 127.0.0.1:82 --check true --id second --go-naming go --skydns example.internal
  conclave override web second --status down --reason 'bad disk'
  "$shard_holder" 127.0.0.1:2379 > shards.log &
  await grep '4 shards' shards.log
  conclave mirror key --to 127.0.0.1:2379 --dest-prefix copy/ --once
  conclave mirror key --to ./mirrored/ --once
}

# The permits that stay held have their state files in host/. Each plan has a folder of its own there, because runs that share a
# folder wait for each other's reboots.
store_recipes_of_0_2() {
  conclave lock orders --also cache --detach --ttl 24h --label detached > token
  in_background first-reader lock schema --shared --label first-reader
  in_background ranked-leader elect db ranked-leader --stay --priority 10 --on-leader true
  in_background ranked-follower elect db ranked-follower --stay --priority 5 --on-follower true
  in_background 127.0.0.2:83 register tagged 127.0.0.2:83 --check true --tag blue --tag 'a, b'
  conclave override tagged 127.0.0.2:83 --weight 3
  conclave override --host 127.0.0.2 --reason reboot
  conclave semaphore pinned --limit 1 --id web-1 --durable --pinned --state-dir host --ttl 24h -- \
    sh -c 'conclave checkpoint put pinned-step && touch pinned.ready && sleep 600' &
  await test -e pinned.ready

  conclave rollout start upgrades --version v1 --fleet 7 --limit 3 --canary 'done' --failure-budget 3 \
    --window 'daily 00:00-24:00'
  echo before > boot-id
  local run=(conclave rollout run upgrades --state-dir host/upgrades --boot-id-file boot-id --drain=false)
  "${run[@]}" --id 'done' -- true
  "${run[@]}" --id failed -- false || true
  "${run[@]}" --id rebooting --zone rack-1 --reboot -- true
  "${run[@]}" --id interrupted -- sh -c 'conclave checkpoint put half-way && touch rollout.ready && sleep 600' &
  await test -e rollout.ready
  conclave rollout hold upgrades held --reason busy --force
  conclave rollout skip upgrades skipped --force
  conclave rollout start reboots --limit 1
  conclave rollout pause reboots --reason 'sales week'

  mkdir rendered
  echo 'one={{value.0}}' > rendered/template
  conclave render rendered/template rendered/file --prefix key --once
}

# candidate NAME VALUE POSITION: campaigns in the background, with hooks that note each call in NAME.hooks.
candidate() {
  echo "$3" > "$1-$2.position"
  "${elsewhere[@]}" conclave elect "$1" "$2" --ttl 24h --stay --max-lag 100 --priority-from "cat $1-$2.position" \
    --on-leader "echo $2 leads >> $1.hooks" --on-follower "echo $2 follows >> $1.hooks" --on-demote true > /dev/null &
  await shows "\"value\":\"$2\"" elect "$1" --list -w json
}

store_recipes_of_0_3() {
  # Both elections remember two terms and each candidate's position. One is paused, and the other has no process left.
  for name in paused cold; do
    local candidates=()
    for value in first second; do candidate "$name" "$value" 5000 && candidates+=($!); done
    conclave elect "$name" --hand-over first
    await grep 'second follows' "$name.hooks"
    conclave elect "$name" --hand-over second
    await grep 'first follows' "$name.hooks"
  done
  conclave elect paused --pause
  for process in "${candidates[@]}"; do
    kill "$process"
    wait "$process" || true
  done

  for host in 1 2 3; do in_background "127.0.1.$host:80" register guarded "127.0.1.$host:80" --check true; done
  printf '%s\n' 'g1 rack-1' 'g2 rack-2' 'g3 rack-2' > hosts
  conclave rollout start guarded --version v1 --hosts hosts --limit 2 --canary g1 --keep-up guarded=2 --deadline 876000h
  local run=(conclave rollout run guarded --state-dir host/guarded --boot-id-file boot-id --drain-time 10ms --settle 0)
  "${run[@]}" --id g1 --drain-host 127.0.1.1 -- true
  "${run[@]}" --id g2 --drain-host 127.0.1.2 --reboot -- true
  conclave rollout start soaking --version v1 --fleet 2 --canary s1 --soak 876000h --recheck
  conclave rollout run soaking --state-dir host/soaking --boot-id-file boot-id --id s1 --drain=false --until true --settle 0 \
    -- true 2> soaking.log &
  await grep 'the recheck follows' soaking.log
}

# The agent keeps its state in agent/, and its copy of the registry in registry-copy.
store_recipes_of_0_4() {
  # Three holders under --copies, on a failsafe roster. A rollout has drained the machine of the third.
  for host in 1 2 3; do
    "${elsewhere[@]}" conclave elect copied "127.0.2.$host:5432" --ttl 24h --stay --copies 2 --failsafe "127.0.2.$host:7000" \
      --priority-from 'echo 5000' --on-leader true --on-follower "touch copied-$host.follows" --on-demote true --on-detach true &
    await shows "127.0.2.$host:5432" elect copied --list
  done
  conclave elect copied --hand-over 127.0.2.1:5432
  await test -e copied-2.follows -a -e copied-3.follows
  await shows 127.0.2.3:7000 get +elect/copied/s/roster
  conclave rollout start patches --version v1 --fleet 3
  conclave rollout run patches --state-dir host/patches --boot-id-file boot-id --id p3 --drain-host 127.0.2.3 --drain-time 10ms \
    --reboot -- true
  await shows /s/drain/ get --prefix +elect/copied/

  conclave catalog --listen 127.0.0.1:8500 --agent agent --advertise 127.0.3.1 --copy registry-copy --ttl 24h &
  local agent=http://127.0.0.1:8500/v1/agent
  await curl -f -X PUT $agent/service/register -d '{"Name":"shop", "ID":"shop-1", "Port":81, "Tags":["blue"],
    "Meta":{"colour":"é"}, "Weights":{"Passing":7, "Warning":1}, "Check":{"TTL":"24h"}}'
  curl -sf -X PUT $agent/check/pass/service:shop-1
  curl -sf -X PUT $agent/service/register -d '{"Name":"shop", "ID":"shop-2", "Address":"127.0.3.2", "Port":82}'
  curl -sf -X PUT "$agent/service/maintenance/shop-2?enable=true&reason=disk"
  await shows draining discover shop
  await grep -r shop-2 registry-copy
}

store_recipes_of_0_5() {
  in_background transient-permit semaphore order-7 --limit 1 --transient --label transient-permit -- sleep 600

  # The leader's promotion has begun a new history, which counts from 10. The other candidate has followed it there.
  local candidates=()
  for value in first second; do
    # shellcheck disable=SC2016  # the hook's shell has the variable
    echo 'echo history old >> "$CONCLAVE_REPORT"; echo 5000' > "renumbered-$value"
    conclave elect renumbered "$value" --ttl 24h --stay --max-lag 100 --priority-from "sh renumbered-$value" --on-demote true \
      --on-leader "sed -i s/old/new/\;s/5000/10/ renumbered-$value" --on-follower "cp renumbered-first renumbered-$value" &
    candidates=($! "${candidates[@]}")
    await shows "\"value\":\"$value\"" elect renumbered --list -w json
  done
  conclave elect renumbered --hand-over first
  await sh -c 'conclave get --prefix +elect/renumbered/m/ | grep -c ^history=new | grep -x 2'
  for process in "${candidates[@]}"; do
    kill "$process"
    wait "$process" || true
  done

  # The election has forgotten the candidate of the host that reboots, so only the permit says that it belongs there.
  for host in 1 2 3; do
    "${elsewhere[@]}" conclave elect grouped "127.0.4.$host:5432" --ttl 24h --stay --priority-from "echo $((5000 - host))" --on-leader true \
      --on-demote true --on-follower true &
    await shows "127.0.4.$host:5432" elect grouped --list
  done
  local run=(conclave rollout run --boot-id-file boot-id)
  conclave rollout start kernels --version v1 --fleet 3 --limit 3
  "${run[@]}" kernels --state-dir host/kernels --id k3 --drain-host 127.0.4.3 --drain-time 10ms --reboot -- true
  kill $!
  await conclave elect grouped --forget 127.0.4.3:5432
  # A value that is no address stands for this machine, so the drains have moved this leader.
  conclave elect db --hand-over ranked-leader --force
  conclave rollout start standing --limit 1 --ignore-groups
  "${run[@]}" standing --state-dir host/standing --id succeeded --drain=false -- true
  "${run[@]}" standing --state-dir host/standing --id postponed --drain=false -- sh -c 'exit 75' || true

  # Only a large copy has a journal. This one adds an instance and removes another.
  for id in $(seq 120); do printf 'address=127.0.5.%d:80\nzone=%0250d\n' "$id" 0 | conclave put "+svc/many/$id/instance"; done
  conclave discover many --watch --copy large-copy &
  await grep 127.0.5.120 large-copy
  conclave del +svc/many/1/instance
  conclave put +svc/many/121/instance $'address=127.0.5.121:80\n'
  await grep 127.0.5.121 .large-copy.changes
  kill -9 $!
  conclave del --prefix +svc/many/
}

store_recipes_of_0_6() {
  # The leader goes on alone, and has writes that its stopped replica lacks.
  for host in 1 2; do
    echo 5000 > "alone-$host.position"
    echo 2 > "alone-$host.copies"
    "${elsewhere[@]}" conclave elect alone "127.0.6.$host:5432" --ttl 24h --stay --copies 2 --priority-from "cat alone-$host.position" \
      --check "echo copies \$(cat alone-$host.copies) >> \$CONCLAVE_REPORT" \
      --set-copies "echo \$CONCLAVE_WANTED_COPIES > alone-$host.copies" \
      --on-leader true --on-follower "touch alone-$host.follows" --on-demote true --on-detach true &
    await shows "127.0.6.$host:5432" elect alone --list
  done
  conclave elect alone --hand-over 127.0.6.1:5432
  await test -e alone-2.follows
  kill $!
  wait $! || true
  conclave elect alone --go-alone
  echo 6000 > alone-1.position
  await shows 6000 elect alone --list

  # Two plans have failed on one host, and each has left its drain.
  local run=(conclave rollout run --boot-id-file boot-id --drain-time 10ms)
  in_background 127.0.7.1:80 register twice 127.0.7.1:80 --check true
  for plan in packages firmware; do
    conclave rollout start "$plan" --version v1 --fleet 2
    "${run[@]}" "$plan" --state-dir "host/$plan" --id t1 --drain-host 127.0.7.1 --every 876000h -- false || true
  done

  # Two machines have an instance at their bridge's address, so only the fingerprints tell them apart. One is rebooting.
  ip address add 172.17.0.1/32 dev lo
  in_background 172.17.0.1:81 register bridged 172.17.0.1:81 --check true
  "${on_machine[@]}" other conclave register bridged 172.17.0.1:82 --check true --ttl 24h &
  await shows 172.17.0.1:82 discover bridged
  conclave rollout start bridges --limit 1 --ignore-groups
  "${on_machine[@]}" other "${run[@]}" bridges --state-dir host/bridges --id other --drain --reboot -- true
  await shows fingerprint= get +svc/bridged/172.17.0.1:82/override

  # One of three waiters has admitted another, as only the library and the pipe do. The fourth does not fit.
  in_background whole semaphore batched --limit 4 --weight 4 --label whole -- sleep 600
  local whole=$!
  mkfifo requests
  conclave pipe --ttl 24h <> requests &
  for id in 1 2 3; do
    echo "{\"id\": $id, \"op\": \"semaphore\", \"name\": \"batched\", \"label\": \"batch-$id\"}" > requests
    await shows "batch-$id" get --prefix +sem/batched/g/
  done
  in_background too-heavy semaphore batched --weight 2 --label too-heavy -- sleep 600
  kill "$whole"
  await shows batch= get --prefix +sem/batched/h/
}

store_recipes_of_0_7() {
  # One of a service's two hosts is away: its upgrade has failed, and it has lost its permit.
  for host in 1 2; do in_background "127.0.8.$host:80" register pair "127.0.8.$host:80" --check true -- sleep 600; done
  for plan in libraries application; do conclave rollout start "$plan" --version v1 --fleet 2; done
  conclave rollout run application --state-dir host/application --boot-id-file boot-id --id a1 --drain-host 127.0.8.1 --drain-time 10ms -- false || true
  await shows draining discover pair

  conclave semaphore order-8 --limit 1 --transient --id unfinished -- sh -c 'conclave checkpoint put half-shipped; exit 3' || true
}

store_recipes_of_0_8() {
  # The drain of a failed upgrade records its script and its check.
  in_background 127.0.9.1:80 register checked 127.0.9.1:80 --check true
  conclave rollout start release-1 --version v1 --fleet 1
  conclave rollout run release-1 --state-dir host/release-1 --boot-id-file boot-id --id c1 --drain-host 127.0.9.1 --drain-time 10ms \
    --until 'test -e repaired' -- false || true
  await shows check= get --prefix +svc/checked/

  conclave once untidy --every 1h --max-runtime 1s -- sh -c 'sleep 600 &' || true

  # The report of a stuck renderer has a short lease, so it moves to one that outlasts a test.
  while shows address. get --prefix +missing/; do sleep 1; done
  conclave render nginx-upstreams stuck.conf --service web --exec false 2> /dev/null &
  await shows stuck.1= get --prefix +missing/
  kill -9 $!
  conclave put --ignore-value --lease "$(conclave lease grant 86400 | cut -d ' ' -f 2)" "$(conclave get --prefix +missing/ --keys-only)"
}

# shellcheck disable=SC2016  # the inner shells have the variables
store_recipes_of_0_9() {
  # A paused queue with a task in each state. Each task that has run has a checkpoint.
  local work=(conclave tasks work videos --limit 2 --ttl 24h)
  local save='conclave checkpoint put "half of $CONCLAVE_TASK_ID"'
  conclave tasks add videos finished.mov broken.mov --payload 720p
  "${work[@]}" --until-empty --retries 0 -- sh -c "$save"'; [ "$CONCLAVE_TASK_ID" = finished.mov ]' || [ $? = 119 ]
  conclave tasks add videos running.mov
  "${work[@]}" -- sh -c "$save; touch task.ready; sleep 600" &
  await test -e task.ready
  # A worker also has a short lease, which would end during a test. A frozen worker loses that one, and keeps its task.
  kill -STOP $!
  printf '%s\t%s\n' flaky.mov 480p 'z/é 1%.mov' 1080p a.mov '' | conclave tasks add videos
  "${work[@]}" --retry-pause 1s -- sh -c "$save; conclave tasks pause videos; exit 3" &
  await shows flaky.mov tasks list videos --state retrying
  kill $!
  wait $! || true
  await shows '"workers":0' tasks list videos -w json

  conclave silence add semaphore backups frozen --duration 365d --reason 'new disks are ordered'

  # Only the library and the pipe publish a leader's state, and pause a run.
  mkfifo more-requests
  conclave pipe --ttl 24h <> more-requests > more-answers &
  local id=0 request
  for request in '"op": "campaign", "name": "stated", "value": "first"' '"op": "publish", "while": 1, "state": "cmVhZHk="' \
    '"op": "semaphore", "name": "exports", "limit": 1, "run": "monday"' '"op": "put_checkpoint", "while": 3, "value": "cGFnZSA3"' \
    '"op": "release", "of": 3, "outcome": "paused"'; do
    echo "{\"id\": $((++id)), $request}" > more-requests
    await grep "\"id\":${id}[,}]" more-answers
  done
  if grep error more-answers >&2; then exit 1; fi

  # A namespace uses names that are taken outside it, and shares a state folder and the name of a copy with them.
  local -x CONCLAVE_NAMESPACE=/staging/
  conclave put key0 staged
  in_background staged-holder lock deploy --label staged-holder
  in_background 127.0.10.1:80 register web 127.0.10.1:80 --check true
  conclave discover web --copy large-copy
  conclave tasks add videos staged.mov
  conclave once report --every 1h --label report -- true
  conclave once report --every 24h --label report -- false
  conclave rollout start upgrades --version v1 --fleet 1 --ignore-groups
  "${on_machine[@]}" staged conclave rollout run upgrades --state-dir host/upgrades --boot-id-file boot-id --id rebooting \
    --drain=false --reboot -- true
}

# shellcheck disable=SC2016  # the inner shells have the variables
store_recipes_of_0_10() {
  # A second batch of four tasks, of which one has finished, one was removed, one has failed with a kept error, and one waits.
  local work=(conclave tasks work photos --ttl 24h --until-empty --retries 0 --keep-errors)
  conclave tasks add photos old-1.jpg old-2.jpg
  "${work[@]}" -- true
  conclave tasks add photos good.jpg corrupt.jpg unwanted.jpg put-back.jpg
  conclave tasks remove photos unwanted.jpg
  "${work[@]}" -- sh -c '[ "$CONCLAVE_TASK_ID" = good.jpg ] && exit; conclave tasks pause photos; echo "no JPEG: é" >&2; exit 3' &
  await shows corrupt.jpg tasks list photos --state failed
  kill $!
  wait $! || true
  conclave tasks resume photos
  # A missing command puts its task back. The record counts how often that has happened in a row.
  for _ in 1 2 3 4; do "${work[@]}" -- ./missing 2> /dev/null || true; done
  await shows quick_put_backs=4 get +tasks/photos/task/put-back.jpg
  conclave silence add queue photos failed --duration 365d --reason 'the camera is broken'
  await shows origin.0= get --prefix +silence/
}

store_recipes_of_0_11() {
  # Readers wait behind a writer. The last ones have read past so many others that they note where the writer is.
  in_background crowded-writer lock crowded --label crowded-writer
  mkfifo readers
  conclave pipe --ttl 24h <> readers &
  for id in $(seq 40); do echo "{\"id\": $id, \"op\": \"lock\", \"name\": \"crowded\", \"shared\": true}"; done > readers
  await sh -c 'conclave get --prefix crowded/ | grep -c ^mode=shared | grep -x 40'
  await shows skip_above= get --prefix crowded/

  # A frozen holder cannot answer the break of its lock, and the breaker has been interrupted.
  in_background frozen-holder lock broken --label frozen-holder
  kill -STOP $!
  conclave lock broken --break "$(conclave get --prefix broken/ -w fields | sed -n 's/^"CreateRevision" : //p')" 2> /dev/null &
  await shows broken_moves=2 get --prefix broken/
  kill $!

  # The leader's demotion has failed, so nobody leads. Its guardian goes on trying until the recording's folder is gone.
  local candidates=()
  for value in first second; do
    "${elsewhere[@]}" conclave elect undemoted "$value" --ttl 24h --stay --on-leader true --on-follower true \
      --on-demote 'test ! -e undemotable' 2> /dev/null &
    candidates+=($!)
    await shows "\"value\":\"$value\"" elect undemoted --list -w json
  done
  await shows first elect undemoted --leader
  touch undemotable
  conclave elect undemoted --hand-over second --timeout 10 2> /dev/null || true
  await shows reason=demotion-fails get --prefix +elect/undemoted/m/
  kill -STOP "${candidates[@]}"

  "${elsewhere[@]}" conclave elect unconfirmed first --ttl 24h --stay --copies 1 --priority-from 'echo 5000' --on-leader true --on-demote true &
  await shows asynchronous= get --prefix +elect/unconfirmed/m/
  conclave elect unconfirmed --hand-over first

  # A waiter with an id has reserved a permit for a frozen one.
  in_background all-permits semaphore reserved --limit 3 --weight 3 --label all-permits -- sleep 600
  local holder=$!
  for run in first second frozen; do
    mkfifo "$run"
    conclave pipe --ttl 24h <> "$run" &
    echo "{\"id\": 1, \"op\": \"semaphore\", \"name\": \"reserved\", \"run\": \"$run\"}" > "$run"
    await shows "admit_id=$run" get --prefix +sem/reserved/g/
  done
  kill -STOP $!
  # A waiter learns of those behind it when it reads again, which its timer makes it do within two seconds.
  sleep 4
  kill "$holder"
  await shows admit_id=frozen get --prefix +sem/reserved/h/
  await shows second get --prefix +sem/reserved/r/

  conclave once export --every 876000h -- echo orders

  # The plan has inherited its limit, and has a retired host. Another host reboots, and then has to wait for an instance that was not drained,
  # because it is the only one of its service.
  "${on_machine[@]}" heir conclave register awaited 127.0.11.1:80 --check true --ttl 24h &
  await shows 127.0.11.1:80 discover awaited -w addr
  conclave rollout start heir --version v1 --fleet 4 --limit 2 --ignore-groups
  conclave rollout start heir --version v2 --fleet 4
  conclave rollout retire heir retired --force
  "${on_machine[@]}" heir conclave rollout run heir --state-dir host/heir --boot-id-file boot-id --id rebooting --timeout 10 --reboot -- true
  grep -r ^awaited host/heir
}

# Makes two restored data directories. In `unstarted`, the first Raft leader has yet to raise the revision. In `restored`, the log has that
# entry. A backup of the restored cluster then sets the former backup aside.
store_restores() {
  for directory in unstarted restored; do conclave snapshot restore snapshot --data-dir "$directory"; done
  serve restored
  mkdir backups
  cp snapshot backups/daily.db
  conclave snapshot save backups/daily.db
  kill -9 "$server"
  wait "$server" || true
  files+=(unstarted restored backups)
}

store_accounts() {
  conclave user add root:secret
  conclave user add ann:secret
  conclave role add deployer
  conclave role grant-permission deployer readwrite deploy/ --prefix
  conclave user grant-role ann deployer
  conclave auth enable
  export CONCLAVE_USER=root:secret
}

# Two lines: the command, and what it prints.
record() {
  echo "$*"
  conclave "$@" -w json
}

serve killed
files=(killed stopped snapshot mirrored)
minor=$(conclave version | sed -n 's/^conclave 0\.\([0-9]*\)\..*/\1/p')
if ((minor >= 2)); then files+=(host token rendered); fi
if ((minor >= 4)); then files+=(agent registry-copy); fi
if ((minor >= 5)); then files+=(large-copy .large-copy.changes); fi
for part in keys recipes $(seq -f recipes_of_0_%g 2 "$minor") accounts; do "store_$part" > /dev/null; done
if ((minor >= 9)); then files+=(large-copy?*); fi
# The agent misses the instances of the large copy for a while, and must not change its key while the answers are recorded.
while shows address. get --prefix +missing/ > /dev/null; do sleep 1; done
# A command that has ended can leave a short lease, which would expire during a test.
has_short_lease() {
  for id in $(conclave lease list | tail -n +2); do conclave lease timetolive "$id"; done | grep -E 'TTL\([0-9]{1,2}s\)'
}
while has_short_lease > /dev/null; do sleep 1; done
conclave snapshot save snapshot > /dev/null
revision=$(conclave get any -w fields | sed -n 's/^"Revision" : //p')
{
  record get --from-key '!'
  record get --prefix key --rev 8
  record lease list
  record lease timetolive "$lease" --keys
  record endpoint hashkv --rev "$revision"
  record user get ann
  record role get deployer
  record auth status
  record lock --list deploy
  record elect --list master
  record semaphore upgrades --status
  record semaphore backups --status
  record once --list
  record discover web
  if ((minor >= 2)); then
    record lock --list orders
    record lock --list schema
    record elect --list db
    record discover tagged
    record semaphore pinned --status
    record rollout status upgrades
    record rollout status reboots
  fi
  if ((minor >= 3)); then
    for name in paused cold; do
      record elect --list "$name"
      record elect --history "$name"
    done
    record discover guarded
    record rollout status guarded
    record rollout status soaking
  fi
  if ((minor >= 4)); then
    record elect --list copied
    record rollout status patches
    record discover shop
  fi
  if ((minor >= 5)); then
    record semaphore order-7 --status
    record elect --list renumbered
    record elect --history renumbered
    record rollout status kernels
    record rollout status standing
  fi
  if ((minor >= 6)); then
    record elect --list alone
    for plan in packages firmware bridges; do record rollout status "$plan"; done
    record discover twice
    record discover bridged
    record semaphore batched --status
  fi
  if ((minor >= 7)); then
    record discover pair
    record rollout status application
  fi
  if ((minor >= 8)); then
    record discover checked
    record rollout status release-1
  fi
  if ((minor >= 9)); then
    record tasks list
    record tasks list videos
    record silence list
    record elect --list stated
    record semaphore exports --status
    record get --from-key '!' --namespace /staging/
    record lock --list deploy --namespace /staging/
    record discover web --namespace /staging/
    record tasks list videos --namespace /staging/
    record rollout status upgrades --namespace /staging/
  fi
  if ((minor >= 10)); then
    record tasks list photos
    record tasks show photos corrupt.jpg
  fi
  if ((minor >= 11)); then
    for name in crowded broken; do record lock --list "$name"; done
    for name in undemoted unconfirmed; do record elect --list "$name"; done
    record semaphore reserved --status
    record rollout status heir
  fi
} > "$folder/answers.txt"
# The log has this write, and the store not yet. Its key is before those that were recorded.
conclave put ' late' yes > /dev/null
kill -9 "$server"
# shellcheck disable=SC2046  # a word for each process
kill -9 $(jobs -p)
wait 2> /dev/null

cp -r killed stopped
serve stopped
kill "$server"
wait "$server"
if ((minor >= 11)); then store_restores > /dev/null; fi

tar --create --gzip --numeric-owner --file "$folder/samples.tar.gz" "${files[@]}"
