#!/usr/bin/env bash
# Builds and tests this tree on another platform. See `make check-platforms`, which builds BUILD first.
#
#   check.sh BUILD PART
#
# The systems and their builds lie in PLATFORMS_DIR (build-platforms).
set -euo pipefail
build=$(realpath "$1")
part=$2
here=$(dirname "$(realpath "$0")")
cd "$here/../../.."
work=$(realpath -m "${PLATFORMS_DIR:-build-platforms}")
mkdir -p "$work"
export JOBS=${JOBS:-$(nproc)} TEST_PLATFORM=$part

as_root() {
  if [ "$(id -u)" -eq 0 ]; then "$@"; else sudo env JOBS="$JOBS" PATH="$PATH" "$@"; fi
}

inside() { as_root "$here/in_system.sh" "$work/$part" "$@"; }

# make_system CODENAME [arm64]: a Debian that has only make, sudo, the tools of scripts/toolchain.sh and this tree.
make_system() {
  scripts/setup.sh platforms
  as_root scripts/fresh_debian.sh "$1" "$work/$1" make,sudo
  as_root "$here/add_toolchain.sh" "$work/$1" "${@:2}"
  as_root rm -rf --one-file-system "${work:?}/$part"
  as_root cp -a "$work/$1" "$work/$part"
  as_root mkdir "$work/$part/conclave"
  git ls-files -z --cached --others --exclude-standard | tar --null -T - -c | as_root tar -x -C "$work/$part/conclave"
  inside root 'useradd -m -s /bin/bash tester && echo "tester ALL=NOPASSWD: ALL" > /etc/sudoers.d/tester'
}

# follow_readme CODENAME USER
follow_readme() {
  scripts/setup.sh peers
  if [ ! -x build/peers/usr/bin/etcd-3.7 ] || [[ $(build/peers/usr/bin/etcd --version) != *' 3.4.'* ]]; then
    echo "$part needs etcd 3.4 and 3.7, so run it on Debian 12 with a current Go" >&2
    exit 1
  fi
  make_system "$1"
  inside "$2" 'time make tour && time make test && time make demo'
  # The new system has no Go to build etcd 3.7 with, and Debian 13 has no etcd 3.4. So it gets this machine's.
  as_root install -D -t "$work/$part/conclave/build/peers/usr/bin" build/peers/usr/bin/etcd*-[0-9]*
  as_root install build/peers/usr/bin/etcd "$work/$part/conclave/build/peers/usr/bin/etcd-3.4"
  # The packages are made of the tests' build, which spares a second one.
  inside "$2" "time TEST_PLATFORM=$part make test-rest && make package PACKAGE_BUILD=build"
  inside "$2" 'sudo apt-get install -y -q ./build/packages/*.deb && conclaved --version && conclave version'
}

# beside_ours CLASS FOLDER: runs tests in which the programs in FOLDER meet those of BUILD.
beside_ours() {
  mkdir -p "$work/beside"
  echo "add_test(two_builds python3 -B -m unittest -v two_builds_test.$1)" > "$work/beside/CTestTestfile.cmake"
  CONCLAVE_BIN=$build/bin CONCLAVE_PEERS=$PWD/build/peers/usr/bin CONCLAVE_OTHER_BIN=$2 PYTHONPATH=$PWD/tests/support:$here \
    scripts/run_tests.py "$work/beside"
}

# configure PRESET
configure() {
  cmake --preset "$1" -B "$work/$part" -DCONCLAVE_QUICK_BUILD=ON -DCONCLAVE_PEERS_DIR="$PWD/build/peers/usr/bin"
  # The chaos test and the demos look for their partners in the build folder.
  ln -sfn "$PWD/build/peers" "$work/$part/peers"
}

check_current() {
  local prefix=$work/current-libraries debian=$work/from-debian package
  scripts/setup.sh test
  scripts/setup.sh peers
  [ -x "$prefix/bin/clang++" ] || micromamba create -y -q -p "$prefix" -c conda-forge clangxx cmake pkg-config \
    'libstdcxx-devel_linux-64>=16' 'sysroot_linux-64>=2.34' libgrpc libprotobuf libboost-devel lmdb openssl libxcrypt libnghttp2 jemalloc \
    nlohmann_json yaml-cpp zlib gtest gmock libutf8proc  # the last is for building release 0.11
  # conda-forge lacks these three. They get a prefix of their own, so that no other header of Debian is seen.
  if [ ! -e "$debian/usr/lib/libldns.a" ]; then
    mkdir -p "$debian"
    (cd "$debian" && apt-get download -q libcpp-jwt-dev libldns-dev libkainjow-mustache-dev)
    for package in "$debian"/*.deb; do dpkg -x "$package" "$debian"; done
    rm -r "$debian"/usr/lib/*/{libldns.so,pkgconfig}
    mv "$debian"/usr/lib/*/libldns.a "$debian/usr/lib"
  fi
  export PATH=$prefix/bin:$PATH CXX=$prefix/bin/clang++ CMAKE_PREFIX_PATH=$prefix:$debian/usr
  configure default
  ninja -C "$work/$part" -j "$JOBS"
  scripts/run_tests.py "$work/$part" -LE long
  beside_ours Cluster "$work/$part/bin"
}

check_core() {
  scripts/setup.sh quick
  configure core
  ninja -C "$work/$part" -j "$JOBS"
  scripts/run_tests.py "$work/$part" -LE 'long|etcd'
  cmake --install "$work/$part" --prefix "$work/$part/prefix"
  cmake -S demos/examples -B "$work/$part/examples" -G Ninja -DCMAKE_PREFIX_PATH="$work/$part/prefix"
  ninja -C "$work/$part/examples" -j "$JOBS"
}

check_shared() {
  scripts/setup.sh test
  configure shared
  ninja -C "$work/$part" -j "$JOBS" conclave conclaved conclave_embedded conclave_shards
  scripts/run_tests.py "$work/$part" -R '^install_(projects|examples|plugins)$'
}

check_arm64() {
  local root=$work/$part program
  make_system bookworm arm64
  inside root 'dpkg --add-architecture arm64 && scripts/setup.sh arm64 && cmake --preset arm64 -DCONCLAVE_QUICK_BUILD=ON'
  inside root "ninja -C build-arm64 -j $JOBS conclaved conclave core_tests"
  inside root 'TEST_PLATFORM=arm64 scripts/run_tests.py build-arm64 -L core -LE sim'
  inside root 'qemu-aarch64 -d in_asm build-arm64/tests/base_test --gtest_filter="Crc32c*" 2>&1 | grep -c crc32cx'
  mkdir -p "$work/arm64-bin"
  for program in conclave conclaved; do
    printf '#!/bin/bash\nexec %q -cpu neoverse-n1 -L %q %q "$@"\n' "$(command -v qemu-aarch64)" "$root" \
      "$root/conclave/build-arm64/bin/$program" > "$work/arm64-bin/$program"
    chmod +x "$work/arm64-bin/$program"
  done
  beside_ours Data "$work/arm64-bin"
}

case "$part" in
  debian-12) follow_readme bookworm tester ;;
  debian-13) follow_readme trixie tester ;;
  debian-12-root) follow_readme bookworm root ;;
  debian-13-root) follow_readme trixie root ;;
  current | core | shared | arm64) "check_$part" ;;
  *)
    echo "there is no platform '$part'; make help lists them" >&2
    exit 2
    ;;
esac
echo "$part: passed"
