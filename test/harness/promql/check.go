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
	noMetric = regexp.MustCompile(`\[[^\]]*\]|\w+ *\(|\b(and|or|unless|bool|offset)\b`)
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
		name, labels := series[1], series[2]
		if all[name] == nil {
			all[name] = map[string][]string{}
		}
		for _, match := range matcher.FindAllStringSubmatch(labels, -1) {
			label, value := match[1], match[2]
			all[name][label] = append(all[name][label], value)
		}
	}
	return all
}

// check returns an error if a query uses a metric, label or label value that isn't exported, or if its text uses
// a label that an aggregation drops.
func (m metrics) check(q query) error {
	grouped := q.groupingLabels()
	inText := q.textLabels()
	for _, label := range inText {
		if len(grouped) > 0 && !slices.Contains(grouped, label) {
			return fmt.Errorf("the aggregation drops label %s", label)
		}
	}
	selectors := q.selectors()
	if len(selectors) == 0 {
		return errors.New("found no metric")
	}
	ignored := q.ignoredLabels()
	for i, match := range selectors {
		required := slices.Concat(grouped, inText, ignored)
		if i > 0 {
			// In a many-to-one match, only the left side has the ignored labels.
			required = slices.DeleteFunc(required, func(label string) bool { return slices.Contains(ignored, label) })
		}
		name, matchers := match[1], match[2]
		if err := m.checkSelector(name, matchers, required); err != nil {
			return err
		}
	}
	return nil
}

// groupingLabels returns the labels of all "by" clauses.
func (q query) groupingLabels() []string {
	var labels []string
	for _, match := range grouping.FindAllStringSubmatch(q.Expr, -1) {
		labels = append(labels, splitLabels(match[1])...)
	}
	return labels
}

// textLabels returns the labels that the legend or summary refers to.
func (q query) textLabels() []string {
	var labels []string
	for _, match := range templateLabel.FindAllStringSubmatch(q.Text, -1) {
		labels = append(labels, match[1])
	}
	return labels
}

// ignoredLabels returns the labels of the first "ignoring (...) group_left" clause, if there is one.
func (q query) ignoredLabels() []string {
	match := ignoring.FindStringSubmatch(q.Expr)
	if match == nil {
		return nil
	}
	return splitLabels(match[1])
}

// selectors returns a match of the selector pattern for each metric in the expression.
func (q query) selectors() [][]string {
	// Remove all other words, so that each remaining name is a metric.
	expr := grouping.ReplaceAllString(q.Expr, "")
	expr = ignoring.ReplaceAllString(expr, "")
	expr = noMetric.ReplaceAllString(expr, " ")
	return selector.FindAllStringSubmatch(expr, -1)
}

// splitLabels splits a list such as "job, pod".
func splitLabels(list string) []string {
	return strings.Fields(strings.ReplaceAll(list, ",", " "))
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
