# Some updates need a second edit; see docs/development/releases.md#update-a-dependency.
version: 2
updates:
  - package-ecosystem: gomod
    directories: ["/", "/hack/image"]
    schedule:
      interval: weekly
    cooldown:
      default-days: 7
    commit-message:
      prefix: deps
    groups:
      go:
        update-types: [minor, patch]

  - package-ecosystem: gomod
    directories: ["/hack/tools/*"]
    schedule:
      interval: monthly
    cooldown:
      default-days: 7
    commit-message:
      prefix: deps
    # Go marks the module of a tool as indirect, and Dependabot skips those unless they are allowed.
    allow:
      - dependency-name: code.gitea.io/gitea
        dependency-type: all
      - dependency-name: github.com/CycloneDX/cyclonedx-gomod
        dependency-type: all
      - dependency-name: github.com/golangci/golangci-lint/v2
        dependency-type: all
      - dependency-name: github.com/google/go-licenses/v2
        dependency-type: all
      - dependency-name: github.com/goreleaser/nfpm/v2
        dependency-type: all
      - dependency-name: github.com/prometheus/prometheus
        dependency-type: all
      - dependency-name: golang.org/x/vuln
        dependency-type: all
      - dependency-name: helm.sh/helm/v4
        dependency-type: all
      - dependency-name: k8s.io/kops
        dependency-type: all
      - dependency-name: k8s.io/kubernetes
        dependency-type: all

  - package-ecosystem: npm
    directories: ["/docs", "/hack/tools/iam"]
    schedule:
      interval: monthly
    cooldown:
      default-days: 7
    commit-message:
      prefix: deps
    groups:
      npm:
        update-types: [minor, patch]

  - package-ecosystem: github-actions
    directories: ["/", "/.github/actions/setup"]
    schedule:
      interval: monthly
    cooldown:
      default-days: 7
    commit-message:
      prefix: deps
    groups:
      actions:
        update-types: [minor, patch]
