package plan

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Kubernetes runs the backup schedule. The operator reads it only to notice that
// backups have stopped, which a CronJob's status doesn't show.

var scheduleMacros = map[string]string{
	"@yearly": "0 0 1 1 *", "@annually": "0 0 1 1 *", "@monthly": "0 0 1 * *", "@weekly": "0 0 * * 0",
	"@daily": "0 0 * * *", "@midnight": "0 0 * * *", "@hourly": "0 * * * *",
}

// nextRun returns a CronJob schedule's first run after a time. It returns the zero
// time for a schedule that is invalid or never runs.
func nextRun(schedule string, after time.Time) time.Time {
	if text, ok := strings.CutPrefix(schedule, "@every "); ok {
		period, err := time.ParseDuration(text)
		if err != nil {
			return time.Time{}
		}
		return after.Add(max(period, time.Second))
	}
	fields := strings.Fields(cmp.Or(scheduleMacros[schedule], schedule))
	if len(fields) != 5 {
		return time.Time{}
	}
	minutes, hours, days := parseCronField(fields[0], 0, 59, ""), parseCronField(fields[1], 0, 23, ""), parseCronField(fields[2], 1, 31, "")
	months := parseCronField(fields[3], 1, 12, "jan feb mar apr may jun jul aug sep oct nov dec")
	weekdays := parseCronField(fields[4], 0, 6, "sun mon tue wed thu fri sat")
	if slices.Contains([]cronField{minutes, hours, days, months, weekdays}, cronField{}) {
		return time.Time{}
	}
	const day = 24 * time.Hour
	end := after.AddDate(5, 0, 0) // Kubernetes looks no further.
	for t := after.UTC().Truncate(time.Minute).Add(time.Minute); t.Before(end); {
		// If both day fields are restricted, a day needs to match only one.
		inMonth, inWeek := days.has(t.Day()), weekdays.has(int(t.Weekday()))
		today := inMonth && inWeek || !days.star && !weekdays.star && (inMonth || inWeek)
		switch {
		case !today || !months.has(int(t.Month())):
			t = t.Truncate(day).Add(day)
		case !hours.has(t.Hour()) || !minutes.has(t.Minute()):
			t = t.Add(time.Minute)
		default:
			return t
		}
	}
	return time.Time{}
}

// cronField is a set of values. The zero value stands for an invalid field.
type cronField struct {
	bits uint64
	star bool
}

func (f cronField) has(value int) bool { return f.bits>>value&1 == 1 }

// parseCronField reads a list of *, N or N-M, each with an optional /STEP.
func parseCronField(text string, least, most int, names string) (field cronField) {
	number := func(text string) int {
		if i := slices.Index(strings.Fields(names), strings.ToLower(text)); i >= 0 {
			return least + i
		}
		if n, err := strconv.Atoi(text); err == nil {
			return n
		}
		return -1
	}
	for part := range strings.SplitSeq(text, ",") {
		span, stepText, stepped := strings.Cut(part, "/")
		from, to, ranged := strings.Cut(span, "-")
		first, last, step := number(from), number(from), 1
		if stepped {
			last, step = most, min(number(stepText), most+1)
		}
		if ranged {
			last = number(to)
		}
		if span == "*" || span == "?" {
			first, last, field.star = least, most, field.star || step == 1
		}
		if first < least || last > most || first > last || step < 1 {
			return cronField{}
		}
		for value := first; value <= last; value += step {
			field.bits |= 1 << value
		}
	}
	return field
}
