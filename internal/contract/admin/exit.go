package admin

import "strings"

// A node that can't start serves no status. It reports the cause in its exit code and its last lines of output,
// which the kubelet copies to the pod's termination message. Released nodes and operators use the same code and
// texts, so none of them may change.

// ExitDamaged is the exit code of a node whose data directory is corrupt, so that the member must be replaced.
// It is EX_DATAERR of sysexits.
const ExitDamaged = 65

// ExitMessagePrefix starts each line of the error with which a node exits.
const ExitMessagePrefix = "node: "

// A node's error has one of these phrases if its data directory is intact, but is another cluster's or another
// member's.
const (
	BelongsToCluster = "belongs to cluster"
	BelongsToNode    = "belongs to node"
)

// ReportsForeignData reports whether a node's error says that its data directory is another cluster's or another
// member's. The operator never deletes such a volume.
func ReportsForeignData(message string) bool {
	return strings.Contains(message, BelongsToCluster) || strings.Contains(message, BelongsToNode)
}
