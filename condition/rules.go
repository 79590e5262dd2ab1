package condition

// What the rules of the repository, in quorate.yaml, say of a change.
var (
	ApprovalsMissing   = code("ApprovalsMissing", Reviewer, "a {risk} change in {environment} needs {needed}{whose}, and has {has}", "The author's own approval does not count.", "approve the pull request")
	ApprovalsNeedHost  = code("ApprovalsNeedHost", Operator, "plain Git has no approvals", "The rules require approvals, which only a Git host with pull requests has.", "set --host")
	ApprovalsStale     = code("ApprovalsStale", Reviewer, "pull request {number} changed after {count} of its approvals", "An approval counts only for the last commit of a pull request.", "revert, and get it approved again")
	ApprovalsUnknown   = code("ApprovalsUnknown", Service, "approvals are unknown: {why}", "Git and the Git host are asked again in a minute.", "")
	ChangeSoaks        = code("ChangeSoaks", Service, "{environment} comes {soak} after {earlier}, at {ready}: {cluster} is healthy with the change since {since}", "An environment shows for a while that the change works.", "")
	ClustersAtWork     = code("ClustersAtWork", Service, "at most {most} at once, and in progress: {busy}", "The rules bound how many clusters change at the same time.", "")
	DestroysTooMuch    = code("DestroysTooMuch", Author, "it would take away {destroys} of {resources} resources, and in {environment} at most {most} % may go at once; {do}", "A mistake in a manifest must not remove a cluster.", "split it, or revert it and raise destroy first")
	DirectPush         = code("DirectPush", Author, "{commit} is a direct push", "The rules require approvals, and a direct push has none.", "revert, and open a pull request")
	EarlierLacksChange = code("EarlierLacksChange", Service, "{environment} comes after {earlier}, and {cluster} does not have the change yet{why}", "Environments have an order.", "")
	EarlierUnhealthy   = code("EarlierUnhealthy", Operator, "{environment} comes after {earlier}, and {cluster} is not healthy with the change{why}", "A change that breaks one environment does not reach the next.", "run quorate explain")
	EnvironmentFrozen  = code("EnvironmentFrozen", Service, "{environment} is frozen until {until}{why}", "Nothing begins during a freeze.", "")
	NeighbourUnhealthy = code("NeighbourUnhealthy", Operator, "{cluster} {how}{why}; until then, no other cluster of {environment} gets the change", "A change that breaks one cluster does not reach the next.", "run quorate explain")
	NewerCommit        = code("NewerCommit", Service, "a newer commit has arrived; the next reconcile applies it", "The plan is not what is wanted any more.", "")
	OutsideWindows     = code("OutsideWindows", Service, "{how}; the next opens at {next}", "Changes begin in maintenance windows.", "")
	OverrideForbidden  = code("OverrideForbidden", Author, "{who} may not override the rules of this repository ({may} may); {do}", "Quorate refuses the commit rather than ignore its trailer.", "remove the trailer {trailer}")
	OverrideUnvouched  = code("OverrideUnvouched", Author, "nothing proves that the {trailer} is from {may}; {do}", "The name in a commit is whatever its author likes.", "bring it by a pull request that they merge, or remove it")
	RulesBroken        = code("RulesBroken", Author, "{why}", "A rule that cannot be read may be one that matters.", "correct quorate.yaml")
	RulesOverridden    = code("RulesOverridden", Service, "windows, freezes and the order of environments are overridden by {who}: {why}", "The commit has the trailer Quorate-Override.", "")
	TeamHidden         = code("TeamHidden", Operator, "the Git host hides who is in {team}", "A team that Quorate cannot read counts as empty.", "let the token read teams")
)
