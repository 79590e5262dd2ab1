package audit

import "fmt"

// An Invocation is one run of a command, such as quorate apply, on one cluster. All of its records have the same one.
type Invocation struct {
	ID      string `json:"id"`
	Command string `json:"command"`
	Host    string `json:"host,omitempty"`
	// LocalCommit is the HEAD of the operator's clone, which the repository may not have. It is empty outside a clone.
	LocalCommit string `json:"localCommit,omitempty"`
	// OtherManifests is set if the operator's manifests differed from the service's.
	OtherManifests bool `json:"otherManifests,omitempty"`
	// Confirmations are the IDs in --confirm, separated by commas.
	Confirmations string `json:"confirmations,omitempty"`
}

// IsSet reports whether the record comes from a command.
func (i Invocation) IsSet() bool { return i.ID != "" }

// DescribeSource says where the command's manifests came from, as in "at local commit 6d1e607ed0".
func (i Invocation) DescribeSource() string {
	text := "outside a clone"
	if i.LocalCommit != "" {
		text = fmt.Sprintf("at local commit %.10s", i.LocalCommit)
	}
	if i.OtherManifests {
		text += ", with other manifests than the service's"
	}
	if i.Confirmations != "" {
		text += ", confirming " + i.Confirmations
	}
	return text
}

func (i Invocation) normalize() Invocation {
	for _, text := range []*string{&i.ID, &i.Command, &i.Host, &i.LocalCommit, &i.Confirmations} {
		*text = shortenText(*text)
	}
	return i
}
