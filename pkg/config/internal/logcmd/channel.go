package logcmd

import (
	"github.com/conclave-dev/conclave/internal/contract/input"
	"github.com/conclave-dev/conclave/pkg/config/internal/channel"
	"github.com/conclave-dev/conclave/pkg/config/internal/model"
)

// SetChannel is the log format of config.SetChannel; see docs/contribute/formats.md. Only append fields.
type SetChannel struct {
	Namespace, Name string
	IfRevision      uint64
	// Record is the output of channel.Encode, or empty to remove the channel.
	Record []byte
}

// Check implements Command.
func (f *SetChannel) Check() error {
	_, err := f.Channel()
	return err
}

// AccessScope implements Command.
func (f *SetChannel) AccessScope() (string, bool) { return f.Namespace, true }

// Channel returns the checked record with IfRevision as its revision, or nil for a removal.
func (f *SetChannel) Channel() (*channel.Channel, error) {
	if err := model.CheckNamespace(f.Namespace); err != nil {
		return nil, err
	}
	if err := channel.CheckName(f.Name); err != nil {
		return nil, err
	}
	if len(f.Record) == 0 {
		if f.IfRevision == 0 {
			return nil, input.Invalidf("channel", "a removal needs the channel's revision")
		}
		return nil, nil
	}
	c, err := channel.Decode(f.Record)
	if err != nil {
		return nil, err
	}
	c.Name = f.Name
	c.Revision = f.IfRevision
	return c, nil
}

// checkLayout refuses a record with fields of a higher feature level than the command's layout. Members that
// know only the layout's level refuse it too, and all members must agree.
func (f *SetChannel) checkLayout(level uint64) error {
	if c, _ := f.Channel(); level < channel.RequiredLevel(c) {
		return input.Invalidf("channel", "its record needs feature level %d", channel.RequiredLevel(c))
	}
	return nil
}
