package inventory

import (
	"context"
	"path/filepath"
	"strings"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet/internal/wua"
)

// windowsUpdatesSource returns the source for Windows Update. Its interval is long, since even an
// offline search keeps Windows busy for a while. It is also read after a job has searched for or
// installed updates.
func windowsUpdatesSource() *source {
	folder := wua.Folder()
	jobRecords := strings.TrimPrefix(folder, filepath.VolumeName(folder)) + `\*`
	return &source{section: "updates", read: readWindowsUpdates, watch: []string{jobRecords}, interval: 3 * time.Hour, costly: true}
}

func readWindowsUpdates(ctx context.Context, _ readRequest) (reading, error) {
	var agent wua.Agent
	defer agent.Close()
	missing, err := agent.Missing(ctx, false)
	if err != nil {
		return reading{}, err
	}

	u := &fleetv1.Updates{Packages: wua.Pending(missing)}
	switch searchedAt := wua.LastSearch(ctx); {
	case !searchedAt.IsZero():
		u.ListsTime = searchedAt.UnixMilli()
	case len(missing) == 0:
		return reading{}, unsupportedErrorf("Windows Update has not searched yet; warren patches apply does")
	}
	return updatesReading(u), nil
}
