//go:build linux || darwin

package filecopy

import (
	"bytes"
	"fmt"
	"io/fs"
	"os"
	"runtime"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"warren/internal/testing/needtest"
)

func TestTreeWithOddNames(t *testing.T) {
	names := []string{"a b", " ", "line\nbreak", `"quoted'`, "-rf", "*", "[", `back\slash`, "a:b", "...", "~", "$(id)", "\x1b[2J", "日本語", strings.Repeat("n", 255), strings.Repeat("€", 85)}
	if runtime.GOOS == "linux" {
		names = append(names, "caf\xe9", "\xff\xfe")
	}
	onEachRoute(t, func(t *testing.T, r route) {
		create(t, "src/empty/", "src/dangling->nowhere", "src/up->..", "src/loop->loop", "src/absolute->/usr", "single/")
		for _, name := range names {
			create(t, "src/"+name+"/"+name)
			r.copies(t, recursive("src/"+name+"/"+name, "single"), nil)
			sameTrees(t, "src/"+name+"/"+name, "single/"+name)
		}
		for i, size := range []int{0, 1, blockSize - 1, blockSize, blockSize + 1, 3 * blockSize} {
			name := fmt.Sprint("src/", size)
			check(t, os.WriteFile(name, noise(size), 0o600), os.Chmod(name, 0o400+fs.FileMode(i)*0o53), os.Chtimes(name, time.Time{}, time.Unix(int64(i-1)*1e9, 123456789)))
		}
		c := recursive("src", "dst")
		c.Count = true
		got := r.copies(t, c, nil)
		sameTrees(t, "src", "dst")
		if got.Files != int64(len(names))+6 || got.Links != 4 || got.TotalFiles != got.Files || got.TotalBytes != got.Bytes || got.Reused != 0 {
			t.Errorf("status %+v", got.Status)
		}
	})
}

func TestWhereThingsLand(t *testing.T) {
	for _, c := range []struct {
		line, want string
		causes     []Cause
	}{
		{"a out", "a", nil},
		{"a a out/", "a", nil},
		{"a out/new", "new", nil},
		{"a to-out", "a", nil},
		{"a out/new/", "", []Cause{Missing}},
		{"a out/no/new", "", []Cause{Missing}},
		{"a b out/new", "", []Cause{Missing}},
		{"[ab] e/a", "", []Cause{Invalid}},
		{"a/ out", "", []Cause{Missing}},
		{"a nothing b out", "a b", []Cause{Missing}},
		{"a e/a out", "a", []Cause{Invalid}},
		{"d out", "", []Cause{NotRecursive}},
		{"-r d out", "d/ d/.h d/x", nil},
		{"-r d/ out/", "d/ d/.h d/x", nil},
		{"-r d/. e/. out", ".h a x", nil},
		{"-r d out/new/", "new/ new/.h new/x", nil},
		{"-r d/. out/new", "new/ new/.h new/x", nil},
		{"-r d a", "", []Cause{InTheWay}},
		{"a taken", "", []Cause{InTheWay}},
		{"-r to-d out", "to-d@", nil},
		{"-r to-d/ out", "to-d/ to-d/.h to-d/x", nil},
		{"to-a out", "to-a@", nil},
		{"-H to-a out", "to-a", nil},
		{"d/* out", "x", nil},
		{"d/.* out", ".h", nil},
		{"?/[!a] out", "x", nil},
		{"-r [ae]/ out", "e/ e/a", nil},
		{"[a] out", "[a]", nil},
		{"[d]/* out", "y", nil},
		{"*.none out", "", []Cause{Missing}},
		{"pipe out", "", []Cause{Invalid}},
		{"a pipe", "", []Cause{InTheWay}},
		{"a pipe/x", "", []Cause{Missing}},
	} {
		t.Run(c.line, func(t *testing.T) {
			t.Chdir(t.TempDir())
			create(t, "a", "b", "[a]", "[d]/y", "d/x", "d/.h", "e/a", "taken/a/", "out/", "to-out->out", "to-d->d", "to-a->a")
			check(t, syscall.Mkfifo("pipe", 0o600), os.Chmod("out", 0o700))
			words := strings.Fields(c.line)
			job := Job{Sources: words[:len(words)-1], Target: words[len(words)-1], Recursive: words[0] == "-r", Follow: words[0] == "-H"}
			if job.Recursive || job.Follow {
				job.Sources = job.Sources[1:]
			}
			upload.copies(t, &Copy{Job: job}, nil, c.causes...)
			if got := listing(t, "out"); got != c.want || stat(t, "out").Mode().Perm() != 0o700 {
				t.Errorf("out (%v) has %q, want %q", stat(t, "out").Mode(), got, c.want)
			}
		})
	}
}

func stat(t *testing.T, path string) fs.FileInfo {
	t.Helper()
	info, err := os.Lstat(path)
	check(t, err)
	return info
}

func TestMoreThanTheWindows(t *testing.T) {
	t.Chdir(t.TempDir())
	for i := range fileWindow + 10 {
		create(t, fmt.Sprint("src/flat/", i))
	}
	for i := range folderWindow + 10 {
		create(t, fmt.Sprint("src/", i, "/file"))
	}
	upload.copies(t, recursive("src", "dst"), nil)
	sameTrees(t, "src", "dst")
}

func TestTooDeep(t *testing.T) {
	t.Chdir(t.TempDir())
	deepest := strings.Repeat("/d", maxDepth-1)
	create(t, "src"+deepest+"/file", "src"+deepest+"/d/")
	upload.copies(t, recursive("src", "dst"), nil, Invalid)
	sameTrees(t, "src"+deepest+"/file", "dst"+deepest+"/file")
}

func TestLinksAtTheTargetAreReplaced(t *testing.T) {
	t.Chdir(t.TempDir())
	create(t, "src/file", "src/dead", "src/link->new", "outside/file",
		"out/src/file->../../outside/file", "out/src/dead->../../outside/none", "out/src/link->../../outside")
	before := fmt.Sprint(snapshot(t, "outside"))
	if got := upload.copies(t, recursive("src", "out"), nil); got.Warned != 2 {
		t.Errorf("warnings %+v", got.Warnings)
	}
	sameTrees(t, "src", "out/src")
	if fmt.Sprint(snapshot(t, "outside")) != before {
		t.Error("a link was followed")
	}
}

func TestSpecialFilesAndBitsStayBehind(t *testing.T) {
	t.Chdir(t.TempDir())
	create(t, "src/program")
	check(t, syscall.Mkfifo("src/pipe", 0o600), os.Chmod("src/program", 0o755|fs.ModeSetuid|fs.ModeSetgid))
	got := upload.copies(t, recursive("src", "dst"), nil)
	if mode := stat(t, "dst/program").Mode(); got.Warned != 1 || listing(t, "dst") != "program" || mode != 0o755 {
		t.Errorf("warnings %v, entries %q, mode %v", got.Warnings, listing(t, "dst"), mode)
	}
}

func TestSparseFile(t *testing.T) {
	t.Chdir(t.TempDir())
	const at = 5<<30 - 10
	size := int64(1 << 40)        // reading the holes would take hours
	if runtime.GOOS == "darwin" { // where they are read
		size = 6 << 30
	}
	src, err := os.Create("src")
	check(t, err)
	_, err = src.WriteAt(noise(100), at)
	check(t, err, src.Truncate(size), src.Close())
	upload.copies(t, recursive("src", "dst"), nil)
	dst, err := os.Open("dst")
	check(t, err)
	defer dst.Close()
	got := make([]byte, 100)
	_, err = dst.ReadAt(got, at)
	if info := stat(t, "dst"); err != nil || !bytes.Equal(got, noise(100)) || info.Size() != size || statOf(info).Blocks*512 >= blockSize {
		t.Errorf("%d bytes in %d blocks, data %x, %v", info.Size(), statOf(info).Blocks, got, err)
	}
	if again := upload.copies(t, recursive("src", "dst"), nil); again.Reused != size {
		t.Errorf("a second copy reused %d bytes", again.Reused)
	}
}

func TestReplacedFileKeepsItsOwner(t *testing.T) {
	needtest.Root(t)
	t.Chdir(t.TempDir())
	create(t, "src", "dst")
	check(t, os.Chown("dst", 1234, 5678))
	upload.copies(t, recursive("src", "dst"), nil)
	sameTrees(t, "src", "dst")
	if st := statOf(stat(t, "dst")); st.Uid != 1234 || st.Gid != 5678 {
		t.Errorf("owner %d:%d", st.Uid, st.Gid)
	}
}

func TestConcurrentCopiesToOnePath(t *testing.T) {
	t.Chdir(t.TempDir())
	for i := range 100 {
		create(t, fmt.Sprint("src/", i))
	}
	check(t, os.WriteFile("src/big", noise(8*blockSize), 0o644), os.Mkdir("out", 0o755))
	var copies sync.WaitGroup
	for range 4 {
		copies.Go(func() { upload.copies(t, recursive("src", "out"), nil) })
	}
	copies.Wait()
	sameTrees(t, "src", "out/src")
}
