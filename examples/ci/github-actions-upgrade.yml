# Copy this file to .github/workflows/quorate-upgrade.yml. docs/how-to/schedule-upgrades.md lists the variables.
name: quorate-upgrade

on:
  schedule:
    - cron: "0 8 * * 1"
  workflow_dispatch:

permissions: {}

jobs:
  upgrade:
    runs-on: ubuntu-24.04
    environment: quorate-upgrade # keeps the token from jobs on other branches
    permissions:
      id-token: write
    strategy:
      fail-fast: false
      matrix:
        clusters: [clusters/dev, clusters/prod]
    steps:
      - uses: actions/checkout@v4
        with:
          token: ${{ secrets.QUORATE_UPGRADE_TOKEN }}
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
      - name: Upgrade
        env:
          GH_TOKEN: ${{ secrets.QUORATE_UPGRADE_TOKEN }}
          CLUSTERS: ${{ matrix.clusters }}
        run: |
          changes=$(quorate upgrade "$CLUSTERS")
          echo "$changes"
          if git diff --quiet; then exit 0; fi
          # The same edits give the same name, so they are proposed only once.
          branch=quorate/upgrade-$(git diff -U0 | git patch-id --stable | cut -c1-12)
          if git ls-remote --exit-code --heads origin "$branch"; then exit 0; fi
          git switch -c "$branch"
          git -c user.name=ci -c user.email=ci@example.com commit -a -m "Upgrade $CLUSTERS" -m "$changes"
          git push origin "$branch"
          if ! gh pr create --head "$branch" --fill; then
            git push origin --delete "$branch" # so that the next run tries again
            exit 1
          fi
