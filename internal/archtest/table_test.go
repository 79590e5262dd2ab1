package archtest

// An importRule says which packages of this module a package may import.
type importRule struct {
	imports []string // paths relative to the module; "x/..." matches x and all packages below it
	reason  string   // why the package may import nothing else; it is printed when the rule is broken
}

// Reasons that several packages share.
const (
	pureStageReason = "it is a pure function: pass it what it needs as an argument"
	operationReason = "an operation only decides, from plain values, so that a table can test it"
	viewReason      = "a view only formats a status, and does not interpret a reconcile itself"
	testsOnlyReason = "it contains only tests, whose imports are not restricted"
)

// importRules has one row for each package, by its path relative to the module. Test files are exempt. Every entry of a row
// must be in use.
var importRules = map[string]importRule{
	// The model, which all stages share.
	"internal/topology":    {nil, "all stages import the model, so it must not import any of them"},
	"internal/groupstatus": {[]string{"internal/topology"}, "every stage may read a status, so it must not import any of them"},
	"internal/condition": {
		[]string{"internal/printable"},
		"every package that waits or refuses imports it, so it may import only text formatting",
	},

	// Render: from manifests to the desired state.
	"desired": {
		[]string{
			"desired/kopsspec", "desired/rendering", "internal/cidr", "internal/condition", "internal/confirm", "internal/instancetype",
			"internal/kopsbin", "internal/kopskeyset", "internal/lists", "internal/printable", "internal/topology",
		},
		pureStageReason,
	},
	"desired/channel": {
		[]string{"internal/netutil", "internal/printable"},
		"it reads kops's channel, and does not depend on manifests",
	},
	"internal/instancetype": {nil, "it holds only AWS's data about instance types"},
	"internal/kopsbin": {
		[]string{"internal/netutil", "internal/printable", "internal/sandbox", "internal/watchdog"},
		"it finds and runs kops, and does not depend on manifests",
	},
	"desired/kopsfields": {
		[]string{"desired/kopsspec", "internal/durable", "internal/kopsbin"},
		"it asks kops for field names and types, and never sees the values of a manifest",
	},
	"desired/kopsspec": {[]string{"internal/printable"}, "it defines the manifest format, independently of how Quorate uses it"},
	"desired/layout": {
		[]string{"desired/kopsspec", "desired/templates", "internal/filetree"},
		"it says which files form a cluster, wherever they are stored, and not what they mean",
	},
	"desired/rendering": {
		[]string{
			"desired/channel", "desired/kopsspec", "desired/terraform", "internal/durable", "internal/instancetype", "internal/kopsbin",
			"internal/kopskeyset", "internal/netutil", "internal/topology",
		},
		"it runs kops on a request, and does not depend on Git or AWS",
	},
	"desired/templates": {
		[]string{"desired/kopsspec", "internal/durable", "internal/kopsbin"},
		"it runs kops to expand files, wherever they come from",
	},
	"desired/terraform": {[]string{"internal/cidr", "internal/topology"}, "it only converts text to topology values"},

	// Observe: read the actual state.
	"actual": {
		[]string{
			"internal/awscall", "internal/condition", "internal/etcdstatus", "internal/groupstatus", "internal/instancetype",
			"internal/kube", "internal/printable", "internal/topology",
		},
		"stages do not import each other, so that each can be read, tested and replaced on its own",
	},
	"actual/discovery": {
		[]string{
			"actual", "internal/awsapi", "internal/awscall", "internal/condition", "internal/durable", "internal/format",
			"internal/groupstatus", "internal/instancetype", "internal/kopsstore", "internal/printable", "internal/topology",
		},
		"it only reads AWS, and does not depend on plans",
	},
	"actual/health": {
		[]string{
			"actual", "internal/awscall", "internal/condition", "internal/etcdstatus", "internal/kube", "internal/printable",
			"internal/topology",
		},
		pureStageReason,
	},
	"actual/watch": {
		[]string{"actual", "actual/health", "internal/awscall", "internal/condition", "internal/kube", "internal/lists", "internal/topology"},
		"it judges what apply has done, so it must share nothing with it",
	},
	"actual/history": {
		[]string{"internal/awsapi"},
		"it reports who changed a resource, and does not depend on resource kinds or plans",
	},

	// Compare: compute and format the plan.
	"diff": {
		[]string{
			"diff/addons", "diff/manifest", "diff/revision", "diff/security", "internal/cidr", "internal/condition",
			"internal/iampolicy", "internal/karpenter", "internal/kopskeyset", "internal/lists", "internal/printable", "internal/redact", "internal/topology",
			"internal/yamldoc",
		},
		pureStageReason,
	},
	"diff/addons": {
		[]string{"diff/manifest", "internal/topology", "internal/yamldoc"},
		"it edits what kops has rendered, and does not depend on plans",
	},
	"diff/manifest": {
		[]string{"internal/lists", "internal/topology", "internal/yamldoc"},
		"it decodes manifests, and does not depend on plans",
	},
	"diff/membership": {
		[]string{"diff", "internal/condition", "internal/lists", "internal/printable", "internal/topology"},
		pureStageReason,
	},
	"diff/nodes": {
		[]string{"diff", "diff/revision", "internal/condition", "internal/karpenter", "internal/lists", "internal/printable", "internal/topology"},
		pureStageReason,
	},
	"diff/planner": {
		[]string{
			"diff", "diff/addons", "diff/manifest", "diff/membership", "diff/nodes", "diff/prune", "internal/condition",
			"internal/groupstatus", "internal/iampolicy", "internal/karpenter", "internal/lists", "internal/printable",
			"internal/topology",
		},
		pureStageReason,
	},
	"diff/prune": {
		[]string{
			"diff", "diff/addons", "diff/manifest", "diff/security", "internal/condition", "internal/lists", "internal/printable",
			"internal/redact", "internal/topology", "internal/yamldoc",
		},
		pureStageReason,
	},
	"diff/revision": {
		[]string{"internal/lists", "internal/topology"},
		"it compares launch templates, and does not depend on plans",
	},
	"diff/security": {
		[]string{
			"diff/manifest", "internal/cidr", "internal/iampolicy", "internal/lists", "internal/printable", "internal/redact",
			"internal/topology", "internal/yamldoc",
		},
		"it judges manifests and rules, and does not depend on plans",
	},
	"diff/render": {
		[]string{
			"diff", "diff/security", "internal/condition", "internal/confirm", "internal/kopskeyset", "internal/lists", "internal/prices", "internal/printable",
			"internal/topology",
		},
		"it formats a plan, and must not be able to change or apply one",
	},

	// Apply: run the plan.
	"apply": {
		[]string{
			"actual", "actual/discovery", "actual/health", "apply/action", "apply/admission", "apply/availability", "apply/backstop",
			"apply/creation", "apply/disruption", "apply/etcd", "apply/input", "apply/node", "apply/order", "apply/pace", "apply/quorum",
			"apply/repair", "apply/resource", "apply/restore", "apply/rollout", "apply/rotation", "apply/stop", "apply/teardown", "diff", "diff/addons",
			"diff/membership", "internal/awsapi", "internal/awscall", "internal/condition", "internal/etcdclient", "internal/etcdstatus",
			"internal/groupstatus", "internal/keysample", "internal/kopskeyset", "internal/netutil", "internal/printable", "internal/topology",
		},
		"it runs the operations in order, and makes no AWS call itself",
	},
	"apply/action": {
		[]string{"actual", "apply/order", "diff", "internal/condition", "internal/kopskeyset", "internal/topology"},
		"it defines plain values",
	},
	"apply/admission": {[]string{"internal/condition"}, "it is one table"},
	"apply/availability": {
		[]string{
			"actual", "apply/disruption", "apply/input", "diff", "internal/awscall", "internal/condition", "internal/confirm",
			"internal/lists", "internal/netutil", "internal/printable", "internal/topology",
		},
		"it keeps workers in service, and must hold even if the status, the pace and the halts are wrong",
	},
	"apply/backstop": {
		[]string{
			"apply/action", "apply/availability", "apply/creation", "apply/input", "apply/order", "diff", "diff/addons", "diff/revision",
			"internal/condition", "internal/confirm", "internal/groupstatus", "internal/printable", "internal/topology",
		},
		pureStageReason,
	},
	"apply/creation": {[]string{"internal/condition", "internal/topology"}, pureStageReason},
	"apply/disruption": {
		[]string{"diff", "internal/awscall", "internal/condition", "internal/topology"},
		"it classifies changes and issues permits; its callers run the checks that justify a permit",
	},
	"apply/etcd": {
		[]string{
			"actual", "actual/health", "apply/action", "apply/disruption", "apply/input", "apply/quorum", "diff", "internal/condition",
			"internal/etcdstatus", "internal/printable", "internal/topology",
		},
		operationReason,
	},
	"apply/eviction": {[]string{"actual/health", "internal/kube", "internal/topology"}, pureStageReason},
	"apply/input": {
		[]string{
			"actual", "actual/health", "actual/watch", "apply/admission", "apply/creation", "apply/disruption", "apply/order", "diff", "diff/nodes",
			"diff/revision", "internal/condition", "internal/confirm", "internal/groupstatus", "internal/topology",
		},
		"it defines plain values, and which template a group launches",
	},
	"apply/node": {
		[]string{
			"actual", "actual/discovery", "actual/health", "apply/action", "apply/admission", "apply/availability", "apply/disruption",
			"apply/input", "apply/quorum", "apply/resource", "diff", "internal/awsapi", "internal/awscall", "internal/condition",
			"internal/etcdstatus", "internal/groupstatus", "internal/kube", "internal/kubeclient", "internal/printable",
			"internal/topology",
		},
		"it removes nodes for all operations, and does not decide which ones go",
	},
	"apply/order": {
		[]string{"actual/health", "apply/disruption", "diff", "internal/lists", "internal/printable", "internal/topology"},
		pureStageReason,
	},
	"apply/pace": {[]string{"internal/condition", "internal/printable", "internal/topology"}, pureStageReason},
	"apply/preflight": {
		[]string{
			"actual", "internal/awsapi", "internal/awscall", "internal/condition", "internal/instancetype", "internal/launchtemplate",
			"internal/printable", "internal/topology",
		},
		"it checks topology values against AWS before anything is applied, and must not be able to apply them",
	},
	"apply/quorum": {
		[]string{"actual", "actual/health", "apply/disruption", "internal/condition", "internal/printable", "internal/topology"},
		"it protects quorum, and knows only the state of the control plane and how a permit is issued",
	},
	"apply/repair": {
		[]string{
			"actual", "actual/health", "apply/action", "apply/input", "apply/quorum", "internal/condition", "internal/groupstatus",
			"internal/printable", "internal/topology",
		},
		operationReason,
	},
	"apply/resource": {
		[]string{
			"actual", "actual/discovery", "apply/creation", "apply/order", "diff", "internal/awsapi", "internal/awscall",
			"internal/condition", "internal/format", "internal/kopskeys", "internal/kopsstore", "internal/launchtemplate",
			"internal/lists", "internal/printable", "internal/topology",
		},
		"it makes AWS calls, and no decisions; it needs internal/kopskeys to publish the public part of keysets",
	},
	"apply/restore": {
		[]string{
			"actual", "actual/health", "apply/action", "apply/disruption", "apply/input", "apply/order", "diff", "internal/condition",
			"internal/confirm", "internal/etcdstatus", "internal/keysample", "internal/printable", "internal/topology",
		},
		operationReason,
	},
	"apply/rollout": {
		[]string{
			"actual", "actual/health", "apply/action", "apply/admission", "apply/availability", "apply/disruption", "apply/eviction",
			"apply/input", "apply/order", "apply/pace", "apply/quorum", "diff", "diff/addons", "diff/revision", "internal/awscall",
			"internal/condition", "internal/confirm", "internal/groupstatus", "internal/karpenter", "internal/kube",
			"internal/lists", "internal/printable", "internal/topology",
		},
		operationReason,
	},
	"apply/rotation": {
		[]string{
			"actual", "apply/action", "diff", "internal/condition", "internal/confirm", "internal/kopskeyset", "internal/printable",
			"internal/topology",
		},
		"it only decides, and no operation imports another",
	},
	"apply/stop": {
		[]string{"actual", "actual/health", "apply/action", "apply/input", "diff", "internal/condition", "internal/topology"},
		operationReason,
	},
	"apply/teardown": {
		[]string{"apply/action", "apply/order", "diff", "internal/condition", "internal/printable", "internal/topology"},
		operationReason,
	},

	// The service, which schedules and runs reconciles.
	"sync": {
		[]string{
			"actual/health", "apply", "apply/input", "desired", "desired/layout", "internal/awsapi", "internal/awscall", "internal/clock",
			"internal/condition", "internal/durable", "internal/prices", "internal/printable", "internal/sandbox", "internal/watchdog",
			"sync/...",
		},
		"it assembles the service, and reaches AWS, etcd and Kubernetes only through sync/access",
	},
	"sync/branch": {
		[]string{
			"sync/rules/edits",
			"apply", "desired", "internal/condition", "internal/printable", "sync/access", "sync/branch/authorization", "sync/git/gitrepo",
			"sync/git/manifests", "sync/branch/signature", "sync/rules/promotion", "sync/rules", "sync/state",
		},
		"it says what may be applied, and neither posts anything nor knows which clusters are managed",
	},
	"sync/fleet": {
		[]string{
			"actual/health", "apply", "apply/input", "desired", "internal/condition", "sync/branch/authorization", "sync/branch",
			"sync/git/manifests", "sync/state/leader", "sync/rules/promotion", "internal/queue", "sync/reconcile", "sync/fleet/schedule", "sync/state",
			"sync/status",
		},
		"it hands out turns and jobs, and neither runs a reconcile nor reports one",
	},
	"sync/report": {
		[]string{
			"desired", "diff/render", "internal/condition", "internal/printable", "sync/access", "sync/report/audit", "sync/report/audit/recording",
			"sync/reconcile/backups", "sync/branch", "sync/fleet", "sync/git/changelog", "sync/git/gitrepo", "sync/git/manifests",
			"sync/git/commitstatus", "sync/git/host", "sync/state/leader", "sync/state/outbox", "sync/rules/promotion", "sync/report/publishing",
			"sync/reconcile", "sync/reconcile/planning", "sync/report/commits", "sync/report/rollouts", "sync/fleet/schedule", "sync/state", "sync/status",
			"sync/report/cause", "sync/report/metrics", "sync/report/notify", "sync/report/web",
		},
		"it sends results to the outputs, and decides nothing about a cluster",
	},
	"sync/watchers": {
		[]string{
			"desired", "internal/awscall", "internal/clock", "internal/condition", "internal/etcdbackup", "internal/topology",
			"internal/watchdog", "sync/access", "sync/reconcile/backups", "sync/fleet", "sync/git/commitstatus", "sync/state/leader", "internal/queue",
			"sync/reconcile", "sync/reconcile/records", "sync/report", "sync/fleet/schedule", "sync/state", "sync/report/metrics", "sync/report/web",
		},
		"it publishes what it sees and queues clusters, and leaves every change to a reconcile",
	},
	"sync/access": {
		[]string{
			"actual", "actual/discovery", "actual/health", "actual/history", "apply", "apply/preflight", "apply/rotation", "desired",
			"desired/channel", "desired/kopsfields", "desired/kopsspec", "desired/rendering", "desired/templates", "internal/awsapi",
			"internal/awscall", "internal/condition", "internal/durable", "internal/etcdbackup", "internal/etcdclient",
			"internal/etcdstatus", "internal/format", "internal/keysample", "internal/kopsbin", "internal/kopskeys", "internal/kopskeyset", "internal/kopsstore",
			"internal/kubeclient", "internal/netutil", "internal/printable", "internal/sandbox", "internal/topology", "sync/reconcile/backups",
			"sync/access/bundle", "sync/state/leader", "internal/queue", "sync/reconcile", "sync/reconcile/bootfiles", "sync/reconcile/drift",
			"sync/reconcile/identity", "sync/state/lease", "sync/reconcile/planning", "sync/reconcile/records", "sync/rules",
			"sync/state", "sync/status", "sync/access/findings",
			"sync/status/upkeep",
		},
		"it connects the stages to AWS, etcd and Kubernetes, and does not depend on Git",
	},
	"sync/state/leader": {
		[]string{
			"apply", "desired", "internal/awscall", "internal/clock", "internal/condition", "internal/durable", "internal/format",
			"internal/kopsstore", "internal/lists", "internal/netutil", "internal/printable", "internal/topology", "internal/watchdog",
			"sync/state/lease", "sync/state",
		},
		"it elects a leader and takes its leases, without knowing what the leader does with them",
	},
	"sync/state/outbox": {
		[]string{"internal/netutil", "internal/watchdog", "sync/state"},
		"it saves and retries messages without knowing what they say",
	},
	"sync/report/publishing": {
		[]string{
			"actual/health", "desired", "internal/awscall", "internal/condition", "internal/format", "internal/printable", "sync/access",
			"sync/report/audit", "sync/git/gitrepo", "sync/state/leader", "sync/reconcile/records", "sync/state",
			"sync/status", "sync/report/metrics", "sync/report/notify", "sync/report/web",
		},
		"it hands a status to its outputs, and does not interpret a reconcile itself",
	},
	"sync/report/commits": {
		[]string{
			"apply", "desired", "internal/condition", "internal/filetree", "internal/printable", "internal/watchdog",
			"sync/report/audit", "sync/git/manifests", "sync/git/commitstatus", "sync/git/host", "sync/state/leader", "sync/rules/promotion",
			"sync/reconcile", "sync/reconcile/planning",
			"sync/git/changelog", "sync/report/rollouts", "sync/status", "sync/status/statustext",
		},
		"it turns results into commit statuses, and does not decide when a cluster is reconciled",
	},
	"internal/queue": {nil, "it runs jobs without knowing what they do"},
	"sync/reconcile": {
		[]string{
			"internal/lists", "sync/rules/edits",
			"actual", "actual/health", "apply", "apply/action", "apply/availability", "apply/backstop", "apply/creation", "apply/etcd",
			"actual/watch", "apply/input", "apply/order", "apply/restore", "apply/rollout", "desired", "diff", "diff/render", "diff/revision",
			"internal/awsapi", "internal/condition", "internal/confirm", "internal/format", "internal/karpenter", "internal/netutil",
			"internal/printable", "internal/topology", "sync/git/commitstatus", "sync/rules/promotion", "sync/reconcile/drift",
			"sync/reconcile/identity", "sync/state/lease", "sync/reconcile/pinning", "sync/reconcile/planning",
			"sync/reconcile/records", "sync/reconcile/restoring", "sync/rules", "sync/state", "sync/status",
			"sync/status/upkeep",
		},
		"it connects the stages; AWS clients are injected, so that a reconcile can run against any backend",
	},
	"sync/reconcile/backups": {
		[]string{
			"desired", "internal/awscall", "internal/condition", "internal/etcdbackup", "internal/kopsstore", "internal/printable",
			"sync/state",
		},
		"it lists and verifies backups, and makes no decisions about plans",
	},
	"sync/reconcile/bootfiles": {
		[]string{
			"actual", "actual/discovery", "desired", "desired/kopsfields", "desired/rendering", "diff/revision", "internal/awsapi",
			"internal/awscall", "internal/karpenter", "internal/kopsbin", "internal/kopskeys", "internal/kopskeyset", "internal/kopsstore",
			"internal/printable", "internal/topology",
		},
		"it combines kops's output with the state store into an ordinary topology, and does not plan or apply",
	},
	"sync/reconcile/drift": {
		[]string{
			"apply/backstop", "desired", "diff", "internal/condition", "internal/confirm", "internal/durable", "internal/groupstatus",
			"internal/lists", "internal/printable", "internal/redact", "internal/topology", "sync/git/commitstatus", "sync/state",
		},
		"it evaluates a plan against the manifest's drift policy, and does not call AWS",
	},
	"sync/reconcile/identity": {
		[]string{
			"actual", "actual/discovery", "apply/creation", "desired", "internal/awsapi", "internal/awscall", "internal/condition",
			"internal/confirm", "internal/format", "internal/kopsstore", "internal/topology", "sync/state",
		},
		"it compares what AWS shows with what was recorded, and makes no decisions about plans",
	},
	"sync/state/lease": {
		[]string{"internal/clock", "internal/format", "internal/watchdog"},
		"it decides who may change a cluster, independently of the change and of where the lease is stored",
	},
	"sync/reconcile/pinning": {
		[]string{"actual", "desired", "diff", "internal/condition", "internal/printable", "internal/topology", "sync/rules"},
		"it chooses AMIs from an observation, and does not call AWS",
	},
	"sync/reconcile/planning": {
		[]string{
			"sync/rules/edits",
			"actual", "actual/discovery", "actual/health", "apply/availability", "apply/disruption", "apply/input", "apply/order",
			"apply/pace", "apply/preflight",
			"apply/quorum", "apply/restore", "apply/rollout", "apply/rotation", "desired", "desired/channel", "desired/rendering", "diff", "diff/addons",
			"diff/manifest", "diff/planner", "diff/prune", "diff/render", "diff/security", "internal/awsapi", "internal/awscall",
			"internal/condition", "internal/confirm", "internal/durable", "internal/etcdbackup", "internal/groupstatus",
			"internal/kopsbin", "internal/kopskeyset", "internal/kopsstore", "internal/kube", "internal/kubeclient", "internal/lists", "internal/prices",
			"internal/printable", "internal/topology", "internal/zoneloss", "sync/reconcile/backups", "sync/reconcile/bootfiles",
			"sync/reconcile/drift", "sync/reconcile/identity", "sync/reconcile/pinning", "sync/reconcile/records",
			"sync/reconcile/restoring", "sync/reconcile/upgradepath", "sync/rules", "sync/state", "sync/status/upkeep",
		},
		"it computes a plan with injected read-only clients, and does not decide whether the plan may run",
	},
	"sync/reconcile/records": {
		[]string{
			"sync/rules/edits",
			"actual/health", "apply/backstop", "apply/restore", "apply/rollout", "desired", "internal/awsapi", "internal/confirm",
			"actual/watch", "apply/rotation", "internal/kopskeyset",
			"internal/condition", "internal/format", "internal/groupstatus", "sync/reconcile/identity", "sync/state", "sync/status",
		},
		"it stores records, and makes no decisions",
	},
	"sync/reconcile/restoring": {
		[]string{
			"actual", "actual/health", "apply", "apply/preflight", "apply/restore", "desired", "diff", "internal/condition",
			"internal/confirm", "internal/etcdbackup", "internal/topology", "sync/reconcile/identity", "sync/reconcile/records",
		},
		"it reads and stores what the rules in apply/restore need, and changes no AWS resource",
	},
	"sync/reconcile/upgradepath": {
		[]string{"actual", "desired", "desired/channel", "diff", "internal/condition", "internal/topology", "sync/reconcile/bootfiles"},
		"it chooses Kubernetes versions from an observation, and does not plan or apply",
	},
	"sync/branch/authorization": {
		[]string{
			"sync/rules/edits",
			"desired", "diff", "diff/manifest", "internal/condition", "internal/confirm", "internal/filetree", "internal/format",
			"internal/awscall", "internal/lists", "internal/netutil", "internal/printable", "internal/watchdog", "sync/git/gitrepo", "sync/git/manifests", "sync/rules", "sync/state",
		},
		"it judges commits, and makes no AWS call itself",
	},
	"sync/review": {
		[]string{
			"sync/rules/edits",
			"apply", "desired", "desired/kopsspec", "desired/layout", "desired/templates", "diff", "diff/manifest", "diff/render",
			"internal/condition", "internal/confirm", "internal/filetree", "internal/kopsbin", "internal/lists", "internal/printable",
			"internal/topology", "internal/watchdog", "sync/git/changelog", "sync/git/gitrepo", "sync/git/manifests",
			"sync/git/commitstatus", "sync/git/host", "sync/reconcile", "sync/reconcile/planning", "sync/report/rollouts", "sync/rules",
			"sync/state", "sync/status", "sync/status/statustext", "sync/branch/authorization", "sync/reconcile/bootfiles",
		},
		"it connects plans to the Git host; its access to AWS is injected and read-only",
	},
	"sync/review/proposals": {
		[]string{
			"sync/reconcile/records", "sync/rules/edits",
			"desired", "diff", "internal/condition", "internal/prices", "sync/access", "sync/fleet", "sync/git/manifests", "sync/reconcile",
			"sync/reconcile/identity", "sync/reconcile/planning", "sync/rules", "sync/state",
		},
		"it plans with read-only access to AWS, and does not depend on the Git host",
	},
	"sync/fleet/schedule": {nil, "it decides when a cluster is reconciled, without knowing what a reconcile does"},
	"sync/state": {
		[]string{"internal/condition", "internal/durable", "internal/format", "internal/kopsstore", "internal/printable", "internal/watchdog"},
		"it stores documents for many packages, so it must not depend on any of them",
	},
	"sync/status": {
		[]string{
			"actual", "actual/health", "actual/watch", "apply", "apply/action", "apply/etcd", "apply/quorum", "desired", "diff", "diff/render",
			"internal/condition", "internal/karpenter", "internal/printable", "internal/topology", "internal/zoneloss", "sync/rules",
			"sync/status/upkeep",
		},
		"it classifies the result of a reconcile once, so that no view has to",
	},
	"sync/status/upkeep": {
		[]string{"actual/health", "desired", "desired/channel", "internal/condition", "internal/printable", "internal/topology"},
		pureStageReason,
	},
	"sync/upgrade": {
		[]string{
			"desired", "desired/channel", "desired/kopsspec", "desired/layout", "desired/templates", "diff/manifest", "internal/kopsbin",
			"internal/lists", "internal/printable", "internal/redact", "internal/topology", "internal/yamldoc", "sync/git/manifests",
			"internal/condition", "sync/status/upkeep",
		},
		"it edits files, and must not be able to reach a cluster",
	},

	// Git, Git hosts and rules.
	"sync/git/changelog": {
		[]string{
			"desired/layout", "diff", "diff/manifest", "internal/filetree", "internal/printable", "internal/redact",
			"internal/topology", "internal/yamldoc", "sync/git/gitrepo", "sync/git/manifests",
		},
		"it compares the manifests of commits, and knows nothing of rollouts",
	},
	"sync/git/gitrepo": {
		[]string{"internal/filetree", "internal/netutil", "internal/printable", "internal/watchdog"},
		"it knows refs, objects, merges and notes, and nothing of kops",
	},
	"sync/git/manifests": {
		[]string{
			"desired", "desired/kopsspec", "desired/layout", "desired/templates", "internal/condition", "internal/filetree",
			"sync/git/gitrepo",
		},
		"it decodes the manifests of a commit, and does not depend on its callers",
	},
	"sync/branch/signature": {nil, "it verifies the commits that sync/git/gitrepo has read, and does not access Git itself"},
	"sync/git/commitstatus": {
		[]string{"internal/condition", "internal/printable", "sync/state/outbox", "sync/state"},
		"it posts the statuses that it is given, and reaches the repository through an interface of its own",
	},
	"sync/git/host": {
		[]string{"internal/netutil", "internal/printable", "internal/watchdog", "sync/git/commitstatus"},
		"it is a client for Git hosts, and does not depend on the content that it posts",
	},
	"sync/git/webhook": {
		[]string{"sync/git/host"},
		"it receives webhooks in the format of each Git host, and does not depend on their consumers",
	},
	"sync/rules/promotion": {
		[]string{"sync/rules/edits", "desired", "internal/condition", "sync/git/gitrepo", "sync/rules", "sync/state"},
		"it tracks how far a change has been promoted, and does not depend on the reconcile",
	},
	"sync/rules/edits": {
		[]string{"desired", "internal/confirm", "internal/lists", "internal/topology"},
		"it takes manifests apart and puts them together, without AWS, Git or a plan",
	},
	"sync/rules": {
		[]string{"sync/rules/edits", "desired", "desired/kopsspec", "diff", "diff/manifest", "internal/condition", "internal/pathpattern", "internal/printable"},
		"it decides from the risk of a plan, without AWS or Git",
	},

	// Views, which present the status.
	"sync/report/audit": {
		[]string{
			"internal/condition", "internal/netutil", "internal/printable", "sync/git/changelog", "sync/report/cause", "sync/state/outbox",
			"sync/state",
		},
		"it records the events that it is given, and reaches the repository through an interface of its own",
	},
	"sync/report/audit/recording": {
		[]string{
			"apply", "apply/input", "desired", "diff", "internal/awsapi", "internal/condition", "internal/printable", "internal/redact",
			"internal/topology", "internal/watchdog", "sync/report/audit", "sync/git/changelog", "sync/git/gitrepo", "sync/git/manifests",
			"sync/reconcile", "sync/reconcile/drift", "sync/reconcile/planning", "sync/report/rollouts", "sync/rules", "sync/fleet/schedule",
			"sync/state/outbox", "sync/state", "sync/status",
		},
		"it converts results into records, so that package audit need not know the reconcile",
	},
	"sync/access/bundle": {
		[]string{
			"diff", "diff/planner", "internal/condition", "internal/printable", "internal/topology", "sync/status", "sync/access/findings",
		},
		"it redacts what it is given, and reads nothing itself",
	},
	"sync/access/findings": {
		[]string{
			"actual", "actual/health", "desired", "diff", "internal/condition", "internal/etcdstatus", "internal/kube",
			"internal/printable", "internal/topology", "internal/zoneloss", "sync/reconcile/backups", "sync/status", "sync/status/statustext",
			"sync/status/upkeep",
		},
		viewReason,
	},
	"sync/report/historytext": {
		[]string{"diff", "internal/condition", "internal/printable", "sync/report/audit", "sync/git/changelog", "sync/report/rollouts"},
		viewReason,
	},
	"sync/report/metrics": {[]string{"actual/health", "diff", "internal/kopsbin", "sync/status", "sync/status/upkeep"}, viewReason},
	"sync/report/notify": {
		[]string{
			"internal/condition", "internal/netutil", "internal/printable", "internal/watchdog", "sync/report/cause", "sync/state/outbox",
			"sync/report/rollouts", "sync/state", "sync/status",
			"sync/status/upkeep",
		},
		viewReason,
	},
	"sync/report/cause": {
		[]string{"diff", "diff/render", "internal/condition", "internal/printable", "internal/topology", "sync/git/changelog", "sync/status"},
		"it is a pure function of commits and their edits, which all outputs share",
	},
	"sync/report/rollouts": {
		[]string{
			"desired", "diff", "diff/render", "internal/condition", "internal/lists", "internal/printable", "internal/topology",
			"sync/git/changelog", "sync/git/host", "sync/report/cause", "sync/state", "sync/status",
		},
		"it summarizes statuses as rollout records, and does not depend on where those are shown",
	},
	"sync/status/statustext": {
		[]string{"actual/health", "internal/condition", "internal/printable", "sync/git/commitstatus", "sync/status", "sync/status/upkeep"},
		viewReason,
	},
	"sync/report/web": {
		[]string{
			"actual/health", "diff/render", "internal/condition", "internal/durable", "internal/netutil", "internal/printable",
			"internal/watchdog", "internal/zoneloss", "sync/report/audit", "sync/reconcile/backups", "sync/git/manifests", "sync/git/commitstatus",
			"sync/git/changelog", "sync/report/rollouts", "sync/rules", "sync/state", "sync/status", "sync/report/historytext",
			"sync/status/upkeep",
		},
		"it shows statuses and the plans of pull requests, and page views must never cause AWS calls",
	},

	// The command line.
	"cmd/quorate": {
		[]string{
			"actual", "apply", "apply/restore", "desired", "desired/kopsspec", "desired/layout",
			"desired/templates", "diff", "diff/render", "internal/awsapi", "internal/awscall", "internal/cli", "internal/clock",
			"internal/condition", "internal/confirm", "internal/kopsbin", "internal/kopskeys",
			"internal/kopskeyset", "internal/kopsstore", "internal/lists", "internal/permissions", "internal/prices", "internal/printable",
			"internal/topology", "sync/...",
		},
		"it only handles flags, output and exit codes",
	},

	// Shared libraries.
	"internal/archtest": {nil, testsOnlyReason},
	"internal/awsapi": {
		[]string{"internal/awscall", "internal/condition", "internal/netutil"},
		"it wraps the AWS SDK, and does not depend on resource kinds",
	},
	"internal/awscall": {
		[]string{"internal/condition", "internal/printable"},
		"packages that only decide import it, so it must not import a client",
	},
	"internal/cli":     {nil, "both programs import it, so it must not depend on the commands of either"},
	"internal/confirm": {nil, "every stage that needs a confirmation imports it, so it must not import any of them"},
	"internal/durable": {nil, "it stores bytes without knowing what they mean"},
	"internal/etcdbackup": {
		[]string{"internal/durable", "internal/keysample", "internal/kopsstore", "internal/sandbox"},
		"it opens backups, which contain every Secret, so it stays small and does not call AWS itself",
	},
	"internal/etcdclient": {
		[]string{"internal/condition", "internal/etcdstatus", "internal/keysample", "internal/printable", "internal/topology"},
		"it is an etcd client, and makes no decisions",
	},
	"internal/etcdstatus": {[]string{"internal/topology"}, "it has only the values that the etcd client takes and returns"},
	"internal/filetree": {
		[]string{"internal/printable"},
		"sync/git/gitrepo and desired/layout share it, so that neither depends on the other",
	},
	"internal/keysample": {
		nil,
		"the backup reader and the etcd client share it to hash keys alike, without depending on each other",
	},
	"internal/kopskeys": {
		[]string{"internal/kopskeyset", "internal/kopsstore", "internal/topology"},
		"it opens private keys, so it stays small and does not call AWS itself",
	},
	"internal/kopskeyset": {nil, "all stages share it with the reader of private keys, and it must not depend on AWS"},
	"internal/format": {
		[]string{"internal/condition", "internal/printable"},
		"it knows the version of what is stored, and not its meaning",
	},
	"internal/kopsstore": {
		[]string{"internal/awsapi", "internal/awscall", "internal/durable", "internal/topology"},
		"it reads and writes documents in the state store, without knowing what they mean",
	},
	"internal/kube": {
		[]string{"internal/printable", "internal/topology"},
		"it has only the values that the Kubernetes client takes and returns",
	},
	"internal/kubeclient": {
		[]string{"internal/condition", "internal/format", "internal/kube", "internal/printable", "internal/topology"},
		"it is a Kubernetes client, and knows nothing about AWS but the instance of each node",
	},
	"internal/karpenter": {[]string{"internal/topology"}, "it is a pure function of an addon's manifest"},
	"internal/launchtemplate": {
		[]string{"internal/awsapi", "internal/topology"},
		"apply/resource and apply/preflight share it, so that a dry run sends the same template as the real call",
	},
	"internal/netutil":     {[]string{"internal/watchdog"}, "it bounds network calls without knowing what they are for"},
	"internal/pathpattern": {nil, "it matches paths against patterns, without knowing what they are used for"},
	"internal/permissions": {[]string{"internal/topology"}, "it lists the IAM actions that the code needs, and makes no calls"},
	"internal/prices": {
		[]string{"internal/topology"},
		"it computes a cost from a topology and a price table; hack/prices fetches the prices",
	},
	"internal/printable": {nil, "every package that shows untrusted text imports it, so it must not import any of them"},
	"internal/clock":     {nil, "it only sleeps, and any package may do that"},
	"internal/sandbox":   {nil, "it confines any program that it is given"},
	"internal/watchdog":  {nil, "every loop and network client imports it, so it must not import any of them"},
	"internal/zoneloss":  {[]string{"internal/printable", "internal/topology"}, "it is a pure function of a topology"},

	// Helpers of the comparison.
	"internal/cidr": {nil, "it only compares address ranges"},
	"internal/iampolicy": {
		[]string{"internal/topology", "internal/yamldoc"},
		"it compares policy documents, and makes no calls",
	},
	"internal/lists": {nil, "it knows nothing about the items of its lists"},
	"internal/redact": {
		[]string{"internal/lists", "internal/printable", "internal/yamldoc"},
		"it hides secrets without knowing where a value is shown",
	},
	"internal/yamldoc": {nil, "it reads YAML without knowing what it means"},

	// The simulator, the demo and test helpers.
	"sim/awssim": {
		[]string{"internal/instancetype", "internal/prices", "sim/simnet"},
		"the simulator must not copy the product's assumptions about AWS; it shares only AWS's own data on instance types and prices",
	},
	"test/framework/audittest":   {[]string{"sync/report/audit", "sync/state/outbox", "test/framework/statetest"}, "it only writes audit logs"},
	"test/framework/browsertest": {nil, "it runs a third-party browser, independently of the product"},
	"test/chaos": {
		[]string{
			"actual", "apply", "apply/quorum", "desired", "desired/rendering", "internal/awsapi", "internal/condition",
			"internal/etcdclient", "internal/etcdstatus", "internal/keysample", "internal/kopsbin", "internal/kubeclient",
			"internal/topology", "sim/awssim", "sim/kopsnode", "sim/kubesim", "sim/simnet", "sim/socks", "sync", "sync/access",
			"sync/git/gitrepo", "sync/git/host", "sync/reconcile", "sync/reconcile/bootfiles", "sync/reconcile/planning",
			"sync/fleet/schedule", "test/chaos/observer",
		},
		"it assembles the service as the command line does, and injects faults around it",
	},
	"test/chaos/member": {[]string{"sim/etcdmanager"}, "it only runs an etcd member"},
	"test/chaos/mutate": {nil, "it edits the product's source as text, and checks that a test fails"},
	"test/chaos/observer": {
		[]string{"sim/awssim", "sim/kopsnode", "sim/simnet"},
		"it verifies the product, so it must query etcd and AWS with independent code",
	},
	"sim/cmd/quorate-sim": {
		[]string{
			"desired", "desired/rendering", "examples", "internal/cli", "sim/demo", "sim/kopsnode", "sim/standalone", "sync",
			"sync/access", "sync/git/gitrepo", "sync/reconcile/planning",
		},
		"it gives the demo the same service as quorate run",
	},
	"test/e2e":  {nil, testsOnlyReason},
	"test/kops": {nil, testsOnlyReason},
	"test/moto": {nil, testsOnlyReason},
	"sim/demo": {
		[]string{
			"apply", "desired", "diff", "diff/render", "internal/awsapi", "internal/permissions", "internal/printable",
			"internal/topology", "sim/awssim", "sim/kopsnode", "sim/simnet", "sim/socks", "sync/access", "sync/git/commitstatus",
			"sync/reconcile", "sync/reconcile/planning", "sync/fleet/schedule",
		},
		"it drives the product from end to end, and the product does not depend on it",
	},
	"test/framework/difftest": {[]string{"diff/manifest", "internal/topology"}, "it only builds plain values for tests"},
	"test/framework/doctest":  {nil, "it only handles Markdown"},
	"sim/etcdmanager": {
		[]string{"sim/awssim", "sim/keyset", "sim/simnet"},
		"it simulates etcd-manager, and must not copy the product's assumptions about it",
	},
	"test/fleet": {
		[]string{
			"desired", "desired/rendering", "internal/topology", "sim/awssim", "sim/keyset", "sim/kopsnode", "sim/kubesim", "sync",
			"sync/git/commitstatus", "sync/reconcile", "sync/fleet/schedule", "test/framework/kopstest",
			"test/framework/rendertest", "test/framework/rig", "test/framework/testprocess",
		},
		"it generates many clusters, and runs the real service on them",
	},
	"test/framework/giteatest": {
		[]string{"test/framework/testprocess"},
		"it runs a third-party Git host, independently of the product",
	},
	"test/history": {nil, testsOnlyReason},
	"sim/keyset":   {nil, "it implements kops's keyset format, and does not depend on its users"},
	"test/framework/kopsfiles": {
		[]string{"sim/keyset"},
		"it writes kops's formats independently, to test the code that reads them",
	},
	"sim/kopsnode": {
		[]string{"sim/awssim", "sim/etcdmanager", "sim/keyset", "sim/kubesim"},
		"it boots from kops's files as a real node does, and must not adapt to what the product writes",
	},
	"test/framework/kopstest": {
		[]string{"internal/awsapi", "sim/awssim", "sim/kopsnode", "test/framework/testprocess"},
		"it runs the real kops, independently of the product",
	},
	"sim/kubesim": {[]string{"sim/awssim"}, "it answers as Kubernetes does, and must not adapt to the product's client"},
	"test/framework/kubetest": {
		[]string{"test/framework/testprocess"},
		"it runs the real Kubernetes, independently of the product",
	},
	"test/largeoutput": {nil, testsOnlyReason},
	"test/framework/mototest": {
		[]string{"test/framework/testprocess"},
		"it runs a third-party AWS emulator, independently of the product",
	},
	"test/wholecluster":         {nil, testsOnlyReason},
	"test/wholecluster/shop":    {nil, "it is a sample workload, independent of the product"},
	"test/wholecluster/standin": {nil, "it replaces programs in Kubernetes' images, independently of the product"},
	"test/framework/formattest": {
		[]string{"internal/format", "test/framework/testprocess"},
		"the tests of any package that stores something import it",
	},
	"test/framework/rendertest": {
		[]string{"desired/rendering", "internal/kopsbin", "sim/kopsnode", "test/framework/testprocess"},
		"it only configures the renderer for tests",
	},
	"test/framework/rig": {
		[]string{"internal/awsapi", "sim/kopsnode", "sync", "sync/access", "sync/git/gitrepo"},
		"it assembles the service, and leaves the clusters and their faults to each suite",
	},
	"test/resizing": {nil, testsOnlyReason},
	"test/scenario": {nil, testsOnlyReason},
	"sim/simnet":    {nil, "it is a network, and does not depend on the traffic that it carries"},
	"test/framework/stabletest": {
		[]string{"test/framework/testprocess"},
		"the tests of any package that defines stable names import it",
	},
	"test/framework/sketchtest": {
		[]string{
			"actual", "desired", "desired/kopsfields", "desired/kopsspec", "desired/rendering", "internal/durable", "internal/kopsbin",
			"internal/topology", "sync/reconcile/bootfiles", "test/framework/rendertest", "test/framework/testprocess",
		},
		"it runs kops for tests in the same way as the planner",
	},
	"sim/socks": {nil, "it forwards connections into the simulated network without inspecting them"},
	"sim/standalone": {
		[]string{"desired/rendering", "internal/topology", "sim/awssim", "sim/kopsnode", "sim/kubesim", "sim/simnet", "sim/socks"},
		"it assembles a region, its instances and the proxy, and makes no plans",
	},
	"test/framework/statetest":   {[]string{"internal/kopsstore", "sync/state"}, "it only replaces S3 in tests"},
	"test/framework/testprocess": {nil, "it runs any program that it is given"},
	"test/framework/testsize":    {nil, "the tests of any package import it"},

	// Packaging, examples and development tools.
	"charts":   {nil, testsOnlyReason},
	"examples": {nil, "it only embeds manifests"},
	"hack/instancetypes": {
		[]string{"actual/discovery", "internal/awsapi", "internal/awscall", "internal/instancetype"},
		"it only queries AWS and writes the bundled table of instance types",
	},
	"hack/bundlediff":      {[]string{"sync/access/bundle"}, "it works offline"},
	"hack/prices":          {[]string{"internal/prices"}, "it only reads the AWS price list and writes the bundled price table"},
	"hack/release/systemd": {nil, testsOnlyReason},
	"hack/testreport":      {nil, "it only parses the output of go test"},
}

// mayImportParent lists the only packages that may import a package above them in the directory tree, each with its reason.
var mayImportParent = map[string]string{
	"actual/discovery": "it reads the state that package actual defines, and actual does not import it",
	"actual/health":    "it judges the observation that package actual defines, and actual does not import it",
	"actual/watch":     "it judges the observation that package actual defines, and actual does not import it",
	"diff/membership":  "it builds the plans that package diff defines, and diff does not import it",
	"diff/nodes":       "it builds the plans that package diff defines, and diff does not import it",
	"diff/planner":     "it builds the plans that package diff defines, and diff does not import it",
	"diff/prune":       "it builds the plans that package diff defines, and diff does not import it",
	"diff/render":      "it formats the plans that package diff defines, and diff does not import it",

	"sync/report/audit/recording": "it writes the records that package audit defines, and audit does not import it",
	"sync/rules/promotion":        "it gathers the input of the decisions in package rules, and rules does not import it",
	"sync/state/leader":           "it keeps its lease in the store that package state defines, and state does not import it",
	"sync/state/outbox":           "it saves its queues in the documents that package state defines, and state does not import it",
	"sync/status/statustext":      "it formats the status that package status defines, and status does not import it",
}

// libraryRules restrict which packages may import a third-party library.
var libraryRules = []struct {
	prefix string   // of the library's import paths
	users  []string // the packages that may import it
	reason string
}{
	{
		"github.com/aws/",
		[]string{
			"actual/discovery", "actual/history", "apply/node", "apply/preflight", "apply/resource", "hack/instancetypes", "hack/prices",
			"internal/awsapi", "internal/awscall", "internal/kopsstore", "internal/launchtemplate", "sim/awssim/...", "test/chaos", "sim/demo",
			"test/framework/kopstest", "sync/access",
		},
		"AWS types stay at the edges; all other code uses topology values",
	},
	{
		"github.com/go-git/",
		[]string{"desired/layout", "sim/demo", "test/framework/rig", "sync/git/gitrepo"},
		"only sync/git/gitrepo accesses Git; the demo and the rig use it to simulate users who commit, and desired/layout only matches ignore patterns",
	},
	{
		"github.com/google/go-github/",
		[]string{"sync/git/host"},
		"the types of a Git host's SDK stay in sync/git/host; other packages use its pull requests, comments and roles",
	},
	{
		"gitlab.com/gitlab-org/api/client-go/",
		[]string{"sync/git/host"},
		"the types of a Git host's SDK stay in sync/git/host; other packages use its pull requests, comments and roles",
	},
	{
		"code.gitea.io/sdk/",
		[]string{"sync/git/host"},
		"the types of a Git host's SDK stay in sync/git/host; other packages use its pull requests, comments and roles",
	},
	{
		"github.com/prometheus/",
		[]string{"internal/kubeclient", "sync/access", "sync/report/metrics"},
		"metrics are defined in one place, where their labels are bounded; sync/access only sends health check queries, and internal/kubeclient only reads an API server's metrics",
	},
	{
		"github.com/coreos/go-oidc/",
		[]string{"sync/report/web"},
		"only the web UI authenticates users",
	},
	{
		"github.com/things-go/go-socks5",
		[]string{"sim/socks"},
		"the service is a client of a proxy, and never runs one",
	},
	{
		"github.com/chromedp/",
		nil,
		"make test must not compile it; use test/framework/browsertest, whose files have a build tag",
	},
	{
		"k8s.io/",
		[]string{
			"desired/terraform", "internal/awsapi", "internal/cli", "internal/kopskeys", "internal/kube", "internal/kubeclient", "test/fleet",
			"sim/kopsnode", "sim/kubesim", "test/framework/kubetest", "sim/standalone", "sync", "sync/access", "sync/reconcile/backups",
			"sync/git/changelog", "sync/git/gitrepo", "sync/git/host", "sync/state/outbox", "internal/queue", "sync/report", "sync/report/commits",
			"sync/review", "sync/fleet/schedule", "sync/watchers",
		},
		"Kubernetes types stay at the edges; other code uses those of internal/kube. internal/awsapi and the packages in sync but access use only a cache, a loop or the work queue",
	},
	{
		"go.etcd.io/etcd/server",
		[]string{"internal/etcdbackup", "test/chaos", "sim/demo", "sim/etcdmanager", "test/framework/kubetest"},
		"the service is a client of etcd, and never runs a member; internal/etcdbackup uses only the storage layer",
	},
}

// stdlibOnly lists the packages that must not import any third-party library.
var stdlibOnly = []string{"apply/quorum", "internal/condition", "internal/topology", "internal/groupstatus"}
