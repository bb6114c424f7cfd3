#!/usr/bin/env bash
# Gets Consul's clients for the long test of `conclave catalog --agent`: FOLDER/consul-go, FOLDER/consul-spring.jar and
# the Python libraries in FOLDER/consul-python. If one cannot be had, that test is skipped.
#
#   scripts/build_consul_clients.sh FOLDER
set -euo pipefail
sources=$(cd "$(dirname "$0")/.." && pwd)/tests/system/gateways/consul_clients
mkdir -p "$1"
folder=$(cd "$1" && pwd)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cp -r "$sources"/. "$work"
cd "$work"

# provide NAME SOURCE COMMAND: unless FOLDER/NAME is newer than SOURCE, runs COMMAND, which makes NAME here.
provide() {
  if [ -e "$folder/$1" ] && [ -z "$(find "$sources/$2" -newer "$folder/$1")" ]; then return; fi
  echo "setup: building $folder/$1"
  if bash -c "$3" > log 2>&1; then
    rm -rf "${folder:?}/$1" && mv "$1" "$folder"
  else
    tail -n 5 log
    echo "setup: $1 was not built (above): the test of Consul's clients will fail"
  fi
}

provide consul-python application.py 'python3 -m pip install -q --target consul-python py-consul==1.9.0'
provide consul-go go 'cd go && go mod init consul-go && go get github.com/hashicorp/consul/api@v1.35.0 &&
  CGO_ENABLED=0 go build -mod=mod -trimpath -o ../consul-go .'
provide consul-spring.jar spring 'mvn -B -q -f spring/pom.xml package && mv spring/target/consul-spring.jar .'
