#!/usr/bin/env bash
# Replaces the data of all members by a snapshot, and restarts them as a new cluster.
# No member changes until every member has accepted the snapshot. If the script fails, run it again.
#
#   restore.sh SNAPSHOT [NAMESPACE]                   the StatefulSet
#   restore.sh --compose SNAPSHOT [COMPOSE_FILE...]   the services conclave-* of Compose
# shellcheck disable=SC2016  # The shell in the container expands the variables.
set -euo pipefail
compose=()
if [ "${1:-}" = --compose ]; then shift; compose=(docker compose -f "${2:-$(dirname "$0")/../compose/compose.yaml}"); fi
snapshot=${1:?usage: restore.sh SNAPSHOT [NAMESPACE], or restore.sh --compose SNAPSHOT [COMPOSE_FILE...]}
fail() { echo "restore.sh: $1" >&2; exit 1; }
if ((${#compose[@]})); then
  for file in "${@:3}"; do compose+=(-f "$file"); done
  in_member() { "${compose[@]}" run --rm -T --no-deps --entrypoint sh "$1" -ec "cd /var/lib/conclave; $2"; }
  services=$("${compose[@]}" config --services)
  mapfile -t names < <(grep '^conclave-' <<< "$services" | sort)
  # Under a wrong project name, `run` would make new volumes.
  for name in "${names[@]}"; do [ -n "$("${compose[@]}" ps -a -q "$name")" ] || fail "$name has no container; run 'up -d' first"; done
else
  kubectl=(kubectl -n "${2:-conclave}")
  in_member() { "${kubectl[@]}" exec -i "$1" -c conclaved -- sh -ec "cd /var/lib/conclave; $2"; }
  replicas=$("${kubectl[@]}" get statefulset conclave -o 'jsonpath={.spec.replicas}')
  mapfile -t names < <(seq -f conclave-%g 0 $((replicas - 1)))
  conclave snapshot status "$snapshot"
fi

# A member that is left out would keep the old data, and members with different lists would not form one cluster.
members=$(in_member "${names[0]:?there is no member}" 'echo "$CONCLAVE_INITIAL_CLUSTER"' < /dev/null)
[ "$(tr , '\n' <<< "$members" | wc -l)" -eq ${#names[@]} ] || fail "there are ${names[*]}, but ${names[0]} lists these members: $members"
# The revisions begin at this time, so the fences are also above those of any earlier restore.
time=$(date +%s)
for name in "${names[@]}"; do
  echo "Preparing $name"
  # Under Compose, a member's name and URL are in its command, which `run` replaces. So they come from the list.
  own=$(tr , '\n' <<< "$members" | grep "://${name}[.:]") || ((!${#compose[@]})) || fail "$name is not among these members: $members"
  in_member "$name" "members='$members' time=$time own='$own'"'
    : "${own:=$CONCLAVE_NAME=$CONCLAVE_INITIAL_ADVERTISE_PEER_URLS}"
    rm -rf restoring restored
    trap "rm -f snapshot.db" EXIT
    cat > snapshot.db
    conclave snapshot restore snapshot.db --data-dir restoring --name "${own%%=*}" --initial-cluster "$members" \
      --time "$time" --initial-advertise-peer-urls "${own#*=}"' < "$snapshot"
done
in_all() { for name in "${names[@]}"; do in_member "$name" "$1" < /dev/null; done; }
if ((${#compose[@]})); then
  trap 'echo "restore.sh: the restore is unfinished, and some members may refuse to start. Run it again." >&2' EXIT
  "${compose[@]}" stop "${names[@]}"
  # No member gets the snapshot while another can start on its former data. Meanwhile `data` is a file, on which no member
  # starts. A certificate that was revoked after the snapshot stays revoked.
  in_all "[ ! -d data ] || mv -T data before-restore-$time; touch data; sync -f ."
  in_all 'for old in before-restore-*/revocations; do [ ! -e "$old" ] || cp -f "$old" restoring; done
    rm data; mv -T restoring data; echo '"$time"' > restored-at; sync -f .'
  "${compose[@]}" start "${names[@]}"
  for name in "${names[@]}"; do
    "${compose[@]}" exec -T "$name" grep -qsx "$time" /var/lib/conclave/restored-at < /dev/null ||
      { "${compose[@]}" stop "${names[@]}"; fail "$name does not run on the restored volume; name every Compose file that you gave to 'up'"; }
  done
else
  trap 'echo "restore.sh: the restore is unfinished. Run it again: for 15 minutes, a pod that restarts may take the snapshot." >&2' EXIT
  # The init container of members.yaml looks for a directory of this name.
  in_all 'touch restoring; mv -T restoring restored; sync -f restored'
  "${kubectl[@]}" delete pod "${names[@]}"
fi
trap - EXIT
