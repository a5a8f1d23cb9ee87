package inventory

import (
	"context"
	"path/filepath"
	"strconv"
	"time"

	"golang.org/x/sys/windows"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet/internal/winpkg"
	"warren/fleet/internal/wua"
)

// ProgramsJobFile is the name of a file beside the journal of patch jobs. A job writes this file to
// make the collector check for outdated programs again.
const ProgramsJobFile = "programs"

// windowsProgramsSource returns the source for outdated programs, which looks every ten minutes
// whether a check is due. It makes no check on a machine that has just booted, because the network
// may not be up yet.
func windowsProgramsSource() *source {
	jobFile := filepath.Join(wua.Folder(), ProgramsJobFile)
	outdated := outdatedReader{
		listOutdated: winpkg.DefaultFolders().Outdated,
		jobStamp:     func() string { return strconv.FormatInt(machine{}.newestModTime(jobFile), 10) },
	}

	read := func(ctx context.Context, req readRequest) (reading, error) {
		switch {
		case !windows.GetCurrentProcessToken().IsElevated():
			return newReading(&fleetv1.Inventory{Programs: &fleetv1.OutdatedPrograms{Unknown: "only the service can check programs; run warren install --now"}}), nil
		case justBooted():
			return copyLastPrograms(req.last), nil
		}
		return outdated.readPrograms(ctx, req)
	}
	return &source{section: "programs", read: read, watch: []string{jobFile}, interval: 10 * time.Minute, costly: true, minor: true, neverPending: true}
}
