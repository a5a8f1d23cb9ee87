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
	// MaxPaths bounds the paths of a plan or a restore, and a plan's patterns. MaxDumps bounds its dumps.
	MaxPaths, MaxDumps = 100, 10
	nightly            = "0 2 * * *"
	maxKeep            = 500
	maxTarget          = 5 * 365 * 24 * 3600 // seconds
)

// Schedule is when the plan runs, and in which zone on a machine whose own is local.
func Schedule(p *snapshotv1.Plan, local *time.Location) (job.Schedule, *time.Location, error) {
	s, err := job.ParseSchedule(&jobv1.Schedule{Every: cmp.Or(p.GetEvery(), nightly), Zone: p.GetZone()})
	if err != nil {
		return s, nil, err
	}
	zone, err := s.Zone(local)
	return s, zone, err
}

// Complete checks a new plan, and gives what was left out its default.
func Complete(p *snapshotv1.Plan, now time.Time) error {
	if err := checkContent(p); err != nil {
		return err
	}
	p.Every = cmp.Or(p.GetEvery(), nightly)
	schedule, _, err := Schedule(p, time.UTC)
	if err == nil {
		err = job.CheckNewCron(p.GetEvery())
	}
	if err != nil {
		return fault.New(fault.Invalid, "%w", err)
	}
	gap := longestGap(schedule, job.Minute(now))
	if gap == 0 {
		return fault.New(fault.Invalid, "the schedule %.40q never comes", p.GetEvery()).Try("one such as \"0 2 * * *\"")
	}
	if p.GetKeep() == nil {
		p.Keep = &snapshotv1.Keep{Daily: 7, Weekly: 4, Monthly: 12}
	}
	k := p.GetKeep()
	if most := max(k.GetHourly(), k.GetDaily(), k.GetWeekly(), k.GetMonthly(), k.GetYearly()); most == 0 || most > maxKeep {
		return fault.New(fault.Invalid, "a plan keeps from 1 to %d backups of a kind", maxKeep).Try("--keep daily=7,weekly=4,monthly=12")
	}
	grace := min(max(gap/2, 2*time.Minute), 24*time.Hour)
	p.MaxAgeSeconds = cmp.Or(p.GetMaxAgeSeconds(), int64((gap + grace).Seconds()))
	p.VerifySeconds = cmp.Or(p.GetVerifySeconds(), 7*24*3600)
	if targets := []int64{p.GetMaxAgeSeconds(), p.GetVerifySeconds(), p.GetMaxRestoreSeconds()}; slices.Min(targets) < 0 || slices.Max(targets) > maxTarget {
		return fault.New(fault.Invalid, "the times of a plan are between a second and five years").Try("one such as 36h")
	}
	return nil
}

func checkContent(p *snapshotv1.Plan) error {
	switch {
	case len(p.GetPaths())+len(p.GetDumps()) == 0:
		return fault.New(fault.Invalid, "the plan has nothing to back up").Try("--path PATH or --dump NAME=COMMAND")
	case len(p.GetPaths()) > MaxPaths || len(p.GetExcludes()) > MaxPaths || len(p.GetDumps()) > MaxDumps:
		return fault.New(fault.Invalid, "a plan has at most %d paths, %d patterns and %d dumps", MaxPaths, MaxPaths, MaxDumps).Try("several plans")
	case slices.Contains(p.GetExcludes(), ""):
		return fault.New(fault.Invalid, "a pattern is empty").Try("one such as --exclude '*.tmp'")
	}
	for _, path := range p.GetPaths() {
		if !Absolute(path) {
			return fault.New(fault.Invalid, "%.200q is not an absolute path", path).Try(`one such as /srv/data or C:\Users`)
		}
	}
	fileName, seen := regexp.MustCompile(`^\w[\w.-]{0,99}$`), map[string]bool{}
	for _, d := range p.GetDumps() {
		if !fileName.MatchString(d.GetName()) || seen[d.GetName()] || strings.TrimSpace(d.GetCommand()) == "" {
			return fault.New(fault.Invalid, "dump %.100q needs a file name of its own and a command", d.GetName()).Try("--dump 'shop.sql=pg_dump shop'")
		}
		seen[d.GetName()] = true
	}
	return nil
}

// Content is a short hash of what a plan saves.
func Content(p *snapshotv1.Plan) []byte {
	h := sha256.New()
	fmt.Fprintf(h, "%q %q", p.GetPaths(), p.GetExcludes())
	for _, d := range p.GetDumps() {
		fmt.Fprintf(h, "%q %q", d.GetName(), d.GetCommand())
	}
	return h.Sum(nil)[:8]
}

// Absolute tells whether a path is absolute on Linux or on Windows.
func Absolute(path string) bool {
	return !strings.ContainsFunc(path, unicode.IsControl) && (strings.HasPrefix(path, "/") || HasDrive(path))
}

// HasDrive tells whether a path begins as C:\ does.
func HasDrive(path string) bool {
	return len(path) >= 3 && unicode.IsLetter(rune(path[0])) && path[1] == ':' && (path[2] == '\\' || path[2] == '/')
}

// longestGap is the longest time between two of the coming runs; 0 if there are none.
func longestGap(s job.Schedule, from uint64) (gap time.Duration) {
	const looked = 11_000 // more than a week of minutes
	run := s.Next(from)
	for i := 0; i < looked && run != 0 && run < from+5*366*24*60; i++ {
		next := s.Next(run)
		if next != 0 {
			gap = max(gap, time.Duration(next-run)*time.Minute) //nolint:gosec // a few years
		}
		run = next
	}
	return gap
}
