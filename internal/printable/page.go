package printable

import "strings"

// pagePrefix begins the URL of a page of the documentation. Messages give whole URLs, because a user may have no clone.
const pagePrefix = "https://github.com/quorate/quorate/blob/main/"

// ShortenPageURLs returns the text with each URL of a page of the documentation reduced to its path in Quorate's repository.
// It is for an output that has no room for the URL, or that makes a link of the path.
func ShortenPageURLs(text string) string { return strings.ReplaceAll(text, pagePrefix, "") }
