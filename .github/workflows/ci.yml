name: CI

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "17 3 * * *"

permissions:
  contents: read

jobs:
  debian:
    strategy:
      fail-fast: false
      matrix:
        version: ["12", "13"]
    runs-on: ubuntu-24.04
    timeout-minutes: 150
    container:
      image: debian:${{ matrix.version }}
      # The tests of broken networks make namespaces, and all tests keep their files in /dev/shm.
      options: --init --privileged --shm-size 4g
    steps:
      - name: Install git for the checkout
        run: apt-get update && apt-get install -y --no-install-recommends git ca-certificates
      # deploy/install-deps.sh gets GCC 16 with it.
      - uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # the tests build earlier releases
          persist-credentials: false
      - name: Trust the checkout
        run: git config --global --add safe.directory "$PWD"
      - name: Test, and lint on Debian 12
        run: .ci/run
      - name: Run the other end-to-end tests
        if: github.event_name == 'schedule'
        run: make check-more
