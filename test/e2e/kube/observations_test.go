package kube

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strconv"
	"strings"
	"sync"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// observations holds every content that each observer has seen, in order. An observer
// is an application, an exported ConfigMap or a client.
type observations struct {
	// url takes a POST to /OBSERVER from pods, and echoes the body as a line.
	url string

	mu   sync.Mutex
	seen map[string][]string
}

// recordObservations starts the server for pods, and watches the fixture's exported ConfigMaps.
func (p *fixture) recordObservations() *observations {
	s := &observations{seen: map[string][]string{}}
	listener, err := net.Listen("tcp", controlPlaneIP+":0")
	p.must(err)
	server := &httptest.Server{
		Listener: listener,
		Config: &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if content, err := io.ReadAll(r.Body); err == nil {
				s.add(r.URL.Path[1:], string(content))
				_, _ = fmt.Fprintf(w, "%s\n", content)
			}
		})},
	}
	server.Start()
	s.url = server.URL
	p.t.Cleanup(server.Close)

	changes, err := p.clientset.CoreV1().ConfigMaps(p.namespace).Watch(p.t.Context(), metav1.ListOptions{})
	p.must(err)
	var watching sync.WaitGroup
	watching.Go(func() {
		for change := range changes.ResultChan() {
			if config, ok := change.Object.(*corev1.ConfigMap); ok &&
				(config.Name == "app" || config.Name == "reader-fallback") {
				s.add("configmap/"+config.Name, fmt.Sprint(config.Data))
			}
		}
	})
	p.t.Cleanup(watching.Wait)
	return s
}

func (s *observations) add(observer, content string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if seen := s.seen[observer]; len(seen) == 0 || seen[len(seen)-1] != content {
		s.seen[observer] = append(seen, content)
	}
}

var commitNumber = regexp.MustCompile(`commit-(\d+)`)

// commitOf returns the commit whose keys a content shows, or 0 if it shows a mixture
// or lacks a key. Only commit 1 has the value "obsolete".
func commitOf(content string) int {
	match := commitNumber.FindStringSubmatch(content)
	if match == nil || !strings.Contains(content, "size") || strings.Contains(content, "obsolete") != (match[1] == "1") {
		return 0
	}
	number, _ := strconv.Atoi(match[1])
	return number
}

// commits returns the commits that each observer saw. The error names an observer that
// saw an incomplete content or went back.
func (s *observations) commits() (all map[string][]int, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	all = map[string][]int{}
	for observer, contents := range s.seen {
		newest := 0
		for _, content := range contents {
			number := commitOf(content)
			if number < max(newest, 1) {
				err = fmt.Errorf("%s saw %q after commit %d", observer, content, newest)
			}
			if number != newest {
				all[observer] = append(all[observer], number)
			}
			newest = number
		}
	}
	return all, err
}
