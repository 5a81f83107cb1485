package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"

	"github.com/fsnotify/fsnotify"
)

// provisionerDir is where the host-path provisioner creates volumes. The path isn't configurable.
const provisionerDir = "/tmp/hostpath_pv"

// makeVolumesWritable lets every user write to each volume that appears in dir. The provisioner creates a volume
// for root with mode 0750, and a hostPath volume ignores fsGroup. The function returns only after a failure.
func makeVolumesWritable(dir string) error {
	watcher, err := fsnotify.NewWatcher()
	if err != nil {
		return fmt.Errorf("watch the volumes: %w", err)
	}
	defer func() { _ = watcher.Close() }()
	if err := watcher.Add(dir); err != nil {
		return fmt.Errorf("watch the volumes: %w", err)
	}
	for {
		select {
		case err := <-watcher.Errors:
			return fmt.Errorf("watch the volumes: %w", err)
		case event := <-watcher.Events:
			if !event.Has(fsnotify.Create) {
				continue
			}
			err := os.Chmod(event.Name, 0o777)
			if err != nil && !errors.Is(err, fs.ErrNotExist) {
				return err
			}
		}
	}
}
