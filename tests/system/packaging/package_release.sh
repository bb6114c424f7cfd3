#!/usr/bin/env bash
# Makes the Debian packages of an earlier release with that release's own packaging/package.sh, once.
#
#   package_release.sh BUILD COMMIT FOLDER      FOLDER has the programs of build_release.sh, and gets FOLDER/packages and FOLDER/tree
#
# That script wants a whole build, which would take as long again. So it gets a stand-in, with the release's programs and hooks.
# The library's package stays empty, and the man pages are those of BUILD.
set -euo pipefail
build=$(realpath "$1") commit=$2 folder=$(realpath "$3")
if [ -d "$folder/packages" ]; then exit; fi
rm -rf "$folder/tree"
mkdir -p "$folder/tree/build/bin"
git -C "$(dirname "$0")/../../.." archive "$commit" | tar -x -C "$folder/tree"
cd "$folder/tree/build"
ln -s "$folder/conclave" "$build/bin/conclave-reference" bin
sed -En 's/^project\(conclave VERSION ([0-9.]+) .*/CMAKE_PROJECT_VERSION:STATIC=\1/p' ../CMakeLists.txt > CMakeCache.txt
cat > cmake_install.cmake << END
file(INSTALL "$folder/conclave" "$folder/conclaved" DESTINATION \${CMAKE_INSTALL_PREFIX}/bin USE_SOURCE_PERMISSIONS)
file(INSTALL "$folder/tree/hooks" DESTINATION \${CMAKE_INSTALL_PREFIX}/share/conclave USE_SOURCE_PERMISSIONS)
foreach(name IN ITEMS include lib/cmake lib/conclave lib/pkgconfig)
  file(MAKE_DIRECTORY \${CMAKE_INSTALL_PREFIX}/\${name})
endforeach()
END
../packaging/package.sh .
mv packages "$folder"
