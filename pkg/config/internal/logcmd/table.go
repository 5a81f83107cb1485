package logcmd

import (
	"fmt"

	"github.com/conclave-dev/conclave/internal/contract/feature"
	"github.com/conclave-dev/conclave/pkg/config/internal/channel"
	"github.com/conclave-dev/conclave/pkg/config/internal/model"
)

// Kind identifies a command. A command is encoded as
//
//	kind (1 byte) | version of the kind's layout (1 byte) | msgpack array
//
// Fields are only ever appended to an array, and each addition raises the layout's version. So a member detects
// an unknown kind or version, instead of misreading a new command as an old one.
type Kind uint8

// The kinds of commands. The log stores these numbers, so they never change.
const (
	KindPut                  Kind = 1
	KindDelete               Kind = 2
	KindRecover              Kind = 3
	KindTxn                  Kind = 4
	KindRollback             Kind = 5
	KindPutSettings          Kind = 6
	KindPutNamespaceSettings Kind = 7
	KindWithMeta             Kind = 8
	KindAttachSchema         Kind = 9
	KindDetachSchema         Kind = 10
	KindFirstLevel           Kind = 11
	KindWithPermit           Kind = 12
	KindSetAccess            Kind = 13
	KindMakeRelease          Kind = 14
	KindDeleteRelease        Kind = 15
	KindReleaseRollback      Kind = 16
	KindSetChannel           Kind = 17
	KindPurge                Kind = 20
	KindWithReason           Kind = 24
	KindRevert               Kind = 25
	KindCompressed           Kind = 32
)

// commandHeaderBytes is the size of the kind and version that precede the array.
const commandHeaderBytes = 2

// A Row says how a kind of command is decoded and admitted.
type Row struct {
	// New returns an empty command to decode into.
	New func() Command
	// Layouts holds version 1, 2 and so on.
	Layouts []Layout
	// Bulk is set if the command may process as many keys as a revision allows. The store limits the concurrency
	// of such commands.
	Bulk bool
}

// A Layout is one version of a kind.
type Layout struct {
	// length is the number of array elements.
	length int
	// Level is the feature level from which the log may hold the layout.
	Level uint64
	// growth is the number of bytes that the command may add to the state, beyond its own size and one write.
	growth int64
}

// Table has a row for each kind of command. A new command needs a kind, a row, and the methods of Command.
var Table = [256]Row{
	KindPut: {
		New:     empty[Put],
		Layouts: []Layout{{length: 6, Level: feature.FirstLevel}},
	},
	KindDelete: {
		New:     empty[Delete],
		Layouts: []Layout{{length: 4, Level: feature.FirstLevel}},
	},
	KindRecover: {
		New:     empty[Recover],
		Layouts: []Layout{{length: 1, Level: feature.FirstLevel}},
	},
	KindTxn: {
		New: empty[Txn],
		Layouts: []Layout{
			{length: 4, Level: feature.FirstLevel},
			{length: 4, Level: feature.ReleaseLevel, growth: (model.MaxLargeTxnOperations - 1) * model.WriteOverheadBytes},
		},
	},
	KindRollback: {
		New: empty[Rollback],
		Layouts: []Layout{
			{length: 4, Level: feature.FirstLevel, growth: model.MaxRevisionBytes},
			{length: 5, Level: feature.FirstLevel, growth: model.MaxRevisionBytes},
		},
		Bulk: true,
	},
	KindPutSettings: {
		New: empty[PutSettings],
		Layouts: []Layout{
			{length: 8, Level: feature.FirstLevel},
			{length: 9, Level: feature.RetentionLevel},
		},
	},
	KindPutNamespaceSettings: {
		New:     empty[PutNamespaceSettings],
		Layouts: []Layout{{length: 4, Level: feature.FirstLevel}},
	},
	KindWithMeta: {
		New:     empty[WithMeta],
		Layouts: []Layout{{length: 5, Level: feature.FirstLevel}},
	},
	KindAttachSchema: {
		New:     empty[AttachSchema],
		Layouts: []Layout{{length: 5, Level: feature.FirstLevel}},
	},
	KindDetachSchema: {
		New:     empty[DetachSchema],
		Layouts: []Layout{{length: 4, Level: feature.FirstLevel}},
	},
	KindFirstLevel: {
		New:     empty[FirstLevel],
		Layouts: []Layout{{length: 1, Level: feature.FirstLevel}},
	},
	KindWithPermit: {
		New:     empty[WithPermit],
		Layouts: []Layout{{length: 5, Level: feature.AccessLevel}},
	},
	// Version 2 has the same fields, but its document may have sensitive prefixes.
	KindSetAccess: {
		New: empty[SetAccess],
		Layouts: []Layout{
			{length: 4, Level: feature.AccessLevel},
			{length: 4, Level: feature.SensitiveLevel},
		},
	},
	KindMakeRelease: {
		New:     empty[MakeRelease],
		Layouts: makeReleaseLayouts,
		Bulk:    true,
	},
	KindDeleteRelease: {
		New:     empty[DeleteRelease],
		Layouts: []Layout{{length: 3, Level: feature.ReleaseLevel}},
	},
	KindReleaseRollback: {
		New:     empty[ReleaseRollback],
		Layouts: []Layout{{length: 6, Level: feature.ReleaseLevel, growth: model.MaxRevisionBytes}},
		Bulk:    true,
	},
	KindSetChannel: {
		New:     empty[SetChannel],
		Layouts: setChannelLayouts,
	},
	KindPurge: {
		New:     empty[Purge],
		Layouts: []Layout{{length: 1, Level: feature.FloorLevel}},
	},
	KindWithReason: {
		New:     empty[WithReason],
		Layouts: []Layout{{length: 2, Level: feature.ReasonLevel}},
	},
	KindRevert: {
		New:     empty[Revert],
		Layouts: []Layout{{length: 2, Level: feature.ReasonLevel, growth: model.MaxRevisionBytes}},
		Bulk:    true,
	},
	KindCompressed: {
		New:     empty[Compressed],
		Layouts: []Layout{{length: 1, Level: feature.CompressionLevel}},
	},
}

const maxReleaseGrowth = model.MaxRevisionBytes + model.ReleaseOverheadBytes + model.MaxAuthorBytes

var makeReleaseLayouts = []Layout{
	{length: 4, Level: feature.ReleaseLevel, growth: maxReleaseGrowth},
	{length: 5, Level: feature.LayersLevel, growth: maxReleaseGrowth},
}

var setChannelLayouts = []Layout{
	{length: 4, Level: feature.ChannelLevel, growth: channel.OverheadBytes},
	{length: 4, Level: feature.FleetLevel, growth: channel.OverheadBytes},
	{length: 4, Level: feature.RetryLevel, growth: channel.OverheadBytes},
	{length: 4, Level: feature.LayersLevel, growth: channel.OverheadBytes},
}

// Command is a decoded command.
type Command interface {
	// Check validates the fields. Apply calls it, so all releases must agree on its result.
	Check() error
	// AccessScope returns the namespace whose access rules authorize the command, or "" for the whole store. It
	// returns false if no access rules apply.
	AccessScope() (namespace string, ruled bool)
}

// empty returns a pointer to a zero F, as a Command.
func empty[F any, P interface {
	*F
	Command
}]() Command {
	return P(new(F))
}

// CheckLevel returns ErrFeatureLevel when an encoded command needs a higher level
// than the store's.
func CheckLevel(command []byte, level uint64) error {
	if needed := Table[command[0]].Layouts[command[1]-1].Level; needed > level {
		return fmt.Errorf("%w: the command needs level %d, but the store is at level %d; upgrade all members, "+
			"then raise featureLevel in the settings",
			model.ErrFeatureLevel, needed, level)
	}
	return nil
}

// MaxGrowth estimates how much a command adds to the state.
func MaxGrowth(command []byte) int64 {
	row := &Table[command[0]]
	return int64(len(command)) + model.WriteOverheadBytes + row.Layouts[command[1]-1].growth
}
