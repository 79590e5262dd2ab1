package condition

// This file has the codes for pull requests and their approvals.

// The code ForkNotPlanned, and its messages.
var (
	CodeForkNotPlanned = defineCode("ForkNotPlanned",
		"A pull request from a fork is not planned by itself. Review it, and ask for its plan.")

	ForkNotPlanned = CodeForkNotPlanned.define("ForkNotPlanned", message{
		actor:       Reviewer,
		text:        "the pull request comes from a fork, so it is not planned yet: {do}",
		remedy:      "have a user with write access comment /quorate plan",
		explanation: "A plan reveals details of the AWS account, so pull requests from forks are planned only on request.",
	})

	ForkNeedsSandbox = CodeForkNotPlanned.define("ForkNeedsSandbox", message{
		actor:  Operator,
		text:   "forks are not planned, because the sandbox for kops is not enforced: {why}; {do}",
		remedy: "review it, and push it to a branch",
		explanation: "Quorate runs kops on a pull request's manifests, inside a sandbox that needs the Linux feature Landlock. Without it, " +
			"a manifest could make kops read the service's files. An operator can move the service to a host with Landlock, and check that " +
			"with quorate doctor.",
	})
)

// The code SandboxMissing, and its message.
var (
	CodeSandboxMissing = defineCode("SandboxMissing",
		"The host cannot confine kops, so no pull request is planned. Move the service, or accept the risk.")

	SandboxMissing = CodeSandboxMissing.define("SandboxMissing", message{
		actor:  Operator,
		text:   "pull requests are not planned, because the sandbox for kops is not enforced: {why}; {do}",
		remedy: "use a host with Landlock, or set --plan-without-sandbox",
		explanation: "Quorate runs kops on a pull request's manifests, inside a sandbox that needs the Linux feature Landlock. Without it, " +
			"any author of a pull request could make kops read the service's files.",
	})
)

// The code MergeConflict, and its messages.
var (
	CodeMergeConflict = defineCode("MergeConflict", "The pull request cannot be merged. Merge or rebase its base branch.")

	MergeConflict = CodeMergeConflict.define("MergeConflict", message{
		actor:       Author,
		text:        "merge conflict with {base} in {files}; {do}",
		remedy:      "merge {base} into the pull request",
		explanation: "Quorate plans the result of the merge, so the conflict must be resolved first.",
	})

	PullRequestUnrelated = CodeMergeConflict.define("PullRequestUnrelated", message{
		actor:       Author,
		text:        "the pull request shares no history with {base}: {do}",
		remedy:      "rebase it onto {base}",
		explanation: "A plan needs a common ancestor of the two branches.",
	})
)

// The code PullRequestRefused, and its messages.
var (
	CodePullRequestRefused = defineCode("PullRequestRefused",
		"The pull request is too large, or malformed. Split it, or make its commits again.")

	PullRequestTooLarge = CodePullRequestRefused.define("PullRequestTooLarge", message{
		actor:  Author,
		text:   "the pull request is too large: {why}; {do}",
		remedy: "split the pull request",
		explanation: "The service limits the size of the pull requests that it plans, and how many clusters each may change " +
			"(--plan-clusters).",
	})

	PullRequestMalformed = CodePullRequestRefused.define("PullRequestMalformed", message{
		actor:  Author,
		text:   "the pull request has a tree that git fsck rejects; {do}",
		remedy: "make the commit again with git",
		explanation: "A commit of the pull request has a malformed directory entry, which git itself never writes. Merging it could change " +
			"other files than Quorate would show in the plan.",
	})
)

// The code ApprovalsMissing, and its messages.
var (
	CodeApprovalsMissing = defineCode("ApprovalsMissing", "The plan of a pull request needs approvals. Read it, and approve.")

	ApprovalsMissing = CodeApprovalsMissing.define("ApprovalsMissing", message{
		actor:  Reviewer,
		text:   "{subject} needs {needed}, and has {has}",
		remedy: "approve the pull request",
		explanation: "An approval counts if it is for the current edits of the pull request, and from a user with " +
			"write access who is not its author.",
	})

	ApprovalNotCounted = CodeApprovalsMissing.define("ApprovalNotCounted", message{
		actor:  Reviewer,
		text:   "{subject} needs {needed}, and has {has}; not counted: {ignored}",
		remedy: "ask a reviewer",
		explanation: "Someone has approved, but the approval does not count. A reviewer needs write access, and must be named in " +
			"quorate.yaml or be a direct member of a team that is. The author and bots never count. An approval also ends when the pull " +
			"request's edits change, or are already on the base branch.",
	})

	ApprovalOutdated = CodeApprovalsMissing.define("ApprovalOutdated", message{
		actor:  Reviewer,
		text:   "{reviewers} approved an earlier plan, which does not count for {subject}",
		remedy: "read the plan, and approve again",
		explanation: "An approval counts only for what the plan comment showed when it was given. The plan changes with the base branch " +
			"and with AWS, and a reopened pull request gets a new one.",
	})

	QueuedPlanNotApproved = CodeApprovalsMissing.define("QueuedPlanNotApproved", message{
		actor:  Author,
		text:   "in the merge queue, {subject} lacks approvals",
		remedy: "have the new plan approved, and queue it again",
		explanation: "Combined with the pull requests ahead of it in the merge queue, this one has a risk that no reviewer has approved. " +
			"Wait until those are merged. Its own plan then shows that risk, and can be approved.",
	})
)

// The code ApprovalsUnknown, and its messages.
var (
	CodeApprovalsUnknown = defineCode("ApprovalsUnknown",
		"Quorate cannot tell which approvals a pull request needs or has. Fix the cause that the message names.")

	ApprovalsUnknown = CodeApprovalsUnknown.define("ApprovalsUnknown", message{
		actor:       Service,
		text:        "approvals are unknown: {why}",
		explanation: "Quorate could not read the reviews from the Git host, and retries.",
	})

	RiskUnknown = CodeApprovalsUnknown.define("RiskUnknown", message{
		actor:  Author,
		text:   "the risk is unknown until quorate/plan succeeds",
		remedy: "see the status quorate/plan",
		explanation: "The approvals that a pull request needs depend on what its plan would do. The plan, whose commit status is " +
			"quorate/plan, has not succeeded yet.",
	})

	TeamHidden = CodeApprovalsUnknown.define("TeamHidden", message{
		actor:       Operator,
		text:        "the Git host does not show the team {team}",
		remedy:      "check its name, and let the token read teams",
		explanation: "The team does not exist, or the service's token may not read it. Quorate cannot tell whose approval counts.",
	})
)

// The code NotApproved, and its messages.
var (
	CodeNotApproved = defineCode("NotApproved",
		"A commit has reached the branch without its approvals, so the cluster stays at its last authorized manifests.")

	NotApproved = CodeNotApproved.define("NotApproved", message{
		actor:       Author,
		text:        "commit {commit} is not applied without its approvals: {why}; {do}",
		remedy:      "revert it, merge an approved pull request for this cluster, or run quorate apply --confirm {id}",
		shortRemedy: "revert it, or get it approved",
		explanation: "The commit reached the branch without the approvals that quorate.yaml requires, so the cluster stays at its last " +
			"authorized manifests. Quorate still repairs nodes, obeys a pause, and adds workers. The confirmation ID works only on " +
			"the command line, because whoever pushed the commit could push an annotation too.",
	})

	RulesNotApproved = CodeNotApproved.define("RulesNotApproved", message{
		actor:       Author,
		text:        "commit {commit} edits quorate.yaml without its approvals: {why}; {do}",
		remedy:      "revert it, or merge an approved pull request that edits quorate.yaml",
		shortRemedy: "revert it, or get it approved",
		explanation: "Quorate keeps using the last authorized quorate.yaml. Until this is resolved, it applies no change to a cluster whose " +
			"environment requires approvals.",
	})

	ApprovalsUnchecked = CodeNotApproved.define("ApprovalsUnchecked", message{
		actor: Service,
		text:  "the approvals of commit {commit} cannot be checked yet: {why}",
		explanation: "Before it applies a commit, the service reads its approvals from the Git host. That has failed, and it asks again at " +
			"each poll. If you cannot wait, run quorate apply, and pass the confirmation ID that it prints to --confirm.",
	})
)

// The code ApprovalsNotEnforced, and its messages.
var (
	CodeApprovalsNotEnforced = defineCode("ApprovalsNotEnforced",
		"The Git host may allow a merge without the approvals. Protect the branch.")

	ApprovalsNotEnforced = CodeApprovalsNotEnforced.define("ApprovalsNotEnforced", message{
		actor:  Operator,
		text:   "{branch} accepts merges without approvals: it does not require {status}; {do}",
		remedy: "require it, and forbid pushes",
		explanation: "A pull request can be merged without its approvals. Quorate does not apply it, and its clusters are then blocked. In " +
			"the branch protection of the Git host, require the named status, and forbid direct pushes.",
	})

	ApprovalsNeedHost = CodeApprovalsNotEnforced.define("ApprovalsNeedHost", message{
		actor:  Operator,
		text:   "no change can be approved: plain Git has no pull requests; {do}",
		remedy: "set --host and its token",
		explanation: "quorate.yaml requires approvals, which Quorate reads from the API of GitHub, GitLab or Gitea. The service is " +
			"connected to none of these, so each commit that needs an approval blocks its cluster.",
	})

	EnforcementUnknown = CodeApprovalsNotEnforced.define("EnforcementUnknown", message{
		actor:       Operator,
		text:        "cannot tell whether {branch} requires {status}: {why}",
		remedy:      "check the branch protection",
		explanation: "Quorate could not confirm that the Git host keeps a pull request without its approvals from being merged.",
	})
)

// The code ReviewsFailing, and its messages.
var (
	CodeReviewsFailing = defineCode("ReviewsFailing",
		"The service cannot review pull requests. Fix the error, and do not rely on their statuses until then.")

	ReviewsStopped = CodeReviewsFailing.define("ReviewsStopped", message{
		actor:  Operator,
		text:   "pull requests are not being reviewed: {why}; {do}",
		remedy: "check the Git host and its token",
		explanation: "Quorate cannot list the pull requests or the merge queue. New commits get no plan, and existing commit statuses are not " +
			"updated.",
	})

	ReviewFailing = CodeReviewsFailing.define("ReviewFailing", message{
		actor:       Operator,
		text:        "the review of {pulls} keeps failing: {why}; {do}",
		remedy:      "fix the error, or close the pull request",
		explanation: "Quorate cannot read or plan a pull request, or cannot post the result. It retries, and still reviews the others.",
	})
)
