package condition

// Conditions that keep a manifest from using the name, state store or other identifiers of another cluster.
var (
	ClaimConflict     = define("ClaimConflict", Author, "{what} belongs to {owner}{sharing}; {do}", "A state store, DNS name, instance profile or similar identifier belongs to the cluster that used it first. No part of the second cluster's change is applied, and the owner is not affected. The owner can share some identifiers with the annotation quorate.dev/share.", "use another value")
	ClusterNotManaged = define("ClusterNotManaged", Author, "{cluster} exists and is not managed here; {do}", "A plan would show the settings of that cluster to everyone who can open a pull request. If the repository should manage it, list its name under adopt in quorate.yaml and merge that first. Otherwise choose another name.", "first merge its name into adopt in quorate.yaml")
)
