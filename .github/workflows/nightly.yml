name: nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
    inputs:
      seed:
        description: The seed of an earlier run. Leave it empty for a fresh one.

permissions:
  contents: read

jobs:
  nightly:
    runs-on: ubuntu-latest
    timeout-minutes: 300
    strategy:
      fail-fast: false
      matrix:
        sections: # all those of .ci/nightly
          - lint verify vulncheck cross arm64 licences apidiff openapi host raft release bench
          - wine systems copies frameworks
          - narrow
          - oldest-go tests
          - long
          - race
          - crash powercut disks stops memory soak
          - compressed
          - containers
          - peak
          - cluster failover load upgrade compare
          - rollouts
          - backups
          - outbox
          - mysql
          - week
          - guest
          - lives
          - year
          - field
          - oracle replay sim
          - mutants
          - fuzz
    container:
      image: golang:1.27-bookworm
      # The power cuts and full disks need loop devices and FUSE.
      options: --init --privileged --volume /dev:/dev
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # upgrades and apidiff build the last release
          persist-credentials: false
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE" && git config --global --add safe.directory "$GITHUB_WORKSPACE/.git"
      - if: contains(matrix.sections, 'backups') || contains(matrix.sections, 'mysql') # for the S3 server, and MySQL
        uses: mamba-org/setup-micromamba@v3
        with: {init-shell: none}
      - run: .ci/nightly ${{ matrix.sections }}
        env:
          SEED: ${{ inputs.seed }}
      - name: Keep the inputs that fuzzing found
        if: failure() && matrix.sections == 'fuzz'
        uses: actions/upload-artifact@v7
        with:
          name: fuzz-inputs
          path: "**/testdata/fuzz"
