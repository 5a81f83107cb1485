package arch

import (
	"fmt"
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
)

// releasedLinks lists the links that the alerts and messages of the latest release print.
const releasedLinks = "test/arch/testdata/released_links.txt"

var (
	fencedCode   = regexp.MustCompile("(?ms)^ *```.*?^ *```")
	inlineCode   = regexp.MustCompile("`[^`\n]*`")
	heading      = regexp.MustCompile(`(?m)^#+ +(.*\S)`)
	notInAnchors = regexp.MustCompile(`[^\pL\pN _-]`)
	// relativeLink is a Markdown link without a scheme.
	relativeLink = regexp.MustCompile(`\]\(([^):\s]+)\)`)
	// rootedLink is a URL into this repository, or a page or directory of the manual
	// that is named by its path.
	rootedLink = regexp.MustCompile(`(?m)github\.com/conclave-dev/conclave/(?:blob|tree)/main/([\w./#-]*\w)` +
		`|(?:^|[^\w/]|\.\./)(docs/[\w/-]+\.md(?:#[\w-]+)?)|\s(docs/[\w-]+/[\w-]+)`)
)

// anchorsOf returns the anchors that GitHub gives a page's headings.
func anchorsOf(page string) []string {
	var anchors []string
	seen := map[string]int{}
	for _, match := range heading.FindAllStringSubmatch(fencedCode.ReplaceAllString(page, ""), -1) {
		anchor := strings.ReplaceAll(notInAnchors.ReplaceAllString(strings.ToLower(match[1]), ""), " ", "-")
		if seen[anchor]++; seen[anchor] > 1 {
			anchor = fmt.Sprintf("%s-%d", anchor, seen[anchor]-1)
		}
		anchors = append(anchors, anchor)
	}
	return anchors
}

// linesWithRootedLinks drops the lines that rootedLink can't match, because that pattern is too slow for all source.
func linesWithRootedLinks(text string) string {
	var kept strings.Builder
	for line := range strings.Lines(text) {
		if strings.Contains(line, "docs/") || strings.Contains(line, "/main/") {
			kept.WriteString("\n" + line) // The pattern may need the previous line's end.
		}
	}
	return kept.String()
}

// linksOf returns a file's link targets, relative to the repository's root.
func linksOf(name, text string) []string {
	var links []string
	for _, match := range rootedLink.FindAllStringSubmatch(linesWithRootedLinks(text), -1) {
		links = append(links, strings.Join(match[1:], ""))
	}
	if path.Ext(name) == ".md" {
		prose := inlineCode.ReplaceAllString(fencedCode.ReplaceAllString(text, ""), "``")
		for _, match := range relativeLink.FindAllStringSubmatch(prose, -1) {
			if strings.HasPrefix(match[1], "#") {
				links = append(links, name+match[1])
			} else {
				links = append(links, path.Join(path.Dir(name), match[1]))
			}
		}
	}
	slices.Sort(links)
	return slices.Compact(links)
}

// resolves reports whether a link's file and anchor exist. It keeps the anchors of each page in anchorsByPage,
// because many links lead to the same page.
func resolves(tree fs.FS, link string, anchorsByPage map[string][]string) bool {
	file, anchor, _ := strings.Cut(link, "#")
	if anchor == "" {
		_, err := fs.Stat(tree, file)
		return err == nil
	}
	if _, known := anchorsByPage[file]; !known {
		page, err := fs.ReadFile(tree, file)
		if err != nil {
			return false
		}
		anchorsByPage[file] = anchorsOf(string(page))
	}
	return slices.Contains(anchorsByPage[file], anchor)
}

// brokenLinks follows the links in all source files of a tree.
func brokenLinks(t *testing.T, tree fs.FS) (broken []string, followed int) {
	t.Helper()
	skipped := []string{
		".git", "bin", "data", "dist", "test/e2e/console/node_modules", "test/arch/links_test.go", releasedLinks,
	}
	sources := []string{"", ".md", ".go", ".mod", ".sh", ".yaml", ".yml", ".json", ".tpl", ".txt"}
	anchorsByPage := map[string][]string{}
	err := fs.WalkDir(tree, ".", func(name string, entry fs.DirEntry, err error) error {
		switch skip := slices.Contains(skipped, name); {
		case err != nil:
			return err
		case skip && entry.IsDir():
			return fs.SkipDir
		case skip, !entry.Type().IsRegular(), !slices.Contains(sources, path.Ext(name)):
			return nil
		}
		text, err := fs.ReadFile(tree, name)
		if err != nil || slices.Contains(text, 0) { // a binary
			return err
		}
		for _, link := range linksOf(name, string(text)) {
			if followed++; !resolves(tree, link, anchorsByPage) {
				broken = append(broken, name+": "+link)
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return broken, followed
}

func TestNoLinkOrAnchorIsBroken(t *testing.T) {
	broken, followed := brokenLinks(t, os.DirFS("../.."))
	for _, link := range broken {
		t.Errorf("%s does not exist", link)
	}
	if followed < 100 {
		t.Errorf("found only %d links; has their syntax changed?", followed)
	}
}

func TestBrokenLinksAreFound(t *testing.T) {
	tree := fstest.MapFS{
		"docs/a.md": {Data: []byte("# Up, `or_down`?\n## Twice\n## Twice\n```sh\n# comment [x](fenced)\n```\n" +
			"[x](#up-or_down) [x](a.md#twice-1) [x](../main.go) [x](https://example.org) `[x](code)` [x](#comment) [x](b.md)")},
		"alerts.yaml": {Data: []byte("runbook_url: https://github.com/conclave-dev/conclave/blob/main/docs/a.md#gone\n")},
		"main.go":     {Data: []byte(`// See docs/a.md#twice, docs/old/0001 and "../docs/c.md", not example.org/docs/d.md.`)},
	}
	want := []string{
		"alerts.yaml: docs/a.md#gone", "docs/a.md: docs/a.md#comment", "docs/a.md: docs/b.md",
		"main.go: docs/c.md", "main.go: docs/old/0001",
	}
	if got, _ := brokenLinks(t, tree); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// TestIndexLinksToEveryPage keeps every page of the manual within two links of the README.
func TestIndexLinksToEveryPage(t *testing.T) {
	const index = "docs/README.md"
	if !strings.Contains(readPage(t, "README.md"), "]("+index+")") {
		t.Errorf("README.md has no link to %s", index)
	}
	manual, err := fs.Glob(os.DirFS("../.."), "docs/*.md")
	if err != nil || len(manual) == 0 {
		t.Fatalf("found no pages: %v", err)
	}
	inParts, _ := fs.Glob(os.DirFS("../.."), "docs/*/*.md") // only a bad pattern fails
	linked := linksOf(index, readPage(t, index))
	for _, page := range append(manual, inParts...) {
		if page != index && !slices.Contains(linked, page) {
			t.Errorf("%s has no link to %s; add one", index, page)
		}
	}
}

// textAt returns the page or the section that a link leads to.
func textAt(t *testing.T, link string) string {
	t.Helper()
	file, anchor, _ := strings.Cut(link, "#")
	page := readPage(t, file)
	if anchor == "" {
		return page
	}
	// The first part is what precedes the first heading.
	sections := heading.Split(fencedCode.ReplaceAllString(page, ""), -1)
	if i := slices.Index(anchorsOf(page), anchor); i >= 0 {
		return sections[i+1]
	}
	return ""
}

func TestReleasedLinksLeadToTheirText(t *testing.T) {
	followed := 0
	for line := range strings.Lines(readPage(t, releasedLinks)) {
		fields := strings.SplitN(strings.TrimSpace(line), " ", 2)
		if len(fields) < 2 || fields[0] == "#" {
			continue
		}
		followed++
		if link, text := fields[0], fields[1]; !strings.Contains(textAt(t, link), text) {
			t.Errorf("the latest release prints %s, which no longer leads to %q", link, text)
		}
	}
	if followed < 60 {
		t.Errorf("%s has only %d links", releasedLinks, followed)
	}
}
