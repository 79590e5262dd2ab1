openapi: 3.0.3
info:
  title: Quorate
  version: "1"
  description: >
    What the pages show, as JSON. Everything is what reconciles have found and done: asking costs no request to AWS.
    Fields may be added; those that are here stay.
servers: [{url: /api}]
security: [{}, {signIn: []}]
paths:
  /clusters:
    get:
      summary: All clusters that are followed, the one that needs a person most urgently first
      responses:
        "200":
          description: The clusters
          content:
            application/json:
              schema:
                type: object
                additionalProperties: false
                required: [clusters]
                properties:
                  clusters: {type: array, items: {$ref: "#/components/schemas/Cluster"}}
                  head: {$ref: "#/components/schemas/Head"}
                  others: {type: array, items: {type: string}, description: Clusters that are no longer followed and have a history}
                  standby: {type: string, description: Set if there are no clusters because this service is a standby and cannot reach a leader}
        "401": {$ref: "#/components/responses/SignIn"}
  /clusters/{cluster}:
    parameters: [{$ref: "#/components/parameters/Cluster"}]
    get:
      summary: One cluster, with its newest reconciles and the newest plans of pull requests
      responses:
        "200":
          description: The cluster
          content: {application/json: {schema: {$ref: "#/components/schemas/Cluster"}}}
        "401": {$ref: "#/components/responses/SignIn"}
        "404": {$ref: "#/components/responses/Unknown"}
  /runs/{cluster}:
    parameters: [{$ref: "#/components/parameters/Cluster"}]
    get:
      summary: The history, and the reconciles that changed or refused something
      responses:
        "200": {$ref: "#/components/responses/Runs"}
        "401": {$ref: "#/components/responses/SignIn"}
        "404": {$ref: "#/components/responses/Unknown"}
  /runs/{cluster}/{commit}:
    parameters: [{$ref: "#/components/parameters/Cluster"}, {$ref: "#/components/parameters/Commit"}]
    get:
      summary: Those for one commit
      responses:
        "200": {$ref: "#/components/responses/Runs"}
        "401": {$ref: "#/components/responses/SignIn"}
        "404": {$ref: "#/components/responses/Unknown"}
  /runs/{cluster}/{commit}/{id}:
    parameters:
      - {$ref: "#/components/parameters/Cluster"}
      - {$ref: "#/components/parameters/Commit"}
      - {name: id, in: path, required: true, schema: {type: string}}
    get:
      summary: One reconcile
      responses:
        "200":
          description: The reconcile
          content: {application/json: {schema: {$ref: "#/components/schemas/Run"}}}
        "401": {$ref: "#/components/responses/SignIn"}
        "404": {$ref: "#/components/responses/Unknown"}
  /plans/{commit}:
    parameters: [{$ref: "#/components/parameters/Commit"}]
    get:
      summary: What the commit of a pull request would do, for each cluster
      responses:
        "200":
          description: The plans
          content: {application/json: {schema: {type: array, items: {$ref: "#/components/schemas/Plan"}}}}
        "401": {$ref: "#/components/responses/SignIn"}
        "404": {$ref: "#/components/responses/Unknown"}
  /plans/{commit}/{cluster}:
    parameters: [{$ref: "#/components/parameters/Commit"}, {$ref: "#/components/parameters/Cluster"}]
    get:
      summary: The plan for one cluster
      responses:
        "200":
          description: The plan
          content: {application/json: {schema: {$ref: "#/components/schemas/Plan"}}}
        "401": {$ref: "#/components/responses/SignIn"}
        "404": {$ref: "#/components/responses/Unknown"}
  /events:
    get:
      summary: Says "changed" when something has changed, at most once a second, and "nothing" every 15 seconds without a change
      responses:
        "200":
          description: Server-sent events
          content: {text/event-stream: {schema: {type: string}}}
        "401": {$ref: "#/components/responses/SignIn"}
components:
  securitySchemes:
    signIn: {type: http, scheme: bearer, description: "An ID token of the identity provider, for the client ID of the service"}
  parameters:
    Cluster: {name: cluster, in: path, required: true, schema: {type: string}, example: ha.example.com}
    Commit: {name: commit, in: path, required: true, schema: {type: string, pattern: "^[0-9a-f]{40}$"}}
  responses:
    SignIn:
      description: Sign in first
      content: {text/plain: {schema: {type: string}}}
    Unknown:
      description: Nothing is known of it here
      content: {text/plain: {schema: {type: string}}}
    Runs:
      description: The newest first
      content:
        application/json:
          schema:
            type: object
            additionalProperties: false
            required: [cluster, runs]
            properties:
              cluster: {type: string}
              commit: {type: string}
              now: {$ref: "#/components/schemas/Cluster"}
              runs: {type: array, items: {$ref: "#/components/schemas/Run"}}
              history:
                type: object
                additionalProperties: false
                properties:
                  entries: {type: array, items: {type: object}, description: "As `quorate history --output json` has them"}
                  older: {type: integer, description: "Request the path again with `?before=` and this number for older ones"}
                  incomplete: {type: string, description: Why entries may be missing}
  schemas:
    Cluster:
      type: object
      additionalProperties: false
      required: [name, health, sync, applied, commit]
      properties:
        name: {type: string}
        region: {type: string}
        kubernetes: {type: string, description: The version that the manifest asks for}
        health:
          type: object
          additionalProperties: false
          required: [state]
          properties:
            state: {type: string, enum: [Down, Unknown, Degraded, Healthy]}
            expected: {type: boolean, description: "The state alarms no one, for example because the cluster is being created"}
            starting: {type: boolean, description: "The cluster has not been healthy since it was created, started or restored"}
            findings: {type: array, description: Why it is not healthy, items: {$ref: "#/components/schemas/Condition"}}
            pending: {type: array, description: Nodes and pods that are starting or being replaced, items: {$ref: "#/components/schemas/Condition"}}
            observedAt: {type: string, format: date-time}
            etcd:
              type: array
              items:
                type: object
                additionalProperties: false
                required: [name, voters, healthy, majority]
                properties: {name: {type: string}, voters: {type: integer}, healthy: {type: integer}, majority: {type: integer}}
        sync: {type: string, enum: [Blocked, Failed, Paused, Waiting, Progressing, Synced]}
        service:
          type: object
          description: The service that manages the cluster
          additionalProperties: false
          required: [state]
          properties:
            state: {type: string, enum: [Running, PlanOnly, Stopped, None, Unknown]}
            host: {type: string, description: The host or pod of the leader}
            source: {type: string, description: "The repository, ref and folder"}
            lastSeen: {type: string, format: date-time, description: When a stopped service last wrote its lease}
            removed: {type: boolean, description: The cluster's manifests have left this service's repository}
        applied: {type: boolean, description: The manifests are fully applied and verified}
        conditions: {type: array, description: "Why it is not synced, the most important first", items: {$ref: "#/components/schemas/Condition"}}
        notices: {type: array, items: {$ref: "#/components/schemas/Condition"}}
        operation:
          type: object
          description: What is running or queued
          additionalProperties: false
          properties:
            kind: {type: string, enum: [deletion, restore, stop, drift correction, rollout, update, repair]}
            inFlight: {type: boolean}
            stepsDone: {type: integer}
            steps: {type: integer}
            upgradeStep: {type: string}
            restore: {$ref: "#/components/schemas/Condition"}
            halted: {type: boolean}
            halt: {$ref: "#/components/schemas/Condition"}
            haltedBy: {type: string, description: The commit whose change has halted}
        outlook:
          type: object
          description: Set while a change waits for a pause, a confirmation or the rules in quorate.yaml
          additionalProperties: false
          required: [waits]
          properties:
            waits: {type: array, items: {type: string}, description: "What it waits for, in order"}
            earliest: {type: string, format: date-time, description: "It does not start before then. The time may have passed"}
            zone: {type: string, description: "The time zone of earliest, which is the environment's", example: CET}
            exempt: {type: string, enum: [revert, restore], description: "The part that waits for no window, freeze or earlier environment"}
        upkeep:
          type: array
          description: Which versions, images and certificates are due
          items:
            type: object
            additionalProperties: false
            required: [kind, state]
            properties:
              kind: {type: string, enum: [kubernetes, kops, image, authority, node-certificates]}
              state: {type: string, enum: [required, deprecated, due, unknown, current, unchecked]}
              subjects: {type: array, items: {type: string}, description: Instance groups or keysets}
              current: {type: string, description: "The version, image name or AMI that the manifests ask for"}
              target: {type: string, description: The one to move to next}
              expires: {type: string, format: date-time, description: When the first certificate expires}
              requested: {type: boolean, description: "It is due, and needs no further commit"}
              why: {$ref: "#/components/schemas/Condition"}
        environment: {type: string, description: Its environment in quorate.yaml}
        pause:
          type: object
          description: Set while an operator has paused the cluster by the command, the button or a comment
          additionalProperties: false
          required: [reason, by, since]
          properties:
            reason: {type: string}
            by: {type: string}
            since: {type: string, format: date-time}
        commit: {$ref: "#/components/schemas/Commit"}
        causes:
          type: array
          description: The commits that the halt, or else the first condition, is about. Oldest first
          items: {$ref: "#/components/schemas/Cause"}
        lastChange:
          description: The commit that has last changed its manifests, if that is known
          allOf: [{$ref: "#/components/schemas/Commit"}]
        instancesListedAt: {type: string, format: date-time, description: "When AWS listed the instances. The state of their nodes is as old as the health"}
        groups:
          type: array
          description: The instances of each InstanceGroup, also those of the control plane
          items:
            type: object
            additionalProperties: false
            required: [name, wanted]
            properties:
              name: {type: string}
              wanted: {type: integer}
              surge: {type: integer, description: Instances that a rollout has added to the wanted ones}
              upToDate: {type: integer, description: "Those that match the manifests and have joined. Missing if no plan has compared them"}
              ready: {type: integer, description: Missing if the nodes could not be read}
        controlPlane: {type: array, items: {$ref: "#/components/schemas/Node"}}
        workers:
          type: array
          items:
            type: object
            additionalProperties: false
            required: [name, zones, min, max, inService, old]
            properties:
              name: {type: string}
              zones: {type: array, items: {type: string}}
              min: {type: integer}
              max: {type: integer}
              inService: {type: integer}
              old: {type: integer, description: Instances that are to be replaced}
              turn: {$ref: "#/components/schemas/Turn"}
              nodes: {type: array, items: {$ref: "#/components/schemas/Worker"}}
        backups:
          type: array
          description: One entry for each etcd cluster, if the cluster has quorate.dev/verify-backups
          items:
            type: object
            additionalProperties: false
            required: [etcd]
            properties:
              etcd: {type: string}
              newest: {type: string, format: date-time, description: When the newest backup was taken}
              checked: {type: string, format: date-time, description: When a backup was last verified}
              revision: {type: integer}
              keys: {type: integer}
              problem: {type: string, description: "Set if the backup is missing, stale or corrupt, or could not be verified"}
        zoneLoss:
          type: array
          description: What the loss of each zone would cost, as `quorate check --output json` has it
          items: {type: object, required: [zone, apiServers, apiServersLeft, workers, workerPercent, shortfall]}
        rollouts: {type: array, description: "The latest five, newest first", items: {$ref: "#/components/schemas/Rollout"}}
        warning: {$ref: "#/components/schemas/Warning"}
        stages:
          type: array
          description: The groups whose instances are to be replaced, in that order, as `quorate plan --output json` has them
          items: {type: object, required: [group, role, zones, order, gate, seconds]}
        ends: {type: string, format: date-time, description: When all of them are expected to have been replaced}
        running: {$ref: "#/components/schemas/Run"}
        runs: {type: array, items: {$ref: "#/components/schemas/Run"}}
        plans: {type: array, items: {$ref: "#/components/schemas/Plan"}}
    Warning:
      type: object
      description: Set while the audit log cannot be pushed
      additionalProperties: false
      required: [code, message, remedy]
      properties: {code: {type: string}, message: {type: string}, remedy: {type: string}}
    Worker:
      type: object
      additionalProperties: false
      required: [instance, zone, state, outdated]
      properties:
        instance: {type: string}
        zone: {type: string}
        type: {type: string}
        kubernetes: {type: string}
        launched: {type: string, format: date-time}
        state: {type: string, description: "The Auto Scaling lifecycle state, or Detached"}
        upToDate: {type: boolean, description: Missing if no plan has compared it with the manifests}
        node: {type: string, enum: [Ready, NotReady, Missing], description: "Left out for a bastion, or if the nodes could not be read"}
        outdated: {type: boolean}
    Cause:
      type: object
      additionalProperties: false
      required: [commit]
      properties:
        commit: {type: string}
        subject: {type: string}
        author: {type: string}
        pullRequest: {type: string, description: Its URL}
        revert: {type: string, description: The command that takes the commit back}
    Rollout:
      type: object
      additionalProperties: false
      required: [id, cluster, manifestDigest, commit, change, state, created, instances, replaced]
      properties:
        id: {type: string}
        cluster: {type: string}
        manifestDigest: {type: string}
        commit: {type: string, description: The newest commit that has caused it}
        author: {type: string}
        pullRequest: {type: object, required: [number, url], properties: {number: {type: integer}, url: {type: string}}}
        approvers: {type: string, description: "User names, separated by commas"}
        override: {type: string, description: The confirmation ID that overrode the rules}
        waiting: {type: array, items: {type: string}, description: The commits whose edits wait while others go ahead}
        partial: {type: boolean, description: The rollout leaves out the commits that wait}
        maintenance: {type: boolean, description: Instances are replaced although the manifests did not change}
        change: {type: string, description: The headline of the plan}
        summary: {type: array, description: Only for the newest rollout, items: {type: object, required: [label, lines]}}
        diff:
          type: array
          description: Only for the newest rollout
          items: {type: object, required: [resource], properties: {resource: {type: string}, field: {type: string}, old: {type: string}, new: {type: string}}}
        state: {type: string, enum: [waiting, in progress, paused, blocked, halted, succeeded, superseded]}
        reason: {type: object, required: [message], properties: {code: {type: string}, messageID: {type: string}, about: {type: string}, who: {type: string}, message: {type: string}, remedy: {type: string}}}
        created: {type: string, format: date-time}
        started: {type: string, format: date-time}
        ended: {type: string, format: date-time}
        instances: {type: integer, description: How many instances are to be replaced in all}
        replaced: {type: integer}
        removes: {type: boolean, description: The instances get no successors}
        remaining: {type: array, items: {type: string}, description: IDs of the instances that are still to be replaced}
        lowestQuorum: {type: object, required: [healthy, members], properties: {healthy: {type: integer}, members: {type: integer}}}
        rollbacks: {type: array, items: {type: string}, description: Auto Scaling groups that were rolled back}
        published: {type: object, description: Which notifications and comments have been sent}
    Turn: {type: integer, description: "Its place among the groups that are to be replaced, from 1; missing if it stays"}
    Node:
      type: object
      additionalProperties: false
      required: [group, zone, state]
      properties:
        group: {type: string}
        zone: {type: string}
        instance: {type: string}
        launched: {type: string, format: date-time}
        state: {type: string, enum: [ready, recovering, leaving]}
        turn: {$ref: "#/components/schemas/Turn"}
        loadBalancer: {type: string, enum: [healthy, unhealthy, draining, out]}
        members:
          type: array
          items:
            type: object
            additionalProperties: false
            required: [etcd, name, role, behind, volumeAttached]
            properties:
              etcd: {type: string}
              name: {type: string}
              role: {type: string, enum: [leader, follower, learner, unhealthy, unknown]}
              behind: {type: integer, description: Entries of the log that it has not applied yet}
              volumeDeleted: {type: boolean}
              volumeAttached: {type: boolean}
              reason: {type: string}
        missing: {type: array, items: {$ref: "#/components/schemas/Condition"}}
    Condition:
      type: object
      additionalProperties: false
      required: [what, code]
      properties:
        what: {type: string}
        reason: {type: string, description: The first sentence of the cause}
        details: {type: string, description: The rest of the cause}
        cause: {type: string, description: "`what` without the remedy, which is in `action`"}
        code: {type: string, description: "https://github.com/quorate/quorate/blob/main/docs/reference/conditions.md has them"}
        messageID: {type: string, description: Which of the code's messages this is. It can change between releases}
        about: {type: string}
        who: {type: string, description: "Who can unblock it: AWS, quorate, author, reviewer, operator, or an owner in the cluster"}
        since: {type: string, format: date-time}
        until: {type: string, format: date-time}
        args: {type: object}
        action: {type: string}
    Commit:
      type: object
      additionalProperties: false
      required: [hash]
      properties: {hash: {type: string}, subject: {type: string}, author: {type: string}}
    Head:
      type: object
      additionalProperties: false
      required: [commit]
      properties:
        commit: {$ref: "#/components/schemas/Commit"}
        problems: {type: array, items: {type: string}, description: What keeps manifests of the commit from being applied}
        causes: {type: array, items: {$ref: "#/components/schemas/Cause"}, description: The commits that have brought in the problems}
        warning: {$ref: "#/components/schemas/Warning"}
        reviewWarning: {$ref: "#/components/schemas/Warning"}
    Run:
      type: object
      additionalProperties: false
      required: [record]
      properties:
        record: {type: object, required: [cluster, commit, result, began], description: The audit record}
        plan: {type: string}
        risk: {type: string}
        subject: {type: string, description: "Of the commit in the record, if that has changed the cluster"}
        warning: {type: string, description: "Set if the record is forged, or its writer has changed"}
        why: {type: object, additionalProperties: {type: string}, description: "Why steps stand where they stand, by resource"}
    Plan:
      type: object
      additionalProperties: false
      required: [cluster, head, base, branch, pull, risk, text, digest, seen, at]
      properties:
        cluster: {type: string}
        head: {type: string}
        base: {type: string}
        branch: {type: string}
        pull: {type: integer}
        pullURL: {type: string}
        risk: {type: string}
        text: {type: string}
        notes: {type: array, items: {type: string}}
        plan: {type: string, description: What quorate plan prints; not in lists of a cluster}
        digest: {type: string}
        seen: {type: string}
        at: {type: string, format: date-time}
