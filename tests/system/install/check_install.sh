#!/usr/bin/env bash
# Two projects of users: one that only locks, which gets Conclave in each of the given ways, and one with a server of
# its own, on which the others then run the manual's example.
#
#   check_install.sh BUILD SOURCE WAY...      a way is install, subdirectory or fetch
set -euo pipefail
build=$1
source=$2
ways=("${@:3}")
work=$build/tests/system/install/work-${ways[0]}
rm -rf "$work"
mkdir -p "$work"
cp -r "$source/tests/system/install/locker" "$source/tests/system/install/embedder" "$work"
"$source/tests/system/install/manual_example.sh" > "$work/locker/manual_example.h"
cmake --install "$build" --prefix "$work/prefix" > "$work/install.log"

# If there is a ccache, each way reuses what the one before has compiled.
CMAKE_CXX_COMPILER_LAUNCHER=$(command -v ccache || true)
export CMAKE_CXX_COMPILER_LAUNCHER CCACHE_BASEDIR=$source CCACHE_NOHASHDIR=true

# make_project PROJECT NAME OPTION...
make_project() {
  local project=$1 name=$2
  shift 2
  cmake -S "$work/$project" -B "$work/$name" -G Ninja "$@" > "$work/$name.log" 2>&1 || {
    cat "$work/$name.log"
    exit 1
  }
  ninja -C "$work/$name" -j "${JOBS:-$(nproc)}" --quiet
}

make_project embedder embedder-install -DCMAKE_PREFIX_PATH="$work/prefix"
cat > "$work/pkg-config-without-lmdb" << 'END'
#!/bin/sh
case "$*" in
  *lmdb*) exit 1 ;;
  *re2*) echo "$*" >> "$0.re2" ;;
esac
exec pkg-config "$@"
END
chmod +x "$work/pkg-config-without-lmdb"
for way in "${ways[@]}"; do
  : > "$work/pkg-config-without-lmdb.re2"
  # A project that only locks must build without the packages of a server.
  make_project locker "locker-$way" -DCONCLAVE_FROM=$way -DCMAKE_PREFIX_PATH="$work/prefix" \
    -DCONCLAVE_TREE="$source" -DCMAKE_DISABLE_FIND_PACKAGE_Boost=ON -DCMAKE_DISABLE_FIND_PACKAGE_yaml-cpp=ON \
    -DCMAKE_DISABLE_FIND_PACKAGE_nlohmann_json=ON -DPKG_CONFIG_EXECUTABLE="$work/pkg-config-without-lmdb" \
    -DCONCLAVE_LMDB_LIBRARY=OFF
  if [ "$(wc -l < "$work/pkg-config-without-lmdb.re2")" -gt 1 ]; then
    echo "finding Conclave asks pkg-config about re2 more than once, which takes minutes on Debian 13" >&2
    exit 1
  fi
  if objdump -p "$work/locker-$way/locker" | grep -E 'NEEDED.*(lmdb|boost|yaml-cpp|jemalloc)'; then
    echo "a program that only locks needs what a server does" >&2
    exit 1
  fi
  cmake --install "$work/locker-$way" --prefix "$work/of-$way" > /dev/null
  if [ -e "$work/of-$way" ]; then
    echo "within another project, Conclave installs itself" >&2
    exit 1
  fi
done
mkdir "$work/locker-pkg-config"
libraries=$work/prefix/$(sed -n 's/^CMAKE_INSTALL_LIBDIR:PATH=//p' "$build/CMakeCache.txt")
read -ra flags <<< "$(PKG_CONFIG_PATH=$libraries/pkgconfig pkg-config --cflags --libs conclave)"
"${CXX:-c++}" -std=c++20 "$work/locker/main.cc" "${flags[@]}" -Wl,-rpath,"$libraries" -o "$work/locker-pkg-config/locker"
"$work/embedder-install/embedder" "$work/data" "$work"/locker-*/locker
