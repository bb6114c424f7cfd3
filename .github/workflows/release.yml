# For a tag such as v0.2.0: builds the Debian packages and the tarball, and attaches them, with their checksums, to a
# draft of the release.
name: release
on:
  push:
    tags: ['v*']
permissions:
  contents: write
jobs:
  debian-12:
    runs-on: ubuntu-latest
    timeout-minutes: 60
    container: debian:12
    steps:
      - run: apt-get update -q && apt-get install -y -q --no-install-recommends ca-certificates gh git make
      - uses: actions/checkout@v4
      - name: The tag is the version
        run: grep -qF "project(conclave VERSION ${GITHUB_REF_NAME#v} " CMakeLists.txt
      - run: make package dist
      - run: mkdir release && cp build/packages/*.deb build-dist/conclave-*.tar.gz release
      - run: cd release && sha256sum -- *.deb *.tar.gz > SHA256SUMS
      - run: gh release create "$GITHUB_REF_NAME" --repo "$GITHUB_REPOSITORY" --draft --notes 'See CHANGELOG.md.' release/*
        env:
          GH_TOKEN: ${{ github.token }}
