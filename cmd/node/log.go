package main

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"os"
	"time"
)

const (
	logLevelFlag = "log-level"
	// levelCheckInterval is how often the node rereads the log level from its configuration file.
	levelCheckInterval = 10 * time.Second
)

// logger returns the logger that the flags describe.
func (l *logSettings) logger(out io.Writer) (*slog.Logger, error) {
	if err := l.minLevel.UnmarshalText([]byte(l.level)); err != nil {
		return nil, fmt.Errorf("log-level: %q is unknown; use debug, info, warn or error", l.level)
	}
	options := &slog.HandlerOptions{Level: &l.minLevel}
	switch l.format {
	case "text":
		return slog.New(slog.NewTextHandler(out, options)), nil
	case "json":
		return slog.New(slog.NewJSONHandler(out, options)), nil
	default:
		return nil, fmt.Errorf("%w, not %q", errLogFormat, l.format)
	}
}

// followLevel applies changes of log-level in the configuration file until ctx ends.
func (l *logSettings) followLevel(ctx context.Context, path string, logger *slog.Logger) {
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() {
		return // A pipe can be read only once.
	}
	failedBefore := false
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(levelCheckInterval):
		}
		level, err := readLogLevel(path)
		if err != nil && !failedBefore {
			logger.Warn("can't reread the log level; keeping the current one", "config", path, "error", err)
		}
		failedBefore = err != nil
		if err == nil && level != l.minLevel.Level() {
			l.minLevel.Set(level)
			logger.Info("changed the log level", "logLevel", level)
		}
	}
}

// readLogLevel returns the log level of a configuration file, or the default level.
func readLogLevel(path string) (slog.Level, error) {
	text, err := readConfigText(path)
	if err != nil {
		return 0, err
	}
	settings, err := parseConfig(text)
	if err != nil {
		return 0, err
	}
	level := slog.LevelInfo
	for _, s := range settings {
		if s.name == logLevelFlag {
			err = level.UnmarshalText([]byte(s.text))
		}
	}
	return level, err
}
