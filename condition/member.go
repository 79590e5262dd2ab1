package condition

// What is said about replacing a member of etcd.
var (
	AlarmOutlivesMember    = code("AlarmOutlivesMember", Service, "disarming the alarm CORRUPT of etcd {etcd}, whose damaged member has been removed", "etcd keeps the alarm of a removed member, and takes no writes until it is disarmed.", "")
	EtcdManagerTooOld      = code("EtcdManagerTooOld", Author, "{group} runs etcd-manager {version}, and replacing a member takes {least} or newer; {do}", "An older etcd-manager never takes in a member with an empty volume. The version is read from the tag of its image.", "revert this change, upgrade to kops 1.36.2 or newer in a commit of its own, and let the control plane roll first")
	MemberNotReplaceable   = code("MemberNotReplaceable", Author, "{volume} cannot be replaced, because etcd has fewer than three members; {do}", "A new volume is filled from a majority of the other members.", "remove it from quorate.dev/replace-volume; if its data is damaged, restore a backup (docs/how-to/restore-etcd.md)")
	MemberRejoins          = code("MemberRejoins", Service, "the control-plane node in {from} was removed; its members of etcd rejoin in {to} with empty volumes", "etcd-manager removes the old member about a minute after the new instance is up, and adds the new one.", "")
	MemberReplaced         = code("MemberReplaced", Service, "member {member} of etcd {etcd} gets an empty volume in {to} and copies its data from the others; its instance in {from} is terminated, and the old volume is kept", "Members are replaced one node at a time, while all other control-plane nodes are healthy.", "")
	MemberReplacementMixed = code("MemberReplacementMixed", Author, "a member of etcd cannot be replaced by a commit that also {what}; {do}", "The new member joins only a running cluster whose members have one version.", "make the two changes in separate commits")
	MembersMoveTogether    = code("MembersMoveTogether", Author, "the node of {group} runs the members {members}, and they can only move together; {do}", "In a zone with several control-plane nodes, any of them may have attached a member's volume.", "point all of them to one zone, and either give {group} a subnet there or replace it by a new instance group")
	StaleInstance          = code("StaleInstance", Service, "terminating instance {instance} in {zone}, whose members of etcd were replaced", "AWS may be unable to terminate an instance while its zone is down. Quorate tries until it is gone.", "")
	VolumeTooSmall         = code("VolumeTooSmall", Author, "the data of etcd {etcd} does not fit on a volume of {size} GiB; {do}", "A member needs room for two copies of its database, and for its log.", "set volumeSize to at least {least}")
)
