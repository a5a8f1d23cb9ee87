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
	// outdatedCheckInterval is long, because each package manager takes seconds of processor time
	// to answer.
	outdatedCheckInterval = 2 * day
	maxOutdated           = 200
)

// outdatedReader finds the programs that Chocolatey and winget could update. It never returns an
// error, so that it changes no series and raises no alert. Instead, the reading's field Unknown
// says what could not be checked.
type outdatedReader struct {
	// listOutdated is winpkg.Folders.Outdated, except in tests.
	listOutdated func(ctx context.Context, manager string) ([]*fleetv1.OutdatedProgram, error)
	// jobStamp returns a text that changes after each job that has worked on programs.
	jobStamp func() string
}

// readPrograms asks the package managers if a check is due, or if a job has run since the last
// check. Otherwise it repeats the last reading, even one from before a restart of the node.
func (o outdatedReader) readPrograms(ctx context.Context, req readRequest) (reading, error) {
	jobStamp := o.jobStamp()
	failures := parseNumber(req.last.SavedValues["failures"])
	age := req.now.Sub(time.UnixMilli(req.last.Part.GetPrograms().GetTime())).Abs()
	if jobStamp == req.last.SavedValues["job"] && age < nextCheckDelay(failures) {
		return copyLastPrograms(req.last), nil
	}

	programs, hasFailed := o.queryManagers(ctx)
	programs.Time = req.now.UnixMilli()

	r := newReading(&fleetv1.Inventory{Programs: programs})
	r.SavedValues = map[string]string{"job": jobStamp}
	if hasFailed {
		r.SavedValues["failures"] = strconv.FormatInt(failures+1, 10)
	}
	return r, nil
}

// nextCheckDelay returns the time until the next check, given the number of consecutive failures.
func nextCheckDelay(failures int64) time.Duration {
	retries := []time.Duration{time.Hour, 4 * time.Hour, 16 * time.Hour}
	if failures == 0 || failures > int64(len(retries)) {
		return outdatedCheckInterval
	}
	return retries[failures-1]
}

// copyLastPrograms returns a copy of the last reading. It must be a copy, because the collector
// sanitises a source's result in place.
func copyLastPrograms(last reading) reading {
	r := newReading(proto.CloneOf(last.Part.Inventory))
	r.SavedValues = last.SavedValues
	return r
}

// queryManagers asks Chocolatey and winget. hasFailed is true if one of them is installed and has
// returned an error.
func (o outdatedReader) queryManagers(ctx context.Context) (_ *fleetv1.OutdatedPrograms, hasFailed bool) {
	fromChoco, chocoErr := o.listOutdated(ctx, winpkg.Choco)
	fromWinget, wingetErr := o.listOutdated(ctx, winpkg.Winget)

	// winget knows all programs, however they were installed. So only a missing winget leaves
	// programs unchecked.
	var unknownReasons []string
	if errors.Is(wingetErr, winpkg.ErrNotInstalled) {
		unknownReasons = append(unknownReasons, ifElse(errors.Is(chocoErr, winpkg.ErrNotInstalled),
			"neither winget nor Chocolatey is installed; install one of them",
			"only Chocolatey's packages are checked; install winget for the other programs"))
	}
	for _, err := range []error{wingetErr, chocoErr} {
		if err != nil && !errors.Is(err, winpkg.ErrNotInstalled) {
			unknownReasons = append(unknownReasons, err.Error())
			hasFailed = true
		}
	}

	result := &fleetv1.OutdatedPrograms{}
	var notInSources []string
	for _, p := range slices.Concat(fromChoco, fromWinget) {
		// A program without an available version is one that Chocolatey's sources lack, so it could
		// not be checked.
		switch {
		case p.GetAvailable() == "":
			notInSources = append(notInSources, p.GetId())
			continue
		case p.GetPinned():
			result.Pinned++
		default:
			result.Outdated++
		}
		result.Programs = append(result.Programs, p)
	}

	if len(notInSources) > 0 {
		unknownReasons = append(unknownReasons, fmt.Sprintf("Chocolatey's sources lack %.120s; check them with choco source list", strings.Join(notInSources, ", ")))
	}
	if len(result.Programs) > maxOutdated {
		result.Programs = result.Programs[:maxOutdated]
		// Other cut lists use the same format string, so that the console needs only one
		// translation.
		unknownReasons = append(unknownReasons, fmt.Sprintf("only the first %d %s are listed", maxOutdated, "programs"))
	}
	result.Unknown = strings.Join(unknownReasons, "; ")
	return result, hasFailed
}
