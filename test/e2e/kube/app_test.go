package kube

import (
	"path/filepath"
	"testing"
)

// loadApp gives the nodes testdata/app, as /app in the images conclave-app:e2e and conclave-app:next.
func (s *suite) loadApp(t *testing.T) {
	app := filepath.Join(t.TempDir(), "app")
	s.run(t, "env", "CGO_ENABLED=0", "go", "build", "-trimpath", "-o", app, "./testdata/app")
	for _, tag := range []string{"e2e", "next"} {
		s.run(t, "kube", "image", "conclave-app:"+tag, app+"=/app")
	}
}

// loadWeb gives the nodes testdata/web, in the images conclave-web:v1 and conclave-web:v2.
func (s *suite) loadWeb(t *testing.T) {
	web := filepath.Join(t.TempDir(), "web")
	s.run(t, "env", "CGO_ENABLED=0", "go", "build", "-trimpath", "-ldflags=-s -w", "-o", web, "./testdata/web")
	for _, tag := range []string{"v1", "v2"} {
		s.run(t, "kube", "image", "conclave-web:"+tag, web+"=/web")
	}
}
