package inventory

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet/internal/winpkg"
)

const (
	// askManagersEvery is long, because each manager takes seconds of processor time to answer.
	askManagersEvery = 2 * day
	maxOutdated      = 200
)

// outdatedPrograms reads which programs Chocolatey and winget could update. Its reading says
// itself what is unknown, and never fails, so that it changes no series and raises no alert.
type outdatedPrograms struct {
	// ask is winpkg.Folders.Outdated.
	ask func(ctx context.Context, manager string) ([]*fleetv1.OutdatedProgram, error)
	// lastJob returns a text that differs after each job that has dealt with programs.
	lastJob func() string
}

// read repeats the last reading until a new one is due, also across restarts of the node.
func (o outdatedPrograms) read(ctx context.Context, req request) (reading, error) {
	lastJob := o.lastJob()
	failures := number(req.last.Kept["failures"])
	age := req.now.Sub(time.UnixMilli(req.last.Part.GetPrograms().GetTime())).Abs()
	if lastJob == req.last.Kept["job"] && age < pauseAfter(failures) {
		return repeatPrograms(req.last), nil
	}

	programs, hasFailed := o.askManagers(ctx)
	programs.Time = req.now.UnixMilli()

	r := found(&fleetv1.Inventory{Programs: programs})
	r.Kept = map[string]string{"job": lastJob}
	if hasFailed {
		r.Kept["failures"] = strconv.FormatInt(failures+1, 10)
	}
	return r, nil
}

// pauseAfter returns how long a reading stands after so many failures in a row.
func pauseAfter(failures int64) time.Duration {
	retries := []time.Duration{time.Hour, 4 * time.Hour, 16 * time.Hour}
	if failures == 0 || failures > int64(len(retries)) {
		return askManagersEvery
	}
	return retries[failures-1]
}

// repeatPrograms copies the last reading, since the collector tidies what a source returns.
func repeatPrograms(last reading) reading {
	r := found(proto.CloneOf(last.Part.Inventory))
	r.Kept = last.Kept
	return r
}

func (o outdatedPrograms) askManagers(ctx context.Context) (_ *fleetv1.OutdatedPrograms, hasFailed bool) {
	fromChoco, chocoErr := o.ask(ctx, winpkg.Choco)
	fromWinget, wingetErr := o.ask(ctx, winpkg.Winget)

	// winget knows programs whoever has installed them, so Chocolatey's absence hides nothing.
	var doubts []string
	if errors.Is(wingetErr, winpkg.ErrNotInstalled) {
		doubts = append(doubts, pick(errors.Is(chocoErr, winpkg.ErrNotInstalled),
			"neither winget nor Chocolatey is installed; install one of them",
			"only Chocolatey's packages are checked; install winget for the other programs"))
	}
	for _, err := range []error{wingetErr, chocoErr} {
		if err != nil && !errors.Is(err, winpkg.ErrNotInstalled) {
			doubts = append(doubts, err.Error())
			hasFailed = true
		}
	}

	out := &fleetv1.OutdatedPrograms{}
	var unfound []string
	for _, p := range slices.Concat(fromChoco, fromWinget) {
		switch {
		case p.GetAvailable() == "":
			unfound = append(unfound, p.GetId())
			continue
		case p.GetPinned():
			out.Pinned++
		default:
			out.Outdated++
		}
		out.Programs = append(out.Programs, p)
	}

	if len(unfound) > 0 {
		doubts = append(doubts, fmt.Sprintf("Chocolatey's sources lack %.120s; check them with choco source list", strings.Join(unfound, ", ")))
	}
	if len(out.Programs) > maxOutdated {
		out.Programs = out.Programs[:maxOutdated]
		// The other lists have this format too, and the console translates it once.
		doubts = append(doubts, fmt.Sprintf("only the first %d %s are listed", maxOutdated, "programs"))
	}
	out.Unknown = strings.Join(doubts, "; ")
	return out, hasFailed
}
