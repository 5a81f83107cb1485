package config

// A command is encoded as
//
//	kind (1 byte) | version of the kind's layout (1 byte) | msgpack array
//
// Fields are only ever appended to an array, and every time the layout's
// version grows. A member that doesn't know a kind or version can tell, instead
// of taking a new command for an old one.
type commandKind uint8

const (
	kindPut               commandKind = 1
	kindDelete            commandKind = 2
	kindRecover           commandKind = 3
	kindTxn               commandKind = 4
	kindRollback          commandKind = 5
	kindSettings          commandKind = 6
	kindNamespaceSettings commandKind = 7
	kindGuarded           commandKind = 8
	kindAttachSchema      commandKind = 9
	kindDetachSchema      commandKind = 10
	kindFirstLevel        commandKind = 11
	kindPermitted         commandKind = 12
	kindSetAccess         commandKind = 13
	kindMakeRelease       commandKind = 14
	kindDeleteRelease     commandKind = 15
	kindReleaseRollback   commandKind = 16
	kindSetChannel        commandKind = 17
	kindPurge             commandKind = 20
	kindReasoned          commandKind = 24
	kindRevert            commandKind = 25
	kindCompressed        commandKind = 32
)

// commandHeaderBytes is what stands before the array.
const commandHeaderBytes = 2

// A commandRow says how a kind of command is decoded and admitted.
type commandRow struct {
	// fields returns an empty command to decode into.
	fields func() commandFields
	// layouts holds version 1, 2 and so on.
	layouts []commandLayout
	// bulk is set if the command may change a whole revision's worth of keys. Such commands take turns.
	bulk bool
}

// A commandLayout is one version of a kind.
type commandLayout struct {
	// length is the number of array elements.
	length int
	// level is the feature level from which the log may hold the layout.
	level uint64
	// growth is what the command may add to the state, beyond its own size and one write.
	growth int64
}

// commands has a row for each kind of command. A new command needs a kind, a row, and the
// methods of commandFields.
var commands = [256]commandRow{
	kindPut:               {fields: empty[putFields], layouts: []commandLayout{{6, 1, 0}}},
	kindDelete:            {fields: empty[deleteFields], layouts: []commandLayout{{4, 1, 0}}},
	kindRecover:           {fields: empty[recoverFields], layouts: []commandLayout{{1, 1, 0}}},
	kindTxn:               {fields: empty[txnFields], layouts: []commandLayout{{4, 1, 0}, {4, ReleaseLevel, (MaxLargeTxnOperations - 1) * writeOverheadBytes}}},
	kindRollback:          {fields: empty[rollbackFields], layouts: []commandLayout{{4, 1, MaxRevisionBytes}, {5, 1, MaxRevisionBytes}}, bulk: true},
	kindSettings:          {fields: empty[settingsFields], layouts: []commandLayout{{8, 1, 0}}},
	kindNamespaceSettings: {fields: empty[namespaceSettingsFields], layouts: []commandLayout{{4, 1, 0}}},
	kindGuarded:           {fields: empty[guardedFields], layouts: []commandLayout{{5, 1, 0}}},
	kindAttachSchema:      {fields: empty[attachFields], layouts: []commandLayout{{5, 1, 0}}},
	kindDetachSchema:      {fields: empty[detachFields], layouts: []commandLayout{{4, 1, 0}}},
	kindFirstLevel:        {fields: empty[firstLevelFields], layouts: []commandLayout{{1, 1, 0}}},
	kindPermitted:         {fields: empty[permittedFields], layouts: []commandLayout{{5, AccessLevel, 0}}},
	kindSetAccess:         {fields: empty[accessFields], layouts: []commandLayout{{4, AccessLevel, 0}, {4, SensitiveLevel, 0}}}, // 2 has sensitive prefixes
	kindMakeRelease:       {fields: empty[makeReleaseFields], layouts: makeReleaseLayouts, bulk: true},
	kindDeleteRelease:     {fields: empty[deleteReleaseFields], layouts: []commandLayout{{3, ReleaseLevel, 0}}},
	kindReleaseRollback:   {fields: empty[releaseRollbackFields], layouts: []commandLayout{{6, ReleaseLevel, MaxRevisionBytes}}, bulk: true},
	kindSetChannel:        {fields: empty[channelFields], layouts: setChannelLayouts},
	kindPurge:             {fields: empty[purgeFields], layouts: []commandLayout{{1, FloorLevel, 0}}},
	kindReasoned:          {fields: empty[reasonedFields], layouts: []commandLayout{{2, ReasonLevel, 0}}},
	kindRevert:            {fields: empty[revertFields], layouts: []commandLayout{{2, ReasonLevel, MaxRevisionBytes}}, bulk: true},
	kindCompressed:        {fields: empty[compressedFields], layouts: []commandLayout{{1, CompressionLevel, 0}}},
}

var makeReleaseLayouts = []commandLayout{
	{4, ReleaseLevel, MaxRevisionBytes + releaseOverheadBytes + MaxAuthorBytes},
	{5, LayersLevel, MaxRevisionBytes + releaseOverheadBytes + MaxAuthorBytes},
}

var setChannelLayouts = []commandLayout{
	{4, ChannelLevel, channelOverheadBytes},
	{4, FleetLevel, channelOverheadBytes},
	{4, RetryLevel, channelOverheadBytes},
	{4, LayersLevel, channelOverheadBytes},
}

// commandFields is a decoded command.
type commandFields interface {
	check() error
	// ruledBy returns the namespace whose rules decide the command, or "" for the
	// store. It returns false if no rules do.
	ruledBy() (namespace string, ruled bool)
	// apply carries out the command, which stands at index in the log.
	apply(s *State, index uint64) Result
}

func empty[F any, P interface {
	*F
	commandFields
}]() commandFields {
	return P(new(F))
}

func (f *putFields) apply(s *State, _ uint64) Result               { return s.put(f) }
func (f *deleteFields) apply(s *State, _ uint64) Result            { return s.delete(f) }
func (f *recoverFields) apply(s *State, _ uint64) Result           { return s.recover(f) }
func (f *txnFields) apply(s *State, _ uint64) Result               { return s.txn(f) }
func (f *rollbackFields) apply(s *State, _ uint64) Result          { return s.rollback(f) }
func (f *settingsFields) apply(s *State, _ uint64) Result          { return s.putSettings(f) }
func (f *namespaceSettingsFields) apply(s *State, _ uint64) Result { return s.putNamespaceSettings(f) }
func (f *guardedFields) apply(s *State, index uint64) Result       { return s.guarded(index, f) }
func (f *attachFields) apply(s *State, _ uint64) Result            { return s.attachSchema(f) }
func (f *detachFields) apply(s *State, _ uint64) Result            { return s.detachSchema(f) }
func (f *firstLevelFields) apply(s *State, _ uint64) Result        { return s.firstLevel(f) }
func (f *permittedFields) apply(s *State, index uint64) Result     { return s.permitted(index, f) }
func (f *accessFields) apply(s *State, _ uint64) Result            { return s.setAccess(f) }
func (f *makeReleaseFields) apply(s *State, _ uint64) Result       { return s.makeRelease(f) }
func (f *deleteReleaseFields) apply(s *State, _ uint64) Result     { return s.deleteRelease(f) }
func (f *releaseRollbackFields) apply(s *State, _ uint64) Result   { return s.rollbackToRelease(f) }
func (f *channelFields) apply(s *State, _ uint64) Result           { return s.setChannel(f) }
func (f *purgeFields) apply(s *State, _ uint64) Result             { return s.purge(f) }
func (f *reasonedFields) apply(s *State, index uint64) Result      { return s.reasoned(index, f) }
func (f *revertFields) apply(s *State, _ uint64) Result            { return s.revert(f) }
