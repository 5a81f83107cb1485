package main

import (
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/conclave-dev/conclave/test/harness/bubble"
)

func TestLogLevelFollowsConfigFile(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		path := filepath.Join(t.TempDir(), "node.yaml")
		write := func(text string) {
			if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		write("name: a")
		log := &logSettings{format: "text", level: "info"}
		logger, err := log.logger(io.Discard)
		if err != nil {
			t.Fatal(err)
		}
		go log.followLevel(t.Context(), path, logger)
		for _, step := range []struct {
			file      string
			wantDebug bool
		}{{"log-level: debug", true}, {"log-level: loud", true}, {"[", true}, {"name: a", false}} {
			write(step.file)
			time.Sleep(levelCheckInterval)
			synctest.Wait()
			if got := logger.Enabled(t.Context(), slog.LevelDebug); got != step.wantDebug {
				t.Errorf("debug after %q: got %v, want %v", step.file, got, step.wantDebug)
			}
		}
	})
}
