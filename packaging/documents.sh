#!/usr/bin/env bash
# Lays out what the packages and the tarball bring to read: the manual with all that it links to, and the licences.
#
#   packaging/documents.sh FOLDER
set -euo pipefail
out=$(realpath -m "$1")
cd "$(dirname "$0")/.."
mkdir -p "$out/licenses"

# Each file keeps its place in the tree, so that no link has to change. Of a folder of code, the headers are the manual.
take() {
  local path
  if [ -d "$1" ]; then
    for path in "$1"/*; do
      if [[ $1 == packaging/* || $1 == hooks* || $path == *.h || $path == *.md ]]; then take "$path"; fi
    done
  elif [ ! -e "$out/$1" ]; then
    cp --parents "$1" "$out"
    if [[ $1 != *.md ]]; then return; fi
    while read -r path; do
      take "$(realpath -s --relative-to=. "$(dirname "$1")/$path")"
    done < <(grep -oP '\]\(\K[^)#: ]+(?=[)#])' "$1" | sort -u)
  fi
}
# The manual tells its reader to copy files from these folders, whether or not it links to them.
for path in README.md packaging/{gateways,monitoring,systemd/examples}; do take "$path"; done

# The licences of the linked libraries: each is found by the package that owns one of its headers.
headers=(absl/base/config.h ares.h boost/version.hpp google/protobuf/message.h grpc/grpc.h
  crypt.h jemalloc/jemalloc.h kainjow/mustache.hpp ldns/ldns.h lmdb.h nghttp2/nghttp2.h nlohmann/json.hpp openssl/ssl.h
  jwt/jwt.hpp re2/re2.h yaml-cpp/yaml.h zlib.h)
for package in $(dpkg-query -S "${headers[@]/#//usr/include/}" | cut -d: -f1 | sort -u) libstdc++6; do
  cp -L "/usr/share/doc/$package/copyright" "$out/licenses/$package"
done
