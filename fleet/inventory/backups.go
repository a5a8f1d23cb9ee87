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

func sortedUnique(list []string) []string { return slices.Compact(slices.Sorted(slices.Values(list))) }

// withHostView wraps a reader so that it sees the folders that are hidden from the service, such as
// /var/tmp.
func (cfg Config) withHostView(read readFunc) readFunc {
	if cfg.WithHostFiles == nil {
		return read
	}
	return func(ctx context.Context, req readRequest) (r reading, err error) {
		err = cfg.WithHostFiles(func() error {
			r, err = read(ctx, req)
			return err
		})
		return r, err
	}
}

// backupReader returns a reader for the age of the newest file of each pattern. If a backup is
// missing or unreadable, its age keeps growing. It counts from the last known file, or else from
// the first reading.
func backupReader(patterns []string) readFunc {
	return func(_ context.Context, req readRequest) (reading, error) {
		r := newReading(&fleetv1.Inventory{})
		r.SavedTimes = map[string]time.Time{}
		var errs []error
		for _, pattern := range sortedUnique(patterns) {
			// Files that are dated more than a day ahead are ignored.
			newest, err := newestFileTime(pattern, req.now.Add(24*time.Hour))
			errs = append(errs, err)
			r.SavedTimes[pattern] = cmp.Or(newest, req.last.SavedTimes[pattern], req.now)
			r.Part.Backups = append(r.Part.Backups, &fleetv1.WatchedBackup{Path: pattern, Time: max(0, newest.UnixMilli())})
			r.Gauges = append(r.Gauges, gauge{Name: series.BackupAge, Subject: pattern, Time: r.SavedTimes[pattern]})
		}
		return r, errors.Join(errs...)
	}
}

// newestFileTime returns the modification time of the newest file that matches a pattern or lies in
// a matching folder. It searches breadth first, and ignores files dated after notAfter. It also
// ignores empty files, which failed dumps leave behind, unless the pattern names exactly that file.
func newestFileTime(pattern string, notAfter time.Time) (newest time.Time, err error) {
	queue, err := filepath.Glob(pattern)
	if err != nil {
		return newest, fmt.Errorf("%s: %w", pattern, err)
	}
	if len(queue) == 0 {
		queue = []string{pattern}
	}

	slices.Reverse(queue) // if the names contain dates, this puts the latest first
	for i, matchCount := 0, len(queue); i < len(queue); i++ {
		if i == maxBackupEntries {
			return newest, unsupportedErrorf("%s has more than %d files; watch a file that each backup writes", pattern, maxBackupEntries)
		}
		// Follow a symbolic link only if the pattern itself matches it.
		switch info, statErr := ifElse(i < matchCount, os.Stat, os.Lstat)(queue[i]); {
		case errors.Is(statErr, fs.ErrNotExist):
		case statErr != nil:
			err = statErr
		case info.IsDir() && len(queue) <= maxBackupEntries:
			entries, readErr := os.ReadDir(queue[i])
			err = cmp.Or(err, readErr)
			for _, e := range slices.Backward(entries) {
				queue = append(queue, filepath.Join(queue[i], e.Name()))
			}
		case info.Mode().IsRegular() && (info.Size() > 0 || queue[i] == pattern) && info.ModTime().After(newest) && info.ModTime().Before(notAfter):
			newest = info.ModTime()
		}
	}
	return newest, err
}
