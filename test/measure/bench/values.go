package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
)

// corpusBytes is the size of the text from which large values are cut. Two values seldom overlap.
const corpusBytes = 8 << 20

// yamlCorpus returns corpusBytes of generated service configuration as YAML. It compresses about four times with
// gzip.
var yamlCorpus = sync.OnceValue(func() (text []byte) {
	last := ""
	// A key's line averages more than 40 bytes, so these keys give enough text.
	for _, p := range sampleConfig(corpusBytes / 40) {
		service, name, _ := strings.Cut(strings.TrimPrefix(p.Key, samplePrefix), "/")
		if service != last {
			text = fmt.Appendf(text, "%s:\n", service)
			last = service
		}
		text = fmt.Appendf(text, "  %s: %s\n", name, p.Text)
	}
	return text[:corpusBytes]
})

// randomCorpus returns corpusBytes that don't compress. They are the same in every run.
var randomCorpus = sync.OnceValue(func() []byte {
	text := make([]byte, corpusBytes)
	_, _ = rand.NewChaCha8([32]byte{}).Read(text) // it never fails
	return text
})

// excerpt returns size bytes from a random offset in a corpus.
func excerpt(corpus []byte, size int, random *rand.Rand) []byte {
	return corpus[random.IntN(len(corpus)-size):][:size]
}

// putExcerpts is like put, but writes a different excerpt of the corpus each time. It uses only the length of
// the given value.
func putExcerpts(corpus func() []byte) func([]byte, int) operation {
	return func(value []byte, keys int) operation {
		text := corpus()
		return func(ctx context.Context, c client, random *rand.Rand) error {
			return c.put(ctx, keyName(random.IntN(keys)), excerpt(text, len(value), random))
		}
	}
}
