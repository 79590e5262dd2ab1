package render

import (
	"time"
)

// Page is the whole of a plan, for those to whom a comment has too little room. It holds what the comment may
// hold and no more.
type Page struct {
	Cluster string `json:"cluster"`
	Head    string `json:"head"`
	Base    string `json:"base"`
	Branch  string `json:"branch"`
	Pull    int    `json:"pull"`
	// Risk, and Text, which is the status.
	Risk  string   `json:"risk"`
	Text  string   `json:"text"`
	Notes []string `json:"notes,omitempty"`
	// Plan is the text that quorate plan prints, and Digest and Seen are of it and of what AWS had at At.
	Plan   string    `json:"plan,omitempty"`
	Digest string    `json:"digest"`
	Seen   string    `json:"seen"`
	At     time.Time `json:"at"`
}
