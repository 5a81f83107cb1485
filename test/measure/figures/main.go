package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
)

const (
	benchRecord     = "test/measure/bench/results.md"
	grayRecord      = "test/measure/gray/results.md"
	performancePage = "docs/understand/performance.md"
)

func main() {
	files, err := generate(os.DirFS("."))
	for path, content := range files {
		err = errors.Join(err, os.WriteFile(path, []byte(content), 0o644))
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "figures:", err)
		os.Exit(1)
	}
}

// generate returns the content of the page and charts, by path.
func generate(repository fs.FS) (map[string]string, error) {
	texts := map[string]string{}
	for _, path := range []string{benchRecord, grayRecord, performancePage} {
		text, err := fs.ReadFile(repository, path)
		if err != nil {
			return nil, fmt.Errorf("%w; run this in the repository's root", err)
		}
		texts[path] = string(text)
	}
	bench := parseTables(texts[benchRecord])
	if len(bench) != 1 {
		return nil, fmt.Errorf("%s has %d tables instead of one; run make bench", benchRecord, len(bench))
	}
	// The table of faults comes first.
	gray := parseTables(texts[grayRecord])
	if len(gray) == 0 || len(gray[0].header) != groupColumn+1 {
		return nil, fmt.Errorf("%s lacks a table or a system; run make bench-gray", grayRecord)
	}
	comparisons := selectComparisons(bench[0])
	faults := parseFaults(gray[0])
	groups := worstOfGroups(faults)

	performance, err := fill(performancePage, texts[performancePage], map[string]string{
		"comparisons": heading(texts[benchRecord]) + withoutIDs(comparisons).markdown(),
		"faults":      heading(texts[grayRecord]) + faultTable("group of faults", groups).markdown(),
		"losses":      faultTable("fault (broken member)", losses(faults)).markdown(),
	})
	if err != nil {
		return nil, err
	}
	return map[string]string{
		performancePage:              performance,
		"docs/understand/speed.svg":  speedChart(comparisons).svg(),
		"docs/understand/faults.svg": faultChart(groups).svg(),
	}, nil
}

// heading returns the text above a record's first table, which names the versions and the machine.
func heading(record string) string {
	_, text, _ := strings.Cut(record, "begin -->\n\n")
	text, _, _ = strings.Cut(text, "|")
	return text
}

// fill replaces the text between each section's markers in a page.
func fill(path, page string, sections map[string]string) (string, error) {
	for name, text := range sections {
		begin := "<!-- " + name + ": begin -->"
		end := "<!-- " + name + ": end -->"
		before, rest, _ := strings.Cut(page, begin)
		_, after, found := strings.Cut(rest, end)
		if !found {
			return "", fmt.Errorf("%s has no place for a table; add the lines %s and %s", path, begin, end)
		}
		page = before + begin + "\n\n" + text + "\n" + end + after
	}
	return page, nil
}
