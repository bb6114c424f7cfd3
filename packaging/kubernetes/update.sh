#!/usr/bin/env bash
# Replaces the pods that differ from the StatefulSet, and waits until all pods are ready. It evicts them, so the
# disruption budget keeps the majority. You can interrupt the script, and run it again.
#
#   update.sh [NAMESPACE]
set -euo pipefail
namespace=${1:-conclave} said=
get() { kubectl -n "$namespace" get "${@:2}" -o "jsonpath=$1"; }
while sleep 2; do
  state=$(get '{.metadata.generation},{.status.observedGeneration},{.status.updateRevision},{.spec.replicas},{.status.availableReplicas}' sts conclave)
  IFS=, read -r generation observed revision replicas available <<< "$state"
  [ "$generation" = "$observed" ] || continue
  pods=$(get '{range .items[*]}{.metadata.name} {.metadata.labels.controller-revision-hash} {.status.conditions[?(@.type=="Ready")].status}'\
'{.metadata.deletionTimestamp}{"\n"}{end}' pods -l app.kubernetes.io/name=conclave,statefulset.kubernetes.io/pod-name)
  [ "$(grep -c " $revision True$" <<< "$pods")" != "$replicas" ] || exit 0
  # An outdated pod that is not ready goes first. A ready one goes only when all have been ready for minReadySeconds.
  unready=$(awk '$3 != "True" {printf " %s", $1}' <<< "$pods")
  pod=$(awk -v new="$revision" -v all="$((available == replicas && ! ${#unready}))" '$2 != new && ($3 != "True" || all) {last = $1} END {print last}' <<< "$pods")
  news="Waiting for${unready:- the pods to settle}"
  if [ -n "$pod" ]; then
    news="Replacing $pod"
    answer=$(kubectl create --raw "/api/v1/namespaces/$namespace/pods/$pod/eviction" -f - 2>&1 \
      <<< '{"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": "'"$pod"'"}}') || news="$pod stays for now: $answer"
    [[ $answer != *Forbidden* ]] || { echo "update.sh: $answer" >&2; exit 1; }
  fi
  [ "$news" = "$said" ] || echo "$news"
  said=$news
done
