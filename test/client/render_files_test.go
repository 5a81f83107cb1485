package client_test

import (
	"errors"
	"fmt"
	"net/http"
	"reflect"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/pkg/client"
)

func TestFileRenderSkipsOldMember(t *testing.T) {
	old := serve(t, func(w http.ResponseWriter, r *http.Request) {
		detail := `format \"tree\" is not supported`
		if r.URL.Query().Has("key") {
			detail = `query parameter \"key\" is not supported on this GET`
		}
		w.Header().Set("Content-Type", "application/problem+json")
		w.WriteHeader(http.StatusBadRequest)
		fmt.Fprintf(w, `{"status":400,"code":"unsupported","outcome":"rejected","detail":"%s"}`, detail)
	})
	node := realURL(t)
	open := func(endpoints ...string) *client.Client {
		return newClient(t, client.Options{Endpoints: endpoints, Attempts: 2})
	}
	long := strings.Repeat("é", 100) + "/b"
	for key, value := range map[string]string{
		"a/x,y.env": "A=1\nB=1\n", "b/x,y.env": "B=2\n", "a/" + long: "1", "b/" + long: "\xff",
	} {
		if _, err := open(node).Put(t.Context(), "pay", key, []byte(value), client.PutOptions{}); err != nil {
			t.Fatal(err)
		}
	}
	o := client.RenderOptions{Prefix: "a/", Overlays: client.Overlay("b/"), Keys: client.Keys("x,y.env")}
	file, err := open(old, node).Render(t.Context(), "pay", o)
	if err != nil || string(file.Bytes) != "A=1\nB=2\n" ||
		!reflect.DeepEqual(file.Sources, []string{"a/x,y.env", "b/x,y.env"}) {
		t.Fatalf("got %+v, %v", file, err)
	}
	if _, err := open(old).Render(t.Context(), "pay", o); !errors.Is(err, client.CodeUnsupported) ||
		!strings.Contains(err.Error(), "finish the upgrade") {
		t.Errorf("from an old member alone: %v", err)
	}
	o.Keys, o.Format = client.Keys(), client.FormatTree
	tree, err := open(old, node).Render(t.Context(), "pay", o)
	if err != nil || len(tree.Warnings) != 1 {
		t.Fatalf("got %+v, %v", tree, err)
	}
	want := []client.TreeFile{{Path: "x,y.env", Bytes: file.Bytes}, {Path: long, Bytes: []byte("\xff")}}
	if got, err := client.DecodeTree(tree.Bytes); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %q, %v", got, err)
	}
}
