package inventory

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet/internal/winsys"
)

// addScanFindings adds the findings of warren's scan jobs to Defender's own findings. Such a
// finding is reported while its file exists, and for at least a day. A node that does not run as
// the service may not read the scan log, and adds nothing.
func addScanFindings(findings []*fleetv1.VirusFinding, logPath string, now time.Time) ([]*fleetv1.VirusFinding, error) {
	scanned, err := winsys.ScanFindings(logPath)
	if err != nil && !errors.Is(err, fs.ErrPermission) {
		return nil, fmt.Errorf("read the findings of warren posture scan: %w", err)
	}

	for _, f := range scanned {
		if _, err := os.Lstat(f.Path); errors.Is(err, fs.ErrNotExist) && now.Sub(f.Time) >= recentPeriod {
			continue
		}
		if !slices.ContainsFunc(findings, func(other *fleetv1.VirusFinding) bool { return strings.EqualFold(other.GetPath(), f.Path) }) {
			findings = append(findings, &fleetv1.VirusFinding{Path: f.Path, Signature: f.Threat, Time: f.Time.UnixMilli()})
		}
	}

	slices.SortFunc(findings, func(a, b *fleetv1.VirusFinding) int { return cmp.Compare(a.GetPath(), b.GetPath()) })
	return findings, nil
}
