package solonode

import (
	"context"
	"net/http/httptest"
	"sync"
	"time"

	"github.com/conclave-dev/conclave/internal/node/rollout/readertable"
	"github.com/conclave-dev/conclave/internal/node/serving/httpapi"
	"github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/pkg/config"
	"github.com/conclave-dev/conclave/test/harness"
)

// Cluster is a cluster with one member.
type Cluster struct{ *harness.Solo }

// Cluster returns the status of the one-member cluster.
func (*Cluster) Cluster(context.Context) (httpapi.ClusterStatus, error) {
	return httpapi.ClusterStatus{Cluster: client.Cluster{
		ClusterID: "c1", Name: "node-0", Version: "1.2.3", Leader: "node-0", Term: 7, CommitIndex: 9, AppliedIndex: 8,
		NotReadyReason: "catching up",
		Members: []client.Member{
			{MemberID: "000000000000000a", Name: "node-0", Role: "Voter", SinceContactMillis: new(int64)},
		},
	}}, nil
}

// Start serves the nodes' API over an unreplicated store. It returns the URL, and a function that stops the
// server.
func Start() (url string, stop func(), err error) {
	alone := &Cluster{harness.NewSolo()}
	store, err := config.NewStore(alone.State, alone, config.StoreOptions{})
	if err != nil {
		return "", nil, err
	}
	handler, err := httpapi.New(httpapi.Options{Store: store, Cluster: alone, Readers: NewReaderTable()})
	if err != nil {
		return "", nil, err
	}
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { _ = store.Run(ctx) }) // it only ends with ctx
	server := httptest.NewServer(handler)
	return server.URL, func() {
		server.CloseClientConnections()
		server.Close()
		cancel()
		running.Wait()
	}, nil
}

// ReaderTable is the table of a leader that has led for an hour.
type ReaderTable struct {
	mu    sync.Mutex
	table *readertable.Table
}

// NewReaderTable returns an empty table.
func NewReaderTable() *ReaderTable {
	return &ReaderTable{table: readertable.NewTable(1<<20, time.Now().Add(-time.Hour))}
}

// Report adds a reader's report.
func (r *ReaderTable) Report(report readertable.Report) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.table.Add(&readertable.Batch{Reports: []readertable.Report{report}}, time.Now())
}

// List returns a page of the readers.
func (r *ReaderTable) List(_ context.Context, q readertable.Query) (readertable.Page, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.table.List(&q, time.Now()), nil
}
