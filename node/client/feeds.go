package client

import (
	"context"
	"io"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	jobv1 "warren/api/warren/job/v1"
	"warren/fleet/feed"
	"warren/fleet/patch"
)

// ErrNoWindows is ReduceFeed's error for a month of Microsoft's that has nothing on Windows.
var ErrNoWindows = feed.ErrNoWindows

// ReduceFeed makes the indexes of a file with a feed of advisories, for FeedService.Put. It calls progress
// with the number of each record of a zip. Its errors say what is wrong with "it", the file.
func ReduceFeed(ctx context.Context, file io.ReaderAt, size int64, progress func(done, all int)) ([]*fleetv1.FeedPart, error) {
	return feed.Reduce(ctx, feed.Source{ReaderAt: file, Size: size, Now: time.Now(), Progress: progress})
}

// MissedFixes returns the fixable findings of a report that the results of their jobs have left open.
func MissedFixes(before *fleetv1.VulnerabilityReport, results []*jobv1.Result) []patch.MissedFix {
	return patch.MissedFixes(before, results)
}
