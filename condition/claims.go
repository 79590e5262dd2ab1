package condition

// Clusters that would take each other over.
var (
	ClaimConflict     = code("ClaimConflict", Author, "{what} belongs to {owner}{sharing}; {do}", "A store, a DNS name, an instance profile or a similar identity belongs to the cluster that had it first. Nothing of the second cluster's change is applied, and the owner is not affected. The owner can share some of them with the annotation quorate.dev/share.", "use another value")
	ClusterNotManaged = code("ClusterNotManaged", Author, "{cluster} exists and is not managed here; {do}", "A plan would show the settings of that cluster to everyone who can open a pull request. If the repository should manage it, list its name under adopt in quorate.yaml and merge that first. Otherwise choose another name.", "first merge its name into adopt in quorate.yaml")
)
