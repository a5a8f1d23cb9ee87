//go:build linux || windows

package inventory

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet/internal/winpkg"
)

// fakeManagers stands for winget and Chocolatey.
type fakeManagers struct {
	programs map[string][]*fleetv1.OutdatedProgram
	errs     map[string]error
	lastJob  string
	asked    int
}

func (f *fakeManagers) source() outdatedReader {
	return outdatedReader{
		jobStamp: func() string { return f.lastJob },
		listOutdated: func(_ context.Context, manager string) ([]*fleetv1.OutdatedProgram, error) {
			if manager == winpkg.Winget {
				f.asked++
			}
			return f.programs[manager], f.errs[manager]
		},
	}
}

func TestOutdatedProgramsAreUnknownUnlessTheManagersAnswer(t *testing.T) {
	type list = []*fleetv1.OutdatedProgram
	git := &fleetv1.OutdatedProgram{Id: "Git.Git", Available: "2"}
	missing := winpkg.ErrNotInstalled
	for name, c := range map[string]struct {
		winget, choco       list
		wingetErr, chocoErr error
		outdated, pinned    uint32
		unknown             string
	}{
		"all current":      {},
		"both managers":    {winget: list{git}, choco: list{git, {Available: "2", Pinned: true}}, outdated: 2, pinned: 1},
		"only winget":      {winget: list{git}, chocoErr: missing, outdated: 1},
		"only Chocolatey":  {wingetErr: missing, unknown: "install winget"},
		"neither":          {wingetErr: missing, chocoErr: missing, unknown: "neither winget nor"},
		"one fails":        {winget: list{git}, chocoErr: errors.New("broken"), outdated: 1, unknown: "broken"},
		"not in a source":  {choco: list{{Id: "in-house"}}, unknown: "sources lack in-house"},
		"too many to list": {winget: slices.Repeat(list{git}, 300), outdated: 300, unknown: "first 200"},
	} {
		f := &fakeManagers{
			programs: map[string]list{winpkg.Winget: c.winget, winpkg.Choco: c.choco},
			errs:     map[string]error{winpkg.Winget: c.wingetErr, winpkg.Choco: c.chocoErr},
		}
		r, err := f.source().readPrograms(t.Context(), readRequest{now: time.Now()})
		check(t, err) // an error would raise InventoryUnreadable

		got := r.Part.GetPrograms()
		hasReason := strings.Contains(got.GetUnknown(), c.unknown) && (got.GetUnknown() == "") == (c.unknown == "")
		if !hasReason || got.GetOutdated() != c.outdated || got.GetPinned() != c.pinned || len(got.GetPrograms()) > maxOutdated {
			t.Errorf("%s: got %v", name, got)
		}
		if r.Part.GetUpdates() != nil || len(r.Gauges)+len(r.facts) > 0 {
			t.Errorf("%s: programs count as updates, or have series or events", name)
		}
	}
}

func TestManagersAreAskedSeldom(t *testing.T) {
	f := &fakeManagers{}
	now := time.Now()
	var last reading
	wantAsked := func(within time.Duration, want int) {
		t.Helper()
		f.asked = 0
		for end := now.Add(within); now.Before(end); now = now.Add(10 * time.Minute) {
			var err error
			last, err = f.source().readPrograms(t.Context(), readRequest{now: now, last: last})
			check(t, err)
		}
		equal(t, f.asked, want)
	}

	wantAsked(2*day, 1)
	wantAsked(time.Hour, 1)

	f.lastJob = "another"
	wantAsked(day, 1)

	f.lastJob = "a third"
	f.errs = map[string]error{winpkg.Winget: errors.New("no network")}
	wantAsked(day, 4)
	wantAsked(10*day, 5)
}
