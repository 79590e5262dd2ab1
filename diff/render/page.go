package render

import "time"

// Page is the full plan of one cluster for a pull request, for when it does not fit in the comment. It holds nothing more
// sensitive than the comment does.
type Page struct {
	Cluster     string `json:"cluster"`
	Head        string `json:"head"`
	Base        string `json:"base"`
	Branch      string `json:"branch"`
	PullRequest int    `json:"pull"`

	// Risk says how disruptive the plan is, such as "rolling". Text is the message of the pull request's commit status.
	Risk  string   `json:"risk"`
	Text  string   `json:"text"`
	Notes []string `json:"notes,omitempty"`

	// Plan is the text that quorate plan prints. Digest is a hash of the plan's changes, and AWSStateDigest is a hash of the AWS
	// state that was observed at the time At.
	Plan           string    `json:"plan,omitempty"`
	Digest         string    `json:"digest"`
	AWSStateDigest string    `json:"seen"`
	At             time.Time `json:"at"`
}
