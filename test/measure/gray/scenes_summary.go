//go:build linux

package main

import (
	"cmp"
	"fmt"
	"runtime"
	"slices"
	"strings"
)

// This file checks the results of scenes, and formats them.

// exceededLimits describes each count of a scene that is above its limit.
func (r *result) exceededLimits() []string {
	var exceeded []string
	for _, m := range r.Scene.scene().measures {
		if m.limit != noLimit && r.Counts[m.name] > m.limit {
			exceeded = append(exceeded, fmt.Sprintf("%s > %d", m.name, m.limit))
		}
	}
	return exceeded
}

// isTooMild reports whether a scene stayed within its limits without testing the rules for stale members. etcd has
// no such rules.
func (r *result) isTooMild() bool {
	needsStaleness := r.Scene.scene().needsStaleness && r.System != etcdName
	return needsStaleness && r.Counts[staleCount] == 0 && len(r.exceededLimits()) == 0
}

func (r *result) hasPassed() bool {
	return len(r.exceededLimits()) == 0 && !r.isTooMild()
}

func (r *result) verdict() string {
	switch {
	case r.hasPassed():
		return "PASS"
	case r.isTooMild():
		return "TOO MILD: no member turned stale, so this run proves nothing; lower -cpu"
	default:
		return "FAIL: " + strings.Join(r.exceededLimits(), ", ")
	}
}

// checkScene returns an error unless Conclave has passed. The other systems are only compared.
func (r *result) checkScene() error {
	if r.System != conclaveName || r.hasPassed() {
		return nil
	}
	return fmt.Errorf("%s: %s; the logs are in %s", r.title(), r.verdict(), r.Dir)
}

func formatCount(count int64) string {
	if count == never {
		return "never"
	}
	return fmt.Sprint(count)
}

// sceneDetails returns a line with the counts and the verdict, and a line on the circumstances.
func (r *result) sceneDetails() string {
	var text strings.Builder
	text.WriteString(r.title() + ":")
	for _, m := range r.Scene.scene().measures {
		for _, name := range []string{m.name, m.name + atBaseline} {
			if count, found := r.Counts[name]; found {
				fmt.Fprintf(&text, " %s=%s", name, formatCount(count))
			}
		}
	}
	fmt.Fprintf(&text, " %s\n  leader %s, victim %s, machine factor %.2f, jitter %.1f s, load %.1f, logs in %s",
		r.verdict(), r.Leader, cmp.Or(r.Victim, "none"), r.Scene.MachineFactor, r.Jitter.Seconds(), r.LoadAverage, r.Dir)
	if len(r.Events) > 0 {
		text.WriteString("\n  events: " + strings.Join(r.Events, "; "))
	}
	return text.String()
}

func (rs resultSet) ofScene(name string) resultSet {
	return slices.DeleteFunc(slices.Clone(rs), func(r *result) bool { return r.Scene.Name != name })
}

// sceneSummary returns the results of scenes as Markdown, with a table for each scene.
func (rs resultSet) sceneSummary() string {
	var versions, factors []string
	var loads []float64
	for _, r := range rs {
		versions = append(versions, systemTitles[r.System]+" "+r.Version)
		factors = append(factors, fmt.Sprintf("%.2f", r.Scene.MachineFactor))
		loads = append(loads, r.LoadAverage)
	}
	parts := []string{fmt.Sprintf("%s on %d cores, at a mean load of %.1f. Machine factor of the quotas: %s.\n",
		joinDistinct(versions, ", "), runtime.NumCPU(), mean(loads), joinDistinct(factors, ", "))}
	for _, s := range scenes {
		if runs := rs.ofScene(s.name); len(runs) > 0 {
			parts = append(parts, runs.sceneTable(s))
		}
	}
	return strings.Join(parts, "\n")
}

// sceneTable returns the table of one scene's runs, with a row for each system and variant.
func (rs resultSet) sceneTable(s scene) string {
	shown := slices.DeleteFunc(slices.Clone(s.measures), func(m measure) bool { return m.title == "" })
	columns := []string{"`" + s.name + "` " + s.description}
	var limits []string
	for _, m := range shown {
		columns = append(columns, m.title)
		limits = append(limits, fmt.Sprint(m.limit))
	}
	table := tableHeader(append(columns, "runs that pass")) + tableRow("*Limit*", append(limits, ""))
	for _, system := range rs.systems() {
		byVariant := map[string]resultSet{}
		var titles []string
		for _, r := range rs.ofSystem(system) {
			title := systemTitles[system]
			for _, label := range r.Scene.labels() {
				title += " `-" + label + "`"
			}
			byVariant[title] = append(byVariant[title], r)
			titles = append(titles, title)
		}
		slices.Sort(titles)
		for _, title := range slices.Compact(titles) {
			table += tableRow(title, byVariant[title].sceneCells(shown))
		}
	}
	return table
}

// sceneCells returns a cell for each measure of one system and variant, and one for the verdicts.
func (rs resultSet) sceneCells(measures []measure) []string {
	var cells []string
	for _, m := range measures {
		cell := rs.countRange(m.name)
		if _, found := rs[0].Counts[m.name+atBaseline]; found {
			cell += " (+ " + rs.countRange(m.name+atBaseline) + ")"
		}
		cells = append(cells, cell)
	}
	passed := 0
	tooMild := 0
	for _, r := range rs {
		if r.hasPassed() {
			passed++
		}
		if r.isTooMild() {
			tooMild++
		}
	}
	verdicts := fmt.Sprintf("%d of %d", passed, len(rs))
	if tooMild > 0 {
		verdicts += fmt.Sprintf(", %d too mild", tooMild)
	}
	return append(cells, verdicts)
}

// countRange returns the lowest and the highest count of the runs.
func (rs resultSet) countRange(name string) string {
	var values []int64
	for _, r := range rs {
		values = append(values, r.Counts[name])
	}
	lowest := slices.Min(values)
	highest := slices.Max(values)
	if lowest == highest {
		return formatCount(lowest)
	}
	return formatCount(lowest) + "–" + formatCount(highest)
}
