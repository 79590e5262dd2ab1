package condition

// This file has the codes for commits that cannot be read or applied.

// The code ManifestInvalid, and its messages.
var (
	CodeManifestInvalid = defineCode("ManifestInvalid", "A manifest has an error. Correct it.")

	ManifestInvalid = CodeManifestInvalid.define("ManifestInvalid", message{
		actor:  Author,
		text:   "{why}",
		remedy: "run quorate validate",
		reason: "the manifests are not valid",
		explanation: "Quorate neither plans nor applies files that have an error. It still checks their clusters and replaces failed " +
			"nodes, using the last valid manifests.",
	})

	ManifestRefused = CodeManifestInvalid.define("ManifestRefused", message{
		actor:  Author,
		text:   "{why}",
		remedy: "run quorate plan",
		explanation: "kops rejects the manifest, or AWS or an addon would refuse one of its tags. Quorate still checks the cluster and " +
			"replaces failed nodes, using the last valid manifests.",
	})

	ClusterNotPlanned = CodeManifestInvalid.define("ClusterNotPlanned", message{
		actor:       Author,
		text:        "no plan: its manifests are not valid; {do}",
		remedy:      "run quorate validate",
		explanation: "The comment on the pull request lists the problems.",
	})
)

// The code ManifestGone, and its messages.
var (
	CodeManifestGone = defineCode("ManifestGone",
		"A cluster's manifests were removed, which deletes nothing. Put them back, or hand the cluster back to kops.")

	ManifestGone = CodeManifestGone.define("ManifestGone", message{
		actor:  Author,
		text:   "its manifest is gone from the branch; nothing is destroyed or repaired: {do}",
		remedy: "put it back, or hand the cluster back",
		explanation: "The cluster's manifests were removed from Git. The cluster keeps running, because only the annotation " +
			"quorate.dev/deletion deletes a cluster. Quorate still monitors it, but repairs nothing. To hand it back, which means to " +
			"manage it with kops again, see docs/how-to/go-back-to-kops.md.",
	})

	LeftByQuorate = CodeManifestGone.define("LeftByQuorate", message{
		actor:  Operator,
		text:   "a cluster that is handed back keeps what Quorate has added: {what}; {do}",
		remedy: "remove what you do not want; kops needs none of it",
		explanation: "The cluster's manifests were removed from Git, so that you can manage it with kops again. Quorate created the listed " +
			"resources, and kops neither uses nor removes them. See docs/how-to/go-back-to-kops.md.",
	})

	DeletionUnfinished = CodeManifestGone.define("DeletionUnfinished", message{
		actor:  Author,
		text:   "its manifest is gone, but its deletion has not finished: AWS still has {resources} and {instances}; {do}",
		remedy: "restore the folder to finish it",
		explanation: "The cluster's folder was removed while the cluster was still being deleted. Quorate deletes resources only while the " +
			"manifest is in Git, so put the folder back until the deletion has finished.",
	})

	OrphansCluster = CodeManifestGone.define("OrphansCluster", message{
		actor:  Author,
		text:   "removing the folder destroys nothing, and leaves {resources} and {instances} unmanaged",
		remedy: "delete the cluster first",
		explanation: "This pull request removes a cluster's manifests. The cluster would keep running in AWS. To delete it, set " +
			"quorate.dev/deletion first. If you only want Quorate to stop managing it, merge although this check fails.",
	})
)

// The code CommitUnreadable, and its messages.
var (
	CodeCommitUnreadable = defineCode("CommitUnreadable", "Quorate cannot read clusters from the commit. Correct the commit, or --path.")

	CommitUnreadable = CodeCommitUnreadable.define("CommitUnreadable", message{
		actor:       Operator,
		text:        "Quorate cannot read the commit: {why}",
		remedy:      "correct this and push again",
		explanation: "Git could not read the files of the commit, or they exceed a limit.",
	})

	FolderMissing = CodeCommitUnreadable.define("FolderMissing", message{
		actor:       Operator,
		text:        "the commit has no folder {path}; {do}",
		remedy:      "correct --path, or add the folder",
		explanation: "Quorate reads clusters from the folder that --path names, and applies nothing from a commit without it.",
	})
)

// The code CommitUnsigned, and its messages.
var (
	CodeCommitUnsigned = defineCode("CommitUnsigned", "No trusted key has signed the commit. Sign it, or correct the trusted keys.")

	CommitUnsigned = CodeCommitUnsigned.define("CommitUnsigned", message{
		actor:  Author,
		text:   "commit {commit} is not signed; {do}",
		remedy: "push a signed commit",
		explanation: "The service applies the branch's latest commit only if a key in --trusted-keys-file has signed it. Failed nodes are " +
			"still replaced.",
	})

	SignatureRefused = CodeCommitUnsigned.define("SignatureRefused", message{
		actor:  Author,
		text:   "commit {commit} {why}; {do}",
		remedy: "sign with a trusted key",
		explanation: "The signature is invalid, or its key has expired, is revoked or is not in --trusted-keys-file. The commit is not " +
			"applied, but failed nodes are still replaced.",
	})

	SignaturesUnchecked = CodeCommitUnsigned.define("SignaturesUnchecked", message{
		actor:  Operator,
		text:   "commit {commit}: {why}",
		remedy: "correct --trusted-keys-file",
		explanation: "The service cannot read its file of trusted keys, so it cannot check this commit's signature. It applies no new " +
			"commit until it can.",
	})
)

// The code BranchRewritten, and its message.
var (
	CodeBranchRewritten = defineCode("BranchRewritten", "The branch was force-pushed. Protect it.")

	BranchRewritten = CodeBranchRewritten.define("BranchRewritten", message{
		actor:       Operator,
		text:        "the branch was force-pushed: it no longer contains {commit}, its former head",
		remedy:      "protect the branch",
		explanation: "Commits that were applied may be missing from the history.",
	})
)

// The code RepositoryUnreachable, and its messages.
var (
	CodeRepositoryUnreachable = defineCode("RepositoryUnreachable", "The Git repository cannot be read. Restore access to it.")

	RepositoryUnreachable = CodeRepositoryUnreachable.define("RepositoryUnreachable", message{
		actor:       Operator,
		text:        "the Git repository cannot be read: {why}",
		remedy:      "restore access to the Git host; the service continues by itself",
		explanation: "A newer commit may exist. Quorate keeps the cluster in sync with the last commit that it has read.",
	})

	RepositoryUnavailable = CodeRepositoryUnreachable.define("RepositoryUnavailable", message{
		actor:       Operator,
		text:        "no commit could be read since the service started: {why}",
		remedy:      "restore access to the Git host; the service continues by itself",
		explanation: "No change is applied. Quorate still checks the cluster and replaces failed nodes, using the last valid manifests.",
	})

	CommitUnconfirmed = CodeRepositoryUnreachable.define("CommitUnconfirmed", message{
		actor:  Operator,
		text:   "an irreversible step waits until Git shows that {commit} is still the latest commit: {why}",
		remedy: "restore access to the Git host",
		explanation: "Before a step that cannot be undone, Quorate checks that no newer commit reverts the change. It cannot do that while " +
			"the Git host is unreachable. A step that has already started is finished, and failed nodes are still replaced.",
	})
)

// The code AuditLogNotPushed, and its message.
var (
	CodeAuditLogNotPushed = defineCode("AuditLogNotPushed", "The audit log cannot be pushed. Restore the service's access to its notes.")

	AuditLogNotPushed = CodeAuditLogNotPushed.define("AuditLogNotPushed", message{
		actor:  Operator,
		text:   "the audit log cannot be pushed ({records} waiting): {why}",
		remedy: "allow the service to push refs/notes/quorate",
		explanation: "The records are kept in the state store, and the push is retried at every poll. Rollouts continue. After 1,000 " +
			"records, the oldest are dropped.",
	})

	AuditLogUnreachable = CodeAuditLogNotPushed.define("AuditLogUnreachable", message{
		actor:       Operator,
		text:        "the audit log cannot be pushed ({records} waiting): {why}",
		remedy:      "restore access to the Git host; the service continues by itself",
		explanation: "The Git host does not answer. The records are kept in the state store.",
	})
)

// The code CommitSuperseded, and its messages.
var (
	CodeCommitSuperseded = defineCode("CommitSuperseded", "A newer commit takes the place of this one.")

	CommitSuperseded = CodeCommitSuperseded.define("CommitSuperseded", message{
		actor: Service,
		text:  "an irreversible step was not started, because the branch has moved on to commit {commit}",
		explanation: "Before a step that cannot be undone, Quorate checks for a newer commit, because that may revert the change. It has " +
			"found one, and continues from there. If the newer commit is rejected, its commit status says why.",
	})

	NewerCommit = CodeCommitSuperseded.define("NewerCommit", message{
		actor:       Service,
		text:        "a newer commit has arrived; the next reconcile applies it",
		explanation: "The current plan is out of date.",
	})

	CommitOvertaken = CodeCommitSuperseded.define("CommitOvertaken", message{
		actor: Service,
		text:  "{holder} was applying commit {newer}, which is newer than {commit}; the next poll of the repository fetches it",
		explanation: "Another Quorate process has worked on a newer commit than this process has fetched. Quorate never applies an older " +
			"commit over a newer one, so it waits until it has that commit too.",
	})

	NeverPlanned = CodeCommitSuperseded.define("NeverPlanned", message{
		actor:       Service,
		text:        "never planned: the pull request was merged, closed or updated first",
		explanation: "Only the latest commit of an open pull request is planned.",
	})

	ApprovalsWithdrawn = CodeCommitSuperseded.define("ApprovalsWithdrawn", message{
		actor: Service,
		text:  "withdrawn: the pull request was closed, or got another base branch",
		explanation: "Quorate has withdrawn the result of its approvals check for this commit. If you reopen the pull request, it needs new " +
			"approvals, because its base branch may have changed meanwhile.",
	})

	NeverApproved = CodeCommitSuperseded.define("NeverApproved", message{
		actor: Service,
		text:  "never approved: the pull request was merged, closed or updated",
		explanation: "This commit was still waiting for approvals when it stopped being the head of an open pull request. Quorate no longer " +
			"checks it.",
	})
)
