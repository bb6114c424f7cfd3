# For a tag such as v0.2.0: runs the long tests and the platforms, builds the packages for each release of Debian, the
# tarball, the wheel and the image, and attaches them, with their checksums, to a draft of the release.
#
# To also push the image, set the repository's variables IMAGE_NAME (HOST/OWNER/conclave) and IMAGE_USER, and its secret
# IMAGE_PASSWORD.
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
      - run: apt-get update -q && apt-get install -y -q --no-install-recommends bzip2 ca-certificates curl git make
      - uses: actions/checkout@v6
      - uses: mamba-org/setup-micromamba@v3
      - run: scripts/toolchain.sh && echo /opt/conclave-tools/bin >> "$GITHUB_PATH"
      - name: The tag is the version
        run: grep -qF "project(conclave VERSION ${GITHUB_REF_NAME#v} " CMakeLists.txt
      - run: REVISION=1+deb${{ matrix.debian }} make package
      # The tarball and the wheel are built on the older glibc.
      # GitHub would replace the "!" in the wheel's name, and pip needs that name. So the wheel travels in an archive.
      - if: matrix.debian == 12
        run: |
          make wheel
          cd build-dist
          cp conclave-*.tar.gz ../build/packages
          tar -czf "../build/packages/conclave-wheel-${GITHUB_REF_NAME#v}.tar.gz" conclave-*.whl
      - uses: actions/upload-artifact@v7
        with:
          name: debian-${{ matrix.debian }}
          path: build/packages
  image:
    needs: [checks, packages]
    runs-on: ubuntu-latest
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v6
      - uses: actions/download-artifact@v8
        with:
          name: debian-12
          path: release
      - name: Build the image from the tarball's programs, and try it
        run: |
          version=${GITHUB_REF_NAME#v}
          mkdir programs && tar -C programs --strip-components=1 -xzf release/conclave-*-linux-*.tar.gz
          docker build -t "conclave:$version" -f Containerfile --build-arg PROGRAMS=prebuilt --build-arg "VERSION=$version" \
            --build-arg "REVISION=$GITHUB_SHA" --build-arg "SOURCE=$GITHUB_SERVER_URL/$GITHUB_REPOSITORY" programs
          docker run --rm "conclave:$version" --version | grep -F "$version"
          docker tag "conclave:$version" conclave:latest
          docker save -o "conclave-image-$version.tar" "conclave:$version" conclave:latest && gzip "conclave-image-$version.tar"
      - uses: actions/upload-artifact@v7
        with:
          name: image
          path: conclave-image-*.tar.gz
      - name: Push the image
        if: vars.IMAGE_NAME != ''
        run: |
          version=${GITHUB_REF_NAME#v}
          docker login --username "$IMAGE_USER" --password-stdin "${IMAGE_NAME%%/*}" <<< "$IMAGE_PASSWORD"
          docker tag "conclave:$version" "$IMAGE_NAME:$version"
          docker push "$IMAGE_NAME:$version"
        env:
          IMAGE_NAME: ${{ vars.IMAGE_NAME }}
          IMAGE_USER: ${{ vars.IMAGE_USER }}
          IMAGE_PASSWORD: ${{ secrets.IMAGE_PASSWORD }}
  draft:
    needs: [checks, packages, image]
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
