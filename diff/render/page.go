package render

import (
	"time"
)

// Page is the full plan of one cluster for a pull request, for when it does not fit in the comment. It holds nothing that the
// comment may not show.
type Page struct {
	Cluster     string `json:"cluster"`
	Head        string `json:"head"`
	Base        string `json:"base"`
	Branch      string `json:"branch"`
	PullRequest int    `json:"pull"`
	// Risk is the name of the plan's risk, and Text is the status message.
	Risk  string   `json:"risk"`
	Text  string   `json:"text"`
	Notes []string `json:"notes,omitempty"`
	// Plan is the text that quorate plan prints. Digest is the digest of the plan, and AWSStateDigest is the digest of the AWS
	// state that was observed at the time At.
	Plan           string    `json:"plan,omitempty"`
	Digest         string    `json:"digest"`
	AWSStateDigest string    `json:"seen"`
	At             time.Time `json:"at"`
}
