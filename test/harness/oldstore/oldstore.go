package oldstore

import (
	"errors"
	"log/slog"
	"testing"

	"github.com/conclave-dev/conclave/internal/contract/feature"
	"github.com/conclave-dev/conclave/pkg/config"
	"github.com/conclave-dev/conclave/pkg/raft"
	"github.com/conclave-dev/conclave/pkg/raft/badgerlog"
)

// ClusterID is the ID of every cluster that Write forms.
const ClusterID = "01d001d001d001d001d001d001d001d0"

// A Member is a node's name, its peer address and its empty data directory.
type Member struct{ Name, Address, Dir string }

// A Command is a command of package config.
type Command interface{ Encode() ([]byte, error) }

// Write gives all members the same committed log. It has their membership, the level and the commands.
func Write(t testing.TB, members []Member, level uint64, commands ...Command) {
	t.Helper()
	var voters []raft.Member
	for _, m := range members {
		voters = append(voters, raft.Member{ID: badgerlog.NewMemberID(), Name: m.Name, Address: m.Address})
	}
	entries := []raft.Entry{{Index: 1, Kind: raft.EntryMembership, Membership: new(raft.NewMembership(voters...))}}
	if level > feature.FirstLevel {
		commands = append([]Command{&config.FirstLevel{Level: level}}, commands...)
	}
	for _, command := range commands {
		data, err := command.Encode()
		if err != nil {
			t.Fatal(err)
		}
		index := raft.Index(len(entries) + 1)
		entries = append(entries, raft.Entry{Index: index, Term: 1, Kind: raft.EntryCommand, Data: data})
	}
	for i, m := range members {
		identity := badgerlog.Identity{Member: voters[i].ID, ClusterID: ClusterID, Name: m.Name}
		if err := writeLog(m.Dir, identity, entries); err != nil {
			t.Fatal(err)
		}
	}
}

// writeLog formats a data directory, and saves entries as committed.
func writeLog(dir string, identity badgerlog.Identity, entries []raft.Entry) error {
	if err := badgerlog.Format(dir, identity); err != nil {
		return err
	}
	log, err := badgerlog.Open(dir, badgerlog.Options{Logger: slog.New(slog.DiscardHandler), LowMemory: true})
	if err != nil {
		return err
	}
	committed := raft.HardState{Term: 1, Commit: raft.Index(len(entries))}
	err = log.Save(&raft.Write{HardState: committed, HardStateChanged: true, Entries: entries})
	return errors.Join(err, log.Close())
}
