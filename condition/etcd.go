package condition

// What the gate says before a control-plane instance goes, and how the members of etcd are.
var (
	DowntimeAllowed      = code("DowntimeAllowed", Service, "{etcd}: its only member may be down, because the manifest allows downtime.", "The only control-plane node is replaced, and the API is down until the new one is up.", "")
	EtcdHealthUnknown    = code("EtcdHealthUnknown", Service, "{etcd}: the health of {members} is unknown.", "No control-plane instance goes while a member of etcd cannot be asked: it may be the one that a majority needs.", "see why with quorate check")
	EtcdHealthy          = code("EtcdHealthy", Service, "{etcd}: {healthy} of {voters} voters are healthy, and a majority is {majority}.", "The etcd cluster has quorum.", "")
	EtcdLearnerPresent   = code("EtcdLearnerPresent", Service, "{etcd}: {members} must catch up and get a vote first.", "A learner starts to vote at any moment, and changes what a majority is.", "")
	EtcdMemberLearner    = code("EtcdMemberLearner", Service, "member {member} of etcd {etcd} is still a learner", "etcd-manager gives it a vote when it has caught up.", "")
	EtcdMemberUnhealthy  = code("EtcdMemberUnhealthy", Service, "member {member} of etcd {etcd} is unhealthy{why}", "The member is down, behind, or has raised an alarm.", "see what it lacks with quorate check")
	EtcdMemberUnknown    = code("EtcdMemberUnknown", Service, "the health of member {member} of etcd {etcd} is unknown{why}", "The member could not be asked, or no majority vouches for its answer.", "see why with quorate check")
	EtcdMembersMayGo     = code("EtcdMembersMayGo", Service, "{etcd}: {members} may be down: {healthy} of {voters} voters stay healthy, and a majority is {majority}.", "The gate is open.", "")
	EtcdNotAsked         = code("EtcdNotAsked", Operator, "No etcd cluster was asked.", "Without an answer of etcd no control-plane instance goes.", "let the service reach etcd: docs/kubernetes-access.md")
	EtcdTooFewHealthy    = code("EtcdTooFewHealthy", Service, "{etcd}: {without}only {healthy} of {voters} voters {are} healthy, and a majority is {majority}; {down} must recover first.", "One more member that goes would cost quorum.", "see what the members lack with quorate check")
	EtcdUpgrades         = code("EtcdUpgrades", Service, "{etcd}: its members run etcd {versions}, and etcd-manager restarts one after the other.", "A member that restarts while another instance is terminated would cost quorum.", "")
	EtcdVolumeUnknown    = code("EtcdVolumeUnknown", Operator, "no volume of etcd goes with {group}, so the effect of taking its instance out is unknown", "A control-plane group has an etcd volume in its zone for each etcd cluster.", "see which volumes there are with quorate check")
	EtcdWithoutVoters    = code("EtcdWithoutVoters", Operator, "{etcd}: no member has a vote.", "Such an etcd cluster takes no writes.", "restore it: docs/restoring.md")
	OnlyControlPlaneNode = code("OnlyControlPlaneNode", Author, "{why} It is the only control-plane node: {do}", "An etcd cluster of one member has no majority without it.", "set quorate.dev/allow-downtime: \"true\" on the cluster or the instance group; the API is then down until the new node is up")
	QuorumUnproven       = code("QuorumUnproven", Operator, "etcd {etcd} may have no quorum: {healthy} of {voters} members are known to be healthy", "Without a majority the API fails, and Quorate replaces no control-plane node.", "follow docs/restoring.md")
	QuorumWouldBeLost    = code("QuorumWouldBeLost", Author, "{etcd}: without {members} only {stay} of {voters} voters would be left, and a majority is {majority}.", "Time does not change it: the etcd cluster has too few members to lose these.", "add control-plane nodes in other zones")
	SeveralZonesAsked    = code("SeveralZonesAsked", Service, "{etcd}: {members} are in different zones, and only one zone at a time may be down.", "This holds even if a majority would remain.", "")
	ZoneInProgress       = code("ZoneInProgress", Service, "{etcd}: work in {zones} is not finished, and only one zone at a time may be down.", "The next zone follows when the control plane of this one has recovered.", "")
	ZoneNotRecovered     = code("ZoneNotRecovered", Service, "zone {zone} is in progress: {why}", "Another control-plane node of the same zone has to recover first.", "")
)
