# A tag such as v0.5.0 publishes the archives, the Debian packages, the image and the Helm chart,
# under the name of this repository. Only the last job may write, so a failed build publishes nothing.
name: Release

on:
  push:
    tags: ["v[0-9]*"]

permissions: {}

defaults:
  run:
    shell: bash # with pipefail

jobs:
  build:
    strategy:
      matrix:
        include:
          - {arch: amd64, runner: ubuntu-24.04}
          - {arch: arm64, runner: ubuntu-24.04-arm}
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 60
    permissions:
      contents: read
    env:
      ARCH: ${{ matrix.arch }}
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - name: Compare the tag with the source
        run: deploy/tools/release.sh check "$GITHUB_REF_NAME"
      # The image installs these same packages, so they are built once.
      - name: Build the Debian packages
        run: |
          docker build -f deploy/container/Dockerfile --target build -t packages .
          mkdir -p build/out/files
          docker cp "$(docker create packages):/src/build/deb" build/deb
          cp build/deb/*_"$ARCH".deb build/out/files
          if [ "$ARCH" = amd64 ]; then cp build/deb/*_all.deb build/out/files; fi
      - name: Build the archive, and start it on a system without glibc
        run: |
          docker build -f deploy/container/Dockerfile --target archive -t archive .
          name="twinring-${GITHUB_REF_NAME#v}-linux-$ARCH"
          docker cp "$(docker create archive):/src/build/archive/$name.tar.gz" build/out/files
          tar -C build -xzf "build/out/files/$name.tar.gz"
          docker run --rm -v "$PWD/build/$name:/opt/twinring:ro" alpine /opt/twinring/bin/twinringctl --version
      - name: Build the image
        run: |
          docker build -f deploy/container/Dockerfile -t "twinring:$ARCH" \
            --label "org.opencontainers.image.source=$GITHUB_SERVER_URL/$GITHUB_REPOSITORY" \
            --label "org.opencontainers.image.version=${GITHUB_REF_NAME#v}" \
            --label "org.opencontainers.image.revision=$GITHUB_SHA" .
          docker run --rm "twinring:$ARCH" twinringctl --version
          docker save -o "build/out/image-$ARCH.tar" "twinring:$ARCH"
      - uses: actions/upload-artifact@v4
        with:
          name: ${{ matrix.arch }}
          path: build/out
          if-no-files-found: error
          retention-days: 7

  publish:
    needs: build
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    permissions:
      contents: write # the release and its files
      packages: write # the image and the chart
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v4
        with:
          pattern: "{amd64,arm64}"
          path: build/out
          merge-multiple: true
      # A registry takes only names in lower case.
      - name: Name the image
        run: |
          echo "IMAGE=ghcr.io/${GITHUB_REPOSITORY,,}" >>"$GITHUB_ENV"
          echo "VERSION=${GITHUB_REF_NAME#v}" >>"$GITHUB_ENV"
      - name: Package the chart, and write the checksums
        run: deploy/tools/release.sh package "$IMAGE" build/out/files
      - name: Push the image and the chart
        env:
          TOKEN: ${{ github.token }}
        run: |
          docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$TOKEN"
          helm registry login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$TOKEN"
          for arch in amd64 arm64; do
            docker load -i "build/out/image-$arch.tar"
            docker tag "twinring:$arch" "$IMAGE:$VERSION-$arch"
            docker push "$IMAGE:$VERSION-$arch"
          done
          docker buildx imagetools create -t "$IMAGE:$VERSION" "$IMAGE:$VERSION"-{amd64,arm64}
          helm push "build/out/files/twinring-$VERSION.tgz" "oci://$IMAGE/charts"
      - name: Make the release
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          digest=$(docker buildx imagetools inspect "$IMAGE:$VERSION" --format '{{json .Manifest}}' |
            jq -er .digest)
          cat >build/notes.md <<END
          - Image: \`$IMAGE:$VERSION@$digest\`
          - Chart: \`helm install twinring oci://$IMAGE/charts/twinring --version $VERSION\`
          - [Changes]($GITHUB_SERVER_URL/$GITHUB_REPOSITORY/blob/$GITHUB_REF_NAME/deploy/debian/changelog)
          END
          gh release create "$GITHUB_REF_NAME" build/out/files/* --verify-tag \
            --title "Twinring $VERSION" --notes-file build/notes.md
