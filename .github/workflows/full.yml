name: full

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  full:
    runs-on: ubuntu-latest
    timeout-minutes: 180
    # The stages need Debian's packages, and root for their namespaces.
    container:
      image: node:26-bookworm
      options: --privileged --init
    env:
      NEWEST_TOOLS: "1"
      # The property tests draw other cases each night.
      PROPERTY_SEED: ${{ github.run_id }}
      # The checkout belongs to the runner's user, and Git trusts it only for this id.
      SUDO_UID: "1001"
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
      - uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - run: bash .ci/full

  search:
    runs-on: ubuntu-latest
    timeout-minutes: 75
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-node@v5
        with:
          node-version: 26
      - run: npm ci --no-audit --no-fund
      - run: npm run sim -- --minutes 60

  planted-bugs:
    runs-on: ubuntu-latest
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-node@v5
        with:
          node-version: 26
      - run: npm ci --no-audit --no-fund
      - run: npm run sim -- --planted-bugs
