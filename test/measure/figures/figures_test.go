package main

import (
	"io/fs"
	"os"
	"reflect"
	"testing"
)

func TestManualShowsRecordedFigures(t *testing.T) {
	repository := os.DirFS("../../..")
	files, err := generate(repository)
	if err != nil {
		t.Fatal(err)
	}
	for path, want := range files {
		got, err := fs.ReadFile(repository, path)
		if err != nil {
			t.Fatal(err)
		}
		if string(got) != want {
			t.Errorf("%s differs from the recorded figures; run: go run ./test/measure/figures", path)
		}
	}
}

func TestFaultGroupsKeepWorstResultsAndLosses(t *testing.T) {
	faults := parseFaults(parseTables("| header |\n|---|\n" +
		"| `a:follower` Text | 2.0 % (2 runs: 1.0–3.0) | 4.0 % | 0.0 % | 0 / 1 / 2 | 9 / 8 / 7 | disk |\n" +
		"| `a:leader` | 1.0 % | 3.0 % | 50.0 % | 4 / 3 / 3 | 1 / 10 / 1 | disk |\n" +
		"| The same, local | 1.0 % | – | – |  |  | local |\n")[0])
	got := faultTable("", append(worstOfGroups(faults), losses(faults)...)).rows
	want := [][]string{
		{"disk", "2.0 / 4.0 / 50.0", "4 / 3 / 3", "9 / 10 / 7"},
		{"local", "1.0 / – / –", "– / – / –", "– / – / –"},
		{"Text (follower)", "2.0 / 4.0 / 0.0", "0 / 1 / 2", "9 / 8 / 7"},
		{"Text (leader)", "1.0 / 3.0 / 50.0", "4 / 3 / 3", "1 / 10 / 1"},
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("groups and losses = %q, want %q", got, want)
	}
}

func TestWithoutIDsNamesWorkloadsByTitle(t *testing.T) {
	got := withoutIDs(parseTables(`| # | Workload | Conclave |
|---|---|---:|
| W2 | put | 1/s |
| M1 | memory under W2 | 9 MiB |
`)[0]).markdown()
	want := `| Workload | Conclave |
|---|---:|
| put | 1/s |
| memory under "put" | 9 MiB |
`
	if got != want {
		t.Errorf("withoutIDs() = %q, want %q", got, want)
	}
}

func TestSpeedChartShowsOnlyRatesAgainstEtcd(t *testing.T) {
	comparisons := selectComparisons(parseTables(`| header |
|---|
| W | put | 1,000/s (900–1,100) | etcd shared: 4,000/s | 0.25× |
| M | memory | 9 MiB | etcd: 3 MiB | 3.00× |
| H | get | 2/s | Consul 1.7.3: 1/s | 2.00× |
| F | fleet |  |  | not measured |
`)[0])
	got := speedChart(comparisons).groups
	want := []barGroup{{"put", []bar{{0.25, "1,000"}, {1, "4,000"}}}}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("speedChart() = %v, want %v", got, want)
	}
}
