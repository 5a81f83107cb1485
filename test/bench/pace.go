package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/procfs"
	"golang.org/x/sys/unix"
)

const (
	// paceEach is how long it is from one look at the machine to the next.
	paceEach = 100 * time.Millisecond
	// paceNumbers is how many numbers are sorted for a look.
	paceNumbers = 5000
)

// pace is how fast the machine was for a while, beside the servers. While their
// load is steady, a change comes from what else the machine or its host does, or from
// work that the servers do now and then.
type pace struct {
	// Sort is the median of the processor time that it took to sort the same numbers.
	Sort time.Duration
	// Sync is the longest time that a write of 256 B and fdatasync took.
	Sync time.Duration
}

// pacer watches the pace while a load runs. It needs half a hundredth of a processor.
type pacer struct {
	mu    sync.Mutex
	sorts []time.Duration
	sync  time.Duration
}

// watch looks at the machine again and again until the context ends. It writes to a
// file in the directory, which it removes.
func (p *pacer) watch(ctx context.Context, under string) (err error) {
	file, err := os.CreateTemp(under, "pace-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, file.Close(), os.Remove(file.Name())) }()
	runtime.LockOSThread() // whose processor time is measured
	defer runtime.UnlockOSThread()
	random := rand.New(rand.NewPCG(1, 1)) // the same numbers each time
	unsorted, numbers, value := random.Perm(paceNumbers), make([]int, paceNumbers), valueOf(256)
	tick := time.NewTicker(paceEach)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return nil
		}
		copy(numbers, unsorted)
		began, err := threadTime()
		if err != nil {
			return err
		}
		slices.Sort(numbers)
		ended, err := threadTime()
		if err != nil {
			return err
		}
		written := time.Now()
		if _, err := file.WriteAt(value, 0); err != nil {
			return err
		}
		if err := unix.Fdatasync(int(file.Fd())); err != nil {
			return fmt.Errorf("sync %s: %w", file.Name(), err)
		}
		p.note(ended-began, time.Since(written))
	}
}

// threadTime is the processor time that this thread has taken.
func threadTime() (time.Duration, error) {
	var t unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_THREAD_CPUTIME_ID, &t); err != nil {
		return 0, fmt.Errorf("processor time of a thread: %w", err)
	}
	return time.Duration(t.Nano()), nil
}

// stolenTime is the processor time, of all cores since the machine started, for which
// it had work and its host ran something else. No process's own time shows it.
func stolenTime() (time.Duration, error) {
	system, err := procfs.NewDefaultFS()
	if err != nil {
		return 0, fmt.Errorf("stolen time: %w", err)
	}
	stat, err := system.Stat()
	if err != nil {
		return 0, fmt.Errorf("stolen time: %w", err)
	}
	return time.Duration(stat.CPUTotal.Steal * float64(time.Second)), nil
}

func (p *pacer) note(sorted, synced time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.sorts, p.sync = append(p.sorts, sorted), max(p.sync, synced)
}

// take returns the pace since it was last taken, nothing if there was no look.
func (p *pacer) take() pace {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.sorts) == 0 {
		return pace{}
	}
	taken := pace{Sort: median(p.sorts), Sync: p.sync}
	p.sorts, p.sync = p.sorts[:0], 0
	return taken
}
