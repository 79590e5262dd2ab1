# A change reaches staging first. Once staging has been healthy with it for half an hour, the prod clusters get it one after
# the other, during office hours. See docs/reference/rules.md.
apiVersion: quorate.dev/v1
kind: Rules
environments:
- name: staging
  paths: [clusters/staging/**]
  # Staging may break, but its nodes must not get more access unseen.
  approvals:
  - {risks: [security], count: 1, from: ["@acme/sre"]}
- name: prod
  paths: [clusters/prod/**]
  after: [staging]
  soak: 30m
  timeZone: Europe/Berlin
  windows:
  - {days: Mon-Thu, from: "08:00", to: "18:00"}
  approvals:
  - {risks: [rolling], count: 1, from: ["@acme/sre"]}
  - {risks: [security, quorum-affecting, destructive], count: 2, from: ["@acme/sre"]}
  atOnce: 1
# Without this last environment, a cluster in another folder would be an error.
- name: other
  paths: ["**"]
  approvals:
  - {risks: [security, rolling, quorum-affecting, destructive], count: 2, from: ["@acme/sre"]}
quorumAtOnce: 1
