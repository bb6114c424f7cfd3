#!/usr/bin/env bash
# Replaces the data of all members of the StatefulSet by a snapshot, and restarts them as a new cluster.
# No member changes until every member has accepted the snapshot. If the script fails, run it again.
#
#   restore.sh SNAPSHOT [NAMESPACE]
# shellcheck disable=SC2016  # The shell in the pod expands the variables.
set -euo pipefail
snapshot=${1:?usage: restore.sh SNAPSHOT [NAMESPACE]}
kubectl=(kubectl -n "${2:-conclave}")
replicas=$("${kubectl[@]}" get statefulset conclave -o 'jsonpath={.spec.replicas}')
pods=()
for ((i = 0; i < replicas; i++)); do pods+=("conclave-$i"); done

in_pod() { "${kubectl[@]}" exec -i "$1" -c conclaved -- sh -ec "cd /var/lib/conclave; $2"; }

conclave snapshot status "$snapshot"
# A pod that is left out would keep the old data, and members with different lists would not form one cluster.
members=$(in_pod conclave-0 'echo "$CONCLAVE_INITIAL_CLUSTER"' < /dev/null)
if [ "$(tr , '\n' <<< "$members" | wc -l)" -ne "$replicas" ]; then
  echo "restore.sh: the StatefulSet has $replicas replicas, but conclave-0 lists these members: $members" >&2
  exit 1
fi
# The revisions begin at this time, so the fences are also above those of any earlier restore.
time=$(date +%s)
for pod in "${pods[@]}"; do
  echo "Preparing $pod"
  in_pod "$pod" "members='$members' time=$time"'
    rm -rf restoring restored
    trap "rm -f snapshot.db" EXIT
    cat > snapshot.db
    conclave snapshot restore snapshot.db --data-dir restoring --name "$CONCLAVE_NAME" --initial-cluster "$members" \
      --time "$time" --initial-advertise-peer-urls "$CONCLAVE_INITIAL_ADVERTISE_PEER_URLS"' < "$snapshot"
done
trap 'echo "restore.sh: the restore is unfinished. Run it again: for 15 minutes, a pod that restarts may take the snapshot." >&2' EXIT
# The init container of members.yaml looks for a directory of this name.
for pod in "${pods[@]}"; do in_pod "$pod" 'touch restoring; mv -T restoring restored; sync -f restored' < /dev/null; done
"${kubectl[@]}" delete pod "${pods[@]}"
trap - EXIT
