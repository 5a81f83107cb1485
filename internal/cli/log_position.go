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

// position records how far log --follow has delivered a store's history, and identifies that store.
type position struct {
	// deliveredTo is the revision up to which everything was delivered.
	deliveredTo uint64
	// clusterID identifies the cluster whose revisions were delivered. It may be empty.
	clusterID string
	// members holds the IDs of that cluster's members. A member gets a new ID when its disk is wiped.
	members    []string
	checkpoint checkpoint
}

// checkpoint holds the last delivered revision and its time, or zeros. If a store reports a different time for
// that revision, it has a different history. The --state file calls it "witness".
type checkpoint struct {
	revision uint64
	millis   int64
}

// recordCluster stores the cluster's current ID and members, where the cluster reports them.
func (p *position) recordCluster(cluster *client.Cluster) {
	if cluster.ClusterID != "" {
		p.clusterID = cluster.ClusterID
	}
	if len(cluster.Members) == 0 {
		return
	}
	p.members = nil
	for _, member := range cluster.Members {
		p.members = append(p.members, member.MemberID)
	}
}

// allMembersReplaced reports whether every recorded member has left the cluster. It is false if either list is
// empty.
func (p *position) allMembersReplaced(cluster *client.Cluster) bool {
	if len(p.members) == 0 || len(cluster.Members) == 0 {
		return false
	}
	return !slices.ContainsFunc(cluster.Members, func(m client.Member) bool {
		return slices.Contains(p.members, m.MemberID)
	})
}

// encode returns the content of the --state file. The first line is enough to resume.
func (p *position) encode() []byte {
	return fmt.Appendf(nil, "%d %s\nmembers %s\nwitness %d %d\n",
		p.deliveredTo, p.clusterID, strings.Join(p.members, " "), p.checkpoint.revision, p.checkpoint.millis)
}

// parsePosition parses the output of encode. ok is false if the text is malformed.
func parsePosition(text string) (p position, ok bool) {
	lines := strings.Split(command.Trim(text), "\n")
	revision, clusterID, _ := strings.Cut(command.Trim(lines[0]), " ")
	after, err := strconv.ParseUint(revision, 10, 64)
	if err != nil {
		return position{}, false
	}
	p = position{deliveredTo: after, clusterID: clusterID}
	for _, line := range lines[1:] {
		name, rest, _ := strings.Cut(line, " ")
		switch name {
		case "members":
			p.members = strings.Fields(rest)
		case "witness":
			_, err = fmt.Sscan(rest, &p.checkpoint.revision, &p.checkpoint.millis)
		}
	}
	return p, err == nil
}
