# Copy this file to .github/workflows/quorate.yml. docs/how-to/run-from-ci.md lists the variables and the IAM roles.
name: quorate

on:
  pull_request:
    paths: ["clusters/**"]
  push:
    branches: [main]
    paths: ["clusters/**"]

permissions: {}

env:
  GIT_HOST: github

jobs:
  plan:
    # A pull request from a fork gets no AWS credentials.
    if: github.event_name == 'pull_request' && github.event.pull_request.head.repo.full_name == github.repository
    runs-on: ubuntu-24.04
    concurrency:
      group: quorate-plan-${{ github.event.number }}
      cancel-in-progress: true
    permissions:
      contents: read
      id-token: write
      pull-requests: write
    steps:
      - uses: actions/checkout@v4 # the result of the merge
        with:
          persist-credentials: false
      - name: Install
        env:
          QUORATE_DEB: ${{ vars.QUORATE_DEB }}
        run: |
          curl -fsSL -o "$RUNNER_TEMP/quorate.deb" "$QUORATE_DEB"
          sudo apt-get install -y "$RUNNER_TEMP/quorate.deb"
      - uses: aws-actions/configure-aws-credentials@v4
        with:
          role-to-assume: ${{ vars.QUORATE_PLAN_ROLE }}
          aws-region: ${{ vars.AWS_REGION }}
      - name: Plan
        env:
          TOKEN: ${{ github.token }}
          PULL_REQUEST: ${{ github.event.number }}
        run: |
          echo "$TOKEN" >"$RUNNER_TEMP/token"
          quorate plan clusters --pull-request "$PULL_REQUEST" --repo "$GITHUB_SERVER_URL/$GITHUB_REPOSITORY" \
            --host "$GIT_HOST" --host-token-file "$RUNNER_TEMP/token" || [ $? = 2 ]

  apply:
    if: github.event_name == 'push'
    runs-on: ubuntu-24.04
    concurrency:
      group: quorate-apply
    permissions:
      contents: read
      id-token: write
      pull-requests: read
    steps:
      - uses: actions/checkout@v4
        with:
          ref: main # a job that is run again must not apply an old commit
          persist-credentials: false
      - name: Install
        env:
          QUORATE_DEB: ${{ vars.QUORATE_DEB }}
        run: |
          curl -fsSL -o "$RUNNER_TEMP/quorate.deb" "$QUORATE_DEB"
          sudo apt-get install -y "$RUNNER_TEMP/quorate.deb"
      - uses: aws-actions/configure-aws-credentials@v4
        with:
          role-to-assume: ${{ vars.QUORATE_APPLY_ROLE }}
          aws-region: ${{ vars.AWS_REGION }}
          role-duration-seconds: 21600 # as long as a job can run
      - name: Apply
        env:
          TOKEN: ${{ github.token }}
        run: |
          echo "$TOKEN" >"$RUNNER_TEMP/token"
          quorate apply clusters --yes --repo "$GITHUB_SERVER_URL/$GITHUB_REPOSITORY" \
            --host "$GIT_HOST" --host-token-file "$RUNNER_TEMP/token"
