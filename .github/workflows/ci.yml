# Runs .ci/run and, beside it, the tests that need no gRPC under AddressSanitizer and UBSan, in containers of Debian 12.
name: ci
on:
  push:
    branches: [main]
  pull_request:
permissions:
  contents: read
concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: true
jobs:
  debian-12:
    strategy:
      fail-fast: false
      matrix:
        check: [.ci/run, make asan]
    runs-on: ubuntu-latest
    timeout-minutes: 120
    container:
      image: debian:12
      # Some tests trace processes, mount a small disk or cut networks. Without the right to, they fail.
      options: --privileged
    steps:
      # Git comes first: without it, checkout leaves no repository, which the style check needs.
      - run: apt-get update -q && apt-get install -y -q --no-install-recommends bzip2 ca-certificates curl git make
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0  # the linters ask the history which files are new
      # The files belong to the runner's user, and git refuses them to the container's without this.
      - run: git config --global --add safe.directory "$PWD"
      - uses: mamba-org/setup-micromamba@v3
      - run: scripts/toolchain.sh && echo /opt/conclave-tools/bin >> "$GITHUB_PATH"
      # Builds the current etcd, which the tests compare with beside Debian's.
      - uses: actions/setup-go@v6
        with:
          go-version: '1.27'
          cache: false
      - uses: actions/cache@v5
        with:
          path: build/peers
          key: peers-${{ hashFiles('scripts/setup.sh') }}
      - uses: actions/cache@v5
        with:
          path: .cache/ccache
          key: ccache-${{ strategy.job-index }}-${{ github.run_id }}
          restore-keys: ccache-${{ strategy.job-index }}-
      - run: CCACHE_DIR=$PWD/.cache/ccache CCACHE_MAXSIZE=2G ${{ matrix.check }}
