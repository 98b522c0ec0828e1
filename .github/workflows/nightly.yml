# The tests that need root: the lab, the newest Pulumi SDK and one long suite. Not run yet: checked only with actionlint.
name: Nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  test:
    name: ${{ matrix.target }}, ${{ matrix.sdk }} Pulumi SDK
    runs-on: ubuntu-24.04
    timeout-minutes: 350
    strategy:
      fail-fast: false
      matrix:
        include:
          - { target: test, sdk: locked }
          # components/engine depends on the SDK's internals, which any release may change.
          - { target: test-quick, sdk: newest }
          - { target: rotation, sdk: locked }
    # The lab needs Debian, namespaces, loop devices and control groups.
    container:
      image: debian:13
      options: --privileged --init --cgroupns=host --volume /dev:/dev
    steps:
      - name: Install the lab's prerequisites
        run: |
          apt-get update
          apt-get install --yes --no-install-recommends ca-certificates curl git make python3 python3-pip
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-node@v5
        with:
          node-version: 24
      - uses: actions/setup-go@v6
        with:
          go-version: "1.26"
          cache: false
      - run: npm ci
      - name: Install the newest Pulumi SDK
        if: matrix.sdk == 'newest'
        # Not saved: the manifest's version is checked against the documentation.
        run: |
          npm install --no-save @pulumi/pulumi@latest
          node --print 'require("@pulumi/pulumi/package.json").version'
      - run: make ${{ matrix.target }}
        if: matrix.target != 'rotation'
      - name: Run tonight's long suite
        if: matrix.target == 'rotation'
        shell: bash
        env:
          # The cases with 3 GiB need more memory and disk than a runner has.
          SIZE: quota,price,full,burst
        # `commands` needs a second checkout, and `journal` more disk than a runner has.
        run: |
          mapfile -t suites < <(cut -f1 test/suites.tsv | grep -vxE '#.*|unit|processes|quick|failed|commands|journal')
          suite=${suites[$(($(date +%s) / 86400 % ${#suites[@]}))]}
          echo "make test-$suite" | tee --append "$GITHUB_STEP_SUMMARY"
          make "test-$suite"
