package command

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/conclave-dev/conclave/pkg/client"
)

const (
	// unresolved stands for a time's revision until the command connects. No store reaches it.
	unresolved = math.MaxUint64
	// clockSkew is how far ahead of this machine's clock a time may be.
	clockSkew = time.Minute
)

var (
	// The layouts without a zone are in local time.
	dateLayouts  = []string{time.RFC3339, "2006-01-02T15:04Z07:00", "2006-01-02T15:04:05", "2006-01-02T15:04"}
	clockLayouts = []string{"15:04", "15:04:05", "15:04Z07:00", "15:04:05Z07:00"}
)

// Point is the value of a flag that takes a revision or a time.
type Point struct {
	Env *Env
	// Time is zero if the flag is absent or has a revision.
	Time     time.Time
	Revision uint64
	// text is the flag's argument.
	text string
}

// Set implements pflag.Value.
func (p *Point) Set(text string) (err error) {
	*p = Point{Env: p.Env, text: text}
	if revision, err := strconv.ParseUint(text, 10, 64); err == nil {
		p.Revision = revision
		return nil
	}
	p.Time, err = parseTime(text, p.Env.now())
	return err
}

func (p *Point) String() string {
	if !strings.Contains(p.text, ":") {
		return p.text
	}
	// NormalizeFlags has made the text lower case. Restore the T and Z of a time.
	return strings.ToUpper(p.text)
}

// Type implements pflag.Value.
func (p *Point) Type() string { return "REVISION|TIME" }

func (env *Env) now() time.Time {
	if env.Now == nil {
		return time.Now()
	}
	return env.Now()
}

// parseTime reads an age, a date with a time, or a time of day, which means its last occurrence.
func parseTime(text string, now time.Time) (time.Time, error) {
	if age, err := time.ParseDuration(normalizeDuration(text)); err == nil && age >= 0 && text[0] != '+' {
		return now.Add(-age), nil
	}
	text = strings.Replace(strings.ToUpper(text), " ", "T", 1)
	for _, layout := range dateLayouts {
		if t, err := time.ParseInLocation(layout, text, now.Location()); err == nil && t.Unix() >= 0 {
			return t, nil
		}
	}
	for _, layout := range clockLayouts {
		clock, err := time.Parse(layout, text)
		if err != nil {
			continue
		}
		if strings.HasSuffix(layout, "Z07:00") {
			// The text names a zone, in which today may be another date.
			_, offset := clock.Zone()
			now = now.In(time.FixedZone("", offset))
		}
		return lastOccurrence(clock, now), nil
	}
	return time.Time{}, errors.New("expected a revision, a local time such as 10:30, an age such as 1h, or a time such as 2026-12-24T03:17:00Z")
}

// lastOccurrence returns clock's time of day in now's zone: today's, or yesterday's if today's is more than
// clockSkew ahead.
func lastOccurrence(clock, now time.Time) time.Time {
	timeOnDay := func(day int) time.Time {
		return time.Date(now.Year(), now.Month(), day,
			clock.Hour(), clock.Minute(), clock.Second(), clock.Nanosecond(), now.Location())
	}
	today := timeOnDay(now.Day())
	if today.After(now.Add(clockSkew)) {
		return timeOnDay(now.Day() - 1)
	}
	return today
}

// RevisionPoint is a Point whose time Env.Open resolves to a revision. The command's first argument must be the
// namespace.
type RevisionPoint struct {
	Point
	// AllowZero accepts a time before the store's first write. To most commands, revision 0
	// means the latest.
	AllowZero bool
	// BelowFloor, unless nil, is asked for a time that the namespace's history no longer reaches. It returns the
	// revision to use, or 0.
	BelowFloor func(context.Context, *client.Client, time.Time) (uint64, error)
	// target receives the revision.
	target *uint64
}

// PointFlag adds a flag that takes a revision or a time. For a time, *revision is valid
// only after Env.Open.
func PointFlag(env *Env, cmd *cobra.Command, revision *uint64, name, usage string) *RevisionPoint {
	p := &RevisionPoint{Point: Point{Env: env}, target: revision}
	env.points = append(env.points, p)
	cmd.Flags().Var(p, name, usage)
	CompleteFlag(cmd, name, cobra.NoFileCompletions)
	return p
}

// AtFlags adds --at, and --revision as another name for it.
func AtFlags(env *Env, cmd *cobra.Command, revision *uint64, usage string) {
	at := PointFlag(env, cmd, revision, "at", usage+", such as 42, 10:30 or 1h")
	cmd.Flags().Var(at, "revision", "same as --at")
	cmd.MarkFlagsMutuallyExclusive("at", "revision")
}

// Set implements pflag.Value.
func (p *RevisionPoint) Set(text string) error {
	if err := p.Point.Set(text); err != nil {
		return err
	}
	if p.Time.After(p.Env.now().Add(clockSkew)) {
		return errors.New("the time is in the future; check its date and zone")
	}
	*p.target = p.Revision
	if !p.Time.IsZero() {
		*p.target = unresolved
	}
	return nil
}

// resolvePoints asks for the revision of each time, and prints it.
func (env *Env) resolvePoints(ctx context.Context, c *client.Client) error {
	for _, p := range env.points {
		if p.Time.IsZero() || *p.target != unresolved {
			continue
		}
		var readOpts client.ReadOptions
		if f := env.Cmd.Flag("consistency"); f != nil && f.Value.String() == string(client.Local) {
			readOpts.Consistency = client.Local
		}
		revision, err := c.RevisionAt(ctx, env.Cmd.Flags().Arg(0), p.Time, readOpts)
		if errors.Is(err, client.CodePruned) && p.BelowFloor != nil {
			older, olderErr := p.BelowFloor(ctx, c, p.Time)
			if errors.Is(olderErr, context.DeadlineExceeded) {
				// The search reads every newer version. Keep the first error, which says how far history reaches.
				env.Warnf("the search of the key's last writes timed out; to finish it, raise --timeout")
			} else if older != 0 || olderErr != nil {
				revision, err = older, olderErr
			}
		}
		if err != nil {
			return err
		}
		if revision == 0 && !p.AllowZero {
			return fmt.Errorf("the store was empty at %s; name a later time, or a revision from: %s log",
				FormatTime(p.Time), env.ProgramName())
		}
		*p.target = revision
		env.Notef("%s is revision %d", FormatTime(p.Time), revision)
	}
	return nil
}
