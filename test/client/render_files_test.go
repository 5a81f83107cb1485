package client_test

import (
	"reflect"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/pkg/client"
)

func TestRenderOfFileAndTree(t *testing.T) {
	store := newClient(t, client.Options{Endpoints: []string{realURL(t)}})
	long := strings.Repeat("é", 100) + "/b"
	for key, value := range map[string]string{
		"a/x,y.env": "A=1\nB=1\n", "b/x,y.env": "B=2\n", "a/" + long: "1\n2", "b/" + long: "\xff",
	} {
		if _, err := store.Put(t.Context(), "pay", key, []byte(value), client.PutOptions{}); err != nil {
			t.Fatal(err)
		}
	}
	o := client.RenderOptions{Prefix: "a/", Overlays: client.Overlay("b/"), Keys: client.Keys("x,y.env")}
	file, err := store.Render(t.Context(), "pay", o)
	if err != nil || string(file.Bytes) != "A=1\nB=2\n" ||
		!reflect.DeepEqual(file.Sources, []string{"a/x,y.env", "b/x,y.env"}) {
		t.Fatalf("got %+v, %v", file, err)
	}
	o.Keys, o.Format = client.Keys(), client.FormatTree
	tree, err := store.Render(t.Context(), "pay", o)
	if err != nil || len(tree.Warnings) != 1 {
		t.Fatalf("got %+v, %v", tree, err)
	}
	want := []client.TreeFile{{Path: "x,y.env", Bytes: file.Bytes}, {Path: long, Bytes: []byte("\xff")}}
	if got, err := client.DecodeTree(tree.Bytes); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %q, %v", got, err)
	}
}
