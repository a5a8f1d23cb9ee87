package agent

import (
	"bytes"
	"crypto/sha256"
	"io"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	snapshotv1 "warren/api/warren/snapshot/v1"
	"warren/feature/snapshots/restic"
)

const (
	// samples is how many files of a backup the store restores, and sampleSize how much of each.
	samples, sampleSize = 4, 8 << 20
	// searched bounds the entries that are looked at for samples, and maxSamplePath their paths.
	searched, maxSamplePath = 20_000, 1024
)

// sample is a file as it was before the backup.
type sample struct {
	*snapshotv1.Sample
	file     string
	modified time.Time
	size     int64
}

// pick chooses files at random, and hashes them. Each is the first file of a search that goes
// through the folders in a random order, so that large trees are not read whole.
func pick(paths, excludes []string) (out []sample) {
	left := searched
	var search func(path string) bool
	search = func(path string) bool {
		info, err := os.Lstat(path)
		if left--; err != nil || left < 0 || len(path) > maxSamplePath || !utf8.ValidString(path) || excluded(path, excludes) {
			return false
		}
		if info.Mode().IsRegular() && !slices.ContainsFunc(out, func(s sample) bool { return s.file == path }) {
			s, ok := readSample(path, sampleSize)
			if ok {
				out = append(out, s)
			}
			return ok
		}
		if !info.IsDir() {
			return false
		}
		entries, _ := someEntries(path, 1000) // restic reports what cannot be read
		rand.Shuffle(len(entries), func(i, j int) { entries[i], entries[j] = entries[j], entries[i] })
		return slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return search(filepath.Join(path, e.Name())) })
	}
	for range samples {
		_ = slices.ContainsFunc(rand.Perm(len(paths)), func(i int) bool { return search(paths[i]) }) // until a path has one
	}
	return out
}

func someEntries(dir string, n int) ([]fs.DirEntry, error) {
	f, err := os.Open(dir)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return f.ReadDir(n)
}

// excluded knows restic's simple patterns. The store passes over a sample that another one excludes.
func excluded(path string, patterns []string) bool {
	return slices.ContainsFunc(patterns, func(pattern string) bool {
		pattern = strings.TrimPrefix(filepath.Clean(pattern), "**"+string(filepath.Separator))
		whole, _ := filepath.Match(pattern, path) // restic refuses a malformed pattern
		name, _ := filepath.Match(pattern, filepath.Base(path))
		return whole || name
	})
}

func readSample(file string, length int64) (s sample, ok bool) {
	f, err := os.Open(file)
	if err != nil {
		return s, false
	}
	defer f.Close()
	h := sha256.New()
	n, err := io.Copy(h, io.LimitReader(f, length))
	info, statErr := f.Stat()
	if err != nil || statErr != nil {
		return s, false
	}
	return sample{&snapshotv1.Sample{Path: restic.SnapshotPath(file), Length: n, Sha256: h.Sum(nil)}, file, info.ModTime(), info.Size()}, true
}

// unchanged gives those that are the same after the backup or have only grown, as logs do. Their
// beginnings are then what restic has read.
func unchanged(before []sample) (out []*snapshotv1.Sample) {
	for _, s := range before {
		after, ok := readSample(s.file, s.GetLength())
		if ok && (after.modified.Equal(s.modified) || after.size > s.size) && bytes.Equal(after.GetSha256(), s.GetSha256()) {
			out = append(out, s.Sample)
		}
	}
	return out
}
