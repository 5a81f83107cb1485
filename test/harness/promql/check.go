package promql

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// query is a PromQL expression, with the legend or summary template that refers to its labels.
type query struct {
	Expr string `json:"expr"`
	Text string `json:"legendFormat"`
}

// metrics holds the values of each label of each metric.
type metrics map[string]map[string][]string

var (
	// targetLabels are added by a PodMonitor, so a direct scrape needn't have them.
	targetLabels = []string{"namespace", "job", "pod", "instance"}
	// trafficLabels get their values only as requests arrive, so those values aren't checked.
	trafficLabels = []string{"route", "method", "status"}

	// matcher captures the label and the value of job="a" or job=~"a|b".
	matcher = regexp.MustCompile(`(\w+) *(?:=|!=|=~|!~) *"([^"]*)"`)
	// grouping captures the labels of "by (job, pod)".
	grouping = regexp.MustCompile(`\bby *\(([^)]*)\)`)
	// ignoring captures the labels of "ignoring (pod) group_left".
	ignoring = regexp.MustCompile(`\bignoring *\(([^)]*)\) *group_left`)
	// noMetric matches ranges, function calls and operators.
	noMetric = regexp.MustCompile(`\[[^\]]*\]|\w+ *\(|\b(and|or|unless|bool)\b`)
	// selector captures the name and the optional braces of up{job="a"}.
	selector = regexp.MustCompile(`\b([a-zA-Z_]\w*)(\{[^}]*\})?`)
	// templateLabel captures the label of {{pod}} or {{ $labels.pod }}.
	templateLabel = regexp.MustCompile(`\{\{ *(?:\$labels\.)?(\w+) *\}\}`)
)

// parseScrape collects the metrics and label values of a scrape in Prometheus's text format.
func parseScrape(scrape string) metrics {
	all := metrics{}
	for line := range strings.Lines(scrape) {
		series := selector.FindStringSubmatch(line)
		if series == nil || line[0] == '#' {
			continue
		}
		if all[series[1]] == nil {
			all[series[1]] = map[string][]string{}
		}
		for _, label := range matcher.FindAllStringSubmatch(series[2], -1) {
			all[series[1]][label[1]] = append(all[series[1]][label[1]], label[2])
		}
	}
	return all
}

// check returns an error if a query uses a metric, label or label value that isn't exported, or if its text uses
// a label that an aggregation drops.
func (m metrics) check(q query) error {
	var grouped, used []string
	for _, by := range grouping.FindAllStringSubmatch(q.Expr, -1) {
		grouped = append(grouped, strings.Fields(strings.ReplaceAll(by[1], ",", " "))...)
	}
	for _, label := range templateLabel.FindAllStringSubmatch(q.Text, -1) {
		if len(grouped) > 0 && !slices.Contains(grouped, label[1]) {
			return fmt.Errorf("the aggregation drops label %s", label[1])
		}
		used = append(used, label[1])
	}
	// In a many-to-one match, only the left side has the ignored labels.
	var leftOnly []string
	if match := ignoring.FindStringSubmatch(q.Expr); match != nil {
		leftOnly = strings.Fields(strings.ReplaceAll(match[1], ",", " "))
	}
	// Remove all other words, so that each remaining name is a metric.
	expr := grouping.ReplaceAllString(q.Expr, "")
	expr = ignoring.ReplaceAllString(expr, "")
	selectors := selector.FindAllStringSubmatch(noMetric.ReplaceAllString(expr, " "), -1)
	if len(selectors) == 0 {
		return errors.New("found no metric")
	}
	for i, s := range selectors {
		labels := slices.Concat(grouped, used, leftOnly)
		if i > 0 {
			labels = slices.DeleteFunc(labels, func(label string) bool { return slices.Contains(leftOnly, label) })
		}
		if err := m.checkSelector(s[1], s[2], labels); err != nil {
			return err
		}
	}
	return nil
}

// checkSelector checks that a metric exists, with the label values in matchers and the labels in used.
func (m metrics) checkSelector(name, matchers string, used []string) error {
	labels, exported := m[name]
	if !exported {
		return fmt.Errorf("%s is not exported", name)
	}
	for _, match := range matcher.FindAllStringSubmatch(matchers, -1) {
		label := match[1]
		used = append(used, label)
		if slices.Contains(targetLabels, label) || slices.Contains(trafficLabels, label) {
			continue
		}
		for value := range strings.SplitSeq(match[2], "|") {
			if !slices.Contains(labels[label], value) {
				return fmt.Errorf("%s has no series with %s=%q", name, label, value)
			}
		}
	}
	for _, label := range used {
		if labels[label] == nil && !slices.Contains(targetLabels, label) {
			return fmt.Errorf("%s has no label %s", name, label)
		}
	}
	return nil
}
