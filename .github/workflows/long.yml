# Runs each part of `make check-long` and of `make check-platforms`, every week and before a release.
name: long
on:
  schedule:
    - cron: '17 2 * * 6'
  workflow_dispatch:
  workflow_call:
permissions:
  contents: read
jobs:
  list:
    runs-on: ubuntu-latest
    outputs:
      parts: ${{ steps.list.outputs.parts }}
      week: ${{ steps.list.outputs.week }}
    steps:
      - uses: actions/checkout@v6
      - id: list
        run: |
          echo "parts=$(scripts/check_long.sh | jq -cRn '[inputs]')" >> "$GITHUB_OUTPUT"
          echo "week=$(date -u +%G-W%V)" >> "$GITHUB_OUTPUT"
  long:
    needs: list
    env:
      CONCLAVE_CHAOS_WEEK: ${{ needs.list.outputs.week }}
    strategy:
      fail-fast: false
      matrix:
        part: ${{ fromJSON(needs.list.outputs.parts) }}
    runs-on: ubuntu-latest
    timeout-minutes: 150
    container:
      image: debian:12
      options: --privileged --init
    steps:
      - run: apt-get update -q && apt-get install -y -q --no-install-recommends ca-certificates git make
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0  # earlier releases are built from the history
      - uses: ./.github/actions/prepare
      - run: make check-long PRESET=ci PART=${{ matrix.part }}
  platforms:
    strategy:
      fail-fast: false
      matrix:
        part: [debian-12, debian-13, debian-12-root, debian-13-root, current, core, shared, arm64]
    runs-on: ubuntu-latest
    timeout-minutes: 150
    container:
      image: debian:12
      options: --privileged --init
    steps:
      - run: apt-get update -q && apt-get install -y -q --no-install-recommends ca-certificates git make
      - uses: actions/checkout@v6
      - uses: ./.github/actions/prepare
      # The runner's kernel would refuse an ordinary user the namespaces that tests make.
      - run: echo 0 > /proc/sys/kernel/apparmor_restrict_unprivileged_userns || true
      - run: make check-platforms PRESET=ci PART=${{ matrix.part }}
