package inventory

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet/series"
)

// maxBackupEntries bounds the files and folders that are looked at for one backup.
const maxBackupEntries = 2000

func distinct(list []string) []string { return slices.Compact(slices.Sorted(slices.Values(list))) }

// readOnHost lets a reader see the folders that are hidden from the service, such as /var/tmp.
func (cfg Config) readOnHost(read reader) reader {
	if cfg.WithHostFiles == nil {
		return read
	}
	return func(ctx context.Context, req request) (r reading, err error) {
		err = cfg.WithHostFiles(func() error {
			r, err = read(ctx, req)
			return err
		})
		return r, err
	}
}

// backups lets one that is missing or unreadable go on ageing, from its last file
// or from when it was first looked for.
func backups(patterns []string) reader {
	return func(_ context.Context, req request) (reading, error) {
		r := found(&fleetv1.Inventory{})
		r.Seen = map[string]time.Time{}
		var errs []error
		for _, pattern := range distinct(patterns) {
			newest, err := newestFile(pattern, req.now.Add(24*time.Hour))
			errs = append(errs, err)
			r.Seen[pattern] = cmp.Or(newest, req.last.Seen[pattern], req.now)
			r.Part.Backups = append(r.Part.Backups, &fleetv1.WatchedBackup{Path: pattern, Time: max(0, newest.UnixMilli())})
			r.Gauges = append(r.Gauges, gauge{Name: series.BackupAge, Thing: pattern, Time: r.Seen[pattern]})
		}
		return r, errors.Join(errs...)
	}
}

// newestFile searches what matches, breadth first. It passes over files dated
// after limit, and empty ones, which failed dumps leave behind, unless pattern
// names that very file.
func newestFile(pattern string, limit time.Time) (newest time.Time, err error) {
	queue, err := filepath.Glob(pattern)
	if err != nil {
		return newest, fmt.Errorf("%s: %w", pattern, err)
	}
	if len(queue) == 0 {
		queue = []string{pattern}
	}
	slices.Reverse(queue) // names with dates: the latest first
	for i, matches := 0, len(queue); i < len(queue); i++ {
		if i == maxBackupEntries {
			return newest, lacking("%s has more than %d files; watch a file that each backup writes", pattern, maxBackupEntries)
		}
		switch info, statErr := pick(i < matches, os.Stat, os.Lstat)(queue[i]); {
		case errors.Is(statErr, fs.ErrNotExist):
		case statErr != nil:
			err = statErr
		case info.IsDir() && len(queue) <= maxBackupEntries:
			entries, readErr := os.ReadDir(queue[i])
			err = cmp.Or(err, readErr)
			for _, e := range slices.Backward(entries) {
				queue = append(queue, filepath.Join(queue[i], e.Name()))
			}
		case info.Mode().IsRegular() && (info.Size() > 0 || queue[i] == pattern) && info.ModTime().After(newest) && info.ModTime().Before(limit):
			newest = info.ModTime()
		}
	}
	return newest, err
}
