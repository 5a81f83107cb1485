package main

import (
	"bytes"
	"compress/gzip"
	"errors"
	"io"
	"math"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

func seriesOf(system string, mib int64, rates ...int64) series {
	s := series{System: system}
	for _, rate := range rates {
		s.Rounds = append(s.Rounds, measurement{Operations: rate, Took: time.Second, Resident: mib << 20})
	}
	return s
}

func TestTargetsCompareMediansWithTheBetterMode(t *testing.T) {
	selected, err := selectBenchmarks([]string{"M1"})
	if err != nil || len(selected) != 1 {
		t.Fatal(selected, err)
	}
	r := result{
		Series: []series{
			seriesOf("Conclave", 200, 6000, 5, 7000), seriesOf("etcd", 100, 1, 1, 9000), seriesOf("shared", 400, 2000),
		},
	}
	want := func(text string) {
		t.Helper()
		if got := (report{rows: selected[0].rows(r)}).String(); !strings.Contains(got, text) {
			t.Errorf("the table lacks %q:\n%s", text, got)
		}
	}
	want("| 6,000/s (5–7,000) | shared: 2,000/s | 3.00× ± 101 % |  | ≥ 1.2× | yes |")
	want("| 200 MiB | etcd: 100 MiB | 2.00× |  | none | - |")
	selected[0].targets = append(minThroughputRatio(1.1), target{metric: memory, bound: 1})
	want("| 200 MiB | etcd: 100 MiB | 2.00× |  | ≤ 1× | **no** |")
	r.Series[0].Rounds[1].Failed = 2
	want("| 3.00× ± 101 % |  | ≥ 1.1× | **no**, 2 failed in Conclave |")
}

func TestACountMustBeExact(t *testing.T) {
	before := metrics{"\nx 3\n", "\nx 5\n"}
	for page, want := range map[string]bool{"\nx 6\n": true, "\nx 7\n": false, "\nx 5\n": false, "\nxy 6\n": false} {
		r := row{target: target{metric: renders, bound: 1}}
		r.value = metrics{before[0], page}.maxIncrease("x", before)
		if r.met() != want {
			t.Errorf("%q: the count is %v and met is %v", page, r.value, r.met())
		}
	}
}

func TestFleetTargets(t *testing.T) {
	for _, c := range []struct {
		id   string
		m    measurement
		want string
	}{
		{"F1", measurement{Idle: 50 << 20, Resident: 71 << 20, Readers: 1024}, "| 21 KiB |  | none | - |"},
		{"F2", measurement{Readers: 11_999}, "| 11,999 |  | none | - |"},
		{"I2", measurement{CPU: 15 * time.Second, Took: 100 * time.Second, Readers: 5000}, "| 150 m | : 150 m |"},
		{"I2", measurement{CPU: 15 * time.Second, Took: 100 * time.Second, Readers: 5000}, "| 30 m |  | ≤ 30 m | yes |"},
		{"I2", measurement{CPU: 31 * time.Second, Took: 200 * time.Second, Readers: 5000}, "| 31 m |  | ≤ 30 m | **no** |"},
		{"F4", measurement{}, "| elections meanwhile | 0 |  | 0 |  | 0 | yes |"},
		{"F4", measurement{DialsPerReader: 1.204}, "| dials per reader | 1.20 |  | 1.20 |  | ≤ 1.20 | yes |"},
		{"F4", measurement{DialsPerReader: 1.21}, "| 1.21 |  | ≤ 1.20 | **no** |"},
		{"F4", measurement{Elections: 1}, "| 1 |  | 0 | **no** |"},
	} {
		selected, err := selectBenchmarks([]string{c.id})
		if err != nil {
			t.Fatal(err)
		}
		s := series{Rounds: []measurement{c.m}}
		if got := (report{rows: selected[0].rows(result{Series: []series{s, s}})}).String(); !strings.Contains(got, c.want) {
			t.Errorf("the table lacks %q:\n%s", c.want, got)
		}
	}
}

func TestAWorkloadIsSkippedWithoutItsBaseline(t *testing.T) {
	missing := filepath.Join(t.TempDir(), "missing")
	rep, err := settings{
		rounds:  1,
		seconds: 1,
		only:    []string{"F3-consul", "H1-nginx"},
		dir:     t.TempDir(),
		node:    missing,
		etcd:    missing,
		consul:  missing,
		nginx:   missing,
	}.measure(t.Context())
	for _, want := range []string{
		"| Consul is not installed | skipped |  | none | - |",
		"| nginx is not installed | skipped |  | none | - |",
	} {
		if err != nil || strings.Count(rep.String(), want) != 1 {
			t.Errorf("got %v, want no error and the row %q in:\n%s", err, want, rep)
		}
	}
}

func TestAReaderReportsALostConnection(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer server.Close()
	c := newReader(server.Listener.Addr().String(), nil, nil)
	if err := c.poll(t.Context(), document{path: renderPath}); err != nil {
		t.Fatal(err)
	}
	server.CloseClientConnections()
	if c.poll(t.Context(), document{path: renderPath}) == nil {
		t.Error("the reader connected again")
	}
}

func TestReaderPollsAgainAfterNotModified(t *testing.T) {
	var polls atomic.Int64
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if polls.Add(1) < 3 {
			w.WriteHeader(http.StatusNotModified)
			return
		}
		_, _ = io.WriteString(w, "changed")
	}))
	defer server.Close()
	c := newReader(server.Listener.Addr().String(), nil, nil)
	defer c.close()
	err := c.poll(t.Context(), document{path: renderPath, etag: `"1"`})
	if err != nil || c.body.String() != "changed" {
		t.Errorf("poll got status %d, body %q and error %v, want the changed document", c.status, c.body.String(), err)
	}
}

func TestGoClientReadRangeChecksEachEntry(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		io.WriteString(w, `{"entries":[{"key":"app/a","text":"1"}]}`)
	}))
	defer server.Close()
	c, err := newGoClientPool(1).join(newHTTPClient(server.URL))
	if err != nil {
		t.Fatal(err)
	}
	defer c.close()
	for _, test := range []struct {
		stored  []pair
		wantErr bool
	}{
		{[]pair{{"app/a", "1"}}, false},
		{[]pair{{"app/a", "2"}}, true},
		{[]pair{{"app/b", "1"}}, true},
		{[]pair{{"app/a", "1"}, {"app/b", "1"}}, true},
	} {
		if err := c.(rangeReader).readRange(t.Context(), test.stored); (err != nil) != test.wantErr {
			t.Errorf("readRange(%v) = %v, want an error: %v", test.stored, err, test.wantErr)
		}
	}
}

func TestOnlyRefusesAnUnknownName(t *testing.T) {
	if got, err := selectBenchmarks([]string{"R1", "R2-20k"}); err != nil || len(got) != 3 {
		t.Errorf("got %d trials, %v; want 3", len(got), err)
	}
	if _, err := selectBenchmarks([]string{"W1", "W10"}); err == nil {
		t.Error("W10 was accepted")
	}
}

func TestARunContinuesAfterAFailedWorkload(t *testing.T) {
	missing := filepath.Join(t.TempDir(), "missing")
	rep, err := settings{
		rounds: 1, seconds: 1, only: []string{"R3-go", "W1"}, dir: t.TempDir(), node: missing, etcd: missing,
	}.measure(t.Context())
	if !errors.Is(err, os.ErrNotExist) || len(rep.rows) != 2 || !math.IsNaN(rep.rows[1].value) || rep.rows[1].met() {
		t.Errorf("got %+v, %v; want two unmeasured rows", rep.rows, err)
	}
}

func TestWrongRepliesFail(t *testing.T) {
	for _, status := range []int{http.StatusOK, http.StatusNotFound, http.StatusServiceUnavailable} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(status)
			io.WriteString(w, "{}")
		}))
		c, doc := newHTTPClient(server.URL), document{path: renderPath, etag: `"1"`, body: []byte("[]")}
		for i, do := range []operation{
			get(true)(doc.body, 1), documentLoad{}.read(doc), documentLoad{conditional: true}.read(doc),
		} {
			if do(t.Context(), c, rand.New(rand.NewPCG(1, 1))) == nil {
				t.Errorf("status %d: operation %d succeeded", status, i)
			}
		}
		if err := c.pollUnchanged(t.Context(), doc); err == nil {
			t.Errorf("status %d: pollUnchanged = nil, want an error", status)
		}
		if _, err := c.render(t.Context(), sampleConfig(10)); err == nil {
			t.Errorf("status %d: an empty document passed", status)
		}
		if _, err := (consulServer{}).fetch(t.Context(), c, sampleConfig(10)); err == nil {
			t.Errorf("status %d: a wrong list from Consul passed", status)
		}
		server.Close()
	}
}

func TestSaveReplacesOnlyTheMarkedText(t *testing.T) {
	before, after, err := readPage("results.md")
	path := filepath.Join(t.TempDir(), "page.md")
	rows := benchmarks[0].rows(result{Series: []series{seriesOf("Conclave", 1, 9), seriesOf(oneValueLabel, 1, 10)}})
	rep := report{rows: append(rows, benchmarks[1].rows(result{})...)}
	if err := errors.Join(err, os.WriteFile(path, []byte(before+beginMarker+endMarker+after), 0o600),
		rep.save(path), rep.save(path)); err != nil {
		t.Fatal(err)
	}
	raw, err := os.ReadFile(path)
	if page := string(raw); err != nil || !strings.HasPrefix(page, before) || !strings.HasSuffix(page, after) ||
		strings.Count(page, "| 9/s | one value: 10/s | 0.90× |  |\n") != 1 {
		t.Errorf("got %v and:\n%s", err, page)
	}
}

func TestCorpusCompressionRatios(t *testing.T) {
	ratio := func(corpus []byte) float64 {
		var packed bytes.Buffer
		w := gzip.NewWriter(&packed)
		w.Write(excerpt(corpus, 64<<10, rand.New(rand.NewPCG(1, 1))))
		w.Close()
		return 64 << 10 / float64(packed.Len())
	}
	if yaml, random := ratio(yamlCorpus()), ratio(randomCorpus()); yaml < 3.5 || yaml > 5 || random > 1 {
		t.Errorf("YAML compresses %.2f times, and random bytes %.2f times", yaml, random)
	}
}
