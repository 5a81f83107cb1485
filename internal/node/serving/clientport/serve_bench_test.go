package clientport

import (
	"bytes"
	"context"
	"log/slog"
	"net"
	"runtime"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/internal/node/serving/httpapi"
	"github.com/conclave-dev/conclave/pkg/config"
)

// loneReplicator is a cluster of one member without a log. It supports one writer.
type loneReplicator struct {
	state *config.State
	index uint64
}

func (l *loneReplicator) Propose(_ context.Context, command []byte, _ bool) (config.Result, error) {
	l.index++
	defer l.state.Publish()
	return l.state.Apply(l.index, config.Stamp{}, config.Origin{}, command), nil
}

func (*loneReplicator) ReadBarrier(context.Context) error { return nil }
func (*loneReplicator) Leader() (string, bool)            { return "node-1", true }

// serveValue serves a store whose key pay/db/url has the value, and returns the address.
func serveValue(b *testing.B, value string) string {
	state := config.NewState()
	store, err := config.NewStore(state, &loneReplicator{state: state}, config.StoreOptions{})
	if err != nil {
		b.Fatal(err)
	}
	if _, err := store.Put(b.Context(), config.Put{Namespace: "pay", Key: "db/url", Value: []byte(value)}); err != nil {
		b.Fatal(err)
	}
	p, err := New(Options{Listen: Addresses{HTTP: "127.0.0.1:0"}, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		b.Fatal(err)
	}
	if err := p.Open(httpapi.Options{Store: store, Cluster: noCluster{}, ClusterID: "c0ffee"}, nil, nil); err != nil {
		b.Fatal(err)
	}
	var serving sync.WaitGroup
	serving.Go(func() { _ = p.Serve(b.Context()) })
	b.Cleanup(serving.Wait)
	return p.Addresses().HTTP
}

func processCPU() time.Duration {
	var usage syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &usage) // It fails only for an invalid argument.
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

// BenchmarkPlainGet measures linearizable reads on 64 connections, through everything that a client port adds to
// net/http. Its clients parse nothing, so the allocations, and the CPU time outside the kernel, are the server's.
func BenchmarkPlainGet(b *testing.B) {
	value := strings.Repeat("v", 255) + "$"
	address := serveValue(b, value)
	request := []byte("GET /v1/kv/pay/db/url HTTP/1.1\r\nHost: " + address + "\r\nUser-Agent: bench\r\n\r\n")
	b.SetParallelism(max(64/runtime.GOMAXPROCS(0), 1))
	b.ReportAllocs()
	b.ResetTimer()
	before := processCPU()
	b.RunParallel(func(pb *testing.PB) {
		conn, err := net.Dial("tcp", address)
		if err != nil {
			b.Error(err)
			return
		}
		defer conn.Close()
		reply := make([]byte, 4<<10)
		for pb.Next() {
			_, _ = conn.Write(request) // The read reports a failure.
			// A small reply is one write, which loopback delivers whole.
			if n, err := conn.Read(reply); err != nil || !bytes.HasSuffix(reply[:n], []byte(value)) {
				b.Errorf("reply = %q, %v; want the value", reply[:n], err)
				return
			}
		}
	})
	b.ReportMetric(float64(processCPU()-before)/float64(b.N), "cpu-ns/op")
}
