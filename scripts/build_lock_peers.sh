#!/usr/bin/env bash
# Builds the twins of lock-load and task-load: FOLDER/lock-load-go, FOLDER/task-load-go, FOLDER/task-load-river, and Curator's with
# ZooKeeper's server in FOLDER/../share/zookeeper. It also gets kazoo, for the twin in Python. The benchmark leaves out one that cannot be built.
#
#   scripts/build_lock_peers.sh FOLDER ETCD_VERSION
set -euo pipefail
sources=$(cd "$(dirname "$0")/.." && pwd)/bench
mkdir -p "$1"
programs=$(cd "$1" && pwd)
etcd_version=$2
river_version=0.52.0
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

build_go() {
  cp -r "$sources/locks/go" lock-load-go && cp -r "$sources/tasks/go" task-load-go &&
    go mod init twins && go get "go.etcd.io/etcd/client/v3@v$etcd_version" &&
    CGO_ENABLED=0 go build -mod=mod -trimpath -ldflags='-s -w' -o "$programs/" ./...
}

build_river() {
  cp "$sources"/tasks/river/* . && go mod init task-load-river &&
    go get github.com/riverqueue/river{,/riverdriver/riverpgxv5}"@v$river_version" &&
    CGO_ENABLED=0 go build -mod=mod -trimpath -ldflags='-s -w' -o "$programs/" .
}

build_curator() {
  local home=$programs/../share/zookeeper
  cp "$sources"/*/curator/* . &&
    mvn --batch-mode --quiet org.apache.maven.plugins:maven-dependency-plugin:3.11.0:copy-dependencies -DoutputDirectory=made &&
    javac -cp 'made/*' -d made ./*.java && cp logback.xml made &&
    rm -rf "$home" && mkdir -p "$programs/../share" && mv made "$home"
}

build_python() {
  local home=$programs/../share/kazoo
  python3 -m pip install -q --no-deps --target made kazoo==2.11.0 &&
    rm -rf "$home" && mkdir -p "$programs/../share" && mv made "$home"
}

# build NAME RESULT TOOL...: calls build_NAME, unless RESULT is newer than the sources or a tool is missing.
build() {
  local name=$1 result=$2
  shift 2
  if [ -e "$result" ] && [ -z "$(find "$sources"/*/"$name" -type f -newer "$result")" ]; then return; fi
  for tool in "$@"; do
    if ! command -v "$tool" >/dev/null; then
      echo "setup: there is no $tool: the benchmark will leave out the peers in bench/*/$name"
      return
    fi
  done
  echo "setup: building bench/*/$name (a minute on two cores)"
  mkdir "$work/$name"
  if ! (cd "$work/$name" && "build_$name") > "$work/log" 2>&1; then
    tail -n 5 "$work/log"
    echo "setup: bench/*/$name was not built (above): the benchmark will leave it out"
  fi
}

build go "$programs/task-load-go" go
build river "$programs/task-load-river" go
build curator "$programs/../share/zookeeper/TaskLoad.class" java javac mvn
build python "$programs/../share/kazoo" python3
