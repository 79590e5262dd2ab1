# What GitLab's REST API takes of the requests that Quorate makes. GitLab's own description is not published
# as a package, so this one is written after the pages of https://docs.gitlab.com/api/ that each
# operation names; it lists every parameter that those pages have for what is used here, and no other.
openapi: 3.0.3
info:
  title: GitLab REST API, as far as it is used
  version: v4
paths:
  /user:
    get:
      externalDocs: {url: 'https://docs.gitlab.com/api/users/#retrieve-the-current-user'}
      responses: {'200': {description: ok, content: {application/json: {schema: {type: object}}}}}
  /users:
    get:
      externalDocs: {url: 'https://docs.gitlab.com/api/users/#list-all-users'}
      parameters:
        - {name: username, in: query, required: false, schema: {type: string}}
        - {name: search, in: query, required: false, schema: {type: string}}
        - {name: page, in: query, required: false, schema: {type: integer, minimum: 1}}
        - {name: per_page, in: query, required: false, schema: {type: integer, minimum: 1, maximum: 100}}
      responses: {'200': {description: ok, content: {application/json: {schema: {type: array, items: {type: object}}}}}}
  '/users/{id}':
    get:
      externalDocs: {url: 'https://docs.gitlab.com/api/users/#get-a-single-user'}
      parameters:
        - {name: id, in: path, required: true, schema: {type: integer}}
      responses: {'200': {description: ok, content: {application/json: {schema: {type: object}}}}}
  '/projects/{id}/statuses/{sha}':
    post:
      externalDocs: {url: 'https://docs.gitlab.com/api/commits/#set-commit-pipeline-status'}
      parameters:
        - {name: id, in: path, required: true, schema: {type: string}}
        - {name: sha, in: path, required: true, schema: {type: string, pattern: '^[0-9a-f]{40}$'}}
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              required: [state]
              properties:
                state: {type: string, enum: [pending, running, success, failed, canceled, skipped]}
                ref: {type: string}
                name: {type: string}
                context: {type: string}
                target_url: {type: string, maxLength: 255}
                description: {type: string, maxLength: 255}
                coverage: {type: number}
                pipeline_id: {type: integer}
      responses: {'201': {description: ok, content: {application/json: {schema: {type: object}}}}}
  '/projects/{id}/repository/commits/{sha}/statuses':
    get:
      externalDocs: {url: 'https://docs.gitlab.com/api/commits/#list-commit-statuses'}
      parameters:
        - {name: id, in: path, required: true, schema: {type: string}}
        - {name: sha, in: path, required: true, schema: {type: string}}
        - {name: ref, in: query, required: false, schema: {type: string}}
        - {name: stage, in: query, required: false, schema: {type: string}}
        - {name: name, in: query, required: false, schema: {type: string}}
        - {name: pipeline_id, in: query, required: false, schema: {type: integer}}
        - {name: order_by, in: query, required: false, schema: {type: string}}
        - {name: sort, in: query, required: false, schema: {type: string}}
        - {name: all, in: query, required: false, schema: {type: boolean}}
        - {name: page, in: query, required: false, schema: {type: integer, minimum: 1}}
        - {name: per_page, in: query, required: false, schema: {type: integer, minimum: 1, maximum: 100}}
      responses: {'200': {description: ok, content: {application/json: {schema: {type: array, items: {type: object}}}}}}
  '/projects/{id}/repository/branches/{branch}':
    get:
      externalDocs: {url: 'https://docs.gitlab.com/api/branches/#get-single-repository-branch'}
      parameters:
        - {name: id, in: path, required: true, schema: {type: string}}
        - {name: branch, in: path, required: true, schema: {type: string}}
      responses: {'200': {description: ok, content: {application/json: {schema: {type: object}}}}}
  '/projects/{id}/merge_requests':
    get:
      externalDocs: {url: 'https://docs.gitlab.com/api/merge_requests/#list-project-merge-requests'}
      parameters:
        - {name: id, in: path, required: true, schema: {type: string}}
        - {name: state, in: query, required: false, schema: {type: string, enum: [opened, closed, locked, merged, all]}}
        - {name: source_branch, in: query, required: false, schema: {type: string}}
        - {name: order_by, in: query, required: false, schema: {type: string}}
        - {name: sort, in: query, required: false, schema: {type: string}}
        - {name: page, in: query, required: false, schema: {type: integer, minimum: 1}}
        - {name: per_page, in: query, required: false, schema: {type: integer, minimum: 1, maximum: 100}}
      responses: {'200': {description: ok, content: {application/json: {schema: {type: array, items: {type: object}}}}}}
  '/projects/{id}/merge_requests/{merge_request_iid}':
    get:
      externalDocs: {url: 'https://docs.gitlab.com/api/merge_requests/#get-single-mr'}
      parameters:
        - {name: id, in: path, required: true, schema: {type: string}}
        - {name: merge_request_iid, in: path, required: true, schema: {type: integer}}
      responses: {'200': {description: ok, content: {application/json: {schema: {type: object}}}}}
  '/projects/{id}/merge_requests/{merge_request_iid}/diffs':
    get:
      externalDocs: {url: 'https://docs.gitlab.com/api/merge_requests/#list-merge-request-diffs'}
      parameters:
        - {name: id, in: path, required: true, schema: {type: string}}
        - {name: merge_request_iid, in: path, required: true, schema: {type: integer}}
        - {name: unidiff, in: query, required: false, schema: {type: boolean}}
        - {name: page, in: query, required: false, schema: {type: integer, minimum: 1}}
        - {name: per_page, in: query, required: false, schema: {type: integer, minimum: 1, maximum: 100}}
      responses: {'200': {description: ok, content: {application/json: {schema: {type: array, items: {type: object}}}}}}
  '/projects/{id}/merge_requests/{merge_request_iid}/versions':
    get:
      externalDocs: {url: 'https://docs.gitlab.com/api/merge_requests/#get-merge-request-diff-versions'}
      parameters:
        - {name: id, in: path, required: true, schema: {type: string}}
        - {name: merge_request_iid, in: path, required: true, schema: {type: integer}}
        - {name: page, in: query, required: false, schema: {type: integer, minimum: 1}}
        - {name: per_page, in: query, required: false, schema: {type: integer, minimum: 1, maximum: 100}}
      responses: {'200': {description: ok, content: {application/json: {schema: {type: array, items: {type: object}}}}}}
  '/projects/{id}/merge_requests/{merge_request_iid}/approvals':
    get:
      externalDocs: {url: 'https://docs.gitlab.com/api/merge_request_approvals/#single-merge-request-approval'}
      parameters:
        - {name: id, in: path, required: true, schema: {type: string}}
        - {name: merge_request_iid, in: path, required: true, schema: {type: integer}}
      responses: {'200': {description: ok, content: {application/json: {schema: {type: object}}}}}
  '/projects/{id}/merge_requests/{merge_request_iid}/notes':
    get:
      externalDocs: {url: 'https://docs.gitlab.com/api/notes/#list-all-merge-request-notes'}
      parameters:
        - {name: id, in: path, required: true, schema: {type: string}}
        - {name: merge_request_iid, in: path, required: true, schema: {type: integer}}
        - {name: sort, in: query, required: false, schema: {type: string, enum: [asc, desc]}}
        - {name: order_by, in: query, required: false, schema: {type: string, enum: [created_at, updated_at]}}
        - {name: page, in: query, required: false, schema: {type: integer, minimum: 1}}
        - {name: per_page, in: query, required: false, schema: {type: integer, minimum: 1, maximum: 100}}
      responses: {'200': {description: ok, content: {application/json: {schema: {type: array, items: {type: object}}}}}}
    post:
      externalDocs: {url: 'https://docs.gitlab.com/api/notes/#create-new-merge-request-note'}
      parameters:
        - {name: id, in: path, required: true, schema: {type: string}}
        - {name: merge_request_iid, in: path, required: true, schema: {type: integer}}
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              required: [body]
              properties:
                body: {type: string, minLength: 1, maxLength: 1000000}
                internal: {type: boolean}
                created_at: {type: string}
      responses: {'201': {description: ok, content: {application/json: {schema: {type: object}}}}}
  '/projects/{id}/merge_requests/{merge_request_iid}/notes/{note_id}':
    put:
      externalDocs: {url: 'https://docs.gitlab.com/api/notes/#modify-existing-merge-request-note'}
      parameters:
        - {name: id, in: path, required: true, schema: {type: string}}
        - {name: merge_request_iid, in: path, required: true, schema: {type: integer}}
        - {name: note_id, in: path, required: true, schema: {type: integer}}
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              required: [body]
              properties:
                body: {type: string, minLength: 1, maxLength: 1000000}
      responses: {'200': {description: ok, content: {application/json: {schema: {type: object}}}}}
    delete:
      externalDocs: {url: 'https://docs.gitlab.com/api/notes/#delete-a-merge-request-note'}
      parameters:
        - {name: id, in: path, required: true, schema: {type: string}}
        - {name: merge_request_iid, in: path, required: true, schema: {type: integer}}
        - {name: note_id, in: path, required: true, schema: {type: integer}}
      responses: {'204': {description: done}}
  '/projects/{id}/repository/commits/{sha}/merge_requests':
    get:
      externalDocs: {url: 'https://docs.gitlab.com/api/commits/#list-merge-requests-associated-with-a-commit'}
      parameters:
        - {name: id, in: path, required: true, schema: {type: string}}
        - {name: sha, in: path, required: true, schema: {type: string, pattern: '^[0-9a-f]{40}$'}}
      responses: {'200': {description: ok, content: {application/json: {schema: {type: array, items: {type: object}}}}}}
  '/projects/{id}/members/all/{user_id}':
    get:
      externalDocs: {url: 'https://docs.gitlab.com/api/members/#get-a-member-of-a-group-or-project-including-inherited-and-invited-members'}
      parameters:
        - {name: id, in: path, required: true, schema: {type: string}}
        - {name: user_id, in: path, required: true, schema: {type: integer}}
      responses: {'200': {description: ok, content: {application/json: {schema: {type: object}}}}}
  '/groups/{id}/members':
    get:
      externalDocs: {url: 'https://docs.gitlab.com/api/group_members/'}
      parameters:
        - {name: id, in: path, required: true, schema: {type: string}}
        - {name: page, in: query, schema: {type: integer}}
        - {name: per_page, in: query, schema: {type: integer}}
      responses: {'200': {description: ok, content: {application/json: {schema: {type: array, items: {type: object}}}}}}
