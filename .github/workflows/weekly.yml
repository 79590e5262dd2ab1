name: Weekly

on:
  schedule:
    - cron: "43 4 * * MON"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  newest-kops:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: ./.github/actions/setup
        with:
          go-version: stable # a new kops may need a newer Go than Quorate does
      - run: make test-newest-kops

  moto:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: ./.github/actions/setup
        with:
          cache: test
      - run: pipx install 'moto[server]==5.2.1'
      - run: make soak ONLY=moto
