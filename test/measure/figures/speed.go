package main

import "strings"

// These are columns of the recorded table of workloads.
const (
	idColumn       = 0
	workloadColumn = 1
	conclaveColumn = 2
	baselineColumn = 3
)

// selectComparisons returns the measured workloads whose baseline is etcd or Consul.
func selectComparisons(all table) table {
	comparisons := table{header: all.header, alignment: all.alignment}
	for _, row := range all.rows {
		if row[conclaveColumn] == "" {
			continue
		}
		if strings.HasPrefix(row[baselineColumn], "etcd") || strings.HasPrefix(row[baselineColumn], "Consul") {
			comparisons.rows = append(comparisons.rows, row)
		}
	}
	return comparisons
}

// withoutIDs drops the column of IDs, which only the benchmark's users know. If a workload's title names another
// workload's ID, it gets that workload's title instead.
func withoutIDs(recorded table) table {
	titles := map[string]string{}
	for _, row := range recorded.rows {
		titles[row[idColumn]] = row[workloadColumn]
	}
	t := table{header: recorded.header[workloadColumn:], alignment: strings.TrimPrefix(recorded.alignment, "|---")}
	for _, row := range recorded.rows {
		words := strings.Fields(row[workloadColumn])
		for i, word := range words {
			if title, isID := titles[word]; isID {
				words[i] = `"` + title + `"`
			}
		}
		t.rows = append(t.rows, append([]string{strings.Join(words, " ")}, row[conclaveColumn:]...))
	}
	return t
}

// speedChart shows each rate that was compared with etcd's.
func speedChart(comparisons table) chart {
	c := chart{title: "Operations a second (more is better; each pair has its own scale)"}
	for _, row := range comparisons.rows {
		system, cell, _ := strings.Cut(row[baselineColumn], ": ")
		if !strings.HasPrefix(system, "etcd") || !strings.Contains(cell, "/s") {
			continue
		}
		conclave := firstNumber(row[conclaveColumn])
		etcd := firstNumber(cell)
		faster := max(conclave, etcd)
		c.groups = append(c.groups, barGroup{row[workloadColumn], []bar{
			{conclave / faster, numberPattern.FindString(row[conclaveColumn])},
			{etcd / faster, numberPattern.FindString(cell)},
		}})
	}
	return c
}
