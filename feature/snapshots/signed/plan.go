package signed

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"
	"unicode"

	jobv1 "warren/api/warren/job/v1"
	snapshotv1 "warren/api/warren/snapshot/v1"
	"warren/fleet/job"
	"warren/node/fault"
)

const (
	// MaxPaths is the maximum number of paths in a plan or a restore, and of exclude patterns in a
	// plan.
	MaxPaths = 100
	// MaxDumps is the maximum number of dumps in a plan.
	MaxDumps = 10

	// defaultSchedule is daily at 02:00.
	defaultSchedule = "0 2 * * *"
	// maxKeep is the maximum for each count of a retention rule: hourly, daily and so on.
	maxKeep = 500
	// maxDurationSeconds is the limit for a plan's maximum age, verification interval and restore
	// time.
	maxDurationSeconds = 5 * 365 * 24 * 3600
)

// Schedule returns a plan's schedule and the time zone to which its times refer. local is the
// machine's own zone, which applies if the plan names no zone.
func Schedule(p *snapshotv1.Plan, local *time.Location) (job.Schedule, *time.Location, error) {
	schedule, err := job.ParseSchedule(&jobv1.Schedule{Every: cmp.Or(p.GetEvery(), defaultSchedule), Zone: p.GetZone()})
	if err != nil {
		return schedule, nil, err
	}
	zone, err := schedule.Zone(local)
	return schedule, zone, err
}

// CompletePlan checks a plan that is about to be signed, and fills in the defaults of its unset fields.
func CompletePlan(p *snapshotv1.Plan, now time.Time) error {
	if err := checkContent(p); err != nil {
		return err
	}

	p.Every = cmp.Or(p.GetEvery(), defaultSchedule)
	schedule, _, err := Schedule(p, time.UTC)
	if err == nil {
		err = job.CheckNewCron(p.GetEvery())
	}
	if err != nil {
		return fault.New(fault.Invalid, "%w", err)
	}
	gap := longestGap(schedule, job.Minute(now))
	if gap == 0 {
		return fault.New(fault.Invalid, "the schedule %.40q never comes", p.GetEvery()).Try("one such as \"0 2 * * *\"").Says(fault.NeverDue)
	}

	if p.GetKeep() == nil {
		p.Keep = &snapshotv1.Keep{Daily: 7, Weekly: 4, Monthly: 12}
	}
	keep := p.GetKeep()
	largestCount := max(keep.GetHourly(), keep.GetDaily(), keep.GetWeekly(), keep.GetMonthly(), keep.GetYearly())
	if largestCount == 0 || largestCount > maxKeep {
		return fault.New(fault.Invalid, "a plan keeps from 1 to %d backups of a kind", maxKeep).Try("--keep daily=7,weekly=4,monthly=12")
	}

	// By default, a backup is overdue when the next one is late by half of the schedule's longest gap.
	grace := min(max(gap/2, 2*time.Minute), 24*time.Hour)
	p.MaxAgeSeconds = cmp.Or(p.GetMaxAgeSeconds(), int64((gap + grace).Seconds()))
	p.VerifySeconds = cmp.Or(p.GetVerifySeconds(), 7*24*3600)
	durations := []int64{p.GetMaxAgeSeconds(), p.GetVerifySeconds(), p.GetMaxRestoreSeconds()}
	if slices.Min(durations) < 0 || slices.Max(durations) > maxDurationSeconds {
		return fault.New(fault.Invalid, "the times of a plan are between a second and five years").Try("one such as 36h")
	}

	return nil
}

// checkContent checks a plan's paths, exclude patterns and dumps.
func checkContent(p *snapshotv1.Plan) error {
	switch {
	case len(p.GetPaths())+len(p.GetDumps()) == 0:
		return fault.New(fault.Invalid, "the plan has nothing to back up").Try("--path PATH or --dump NAME=COMMAND").Says(fault.NothingToBackUp)
	case len(p.GetPaths()) > MaxPaths || len(p.GetExcludes()) > MaxPaths || len(p.GetDumps()) > MaxDumps:
		return fault.New(fault.Invalid, "a plan has at most %d paths, %d patterns and %d dumps", MaxPaths, MaxPaths, MaxDumps).Try("several plans")
	case slices.Contains(p.GetExcludes(), ""):
		return fault.New(fault.Invalid, "a pattern is empty").Try("one such as --exclude '*.tmp'")
	}

	for _, path := range p.GetPaths() {
		if !IsAbsolute(path) {
			return fault.New(fault.Invalid, "%.200q is not an absolute path", path).Try(`one such as /srv/data or C:\Users`).Says(fault.NotAbsolute, path)
		}
	}

	fileName := regexp.MustCompile(`^\w[\w.-]{0,99}$`)
	seen := map[string]bool{}
	for _, dump := range p.GetDumps() {
		if !fileName.MatchString(dump.GetName()) || seen[dump.GetName()] || strings.TrimSpace(dump.GetCommand()) == "" {
			return fault.New(fault.Invalid, "dump %.100q needs a file name of its own and a command", dump.GetName()).Try("--dump 'shop.sql=pg_dump shop'")
		}
		seen[dump.GetName()] = true
	}
	return nil
}

// ContentHash returns a short hash of a plan's paths, exclude patterns and dumps. Each backup
// records this hash, so a different hash shows that the plan has changed since the backup.
func ContentHash(p *snapshotv1.Plan) []byte {
	h := sha256.New()
	fmt.Fprintf(h, "%q %q", p.GetPaths(), p.GetExcludes())
	for _, dump := range p.GetDumps() {
		fmt.Fprintf(h, "%q %q", dump.GetName(), dump.GetCommand())
	}
	return h.Sum(nil)[:8]
}

// IsAbsolute reports whether a path is absolute on Linux or on Windows, and has no control characters.
func IsAbsolute(path string) bool {
	if strings.ContainsFunc(path, unicode.IsControl) {
		return false
	}
	return strings.HasPrefix(path, "/") || hasDrive(path)
}

// hasDrive reports whether a path begins with a Windows drive, such as C:\ or C:/.
func hasDrive(path string) bool {
	hasLetterAndColon := len(path) >= 3 && unicode.IsLetter(rune(path[0])) && path[1] == ':'
	return hasLetterAndColon && (path[2] == '\\' || path[2] == '/')
}

// longestGap returns the longest time between two consecutive runs of a schedule after fromMinute,
// which is a result of job.Minute. It returns 0 if the schedule never runs.
func longestGap(schedule job.Schedule, fromMinute uint64) (gap time.Duration) {
	const (
		maxRuns        = 11_000 // more than a week of a schedule that runs every minute
		horizonMinutes = 5 * 366 * 24 * 60
	)

	run := schedule.Next(fromMinute)
	for i := 0; i < maxRuns && run != 0 && run < fromMinute+horizonMinutes; i++ {
		next := schedule.Next(run)
		if next != 0 {
			gap = max(gap, time.Duration(next-run)*time.Minute)
		}
		run = next
	}
	return gap
}
