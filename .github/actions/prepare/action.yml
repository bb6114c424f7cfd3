name: prepare
description: Gets the tools with which scripts/setup.sh fetches the partners of the long tests, and the compiler's cache.
runs:
  using: composite
  steps:
    - shell: bash
      run: |
        git config --global --add safe.directory "$PWD"
        apt-get install -y -q --no-install-recommends bzip2 curl maven
        printf '%s\n' "CCACHE_DIR=$PWD/.cache/ccache" CCACHE_MAXSIZE=2G >> "$GITHUB_ENV"
    - uses: actions/setup-go@v6
      with:
        go-version: '1.27'
        cache: false
    - uses: actions/setup-java@v5
      with:
        distribution: temurin
        java-version: 25
    - uses: mamba-org/setup-micromamba@v3
    - shell: bash
      run: scripts/toolchain.sh && echo /opt/conclave-tools/bin >> "$GITHUB_PATH"
    # The workflow ci fills this cache.
    - uses: actions/cache/restore@v5
      with:
        path: .cache/ccache
        key: ccache-0-
