package archtest

import (
	"fmt"
	"io/fs"
	"os"
	"path"
	"regexp"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/google/go-cmp/cmp"
)

var (
	// uncheckedPaths matches build output, downloads, and the tests that invent page names.
	uncheckedPaths = regexp.MustCompile(`^(\.git|bin|dist|docs/node_modules|docs/\.vitepress)$|^internal/archtest/(links|words)_test\.go$`)
	// mentionsPages matches the files in which a path such as docs/index.md is checked.
	mentionsPages = regexp.MustCompile(`\.(go|html|json|ya?ml|tpl|txt|txtar|sh|service|env)$|^docs/.*\.md$`)

	fencedBlock     = regexp.MustCompile("(?ms)^ *```.*?^ *```$")
	codeSpan        = regexp.MustCompile("`[^`\n]*`")
	relativeLink    = regexp.MustCompile(`\]\(([^)\s:]+)\)`)
	pageMention     = regexp.MustCompile(`\bdocs/[\w/-]+\.md(#[\w-]+)?`)
	markdownHeading = regexp.MustCompile(`(?m)^#+ (.*)$`)
	notInAnchor     = regexp.MustCompile(`[^\w -]`)
)

func TestNoLinkIsBroken(t *testing.T) {
	for _, link := range findBrokenLinks(t, os.DirFS(root)) {
		t.Errorf("broken link in %s", link)
	}
}

func TestBrokenLinksAreFound(t *testing.T) {
	files := fstest.MapFS{
		"README.md":          {Data: []byte("[a](docs/how-to/one.md#the-etcd-quota) [b](docs/two.md) [c](https://example.com/x.md) `[d](code.md)`")},
		"docs/how-to/one.md": {Data: []byte("# The `etcd` quota\n[a](../../README.md) [b](#the-etcd-quota) [c](#comment)\n```\n# comment\n```\n")},
		"main.go":            {Data: []byte("// See docs/how-to/one.md, and docs/how-to/one.md#gone.")},
	}
	want := []string{"README.md: docs/two.md", "docs/how-to/one.md: #comment", "main.go: docs/how-to/one.md#gone"}
	if diff := cmp.Diff(want, findBrokenLinks(t, files)); diff != "" {
		t.Error(diff)
	}
}

// findBrokenLinks checks the relative links in Markdown files, and the pages that other files mention by their path.
func findBrokenLinks(t *testing.T, files fs.FS) []string {
	t.Helper()
	var broken []string
	err := fs.WalkDir(files, ".", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case uncheckedPaths.MatchString(name) && entry.IsDir():
			return fs.SkipDir
		case uncheckedPaths.MatchString(name), entry.IsDir():
			return nil
		case path.Ext(name) != ".md" && !mentionsPages.MatchString(name):
			return nil
		}
		text, err := fs.ReadFile(files, name)
		if err != nil {
			return err
		}
		for _, link := range listLinks(name, string(text)) {
			if !targetExists(files, link.target) {
				broken = append(broken, fmt.Sprintf("%s: %s", name, link.written))
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return broken
}

// A pageLink is a link as it is written, and its target as a path from the root of the repository.
type pageLink struct{ written, target string }

func listLinks(name, text string) []pageLink {
	var links []pageLink
	if mentionsPages.MatchString(name) {
		for _, mention := range pageMention.FindAllString(text, -1) {
			links = append(links, pageLink{written: mention, target: mention})
		}
	}
	if path.Ext(name) != ".md" {
		return links
	}
	prose := codeSpan.ReplaceAllString(fencedBlock.ReplaceAllString(text, ""), "")
	for _, match := range relativeLink.FindAllStringSubmatch(prose, -1) {
		written := match[1]
		target := path.Join(path.Dir(name), written)
		if strings.HasPrefix(written, "#") {
			target = name + written
		}
		links = append(links, pageLink{written: written, target: target})
	}
	return links
}

// targetExists reports whether a file exists and, if the target has an anchor, whether the file has that heading.
func targetExists(files fs.FS, target string) bool {
	name, anchor, hasAnchor := strings.Cut(target, "#")
	if !hasAnchor {
		_, err := fs.Stat(files, name)
		return err == nil
	}
	text, err := fs.ReadFile(files, name)
	if err != nil {
		return false
	}
	for _, heading := range markdownHeading.FindAllStringSubmatch(fencedBlock.ReplaceAllString(string(text), ""), -1) {
		if anchorOf(heading[1]) == anchor {
			return true
		}
	}
	return false
}

// anchorOf returns the anchor that GitHub gives a heading.
func anchorOf(heading string) string {
	return strings.ReplaceAll(notInAnchor.ReplaceAllString(strings.ToLower(heading), ""), " ", "-")
}
