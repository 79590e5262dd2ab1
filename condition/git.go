package condition

// Why a commit is not applied, or a pull request is not planned.
var (
	BranchRewritten      = code("BranchRewritten", Operator, "the branch was force-pushed: it no longer holds {commit}, its former head", "Commits that were applied may be missing from the history.", "protect the branch")
	CommitUnreadable     = code("CommitUnreadable", Operator, "{why}", "Git could not give the files of the commit, or they exceed a limit.", "correct what the error names, and push again")
	DeletionUnfinished   = code("DeletionUnfinished", Author, "its manifest is gone before its deletion was finished: {resources} resources and {instances} instances are still there; {do}", "Quorate deletes nothing without a manifest.", "put the folder back to finish it")
	ForkNotPlanned       = code("ForkNotPlanned", Reviewer, "it comes from a fork: it is planned when {do}", "A plan shows what the AWS account has.", "a user with write access comments /quorate plan")
	ManifestGone         = code("ManifestGone", Author, "its manifest is gone from the branch; nothing is destroyed, and the cluster is no longer managed: {do}", "Only the annotation quorate.dev/deletion deletes a cluster.", "put the manifest back")
	ManifestInvalid      = code("ManifestInvalid", Author, "{why}", "Quorate neither plans nor applies files that have an error.", "correct what quorate validate lists")
	ManifestWouldGo      = code("ManifestWouldGo", Author, "removing the folder destroys nothing, and leaves {resources} resources and {instances} instances unmanaged", "Only the annotation quorate.dev/deletion deletes a cluster.", "delete the cluster first")
	NeverPlanned         = code("NeverPlanned", Service, "never planned: the pull request was merged, closed or overtaken by a push before", "Only the head of an open pull request is planned.", "")
	PlanningCrashed      = code("PlanningCrashed", Operator, "planning ended in a bug of quorate; nothing is known of what it would do", "The service's log has the details.", "report the bug")
	PullRequestTooLarge  = code("PullRequestTooLarge", Author, "it is larger than is read: {why}", "Limits bound what a pull request can cost the service.", "split it")
	PullRequestUnrelated = code("PullRequestUnrelated", Author, "it shares no history with {base}: {do}", "A plan needs the commit at which the branches parted.", "begin it from there")
	SignatureRefused     = code("SignatureRefused", Author, "{why}", "quorate.yaml says who must sign which change.", "push commits that an allowed key has signed")
	TooManyClusters      = code("TooManyClusters", Author, "it touches {count} clusters, and no more than {most} are planned at once: {do}", "Limits bound what a pull request can cost the service.", "split it")
)
