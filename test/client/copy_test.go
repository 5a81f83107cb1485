package client_test

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/pkg/client"
)

func runCacheUntilChanged(t *testing.T, cache *client.Cache) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	changed := cache.Changed()
	go func() { <-changed; cancel() }()
	_ = cache.Run(ctx)
}

func savedCache(t *testing.T) *client.Copy {
	c, name := realServer(t), filepath.Join(t.TempDir(), "copy")
	_, putErr := c.Put(t.Context(), "pay", "a/key", []byte("\xff"), client.PutOptions{})
	cache := c.NewCache("pay", "a/")
	runCacheUntilChanged(t, cache)
	saved, err := cache.Copy()
	if err := errors.Join(putErr, err); err != nil {
		t.Fatal(err)
	}
	writeErr := saved.WriteFile(name)
	if saved, err = client.ReadCopy(name); err != nil || writeErr != nil {
		t.Fatal(writeErr, err)
	}
	return saved
}

func TestCacheStartsFromACopyUntilTheStoreAnswers(t *testing.T) {
	saved, empty := savedCache(t), realServer(t)
	saved.Time, saved.Revision = saved.Time.Add(-time.Hour), 99
	if empty.NewCache("pay", "b/").Restore(saved) == nil {
		t.Error("restored a copy of another prefix")
	}
	cache := empty.NewCache("pay", "a/")
	if err := cache.Restore(saved); err != nil || cache.Ready(t.Context()) != nil {
		t.Fatal(err)
	}
	if entry, ok := cache.Get("a/key"); !ok || string(entry.Value) != "\xff" || cache.Age() < time.Hour {
		t.Errorf("entry %v, age %v", entry, cache.Age())
	}
	runCacheUntilChanged(t, cache)
	err := cache.Restore(saved)
	if entries, revision := cache.Entries(); err != nil || len(entries) > 0 || revision == saved.Revision {
		t.Errorf("the copy outlived the store's answer: %v at revision %d, %v", entries, revision, err)
	}
}

func TestCacheRefusesACopyAfterADenial(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/problem+json")
		w.WriteHeader(http.StatusForbidden)
		_, _ = w.Write([]byte(`{"code":"forbidden"}`))
	}))
	defer server.Close()
	c, err := client.New(client.Options{Endpoints: []string{server.URL}})
	if err != nil {
		t.Fatal(err)
	}
	cache := c.NewCache("pay", "a/")
	_ = cache.Run(t.Context())
	err = cache.Restore(savedCache(t))
	if _, found := cache.Get("a/key"); found || !errors.Is(err, client.CodeForbidden) {
		t.Errorf("found %v, error %v", found, err)
	}
}
