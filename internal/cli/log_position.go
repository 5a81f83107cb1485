package cli

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/conclave-dev/conclave/internal/cli/command"
	"github.com/conclave-dev/conclave/pkg/client"
)

// positionBytesMax limits the file of --state.
const positionBytesMax = 4 << 10

// position is how far a follower has come, and in which store's history.
type position struct {
	// after is the revision up to which everything was delivered.
	after uint64
	// store is the ID of the cluster that after belongs to, or empty.
	store string
	// members are the IDs of that cluster's members. A wiped member gets a new one.
	members []string
	witness witness
}

// witness is the last delivered revision and its time, or zero. A store that has the
// revision with another time has another history.
type witness struct {
	revision uint64
	millis   int64
}

// belongTo records the cluster as it is now.
func (p *position) belongTo(cluster *client.Cluster) {
	if cluster.ClusterID != "" {
		p.store = cluster.ClusterID
	}
	if len(cluster.Members) == 0 {
		return
	}
	p.members = nil
	for _, member := range cluster.Members {
		p.members = append(p.members, member.MemberID)
	}
}

// knowsNoMember reports whether all recorded members have left a cluster.
func (p *position) knowsNoMember(cluster *client.Cluster) bool {
	if len(p.members) == 0 || len(cluster.Members) == 0 {
		return false
	}
	return !slices.ContainsFunc(cluster.Members, func(m client.Member) bool { return slices.Contains(p.members, m.MemberID) })
}

// encode returns the text of --state. Its first line is enough to resume.
func (p *position) encode() []byte {
	return fmt.Appendf(nil, "%d %s\nmembers %s\nwitness %d %d\n", p.after, p.store, strings.Join(p.members, " "), p.witness.revision, p.witness.millis)
}

func parsePosition(text string) (p position, ok bool) {
	lines := strings.Split(command.Trim(text), "\n")
	revision, store, _ := strings.Cut(command.Trim(lines[0]), " ")
	after, err := strconv.ParseUint(revision, 10, 64)
	if err != nil {
		return position{}, false
	}
	p = position{after: after, store: store}
	for _, line := range lines[1:] {
		name, rest, _ := strings.Cut(line, " ")
		switch name {
		case "members":
			p.members = strings.Fields(rest)
		case "witness":
			_, err = fmt.Sscan(rest, &p.witness.revision, &p.witness.millis)
		}
	}
	return p, err == nil
}
