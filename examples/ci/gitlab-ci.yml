# Copy these jobs into .gitlab-ci.yml. docs/how-to/run-from-ci.md lists the variables and the IAM roles.
variables:
  GIT_HOST: gitlab
  GIT_DEPTH: "0"

.quorate:
  image: debian:13
  id_tokens:
    AWS_ID_TOKEN:
      aud: sts.amazonaws.com
  before_script:
    - apt-get update && apt-get install -y ca-certificates curl git
    - curl -fsSL -o /tmp/quorate.deb "$QUORATE_DEB" && apt-get install -y /tmp/quorate.deb
    - echo "$AWS_ID_TOKEN" >/tmp/aws-token
    - export AWS_WEB_IDENTITY_TOKEN_FILE=/tmp/aws-token

plan:
  extends: .quorate
  rules:
    - if: $CI_PIPELINE_SOURCE == "merge_request_event"
      changes: ["clusters/**/*"]
  interruptible: true
  variables:
    AWS_ROLE_ARN: $QUORATE_PLAN_ROLE
  script:
    # Plan the result of the merge. A conflict fails the job.
    - git fetch origin "$CI_MERGE_REQUEST_TARGET_BRANCH_NAME"
    - git -c user.name=ci -c user.email=ci@example.com merge --no-edit FETCH_HEAD
    - >-
      quorate plan clusters --pull-request "$CI_MERGE_REQUEST_IID" --repo "$CI_PROJECT_URL"
      --host "$GIT_HOST" --host-token-file "$QUORATE_TOKEN_FILE" || [ $? = 2 ]

apply:
  extends: .quorate
  rules:
    - if: $CI_COMMIT_BRANCH == $CI_DEFAULT_BRANCH && $CI_PIPELINE_SOURCE != "schedule"
      changes: ["clusters/**/*"]
  resource_group: quorate-apply
  timeout: 6h
  variables:
    AWS_ROLE_ARN: $QUORATE_APPLY_ROLE
  script:
    # A job that is run again must not apply an old commit.
    - git fetch origin "$CI_DEFAULT_BRANCH" && git checkout --detach FETCH_HEAD
    - >-
      quorate apply clusters --yes --repo "$CI_PROJECT_URL" --branch "$CI_DEFAULT_BRANCH"
      --host "$GIT_HOST" --host-token-file "$QUORATE_TOKEN_FILE"
