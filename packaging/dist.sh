#!/usr/bin/env bash
# Makes a tarball of both programs. They are linked statically except for glibc, which must be 2.34 (August 2021) or later.
#
#   packaging/dist.sh [BUILD]    builds in BUILD (build-dist); the last line of output is the tarball's path
set -euo pipefail
cd "$(dirname "$0")/.."
build=${1:-build-dist}
cmake -S . -B "$build" -G Ninja -DCMAKE_BUILD_TYPE=Release -DCONCLAVE_STANDALONE=ON -DBUILD_TESTING=OFF
ninja -C "$build" -j "${JOBS:-$(nproc)}" conclaved conclave

version=$(sed -n 's/^CMAKE_PROJECT_VERSION:STATIC=//p' "$build/CMakeCache.txt")
name=conclave-$version-linux-$(uname -m)
rm -rf "${build:?}/$name"
mkdir -p "$build/$name/licenses"
for program in conclaved conclave; do strip -o "$build/$name/$program" "$build/bin/$program"; done
cp -r LICENSE README.md ARCHITECTURE.md CHANGELOG.md CONTRIBUTING.md docs packaging/{systemd,monitoring} "$build/$name"
# The licences of the linked libraries: each is found by the package that owns one of its headers.
headers=(absl/base/config.h ares.h boost/version.hpp fmt/core.h google/protobuf/message.h grpc/grpc.h
  crypt.h jemalloc/jemalloc.h kainjow/mustache.hpp ldns/ldns.h lmdb.h nghttp2/nghttp2.h nlohmann/json.hpp openssl/ssl.h
  jwt/jwt.hpp re2/re2.h spdlog/spdlog.h yaml-cpp/yaml.h zlib.h)
for package in $(dpkg-query -S "${headers[@]/#//usr/include/}" | cut -d: -f1 | sort -u) libstdc++6; do
  cp -L "/usr/share/doc/$package/copyright" "$build/$name/licenses/$package"
done
tar -C "$build" --owner=0 --group=0 --numeric-owner --sort=name -czf "$build/$name.tar.gz" "$name"
echo "$build/$name.tar.gz"
