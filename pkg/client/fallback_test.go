package client_test

import (
	"errors"
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/test/harness/bubble"
)

var acceptOld = client.ReadOptions{StaleIfError: time.Hour}

// currentAt responds like a current member of the cluster c1.
func currentAt(revision int) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Conclave-Cluster-Id", "c1")
		w.Header().Set("Conclave-Revision", fmt.Sprint(revision))
		respondFound(w, r)
	}
}

// fallsBack responds after a second from revision 5 of a cluster, like a member without a quorum.
func fallsBack(cluster string, respond http.HandlerFunc) http.HandlerFunc {
	return delayed(time.Second, func(w http.ResponseWriter, r *http.Request) {
		setLocal(w)
		w.Header().Set("Conclave-Cluster-Id", cluster)
		respond(w, r)
	})
}

func respondMissing(w http.ResponseWriter, _ *http.Request) {
	writeProblem(w, 404, `"code":"key_not_found","outcome":"rejected"`)
}

func TestFallbackNeverGoesBehindSeenRevision(t *testing.T) {
	missingAtOnce := func(w http.ResponseWriter, r *http.Request) {
		setLocal(w)
		respondMissing(w, r)
	}
	for name, c := range map[string]struct {
		seen  int
		later http.HandlerFunc
		read  client.ReadOptions
		want  error
	}{
		"same revision":        {5, fallsBack("c1", respondFound), acceptOld, nil},
		"older value":          {6, fallsBack("c1", respondFound), acceptOld, client.CodeTooStale},
		"older absence":        {6, fallsBack("c1", respondMissing), acceptOld, client.CodeTooStale},
		"abandoned cluster":    {1_000_000_005, fallsBack("c0", respondFound), acceptOld, client.CodeTooStale},
		"linearizable absence": {6, missingAtOnce, acceptOld, client.ErrNotFound},
		"abandoned cluster's release": {
			1_000_000_005, fallsBack("c0", respondFound), client.ReadOptions{Release: "r1", StaleIfError: time.Hour},
			client.CodeTooStale,
		},
		"local read": {
			6, fallsBack("c1", respondFound), client.ReadOptions{Consistency: client.Local, StaleIfError: time.Hour}, nil,
		},
	} {
		bubble.Test(t, func(t *testing.T) {
			cluster := members{"a": currentAt(c.seen)}
			store := cluster.client(t, client.Options{})
			if _, err := store.Get(t.Context(), "pay", "k", acceptOld); err != nil {
				t.Fatal(err)
			}
			cluster["a"] = c.later
			if _, err := store.Get(t.Context(), "pay", "k", c.read); !errors.Is(err, c.want) {
				t.Errorf("%s: Get = %v, want %v", name, err, c.want)
			}
		})
	}
}

func TestFallbackNeverGoesBehindWatch(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cluster := members{"a": func(w http.ResponseWriter, _ *http.Request) {
			setLocal(w)
			w.Header().Set("Conclave-Cluster-Id", "c1")
			w.Header().Set("Content-Type", "text/event-stream")
			fmt.Fprint(w, event("6 put k"))
		}}
		store := cluster.client(t, client.Options{})
		if err := firstError(store.Watch(t.Context(), "pay", client.WatchOptions{From: 5})); err != nil {
			t.Fatal(err)
		}
		cluster["a"] = fallsBack("c1", respondFound)
		if _, err := store.Get(t.Context(), "pay", "k", acceptOld); !errors.Is(err, client.CodeTooStale) {
			t.Errorf("Get = %v, want too_stale", err)
		}
	})
}

func TestFallbackOfRender(t *testing.T) {
	for name, c := range map[string]struct {
		release, etag string
		status        int
		want          error
	}{
		"stable release":     {"r1", "", http.StatusOK, nil},
		"candidate":          {"r2; candidate", "", http.StatusOK, client.CodeTooStale},
		"another document":   {"r1", `"mine"`, http.StatusOK, client.CodeTooStale},
		"unchanged document": {"r1", `"mine"`, http.StatusNotModified, nil},
	} {
		bubble.Test(t, func(t *testing.T) {
			store := members{"a": fallsBack("c1", func(w http.ResponseWriter, _ *http.Request) {
				w.Header().Set("Conclave-Release", c.release)
				w.WriteHeader(c.status)
			})}.client(t, client.Options{})
			o := client.RenderOptions{ReadOptions: acceptOld, Channel: "prod", Reader: "pod"}
			if _, err := store.Report(t.Context(), "pay", o, client.Verdict{ETag: c.etag}); !errors.Is(err, c.want) {
				t.Errorf("%s: Report = %v, want %v", name, err, c.want)
			}
		})
	}
}

func TestFallbackMovesNextReadToAnotherMember(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		// The hedge to b comes too late to win the first read, but b wins if it is asked first.
		store := members{
			"a": fallsBack("c1", respondFound), "b": delayed(500*time.Millisecond, currentAt(6)),
		}.client(t, client.Options{})
		var got client.Standing
		for _, want := range []uint64{5, 6} {
			_, err := store.Get(t.Context(), "pay", "k", client.ReadOptions{StaleIfError: time.Hour, Standing: &got})
			if err != nil || got.Revision != want {
				t.Errorf("Get = %+v, %v, want revision %d", got, err, want)
			}
		}
	})
}
