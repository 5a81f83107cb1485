package peers

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/conclave-dev/conclave/internal/system/atomicfile"
	"github.com/conclave-dev/conclave/pkg/raft/wire"
)

const (
	// maxLocations bounds the table. At the limit, it drops the oldest location.
	maxLocations = 32
	maxHostBytes = 255
	// maxLocationsFileBytes bounds what load reads.
	maxLocationsFileBytes = 64 << 10
)

// locationTable holds the IP addresses that members announced for their host names, so that a node reaches a moved
// member while DNS still caches the old address. Waiting for DNS could take 30 seconds, long enough for the next
// eviction to break the quorum. The addresses are only hints: the caller verifies who answers.
//
// locationTable is safe for concurrent use.
type locationTable struct {
	mu  sync.Mutex
	own wire.Location
	// others is sorted, newest first.
	others []wire.Location
	// unsaved is set if the table has changed since the last save.
	unsaved bool
}

// newLocationTable returns the table of the node on host. With an empty ip the node announces no location of its
// own. The location's version is the current time, so it supersedes the location from an earlier start.
func newLocationTable(host, ip string) *locationTable {
	return &locationTable{own: wire.Location{Host: host, IP: ip, Version: uint64(time.Now().UnixMilli())}}
}

// all returns the locations to pass to a peer, this node's first.
func (l *locationTable) all() []wire.Location {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.own.IP == "" {
		return slices.Clone(l.others)
	}
	return append([]wire.Location{l.own}, l.others...)
}

// merge keeps the highest version for each host and ignores malformed locations.
func (l *locationTable) merge(received []wire.Location) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, location := range received {
		isMalformed := len(location.Host) > maxHostBytes || !isRoutable(location.IP)
		if isMalformed || location == l.own {
			continue
		}
		at := l.index(location.Host)
		switch {
		case location.Host == l.own.Host:
			// Peers still pass around a location from this member's earlier start. Its version may be higher, if
			// the previous machine's clock was ahead. Raise the own version above it, so that the current
			// location wins.
			l.own.Version = max(l.own.Version, location.Version+1)
			l.unsaved = true
		case at < 0: // The host isn't in the table yet.
			l.others = append(l.others, location)
			l.unsaved = true
		case location.Version > l.others[at].Version:
			l.others[at] = location
			l.unsaved = true
		}
	}
	slices.SortStableFunc(l.others, func(a, b wire.Location) int { return cmp.Compare(b.Version, a.Version) })
	l.others = l.others[:min(len(l.others), maxLocations)]
}

func (l *locationTable) index(host string) int {
	return slices.IndexFunc(l.others, func(known wire.Location) bool { return known.Host == host })
}

// locate turns host:port into ip:port. It returns "" for an unknown host.
func (l *locationTable) locate(address string) string {
	host, port, err := net.SplitHostPort(address)
	l.mu.Lock()
	defer l.mu.Unlock()
	if at := l.index(host); err == nil && at >= 0 {
		return net.JoinHostPort(l.others[at].IP, port)
	}
	return ""
}

// load merges the file that save wrote. A missing file is not an error.
func (l *locationTable) load(path string) error {
	file, err := os.Open(path)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	defer file.Close()
	var saved []wire.Location
	if err := json.NewDecoder(io.LimitReader(file, maxLocationsFileBytes)).Decode(&saved); err != nil {
		return fmt.Errorf("read %s: %w", path, err)
	}
	l.merge(saved)
	return nil
}

// save writes the table if it has changed since the last call.
func (l *locationTable) save(path string) error {
	l.mu.Lock()
	unsaved := l.unsaved
	l.unsaved = false
	l.mu.Unlock()
	if !unsaved {
		return nil
	}
	data, err := json.Marshal(l.all())
	if err != nil {
		return err
	}
	return atomicfile.Write(path, data)
}
