package agent

import (
	"fmt"
	"io/fs"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"

	snapshotv1 "warren/api/warren/snapshot/v1"
	"warren/feature/snapshots/restic"
	"warren/internal/testing/faulttest"
)

// entry is what the test compares of a file, a folder or a link.
type entry struct {
	mode    fs.FileMode
	content string
	inode   uint64
}

func readTree(t *testing.T, dir string) map[string]entry {
	t.Helper()
	tree := map[string]entry{}
	err := filepath.Walk(dir, func(path string, info fs.FileInfo, err error) error {
		if err != nil {
			return err
		}
		content, _ := os.Readlink(path)
		if info.Mode().IsRegular() {
			var raw []byte
			raw, err = os.ReadFile(path)
			content = string(raw)
		}
		tree[path] = entry{info.Mode(), content, info.Sys().(*syscall.Stat_t).Ino}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return tree
}

// scramble gives about half of the names in a folder a new kind of entry. Each link to a folder gets a
// folder of its own in outside.
func scramble(random *rand.Rand, dir, outside string, depth int) {
	for _, name := range []string{"a", "b [1]", "c*", "d"} {
		path := filepath.Join(dir, name)
		elsewhere := filepath.Join(outside, fmt.Sprint(random.Uint64()))
		kind := random.IntN(16)
		if kind < 10 {
			_ = os.RemoveAll(path)
		}
		switch kind { // what fails leaves the name free, which is a case too
		case 0, 1:
			_ = os.WriteFile(path, []byte(elsewhere), fs.FileMode(0o600+0o44*kind))
		case 2, 3, 4:
			_ = os.Mkdir(path, fs.FileMode(0o700+kind))
		case 5:
			if info, err := os.Lstat(filepath.Join(dir, "a")); err == nil && info.Mode().IsRegular() {
				_ = os.Link(filepath.Join(dir, "a"), path)
			}
		case 6:
			_ = os.Mkdir(elsewhere, 0o755)
		case 7:
			_ = os.WriteFile(elsewhere, []byte("outside"), 0o644)
		}
		if kind >= 6 && kind <= 8 {
			_ = os.Symlink(elsewhere, path)
		}
		if info, err := os.Stat(path); err == nil && info.IsDir() && depth > 0 {
			scramble(random, path, outside, depth-1)
		}
	}
}

func TestARandomRestoreChangesOnlyWhatWasAskedFor(t *testing.T) {
	t.Parallel()
	w := newWorkbench(t)
	random := faulttest.Rand(t)
	w.sh(`mkdir outside data; cd data; mkdir $(seq 100)`)
	scrambleAll := func() {
		for n := range 100 {
			scramble(random, fmt.Sprint(w.dir, "/data/", n+1), w.dir+"/outside", 3)
		}
	}
	scrambleAll()
	scrambleAll()
	w.backUp(&snapshotv1.Plan{Paths: w.paths("data")})
	backup := readTree(t, w.dir+"/data")

	for _, overwrite := range []bool{false, true} {
		scrambleAll()
		wanted := slices.DeleteFunc(slices.Sorted(maps.Keys(backup))[1:], func(string) bool { return random.IntN(3) > 0 })
		c := comparison{T: t, backup: backup, before: readTree(t, w.dir), mayChange: map[string]bool{}, inodes: map[uint64]uint64{}}
		c.restore = w.restore(&snapshotv1.Permit{Paths: wanted, Overwrite: overwrite})
		c.after = readTree(t, w.dir)
		c.checkWanted()
		c.checkOthers()
	}
}

// comparison judges one restore.
type comparison struct {
	*testing.T
	*restore
	backup, before, after map[string]entry
	// mayChange has the places, without links, that the restore was to write.
	mayChange map[string]bool
	// inodes maps those of the backup to the restored ones.
	inodes map[uint64]uint64
}

func (c comparison) checkWanted() {
	var kept int64
	var leftOut []string
	for _, path := range slices.Sorted(maps.Keys(c.backup)) {
		contains := func(folder string) bool { return restic.Contains(folder, path) }
		isWanted := slices.ContainsFunc(c.permit.GetPaths(), contains)
		isOnTheWay := slices.ContainsFunc(c.permit.GetPaths(), func(wanted string) bool { return restic.Contains(path, wanted) })
		if (!isWanted && !isOnTheWay) || slices.ContainsFunc(leftOut, contains) {
			continue
		}
		folder, _ := filepath.EvalSymlinks(filepath.Dir(path))
		place := filepath.Join(folder, filepath.Base(path))
		saved := c.backup[path]
		old, existed := c.before[place]
		wasLink := old.mode.Type() == fs.ModeSymlink
		ledToFolder := old.mode.IsDir() || (wasLink && c.before[old.content].mode.IsDir())

		switch {
		case saved.mode.IsDir() && ledToFolder:
			if isWanted && c.permit.GetOverwrite() {
				folder, _ = filepath.EvalSymlinks(place)
				c.before[folder] = entry{mode: saved.mode, inode: c.before[folder].inode} // checkOthers expects that
			}
		case old.mode.IsDir(), saved.mode.IsDir() && wasLink, existed && !isWanted:
			leftOut = append(leftOut, path)
			if c.report.Failed[path] == "" {
				c.Errorf("the conflict at %s is not reported", path)
			}
		case existed && !c.permit.GetOverwrite():
			leftOut = append(leftOut, path)
			kept++
		default:
			c.checkRestored(saved, place)
		}
	}

	failed := len(leftOut) - int(kept)
	if c.report.Skipped != kept || c.report.Files != int64(len(c.mayChange)) || len(c.report.Failed) != failed || failed == 0 {
		c.Errorf("%d were restored, %d kept and %d in conflict, but the report is %+v", len(c.mayChange), kept, failed, c.report)
	}
}

func (c comparison) checkRestored(saved entry, place string) {
	c.mayChange[place] = true
	got := c.after[place]
	if c.inodes[saved.inode] == 0 {
		c.inodes[saved.inode] = got.inode
	}
	if want := (entry{saved.mode, saved.content, c.inodes[saved.inode]}); got != want {
		c.Errorf("%s is %v, want %v", place, got, want)
	}
}

func (c comparison) checkOthers() {
	for _, tree := range []map[string]entry{c.before, c.after} {
		for path := range tree {
			if !c.mayChange[path] && c.before[path] != c.after[path] {
				c.Errorf("%s has changed from %v to %v", path, c.before[path], c.after[path])
			}
		}
	}
}
