#!/usr/bin/env bash
# Builds the Go peer of the xDS tests (grpc-go, and go-control-plane's validation) as FOLDER/xds-go.
# Without a Go that can build it, those tests are skipped.
#
#   scripts/build_xds_go.sh FOLDER
set -euo pipefail
source=$(cd "$(dirname "$0")/.." && pwd)/tests/system/xds/go/main.go
mkdir -p "$1"
program=$(cd "$1" && pwd)/xds-go
if [ "$program" -nt "$source" ]; then exit 0; fi
if ! command -v go >/dev/null; then
  echo "setup: there is no Go to build grpc-go with: its tests of xDS will fail"
  exit 0
fi
echo "setup: building $program (two minutes on two cores)"
module=$(mktemp -d)
trap 'rm -rf "$module"' EXIT
cp "$source" "$module"
if ! (
  cd "$module" && go mod init xds-go &&
    go get google.golang.org/grpc@v1.86.0 &&
    CGO_ENABLED=0 go build -mod=mod -trimpath -ldflags='-s -w' -o "$program" .
) > "$module/log" 2>&1; then
  tail -n 5 "$module/log"
  echo "setup: this Go did not build grpc-go (above): its tests of xDS will fail"
fi
