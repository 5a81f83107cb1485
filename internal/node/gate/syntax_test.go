package gate

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/pkg/config"
	"github.com/conclave-dev/conclave/test/harness/bubble"
)

func TestWarningsOfAWriteShareOneBudget(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		g := newGate(t)
		ctx, cancel := context.WithCancel(t.Context())
		defer time.Sleep(time.Second) // The other request ends.
		defer cancel()
		if _, err := g.store.Put(ctx, config.Put{Namespace: "pay", Key: "password", Value: []byte("x")}); err != nil {
			t.Fatal(err)
		}
		txn := config.Txn{Namespace: "pay"}
		for i := range 20 {
			key := fmt.Sprintf("%02d.yaml", i)
			txn.Then = append(txn.Then, config.Operation{Kind: config.OperationPut, Key: key, Value: []byte("a: 1")})
		}
		txn.Then[0].Value = []byte("a: [")
		txn.Then = append(txn.Then, config.Operation{Kind: config.OperationPut, Key: "password"})
		header := http.Header{}
		call := g.Begin(ctx, Request{ReplyHeader: header, Changes: true})
		if err := call.Admit(ctx, []access.Need{{Right: access.Write, Namespace: "pay", Prefix: true}}); err != nil {
			t.Fatal(err)
		}
		// Two other requests take turns with the only parser, so each file waits 400 ms for it.
		for range 2 {
			go func() {
				for g.EnterParser(ctx) == nil {
					time.Sleep(200 * time.Millisecond)
					g.LeaveParser()
				}
			}()
		}
		time.Sleep(time.Millisecond)

		began := time.Now()
		_, _, err := call.Txn(ctx, txn)
		if took := time.Since(began); err != nil || took != 500*time.Millisecond {
			t.Errorf("Txn = %v after %v, want success after 500ms", err, took)
		}
		warnings := strings.Join(header.Values("Conclave-Warning"), "; ")
		for _, want := range []string{`"password" is empty now`, `"00.yaml" was written, but`} {
			if !strings.Contains(warnings, want) {
				t.Errorf("the warnings are %q, want %q among them", warnings, want)
			}
		}
	})
}
