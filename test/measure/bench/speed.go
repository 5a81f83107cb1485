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
	// speedProbeInterval is the time between two samples of the machine's speed.
	speedProbeInterval = 100 * time.Millisecond
	// speedProbeNumbers is how many numbers each sample sorts.
	speedProbeNumbers = 5000
)

// machineSpeed is the speed of the CPU and the disk over an interval, measured while the servers run. Under a
// steady load, it changes only through other work on the machine or its host, or through the servers' periodic
// work.
type machineSpeed struct {
	// Sort is the median CPU time for sorting a fixed list of numbers.
	Sort time.Duration
	// Sync is the longest time that a write of 256 B and fdatasync took.
	Sync time.Duration
}

// speedProbe samples the machine's speed while a load runs. It uses about 0.5 % of a CPU.
type speedProbe struct {
	mu    sync.Mutex
	sorts []time.Duration
	sync  time.Duration
}

// watch takes samples until ctx ends. It writes to a temporary file in dataDir.
func (p *speedProbe) watch(ctx context.Context, dataDir string) (err error) {
	file, err := os.CreateTemp(dataDir, "pace-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, file.Close(), os.Remove(file.Name())) }()
	runtime.LockOSThread() // threadTime measures one thread.
	defer runtime.UnlockOSThread()
	random := rand.New(rand.NewPCG(1, 1)) // the same numbers each time
	unsorted := random.Perm(speedProbeNumbers)
	numbers := make([]int, speedProbeNumbers)
	value := valueOfSize(256)
	tick := time.NewTicker(speedProbeInterval)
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

// threadTime returns the CPU time that the current thread has used.
func threadTime() (time.Duration, error) {
	var t unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_THREAD_CPUTIME_ID, &t); err != nil {
		return 0, fmt.Errorf("processor time of a thread: %w", err)
	}
	return time.Duration(t.Nano()), nil
}

// stolenTime returns the CPU steal time of all cores since boot: the time for which this virtual machine was
// runnable while its host ran something else. No process's CPU time shows it.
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

func (p *speedProbe) note(sorted, synced time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.sorts = append(p.sorts, sorted)
	p.sync = max(p.sync, synced)
}

// take summarizes and clears the samples. It returns the zero value if there are none.
func (p *speedProbe) take() machineSpeed {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.sorts) == 0 {
		return machineSpeed{}
	}
	taken := machineSpeed{Sort: median(p.sorts), Sync: p.sync}
	p.sorts = p.sorts[:0]
	p.sync = 0
	return taken
}
