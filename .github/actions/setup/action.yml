name: Set up
description: Prepares a GitHub-hosted Ubuntu runner for the make targets.

inputs:
  go-version:
    description: The version of Go. The default is the newest patch of go.mod's minor version, which has the security fixes.
    default: 1.26.x
  cache:
    description: The name of the Go cache to restore and save. Without one, nothing is cached.
    default: ""

runs:
  using: composite
  steps:
    - run: make ci-runner
      shell: bash

    - id: go
      uses: actions/setup-go@b7ad1dad31e06c5925ef5d2fc7ad053ef454303e # v7.0.0
      with:
        go-version: ${{ inputs.go-version }}
        check-latest: true
        cache: false # all jobs would share one key, and the fastest would save a cache without kops

    - if: inputs.cache != ''
      uses: actions/cache@55cc8345863c7cc4c66a329aec7e433d2d1c52a9 # v6.1.0
      with:
        key: ${{ inputs.cache }}-go${{ steps.go.outputs.go-version }}-${{ hashFiles('go.sum', 'hack/tools/kops/go.sum') }}
        path: |
          ~/.cache/go-build
          ~/go/pkg/mod

    # With micromamba, make downloads Kubernetes, Gitea, Helm and the linter instead of compiling them.
    - uses: mamba-org/setup-micromamba@d7c9bd84e824b79d2af72a2d4196c7f4300d3476 # v3.0.0
      with:
        init-shell: none
