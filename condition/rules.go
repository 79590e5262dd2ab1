package condition

// Conditions that result from the rules in quorate.yaml: required approvals, maintenance windows, and the order in which
// environments such as staging and production get a change.
var (
	ApprovalsMissing     = define("ApprovalsMissing", Reviewer, "{subject} needs {needed}, and has {has}", "An approval counts if it is for the last commit of the pull request, and from a user with write access who is not its author.", "approve the pull request")
	ApprovalsNeedHost    = define("ApprovalsNeedHost", Operator, "approvals are not enforced: plain Git has no pull requests; {do}", "quorate.yaml asks for approvals, which needs a Git host such as GitHub or Gitea. Quorate applies every commit of the branch.", "set --host and its token")
	ApprovalsNotEnforced = define("ApprovalsNotEnforced", Operator, "approvals are not enforced: {branch} does not require {status}; {do}", "Quorate applies whatever is merged. Only the Git host can keep a pull request without its approvals from being merged.", "require it, and forbid pushes")
	ApprovalsUnknown     = define("ApprovalsUnknown", Service, "approvals are unknown: {why}", "Quorate could not read the reviews from the Git host, and retries.", "")
	BaseRulesInvalid     = define("BaseRulesInvalid", Operator, "the approvals are unknown, because quorate.yaml on {branch} is invalid; {do}", "A pull request is judged by the rules of its base branch. The pull request that corrects them must bypass the branch protection.", "have an administrator merge the fix")
	CodeOwnersMissing    = define("CodeOwnersMissing", Author, "{subject} needs code owners, but no owner has all of its files; {do}", "CODEOWNERS on the base branch is invalid, or names no user or team that owns every changed manifest of the cluster.", "split it, or correct CODEOWNERS first")
	EnforcementUnknown   = define("EnforcementUnknown", Operator, "cannot tell whether {branch} requires {status}: {why}", "Quorate applies whatever is merged, and could not confirm that the Git host enforces the approvals.", "check the branch protection")
	NeverApproved        = define("NeverApproved", Service, "never approved: the pull request was merged, closed or updated", "The commit is no longer the head of an open pull request.", "")
	RiskUnknown          = define("RiskUnknown", Author, "the risk is unknown until quorate/plan succeeds", "The approvals that a pull request needs depend on the risk of its plans.", "see the status quorate/plan")
	ChangeSoaks          = define("ChangeSoaks", Service, "{environment} comes {soak} after {earlier}, at {ready}: {cluster} is healthy with the change since {since}", "The change waits until it has run without problems in the earlier environment for the soak time in quorate.yaml.", "")
	ClustersAtWork       = define("ClustersAtWork", Service, "at most {most} at once, and in progress: {busy}", "This cluster waits for the listed ones, because quorate.yaml limits how many clusters change at the same time.", "")
	DestroysTooMuch      = define("DestroysTooMuch", Author, "it would delete {destroys} of {resources} resources, and {environment} allows at most {most} % at once; {do}", "The destroy limit in quorate.yaml keeps a mistake in a manifest from deleting much of a cluster.", "split it, or raise destroy")
	EarlierLacksChange   = define("EarlierLacksChange", Service, "{order}{cluster} does not have the change yet{why}", "Changes reach environments in the order that quorate.yaml sets.", "")
	EarlierUnhealthy     = define("EarlierUnhealthy", Operator, "{order}{cluster} is not healthy with the change{why}", "The change waits, because a cluster in an earlier environment has been unhealthy since it got the change.", "run quorate check")
	EarlierUnmanaged     = define("EarlierUnmanaged", Operator, "{order}{cluster} is outside --path; {do}", "A service observes only the clusters under its --path, so it cannot tell whether the earlier environment is healthy with the change.", "widen --path, or edit after in quorate.yaml")
	EnvironmentFrozen    = define("EnvironmentFrozen", Service, "{environment} is frozen until {until}{why}", "No change starts during a freeze that quorate.yaml sets.", "")
	NeighbourUnhealthy   = define("NeighbourUnhealthy", Operator, "{cluster} {how}{why}; until it recovers, no other cluster of {environment} gets the change", "A change that makes one cluster unhealthy is not applied to the other clusters of the environment.", "run quorate check")
	NewerCommit          = define("NewerCommit", Service, "a newer commit has arrived; the next reconcile applies it", "The current plan is out of date.", "")
	OutsideWindows       = define("OutsideWindows", Service, "{how}; the next opens at {next}", "Changes start only during the maintenance windows that quorate.yaml sets.", "")
	RulesBroken          = define("RulesBroken", Author, "{why}", "quorate.yaml has an error. Quorate does not skip a rule that it cannot read.", "correct quorate.yaml")
	RulesOverridden      = define("RulesOverridden", Service, "windows, freezes and the order of environments are overridden for each plan that quorate.dev/confirm names", "The ID in quorate.dev/confirm lets one plan of one cluster be applied without waiting for a maintenance window, the end of a freeze, or an earlier environment such as staging.", "")
	TeamHidden           = define("TeamHidden", Operator, "the Git host hides who is in {team}", "Quorate cannot list the members of the team, so it counts none of their approvals.", "let the token read teams")
)
