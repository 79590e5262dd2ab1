# Copy this job into .gitlab-ci.yml. docs/how-to/schedule-upgrades.md lists the variables.
upgrade:
  image: debian:13
  rules:
    - if: $CI_PIPELINE_SOURCE == "schedule"
  parallel:
    matrix:
      - CLUSTERS: [clusters/dev, clusters/prod]
  id_tokens:
    AWS_ID_TOKEN:
      aud: sts.amazonaws.com
  variables:
    AWS_ROLE_ARN: $QUORATE_PLAN_ROLE
  before_script:
    - apt-get update && apt-get install -y ca-certificates curl git
    - curl -fsSL -o /tmp/quorate.deb "$QUORATE_DEB" && apt-get install -y /tmp/quorate.deb
    - echo "$AWS_ID_TOKEN" >/tmp/aws-token
    - export AWS_WEB_IDENTITY_TOKEN_FILE=/tmp/aws-token
    - git remote set-url origin "https://ci:$QUORATE_UPGRADE_TOKEN@$CI_SERVER_FQDN/$CI_PROJECT_PATH.git"
  script:
    - changes=$(quorate upgrade "$CLUSTERS")
    - echo "$changes"
    - if git diff --quiet; then exit 0; fi
    # The same edits give the same name, so they are proposed only once.
    - branch=quorate/upgrade-$(git diff -U0 | git patch-id --stable | cut -c1-12)
    - if git ls-remote --exit-code --heads origin "$branch"; then exit 0; fi
    - git -c user.name=ci -c user.email=ci@example.com commit -a -m "Upgrade $CLUSTERS" -m "$changes"
    - git push -o merge_request.create origin "HEAD:refs/heads/$branch"
