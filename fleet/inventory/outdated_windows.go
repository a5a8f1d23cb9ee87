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

// ProgramsJobFile is the name of a file beside the journal of patch jobs. A job writes it to have
// the outdated programs read again.
const ProgramsJobFile = "programs"

// windowsPrograms looks every ten minutes whether a reading is due. It leaves a machine alone that
// has just booted, and may have no network yet.
func windowsPrograms() *source {
	jobFile := filepath.Join(wua.Folder(), ProgramsJobFile)
	programs := outdatedPrograms{
		ask:     winpkg.UsualFolders().Outdated,
		lastJob: func() string { return strconv.FormatInt(machine{}.modified(jobFile), 10) },
	}

	read := func(ctx context.Context, req request) (reading, error) {
		switch {
		case !windows.GetCurrentProcessToken().IsElevated():
			return found(&fleetv1.Inventory{Programs: &fleetv1.OutdatedPrograms{Unknown: "only the service can check programs; run warren install --now"}}), nil
		case justBooted():
			return repeatPrograms(req.last), nil
		}
		return programs.read(ctx, req)
	}
	return &source{section: "programs", read: read, watch: []string{jobFile}, every: 10 * time.Minute, costly: true, minor: true, neverPending: true}
}
