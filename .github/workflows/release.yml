# For a tag such as v0.2.0: runs the long tests and the platforms, builds the packages for each release of Debian and the
# tarball, and attaches them, with their checksums, to a draft of the release.
name: release
on:
  push:
    tags: ['v*']
permissions:
  contents: write
jobs:
  checks:
    uses: ./.github/workflows/long.yml
  packages:
    strategy:
      matrix:
        debian: [12, 13]
    runs-on: ubuntu-latest
    timeout-minutes: 60
    container: debian:${{ matrix.debian }}
    steps:
      - run: apt-get update -q && apt-get install -y -q --no-install-recommends ca-certificates git make
      - uses: actions/checkout@v6
      - name: The tag is the version
        run: grep -qF "project(conclave VERSION ${GITHUB_REF_NAME#v} " CMakeLists.txt
      - run: REVISION=1+deb${{ matrix.debian }} make package
      # The tarball is built on the older glibc.
      - if: matrix.debian == 12
        run: make dist && cp build-dist/conclave-*.tar.gz build/packages
      - uses: actions/upload-artifact@v7
        with:
          name: debian-${{ matrix.debian }}
          path: build/packages
  draft:
    needs: [checks, packages]
    runs-on: ubuntu-latest
    steps:
      - uses: actions/download-artifact@v8
        with:
          path: release
          merge-multiple: true
      - run: cd release && sha256sum -- *.deb *.tar.gz > SHA256SUMS
      - run: gh release create "$GITHUB_REF_NAME" --repo "$GITHUB_REPOSITORY" --draft --notes 'See CHANGELOG.md.' release/*
        env:
          GH_TOKEN: ${{ github.token }}
