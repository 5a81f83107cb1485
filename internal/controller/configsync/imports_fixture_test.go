package configsync_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/conclave-dev/conclave/pkg/access"
	store "github.com/conclave-dev/conclave/pkg/client"
)

// In the tests of imports, the platform team has the namespace pay, and its channel kafka is the source.

// fastPolicy lets a new leader begin after 6 s.
const fastPolicy = "silence: 10s, bake: 0s"

// share commits the platform's files.
func (s *fixture) share(data string) *unstructured.Unstructured {
	return s.set(s.pay, "kafka", "prefix: kafka/, waitFor: kafka, data: {"+data+"}")
}

func (s *fixture) shareMode(mode string) *unstructured.Unstructured {
	return s.share(fmt.Sprintf("prod/kafka.yaml: 'mode: %s'", mode))
}

func (s *fixture) source(policy string) *unstructured.Unstructured {
	return s.apply(s.pay, s.manifest("ConfigChannel", "kafka", "prefix: kafka/, layers: [kafka/prod/], "+policy))
}

// letImport lets the ConfigSets of some namespaces read the source's layer.
func (s *fixture) letImport(namespaces ...string) {
	d := new(access.Document)
	for _, namespace := range namespaces {
		d.Rules = append(d.Rules, access.Rule{
			Who: []string{"configsets:" + namespace}, May: []access.Right{access.Read}, Keys: []string{"kafka/prod/"},
		})
	}
	_, err := s.store.PutAccess(s.t.Context(), s.pay, d, store.AccessOptions{})
	must(s.t, err)
}

// importing returns the field imports, for files of a channel of the platform.
func (s *fixture) importing(channel, files string) string {
	return fmt.Sprintf("imports: [{namespace: %s, channel: %s, keys: [%s], prefix: base/}]", s.pay, channel, files)
}

// service commits the ConfigSet of a service that imports kafka.yaml.
func (s *fixture) service(namespace, name, data string) *unstructured.Unstructured {
	return s.set(namespace, name, fmt.Sprintf("prefix: %s/, waitFor: %[1]s, %s, data: {%s}",
		name, s.importing("kafka", "kafka.yaml"), data))
}

func (s *fixture) ownChannel(namespace, name, policy string) *unstructured.Unstructured {
	return s.apply(namespace, s.manifest("ConfigChannel", name,
		fmt.Sprintf(`prefix: %s/, layers: [%[1]s/base/, %[1]s/prod/], steps: ["100%%"], %s`, name, policy)))
}

// runProgram runs a reader of a service's own channel until the test ends, or until the result is called. It calls
// got with each kafka.yaml, and rejects a file that contains "crash".
func (s *fixture) runProgram(namespace, channel string, got func(file string)) (stop func()) {
	ctx, cancel := context.WithCancel(s.t.Context())
	options := store.RenderOptions{Keys: store.Keys("kafka.yaml"), Channel: channel, Reader: channel + ".1"}
	var reading sync.WaitGroup
	s.t.Cleanup(reading.Wait)
	reading.Go(func() {
		apply := func(_ context.Context, d *store.Document) error {
			got(strings.TrimSpace(string(d.Bytes)))
			if strings.Contains(string(d.Bytes), "crash") {
				return errors.New("the program crashes")
			}
			return nil
		}
		_ = s.store.Follow(ctx, namespace, store.FollowOptions{RenderOptions: options}, apply)
	})
	return func() {
		cancel()
		reading.Wait()
	}
}

// awaitImport waits until status.imports contains all parts.
func (s *fixture) awaitImport(set *unstructured.Unstructured, parts ...string) {
	s.t.Helper()
	for _, part := range parts {
		eventually(s.t, part, func() string { return s.field(set, "status.imports") })
	}
}

// importers returns the source's readers, with their states.
func (s *fixture) importers() string {
	page, err := s.store.Readers(s.t.Context(), s.pay, store.ReadersOptions{Channel: "kafka"})
	must(s.t, err)
	var found []string
	for _, r := range page.Readers {
		_, name, _ := strings.Cut(r.Name, "/")
		found = append(found, fmt.Sprintf("%s=%s/%s", name, r.State, r.Import))
	}
	return fmt.Sprint(found)
}

func (s *fixture) sourceRollout() *store.Rollout {
	channel, err := s.store.Channel(s.t.Context(), s.pay, "kafka", store.ChannelOptions{})
	must(s.t, err)
	return channel.Rollout
}
