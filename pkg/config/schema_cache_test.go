package config_test

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/conclave-dev/conclave/pkg/config"
)

func TestSchemaCacheEvictsLeastRecentlyUsed(t *testing.T) {
	var cache config.SchemaCache
	id := func(revision int) config.SchemaID {
		return config.SchemaID{Namespace: "pay", Prefix: "db/", Revision: uint64(revision)}
	}
	get := func(id config.SchemaID, document string) *config.Schema {
		t.Helper()
		s, err := cache.Get(id, []byte(document))
		if err != nil {
			t.Fatal(err)
		}
		return s
	}
	first := get(id(1), `{"minimum":1}`)
	for i := 2; i <= 1000; i++ {
		get(id(i), `{"minimum":2}`)
		if get(id(1), "not even read") != first {
			t.Fatalf("after %d others, the one that is always used is gone", i)
		}
	}
	if _, err := cache.Get(id(2), []byte(`[]`)); !errors.Is(err, config.ErrInvalid) {
		t.Errorf("%v: is the one that was never used again still kept?", err)
	}
	for i := range 20 { // more bytes than it keeps
		get(id(2000+i), `{"title":"`+strings.Repeat("x", config.MaxSchemaBytes-100)+`"}`)
	}
	if get(id(1), `{"minimum":1}`) == first {
		t.Error("the cache knows no limit of bytes")
	}
	other := config.SchemaID{Namespace: "pay", Prefix: "web/", Revision: 1}
	if err := get(other, `{"minimum":5}`).Validate([]byte("3"), typeJSON); err == nil {
		t.Error("two prefixes share what one revision attached to one of them")
	}
}

func TestSchemaConcurrentValidation(t *testing.T) {
	var cache config.SchemaCache
	var wg sync.WaitGroup
	for i := range 8 {
		wg.Go(func() {
			for j := range 50 {
				s, err := cache.Get(config.SchemaID{Revision: uint64(j % 3)}, []byte(`{"type":"integer","maximum":100}`))
				if err != nil {
					t.Error(err)
					return
				}
				value := (i%2)*1000 + j
				if got, want := s.Validate(fmt.Append(nil, value), typeJSON) == nil, value <= 100; got != want {
					t.Errorf("%d: %v", value, got)
				}
			}
		})
	}
	wg.Wait()
}
