package archtest

// row is what a package may import of this module, and why no more.
type row struct {
	imports []string
	why     string
}

// The stages, in the order in which a reconcile goes through them.
const (
	pureStage   = "it is a function from values to values; what it needs to know comes in as an argument"
	anOperation = "an operation works through the scope, so that it can be added or removed alone"
	aView       = "a view formats a status, and does not classify a reconcile itself"
	noSibling   = "stages do not import each other, so that each can be read, tested and replaced alone"
)

// table has one row for each package, by its path below the module. A pattern that ends in /...
// stands for a package and everything below it.
var table = map[string]row{
	"topology":  {nil, "everybody imports the model, so it may import nobody"},
	"condition": {[]string{"internal/printable"}, "every package that waits or refuses imports it, so it imports only what formats text"},

	"desired":              {[]string{"condition", "desired/instancetype", "desired/kopsspec", "desired/rendering", "internal/confirm", "topology"}, pureStage},
	"desired/channel":      {nil, "it reads kops's channel, and knows nothing of manifests"},
	"desired/instancetype": {nil, "it is AWS's list of what it sells, and no opinion of ours"},
	"desired/kopsspec":     {[]string{"internal/printable"}, "it is the manifest format and knows nothing of what we make of it"},
	"desired/kopsbin":      {[]string{"internal/sandbox"}, "it finds and runs kops, and knows nothing of manifests"},
	"desired/kopsfields":   {[]string{"desired/kopsbin", "desired/kopsspec", "internal/durable"}, "it asks kops about names of fields, and sees no value of a manifest"},
	"desired/templates":    {[]string{"desired/kopsbin", "desired/kopsspec", "internal/durable"}, "it has kops expand files, and does not know where they come from"},
	"desired/rendering":    {[]string{"desired/channel", "desired/instancetype", "desired/kopsbin", "desired/terraform", "topology"}, "it runs kops on a request, and knows neither Git nor AWS"},
	"desired/terraform":    {[]string{"topology"}, "it converts text to values"},

	"actual":           {[]string{"condition", "desired/instancetype", "internal/awsapi", "internal/durable", "internal/kopsstore", "topology"}, noSibling},
	"actual/health":    {[]string{"condition", "internal/kube", "internal/printable", "topology"}, pureStage},
	"actual/history":   {[]string{"internal/awsapi"}, "it tells who did something, and knows neither kinds nor plans"},
	"actual/inventory": {[]string{"condition", "internal/awsapi", "topology"}, "it says that something has changed, and no plan can be made from it"},
	"actual/vitals":    {[]string{"internal/awsapi", "topology"}, "it reads what no plan asks for, so no plan can come to depend on it"},

	"diff":        {[]string{"condition", "internal/printable", "topology"}, pureStage},
	"diff/render": {[]string{"condition", "diff", "internal/confirm", "internal/prices", "internal/printable", "topology"}, "it shows a plan and must not be able to change or run one"},
	"apply/preflight": {
		[]string{"actual", "condition", "desired/instancetype", "internal/awsapi", "internal/launchtemplate", "internal/printable", "topology"},
		"it asks AWS about what would be made, in the words of the topology; AWS's list of types is data",
	},

	"apply":                       {[]string{"apply/controlplane", "apply/controlplane/repair", "internal/kube", "apply/monitor", "apply/operation/...", "apply/order", "apply/resource", "apply/scope", "apply/step", "apply/validation", "condition", "diff", "internal/awsapi", "internal/confirm", "topology"}, "it orders the operations, and makes no call itself"},
	"apply/scope":                 {[]string{"actual/health", "apply/controlplane", "apply/controlplane/etcdclient", "apply/controlplane/repair", "apply/creation", "apply/disruption", "apply/monitor", "apply/node", "apply/order", "apply/resource", "apply/restore", "apply/step", "apply/validation", "condition", "diff", "internal/awsapi", "internal/confirm", "internal/keysample", "topology"}, "it holds what operations share, and knows none of them"},
	"apply/step":                  {[]string{"internal/kube", "apply/controlplane", "apply/quorum", "apply/order", "apply/validation", "condition", "diff", "internal/awsapi", "topology"}, "it runs steps without knowing what they do"},
	"apply/monitor":               {[]string{"apply/controlplane/repair", "apply/validation", "condition", "internal/awsapi", "internal/kube", "topology"}, "it does the I/O of apply/validation, and changes nothing of the cluster"},
	"apply/node":                  {[]string{"apply/controlplane", "apply/disruption", "internal/kube", "apply/monitor", "apply/pace", "apply/resource", "apply/validation", "condition", "diff", "internal/awsapi", "topology"}, "it removes nodes for any operation, and knows none of them"},
	"apply/resource":              {[]string{"apply/controlplane", "apply/controlplane/repair", "apply/creation", "apply/order", "condition", "diff", "internal/awsapi", "internal/kopskeys", "internal/launchtemplate", "internal/printable", "topology"}, "it makes AWS calls, and decides nothing. Of the keysets that it writes it publishes the half that is no secret"},
	"apply/operation/teardown":    {[]string{"apply/disruption", "apply/order", "apply/scope", "apply/step", "condition", "diff", "topology"}, anOperation},
	"apply/operation/restore":     {[]string{"apply/controlplane", "apply/quorum", "apply/disruption", "apply/order", "apply/restore", "apply/scope", "apply/step", "condition", "diff", "internal/confirm", "internal/printable", "topology"}, anOperation},
	"apply/operation/stop":        {[]string{"apply/disruption", "apply/node", "apply/order", "apply/scope", "apply/step", "condition", "diff", "topology"}, anOperation},
	"apply/operation/repair":      {[]string{"apply/controlplane", "apply/controlplane/repair", "internal/kube", "apply/scope", "apply/step", "condition", "topology"}, anOperation},
	"apply/operation/member":      {[]string{"apply/controlplane", "apply/quorum", "apply/controlplane/repair", "apply/disruption", "apply/order", "apply/resource", "apply/scope", "apply/step", "condition", "diff", "topology"}, anOperation},
	"apply/operation/maintenance": {[]string{"apply/scope", "apply/step"}, anOperation},
	"apply/operation/rollout":     {[]string{"apply/controlplane/repair", "apply/disruption", "internal/kube", "apply/order", "apply/resource", "apply/scope", "apply/step", "condition", "diff", "internal/awsapi", "topology"}, anOperation},
	"apply/controlplane": {
		[]string{"actual/health", "apply/controlplane/...", "apply/disruption", "internal/kube", "apply/order", "condition", "diff", "internal/awsapi", "internal/confirm", "internal/printable", "topology"},
		"it guards quorum and can be read alone: of the plan it knows what is replaced, of Kubernetes the nodes, and of AWS how long a permit is valid",
	},
	"apply/controlplane/etcdclient": {[]string{"internal/printable", "apply/quorum", "condition", "internal/keysample"}, "it observes, in the words of the gate, and decides nothing"},
	"internal/kube":                 {[]string{"condition", "internal/printable", "topology"}, "it knows Kubernetes and no AWS: which instance a node is, is all that they share"},
	"apply/disruption":              {[]string{"condition", "diff", "internal/awsapi", "topology"}, "it classifies changes and issues permits; the checks behind a permit are its callers'"},
	"apply/order":                   {[]string{"apply/disruption", "diff", "internal/printable", "topology"}, pureStage},
	"apply/validation":              {[]string{"actual/health", "condition", "internal/confirm", "internal/kube", "internal/printable", "topology"}, pureStage},
	"apply/creation":                {[]string{"topology"}, pureStage},
	"apply/restore":                 {[]string{"condition", "internal/confirm", "internal/keysample", "topology"}, pureStage},
	"apply/pace":                    {[]string{"condition", "topology"}, pureStage},
	"apply/controlplane/repair":     {[]string{"condition", "internal/printable", "topology"}, pureStage},
	"apply/controlplane/rollout":    {[]string{"condition"}, pureStage},
	"apply/quorum":                  {[]string{"condition"}, "the one door that matters is small enough to be checked exhaustively, and stays so"},

	"sync": {
		[]string{"actual/health", "diff/render", "actual/inventory", "apply", "sync/checkup", "condition", "desired", "desired/kopsbin", "desired/templates", "internal/awsapi", "internal/batch", "internal/durable", "internal/etcdbackup", "internal/prices", "internal/printable", "sync/...", "topology"},
		"it builds the service from its parts; AWS, etcd and Kubernetes are reached through sync/access",
	},
	"sync/access": {
		[]string{
			"sync/leader", "sync/status", "actual/...", "apply", "apply/controlplane", "apply/controlplane/etcdclient", "apply/quorum", "internal/kube", "apply/validation", "sync/checkup", "condition", "desired", "desired/channel", "desired/kopsbin", "desired/kopsfields", "desired/kopsspec", "desired/rendering", "desired/templates", "internal/durable",
			"internal/awsapi", "internal/etcdbackup", "internal/keysample", "internal/kopskeys", "internal/kopsstore", "internal/printable", "apply/preflight", "sync/approval/rules", "sync/queue", "sync/reconcile/...", "sync/state", "topology",
		},
		"it connects the stages to the outside world, and knows nothing of Git",
	},
	"sync/leader": {
		[]string{"apply", "condition", "internal/awsapi", "internal/durable", "internal/kopsstore", "sync/reconcile/lease", "sync/state", "topology"},
		"it elects a leader without knowing what the work is",
	},
	"sync/queue":    {nil, "it runs jobs without knowing what they do"},
	"sync/schedule": {nil, "when is decided without knowing what"},

	"sync/state":    {[]string{"internal/durable", "internal/kopsstore", "internal/printable"}, "it stores documents for everyone, so it imports none of their owners"},
	"sim/statetest": {[]string{"internal/kopsstore", "sync/state"}, "it replaces S3 in tests"},

	"sync/reconcile": {
		[]string{
			"actual/health", "sync/status", "actual", "actual/inventory", "apply", "apply/controlplane", "apply/quorum", "apply/controlplane/repair", "apply/creation", "apply/disruption", "internal/kube", "apply/order", "apply/restore", "apply/validation", "condition", "desired", "desired/channel", "desired/kopsbin", "desired/rendering", "diff", "internal/confirm", "internal/prices", "internal/printable",
			"internal/awsapi", "internal/durable", "internal/etcdbackup", "internal/kopsstore", "internal/zoneloss", "apply/preflight", "diff/render", "sync/approval/...", "sync/hosts/commitstatus", "sync/reconcile/...", "sync/state", "topology",
		},
		"it joins the stages; the wiring of AWS is handed in, so that a reconcile runs against anything",
	},
	"sync/reconcile/bootfiles": {
		[]string{"actual", "desired", "desired/kopsbin", "desired/kopsfields", "desired/rendering", "internal/awsapi", "internal/kopskeys", "internal/kopsstore", "topology"},
		"it joins what kops says of a cluster with what is there; planning and applying take both as any other topology",
	},
	"sync/reconcile/drift":    {[]string{"condition", "desired", "diff", "internal/confirm", "internal/durable", "sync/hosts/commitstatus", "sync/state", "topology"}, "it judges a plan by the policy of its manifest, and asks AWS nothing"},
	"sync/reconcile/identity": {[]string{"actual", "apply/creation", "condition", "desired", "internal/awsapi", "internal/confirm", "internal/kopsstore", "sync/state", "topology"}, "it compares what AWS shows with what is known, and decides nothing of a plan"},
	"sync/reconcile/backups":  {[]string{"condition", "desired", "internal/awsapi", "internal/etcdbackup", "internal/kopsstore", "internal/printable", "sync/state"}, "it lists and verifies backups, and decides nothing of a plan"},
	"sync/reconcile/lease":    {nil, "who may work on a cluster is decided without knowing what the work is, or where the lease is kept"},

	"sync/git/gitrepo":      {[]string{"desired/kopsspec", "desired/templates", "internal/printable"}, "it knows Git and which files belong together, not what they ask for"},
	"sync/git/manifests":    {[]string{"condition", "desired", "desired/kopsspec", "desired/templates", "sync/git/gitrepo"}, "it reads what a commit says, and does not know who asks"},
	"sync/git/repositories": {[]string{"desired", "desired/kopsspec", "sync/git/gitrepo", "sync/hosts/host"}, "it reads what an operator wrote, and opens nothing"},
	"sync/git/signature": {
		[]string{"condition", "desired", "desired/kopsspec", "internal/pathpattern", "sync/git/gitrepo", "sync/state"},
		"it judges commits as sync/git/gitrepo has read them, and knows no Git itself",
	},

	"sync/hosts/commitstatus": {[]string{"condition", "internal/batch", "internal/printable", "sync/state"}, "a poster says what it is told; what it needs of a repository is an interface beside it"},
	"sync/hosts/host":         {[]string{"internal/printable", "sync/hosts/commitstatus"}, "it knows Git hosts and what a status is, and nothing of what is said with either"},
	"sync/hosts/webhook":      {[]string{"sync/hosts/host"}, "it hears what a host says, whose make it must know, and does not know who acts on it"},

	"sync/upgrade": {
		[]string{"condition", "desired", "desired/channel", "desired/kopsbin", "desired/templates", "internal/printable", "sync/approval", "sync/approval/rules", "sync/git/gitrepo", "sync/git/manifests", "sync/hosts/host"},
		"it edits files and opens pull requests, and cannot reach a cluster",
	},
	"sync/approval":       {[]string{"desired", "sync/state", "topology"}, "it stores what users approved, and decides nothing"},
	"sync/approval/rules": {[]string{"condition", "desired", "desired/kopsspec", "diff", "internal/pathpattern", "internal/printable"}, "approval is decided from the risk of a plan, without AWS or Git"},
	"sync/approval/promotion": {
		[]string{"condition", "desired", "diff", "sync/approval/rules", "sync/git/gitrepo", "sync/hosts/host", "sync/state"},
		"it knows how far a change has come and who agreed to it; what a reconcile is stays unknown to it",
	},

	"sync/status": {[]string{"actual", "actual/health", "apply", "apply/controlplane", "apply/quorum", "apply/controlplane/rollout", "condition", "desired", "diff", "internal/printable", "internal/zoneloss", "diff/render", "topology"}, "it classifies the facts of a reconcile once, so that no output has to"},

	"sync/view/statustext": {[]string{"actual/health", "condition", "internal/printable", "sync/hosts/commitstatus", "sync/status"}, aView},
	"sync/view/audit":      {[]string{"internal/batch", "internal/printable", "sync/state"}, "it writes down what it is told; what it needs of a repository is an interface beside it"},
	"sync/view/rollouts": {
		[]string{"condition", "diff", "internal/printable", "diff/render", "sync/state", "sync/status"},
		"it summarizes statuses into rollout records, and knows none of the places where those are shown",
	},
	"sync/view/metrics": {
		[]string{"actual/health", "desired/kopsbin", "diff", "sync/status"},
		aView,
	},
	"sync/view/notify": {
		[]string{"condition", "internal/printable", "sync/state", "sync/status", "sync/view/rollouts"},
		aView,
	},
	"sync/review": {
		[]string{
			"apply", "condition", "desired", "desired/kopsbin", "desired/kopsspec", "desired/templates", "diff", "internal/printable", "diff/render", "sync/approval", "sync/approval/rules", "sync/git/gitrepo", "sync/git/manifests",
			"sync/hosts/...", "sync/reconcile", "sync/schedule", "sync/state", "sync/view/rollouts", "topology",
		},
		"it joins what a plan is with what a Git host is; observing AWS is handed in, and cannot change anything",
	},
	"sync/view/web": {
		[]string{"actual/health", "condition", "diff", "internal/durable", "internal/printable", "internal/zoneloss", "diff/render", "sync/git/manifests", "sync/hosts/commitstatus", "sync/state", "sync/status", "sync/view/audit", "sync/view/rollouts"},
		"it shows statuses and the plans of pull requests, and asks AWS nothing however many browsers watch",
	},

	"sync/checkup": {
		[]string{"actual", "actual/health", "actual/vitals", "apply", "apply/controlplane", "apply/controlplane/etcdclient", "apply/quorum", "apply/controlplane/repair", "apply/order", "condition", "desired", "diff", "internal/kube", "internal/printable", "internal/zoneloss", "sync/reconcile", "sync/reconcile/backups", "sync/status", "sync/view/statustext", "topology"},
		"it judges facts of all stages in one place; who asks for them is handed in",
	},
	"internal/awsapi":    {[]string{"condition", "internal/printable"}, "it knows AWS and no kind"},
	"internal/archtest":  {nil, "it only looks"},
	"internal/confirm":   {nil, "every stage that needs a confirmation imports it, so it may import nobody"},
	"internal/keysample": {nil, "the reader of backups and the prober of etcd must hash alike, and know nothing of each other"},
	"internal/cli":       {nil, "both programs import it, and it knows the commands of neither"},
	"internal/durable":   {nil, "it keeps bytes and does not know what they mean"},

	"sim/awssim": {[]string{"desired/instancetype", "sim/simnet", "internal/prices"}, "the simulator must not learn from the product what AWS would do; the lists of types and prices are AWS's"},
	"sim/simnet": {nil, "it is a network and carries whatever it is given"},
	"sim/socks":  {nil, "it carries other programs' connections into the simulated network, and checks none"},
	"sim/keyset": {nil, "it knows kops's certificate authorities and nothing that uses them"},
	"sim/etcdmanager": {
		[]string{"sim/awssim", "sim/keyset", "sim/simnet"},
		"it stands for a program that others wrote, and must not learn from the product what that would do",
	},
	"sim/kopsnode": {
		[]string{"sim/awssim", "sim/etcdmanager", "sim/keyset"},
		"a node of kops boots from kops's files; what the product makes of these has to suit it, and not the other way round",
	},
	"sim/realmachines/shop": {nil, "it is a user's workload, and knows nothing of Quorate"},
	"sim/realmachines/standin": {
		nil,
		"it stands for programs in Kubernetes' images, and knows nothing of ours",
	},
	"sim/chaos": {
		[]string{
			"internal/kube", "actual", "apply/...", "desired/...", "sync/...",
			"internal/awsapi", "sim/awssim", "sim/kopsnode", "sim/simnet", "sim/socks", "sim/chaos/observer",
		},
		"it wires the service as the command line does, and everything that can go wrong around it",
	},
	"sim/chaos/observer": {
		[]string{"sim/awssim", "sim/kopsnode", "sim/simnet"},
		"what is judged may not judge itself: it asks etcd and AWS with code that the product does not have",
	},
	"sim/chaos/member":   {[]string{"sim/etcdmanager"}, "it is a member of etcd and nothing else"},
	"sim/chaos/mutate":   {nil, "it changes the text of the program and looks whether its judge notices"},
	"sim/contract":       {nil, "it holds tests only, and these may import what they like"},
	"sim/randomuser":     {nil, "it holds tests only, and these may import what they like"},
	"sim/resizing":       {nil, "it holds tests only, and these may import what they like"},
	"sim/realmachines":   {nil, "it holds tests only, and these may import what they like"},
	"hack/instancetypes": {[]string{"actual", "desired/instancetype", "internal/awsapi"}, "it asks AWS and writes down the answer"},
	"hack/prices":        {[]string{"internal/prices"}, "it reads the AWS price list and writes the bundled table"},
	"sim/kopsfiles":      {[]string{"sim/keyset"}, "it writes kops's formats by hand, for tests of those who read them"},
	"sim/kopstest":       {[]string{"internal/awsapi", "sim/awssim", "sim/kopsnode", "sim/testprocess"}, "it is somebody else's kops and knows nothing of ours"},
	"sim/fleet": {
		[]string{
			"desired", "desired/rendering", "sync", "sync/...", "topology",
			"sim/awssim", "sim/keyset", "sim/kopsnode", "sim/kopstest", "sim/rendertest", "sim/testprocess",
		},
		"it generates many clusters, and runs the service that ships on them",
	},
	"sim/doctest":             {nil, "it only knows Markdown"},
	"sim/giteatest":           {[]string{"sim/testprocess"}, "it is somebody else's Git host and knows nothing of ours"},
	"sim/kubetest":            {[]string{"sim/testprocess"}, "it is somebody else's Kubernetes and knows nothing of ours"},
	"sim/rendertest":          {[]string{"desired/kopsbin", "desired/rendering", "sim/kopsnode", "sim/testprocess"}, "it configures the renderer for tests"},
	"sim/sketchtest":          {[]string{"actual", "desired/...", "internal/durable", "sim/rendertest", "sim/testprocess", "sync/reconcile/bootfiles"}, "it asks kops for tests, as a planner does"},
	"sim/testprocess":         {nil, "it runs whatever program it is given"},
	"sim/mototest":            {[]string{"sim/testprocess"}, "it is somebody else's AWS and knows nothing of ours"},
	"sim/browsertest":         {nil, "it is somebody else's browser and knows nothing of ours"},
	"internal/kopsstore":      {[]string{"internal/awsapi", "internal/durable", "topology"}, "it reads documents, keeps ours beside them, and does not know what they mean"},
	"internal/launchtemplate": {[]string{"internal/awsapi", "topology"}, "apply and the dry runs of preflight must send the same template"},
	"internal/kopskeys":       {[]string{"internal/kopsstore", "topology"}, "it opens private keys, so it is small, and knows no AWS"},
	"internal/permissions":    {[]string{"topology"}, "it writes down what the code calls, and calls nothing"},
	"internal/batch":          {nil, "it decides when to write, without knowing what"},
	"internal/pathpattern":    {nil, "it compares a pattern with a path and knows what neither is for"},
	"internal/zoneloss":       {[]string{"internal/printable", "topology"}, "it is a function of a topology"},
	"internal/etcdbackup":     {[]string{"internal/durable", "internal/keysample", "internal/kopsstore", "internal/sandbox"}, "it opens backups, which hold every Secret, so it is small, and knows no AWS"},
	"internal/sandbox":        {nil, "it confines whatever program it is given"},
	"internal/printable":      {nil, "everybody who shows what others wrote imports it, so it may import nobody"},
	"internal/prices":         {[]string{"topology"}, "a bill is a function of a topology and a table; fetching prices is somebody else's"},
	"sim/standalone": {
		[]string{"desired/rendering", "topology", "sim/awssim", "sim/kopsnode", "sim/simnet", "sim/socks"},
		"it puts a region, its instances and the proxy together, and plans nothing",
	},
	"sim/cmd/quorate-sim": {
		[]string{"desired/...", "examples", "internal/cli", "sim/demo", "sim/kopsnode", "sim/standalone", "sync/..."},
		"it gives the demo the same service as quorate run",
	},
	"sim/demo": {
		[]string{
			"apply/...", "desired/...", "diff", "diff/render", "sync/...", "topology",
			"internal/awsapi", "sim/awssim", "sim/kopsnode", "sim/simnet", "internal/permissions", "internal/printable",
		},
		"it tells the whole story, but only the story: the product does not know it",
	},

	"charts":               {nil, "it holds tests only, and these may import what they like"},
	"hack/release/systemd": {nil, "it holds tests only, and these may import what they like"},
	"hack/testreport":      {nil, "it knows only the output of go test"},
	"examples":             {nil, "it is manifests, embedded for the programs that show them"},

	"cmd/quorate": {
		[]string{
			"actual/vitals", "apply/...", "sync/checkup", "condition", "desired/...", "diff", "internal/confirm", "diff/render", "sync/...", "topology",
			"internal/awsapi", "internal/cli", "internal/kopskeys", "internal/kopsstore", "internal/permissions", "internal/prices", "internal/printable",
		},
		"it has flags, output and exit codes, and nobody imports it",
	},
}

// outsiders limits who may import what others have written.
var outsiders = []struct {
	prefix string // of import paths
	users  []string
	why    string
}{
	{
		"github.com/aws/",
		[]string{"actual/...", "apply/node", "apply/resource", "sync/access", "internal/awsapi", "sim/awssim/...", "sim/chaos", "sim/demo", "hack/instancetypes", "internal/kopsstore", "internal/launchtemplate", "sim/kopstest", "hack/prices", "apply/preflight"},
		"AWS types stay at the edges: in between, everything is a topology value",
	},
	{
		"github.com/go-git/",
		[]string{"sim/demo", "sim/fleet", "sync/git/gitrepo"},
		"only one package talks Git; the demo and the fleet stand for the people who commit",
	},
	{
		"github.com/google/go-github/",
		[]string{"sync/hosts/host"},
		"a Git host's own types stay in its file: everybody else speaks of pull requests, comments and roles",
	},
	{
		"gitlab.com/gitlab-org/api/client-go/",
		[]string{"sync/hosts/host"},
		"a Git host's own types stay in its file: everybody else speaks of pull requests, comments and roles",
	},
	{
		"code.gitea.io/sdk/",
		[]string{"sync/hosts/host"},
		"a Git host's own types stay in its file: everybody else speaks of pull requests, comments and roles",
	},
	{
		"github.com/prometheus/",
		[]string{"sync/view/metrics", "sync/access", "internal/kube"},
		"what is counted is decided in one place, where the labels are bounded; sync/access only sends the queries of health checks, and internal/kube reads an API server's metrics",
	},
	{
		"github.com/coreos/go-oidc/",
		[]string{"sync/view/web"},
		"who may see the pages is decided at their door",
	},
	{
		"k8s.io/",
		[]string{"internal/kube", "internal/awsapi", "internal/cli", "sync/access", "sync/queue", "sim/fleet", "sim/kopsnode", "sim/standalone", "internal/kopskeys", "sim/kubetest", "desired/terraform"},
		"Kubernetes types stay at the edge: an instance is ready or not, empty or not, with a sentence. awsapi and queue use only its cache and its work queue",
	},
	{
		"go.etcd.io/etcd/server",
		[]string{"sim/chaos", "sim/kubetest", "sim/etcdmanager", "sim/demo", "internal/etcdbackup"},
		"the service asks etcd members how they are and never runs one; etcdbackup uses only the storage layer",
	},
}

// pure packages import nothing but the standard library, whoever wrote it.
var pure = []string{"apply/quorum", "condition", "topology"}
