package rules

// document is the YAML form of quorate.yaml. The table of keys in docs/reference/rules.md is generated from the doc
// tags.
type document struct {
	APIVersion   string                `yaml:"apiVersion" doc:"quorate.dev/v1"`
	Kind         string                `yaml:"kind" doc:"Rules"`
	Environments []environmentDocument `yaml:"environments" doc:"a manifest belongs to the first one whose paths match"`
	AtOnce       int                   `yaml:"atOnce" doc:"how many clusters may change at once; no limit by default"`
	QuorumAtOnce int                   `yaml:"quorumAtOnce" doc:"how many of these changes may affect a quorum"`
	Adopt        []string              `yaml:"adopt" doc:"names of existing clusters that a pull request may [add and plan](../how-to/share-between-clusters.md#clusters-outside-the-repository)"`
	StateStore   string                `yaml:"stateStore" doc:"s3://BUCKET, for manifests without configBase"`
}

type environmentDocument struct {
	Name      string             `yaml:"name" doc:"a unique name"`
	Paths     []string           `yaml:"paths" doc:"patterns of the paths of its manifests"`
	After     []string           `yaml:"after" doc:"environments above it that must have a change first"`
	Soak      string             `yaml:"soak" doc:"how long they must be healthy with it, such as 30m"`
	TimeZone  string             `yaml:"timeZone" doc:"such as Europe/Berlin; required with windows or freezes"`
	Windows   []windowDocument   `yaml:"windows" doc:"when changes may begin; always by default"`
	Overrun   string             `yaml:"overrun" doc:"stop (default) or finish a change when its window closes"`
	Freezes   []freezeDocument   `yaml:"freezes" doc:"when no change may begin"`
	Approvals []approvalDocument `yaml:"approvals" doc:"who must approve"`
	Destroy   string             `yaml:"destroy" doc:"the share of a cluster's resources that one change may remove, such as 10%"`
	AtOnce    int                `yaml:"atOnce" doc:"how many of its clusters may change at once"`
	Bake      string             `yaml:"bake" doc:"how long a cluster must stay healthy after its first node is replaced, such as 10m"`
	Checks    []checkDocument    `yaml:"checks" doc:"alarms and queries that must be healthy: see [rollout health](../concepts/rolling-updates.md#health-checks)"`
}

type checkDocument struct {
	Name       string   `yaml:"name" doc:"shown in the status"`
	Alarm      string   `yaml:"alarm" doc:"the name of a CloudWatch alarm"`
	Prometheus string   `yaml:"prometheus" doc:"or the base URL of a Prometheus server"`
	Query      string   `yaml:"query" doc:"an instant query for that server"`
	Max        *float64 `yaml:"max" doc:"the highest value that is healthy"`
}

type windowDocument struct {
	Days string `yaml:"days" doc:"such as Mon-Thu; every day by default"`
	From string `yaml:"from" doc:"when it opens, such as 09:00"`
	To   string `yaml:"to" doc:"when it closes"`
}

type freezeDocument struct {
	From   string `yaml:"from" doc:"the first day, or a day and a time"`
	To     string `yaml:"to" doc:"the last day, or a day and a time"`
	Reason string `yaml:"reason" doc:"shown in the status"`
}

type approvalDocument struct {
	Risks []string `yaml:"risks" doc:"the [risks](approvals.md#risks) that need this approval"`
	Count int      `yaml:"count" doc:"how many reviewers other than the author"`
	From  []string `yaml:"from" doc:"users and teams (@org/team)"`
}
