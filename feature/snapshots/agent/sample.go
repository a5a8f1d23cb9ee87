package agent

import (
	"bytes"
	"crypto/sha256"
	"io"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"time"
	"unicode/utf8"

	snapshotv1 "warren/api/warren/snapshot/v1"
	"warren/feature/snapshots/restic"
	"warren/feature/snapshots/staging"
)

const (
	// samplesPerBackup is how many files the store restores to verify a backup. sampleBytes is how
	// much of each file it compares.
	samplesPerBackup = 4
	sampleBytes      = 8 << 20
	// maxSearchedEntries is the maximum number of files and folders that the search for samples
	// visits.
	maxSearchedEntries = 20_000
	maxSamplePathBytes = 1024
)

// sample is the hash of a file's beginning, with the file's size and modification time when it was read.
type sample struct {
	*snapshotv1.Sample
	file     string
	modified time.Time
	size     int64
}

// pickSamples chooses files below paths at random, and hashes their beginnings. Each sample is the
// first file found by a depth-first search in random order, so a large tree is not read in full.
func pickSamples(paths, excludes []string) []sample {
	if runtime.GOOS == "windows" {
		excludes = append(slices.Clip(excludes), "*.[oO][sS][tT]") // a shadow copy omits Outlook's caches
	}

	picker := samplePicker{excludes: excludes, budget: maxSearchedEntries}
	for range samplesPerBackup {
		for _, i := range rand.Perm(len(paths)) {
			path := paths[i]
			if staging.IsLink(path) {
				path += string(filepath.Separator) // a link to a folder is saved as that folder
			}
			if added := picker.addOneFrom(path); added {
				break
			}
		}
	}
	return picker.samples
}

// samplePicker is the state of pickSamples.
type samplePicker struct {
	excludes []string
	// budget is how many more files and folders the search may visit.
	budget  int
	samples []sample
}

// addOneFrom samples one file at or below path that has not been sampled yet. It reports whether it
// has found such a file.
func (p *samplePicker) addOneFrom(path string) (added bool) {
	info, err := os.Lstat(path)
	p.budget--
	// Skip what the backup will not contain, and paths that a sample cannot carry because they are
	// too long or not UTF-8.
	if err != nil || p.budget < 0 || len(path) > maxSamplePathBytes || !utf8.ValidString(path) || restic.IsExcluded(path, p.excludes) || isOnlineOnly(info) {
		return false
	}

	alreadyPicked := slices.ContainsFunc(p.samples, func(s sample) bool { return s.file == path })
	if info.Mode().IsRegular() && !alreadyPicked {
		s, ok := readSample(path, sampleBytes)
		if ok {
			p.samples = append(p.samples, s)
		}
		return ok
	}

	if !info.IsDir() {
		return false
	}
	entries, _ := readEntries(path, 1000) // restic reports unreadable folders
	rand.Shuffle(len(entries), func(i, j int) { entries[i], entries[j] = entries[j], entries[i] })
	for _, entry := range entries {
		if added := p.addOneFrom(filepath.Join(path, entry.Name())); added {
			return true
		}
	}
	return false
}

// readEntries returns up to n entries of a folder, or all of them if n is negative. With a positive
// n, an empty folder gives io.EOF.
func readEntries(dir string, n int) ([]fs.DirEntry, error) {
	f, err := os.Open(dir)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return f.ReadDir(n)
}

// readSample hashes the first length bytes of a file. ok is false if the file cannot be read.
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
	hashed := &snapshotv1.Sample{Path: restic.SnapshotPath(file), Length: n, Sha256: h.Sum(nil)}
	return sample{Sample: hashed, file: file, modified: info.ModTime(), size: info.Size()}, true
}

// unchangedSamples reads the sampled files again after the backup. It returns the samples whose
// files are unchanged or have only grown, as logs do. For those files, restic must have read the
// same bytes.
func unchangedSamples(samples []sample) (unchanged []*snapshotv1.Sample) {
	for _, before := range samples {
		after, ok := readSample(before.file, before.GetLength())
		sameOrGrown := after.modified.Equal(before.modified) || after.size > before.size
		if ok && sameOrGrown && bytes.Equal(after.GetSha256(), before.GetSha256()) {
			unchanged = append(unchanged, before.Sample)
		}
	}
	return unchanged
}
