package main

import (
	"bytes"
	"compress/gzip"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
)

const samplePrefix = "app/"

// pair is a key with a text value. Its JSON is a line for conclave import.
type pair struct {
	Key  string `json:"key"`
	Text string `json:"text"`
}

// sampleConfig generates a configuration with ten settings per service, in key order. Hosts,
// digests and IDs are random, so it compresses like a real one. Each call returns the same.
func sampleConfig(keys int) []pair {
	random := rand.New(rand.NewPCG(1, 1)) // repeatable data
	words := strings.Fields("account billing cart catalog checkout coupon export fraud invoice ledger mail order payment report search stock")
	word := func() string { return words[random.IntN(len(words))] }
	hex := func() string { return fmt.Sprintf("%016x%016x", random.Uint64(), random.Uint64()) }
	var all []pair
	for len(all) < keys {
		name := fmt.Sprintf("%s-%s-%d", word(), word(), len(all)/10)
		for _, p := range []pair{
			{"clientID", hex()},
			{"database", fmt.Sprintf("postgres://%s@db-%d.example.com:5432/%s?sslmode=verify-full",
				name, random.IntN(40), word())},
			{"description", fmt.Sprintf("Sends %s and %s events to the %s service", word(), word(), word())},
			{"enabled", fmt.Sprint(random.IntN(4) > 0)},
			{"features", word() + "," + word() + "," + word()},
			{"image", "registry.example.com/" + name + "@sha256:" + hex() + hex()},
			{"maxConnections", fmt.Sprint(1 + random.IntN(500))},
			{"owner", "team-" + word() + "@example.com"},
			{"timeout", fmt.Sprintf("%dms", 50*(1+random.IntN(100)))},
			{"upstream", fmt.Sprintf("https://%s.%s.svc.cluster.local:%d/api/v1", word(), word(), 8000+random.IntN(1000))},
		} {
			all = append(all, pair{samplePrefix + name + "/" + p.Key, p.Text})
		}
	}
	slices.SortFunc(all, func(a, b pair) int { return strings.Compare(a.Key, b.Key) })
	return all[:keys]
}

// putInBatches writes pairs in transactions of 100.
func putInBatches(ctx context.Context, c client, pairs []pair) error {
	for batch := range slices.Chunk(pairs, 100) {
		if err := c.putAll(ctx, batch); err != nil {
			return err
		}
	}
	return nil
}

// checkDocument verifies that a render holds exactly the pairs, and returns its uncompressed size.
func checkDocument(body []byte, compressed bool, want []pair) (int, error) {
	if compressed {
		reader, err := gzip.NewReader(bytes.NewReader(body))
		if err == nil {
			body, err = io.ReadAll(reader)
		}
		if err != nil {
			return 0, fmt.Errorf("decompress the document: %w", err)
		}
	}
	var services map[string]map[string]string
	if err := json.Unmarshal(body, &services); err != nil {
		return 0, fmt.Errorf("decode the document: %w", err)
	}
	keys := 0
	for _, service := range services {
		keys += len(service)
	}
	if keys != len(want) {
		return 0, fmt.Errorf("the document has %d keys, want %d", keys, len(want))
	}
	for _, p := range want {
		service, name, _ := strings.Cut(strings.TrimPrefix(p.Key, samplePrefix), "/")
		if got := services[service][name]; got != p.Text {
			return 0, fmt.Errorf("the document has %q for %s, want %q", got, p.Key, p.Text)
		}
	}
	return len(body), nil
}
