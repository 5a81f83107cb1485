//go:build linux

package main

import (
	"context"
	"slices"
)

// The roles that the victim, the member that the fault hits, can have when the fault starts.
const (
	followerRole = "follower"
	leaderRole   = "leader"
)

// The faults that the harness treats specially.
const (
	noFault  = "none"
	noQuorum = "no-quorum"
)

// The groups of faults, which are the columns in the summary's table of readers.
const (
	cutOffGroup    = "cut off"
	partitionGroup = "one-way, partial"
	diskGroup      = "bad disk"
	slowLinkGroup  = "slow link"
	frozenGroup    = "frozen"
	vanishedGroup  = "vanished"
	lossGroup      = "packet loss"
	restartGroup   = "crash, restart"
)

var faultGroups = []string{
	cutOffGroup, partitionGroup, diskGroup, slowLinkGroup, frozenGroup, vanishedGroup, lossGroup, restartGroup,
}

// A fault is one way to break a cluster.
type fault struct {
	name        string
	description string
	// group is one of faultGroups, or "" to leave the fault out of the table of readers.
	group string
	// apply starts the fault, and registers its end with onHeal. Its context ends with the fault.
	apply func(context.Context, *lab) error
	// followerOnly is set if the fault has no variant that hits the leader.
	followerOnly bool
	// loopDevices gives each member its own file system on a block device.
	loopDevices bool
	// bulkWrites adds a write of 32 KiB each second during the fault.
	bulkWrites bool
}

var faults = []fault{
	{
		name:         noFault,
		description:  "No fault",
		apply:        func(context.Context, *lab) error { return nil },
		followerOnly: true,
	},
	{
		name:        "cut",
		description: "Packets between the member and its peers are dropped",
		group:       cutOffGroup,
		apply:       dropPeerPackets,
	},
	{
		name:        "reject",
		description: "Packets between the member and its peers are refused",
		group:       cutOffGroup,
		apply:       rejectPeerPackets,
	},
	{
		name:        "no-in",
		description: "Its peers can't connect to the member",
		group:       partitionGroup,
		apply:       blockInbound,
	},
	{
		name:        "no-out",
		description: "The member can't connect to its peers",
		group:       partitionGroup,
		apply:       blockOutbound,
	},
	{
		name:         "partial",
		description:  "The link between a follower and the leader is cut",
		group:        partitionGroup,
		apply:        cutLinkToLeader,
		followerOnly: true,
	},
	{
		name:         "bridge",
		description:  "The link between the followers is cut",
		group:        partitionGroup,
		apply:        cutLinkToFollower,
		followerOnly: true,
	},
	{
		name:        "disk-hang",
		description: "The disk completes no write",
		group:       diskGroup,
		apply:       hangDisk,
		loopDevices: true,
	},
	{
		name:        "disk-slow",
		description: "The disk does two writes a second",
		group:       diskGroup,
		apply:       slowDisk,
		loopDevices: true,
	},
	{
		name:        "disk-full",
		description: "The file system has no free block",
		group:       diskGroup,
		apply:       fillDisk,
		loopDevices: true,
	},
	{
		name:        "slow-link",
		description: "The member receives 16 KiB/s from its peers, while 32 KiB/s are written",
		group:       slowLinkGroup,
		apply:       slowLink,
		bulkWrites:  true,
	},
	{
		name:        "disk-freeze",
		description: "The file system is frozen",
		group:       frozenGroup,
		apply:       freezeDisk,
		loopDevices: true,
	},
	{
		name:        "stop",
		description: "The process gets SIGSTOP",
		group:       frozenGroup,
		apply:       stopVictim,
	},
	{
		name:        "vanish",
		description: "The host is gone, and Kubernetes notices after 45 s",
		group:       vanishedGroup,
		apply:       loseHost,
	},
	{
		name:        "loss",
		description: "30 % of the member's packets are lost each way, also with clients",
		group:       lossGroup,
		apply:       losePackets,
	},
	{
		name:        "mtu",
		description: "Large packets between the member and its peers are dropped, while 32 KiB/s are written",
		group:       lossGroup,
		apply:       dropLargePackets,
		bulkWrites:  true,
	},
	{
		name:        "crash",
		description: "The process is killed, and stays down",
		group:       restartGroup,
		apply:       killVictim,
	},
	{
		name:         "rolling",
		description:  "Each pod is deleted in turn, the leader last",
		group:        restartGroup,
		apply:        rollingRestart,
		followerOnly: true,
	},
	{
		name:        noQuorum,
		description: "The two other members are killed, and stay down",
		apply:       killPeers,
	},
}

// A scenario is a fault together with the victim's role. It is one row of the summary.
type scenario struct {
	Fault string
	Role  string
}

func (s scenario) label() string {
	return s.Fault + ":" + s.Role
}

func (s scenario) fault() fault {
	index := slices.IndexFunc(faults, func(f fault) bool { return f.name == s.Fault })
	return faults[index]
}

func allScenarios() []scenario {
	var all []scenario
	for _, f := range faults {
		all = append(all, scenario{Fault: f.name, Role: followerRole})
		if !f.followerOnly {
			all = append(all, scenario{Fault: f.name, Role: leaderRole})
		}
	}
	return all
}
