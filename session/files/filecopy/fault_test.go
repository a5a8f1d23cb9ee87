//go:build linux || darwin

package filecopy

import (
	"io"
	"os"
	"slices"
	"testing"
	"time"

	"warren/internal/testing/waittest"
)

// cutAfter breaks the connection once a partial file has n bytes.
func cutAfter(t *testing.T, skip, n int, partial string) tap {
	return once(n-skip+blockSize, func([]byte) error {
		waittest.Until(t, "the data has arrived", func() bool {
			info, err := os.Stat(partial)
			return err == nil && info.Size() >= int64(n)
		})
		return io.ErrClosedPipe
	})
}

func TestResumesAfterFiftyCuts(t *testing.T) {
	onEachRoute(t, func(t *testing.T, r route) {
		create(t, "src/")
		check(t, os.WriteFile("src/big", noise(52*blockSize), 0o644))
		for i := range 50 { // each time as a new command
			cut := cutAfter(t, i*blockSize, (i+1)*blockSize, "dst/"+hiddenName("big", "big"))
			if _, err := r.attempt(t, recursive("src", "dst"), cut); err == nil {
				t.Fatal("the cut went unnoticed")
			}
			if _, err := os.Lstat("dst/big"); err == nil {
				t.Fatal("an incomplete file has its name")
			}
		}
		if got := r.copies(t, recursive("src", "dst"), nil); got.Reused != 50*blockSize {
			t.Errorf("reused %d bytes", got.Reused)
		}
		sameTrees(t, "src", "dst")
	})
}

func TestWhatIsThereIsVerified(t *testing.T) {
	data, part := noise(3*blockSize+5), hiddenName("f", "f")
	for name, c := range map[string]struct {
		file   string
		has    []byte
		reused int64
	}{
		"good part":      {part, data[:2*blockSize+7], 2 * blockSize},
		"tiny part":      {part, data[:7], 0},
		"longer part":    {part, noise(5 * blockSize), 3 * blockSize},
		"damaged part":   {part, slices.Concat([]byte{^data[0]}, data[1:]), 0},
		"swapped blocks": {part, slices.Concat(data[blockSize:2*blockSize], data[:blockSize]), 0},
		"zeroed block":   {part, slices.Concat(data[:blockSize], make([]byte, blockSize)), 0},
		"same file":      {"f", data, int64(len(data))},
		"look-alike":     {"f", slices.Concat(data[:3*blockSize], []byte("other")), 0},
	} {
		t.Run(name, func(t *testing.T) {
			t.Chdir(t.TempDir())
			create(t, "out/")
			check(t, os.WriteFile("f", data, 0o644), os.WriteFile("out/"+c.file, c.has, 0o644))
			check(t, os.Chtimes("out/"+c.file, time.Time{}, stat(t, "f").ModTime()))
			if got := upload.copies(t, recursive("f", "out"), nil); got.Reused != c.reused || listing(t, "out") != "f" {
				t.Errorf("reused %d, want %d; out has %q", got.Reused, c.reused, listing(t, "out"))
			}
			sameTrees(t, "f", "out/f")
		})
	}
}

func TestPlantedPartialIsNotWritten(t *testing.T) {
	for _, plant := range []func(string, string) error{os.Symlink, os.Link} {
		t.Chdir(t.TempDir())
		check(t, os.WriteFile("src", noise(2*blockSize), 0o644), os.WriteFile("victim", noise(blockSize), 0o644), plant("victim", hiddenName("dst", "dst")))
		upload.copies(t, recursive("src", "dst"), nil)
		sameTrees(t, "src", "dst")
		if stat(t, "victim").Size() != blockSize {
			t.Error("the copy wrote through a link")
		}
	}
}

func TestTroubleHalfway(t *testing.T) {
	for name, c := range map[string]struct {
		do     tap
		want   string
		warned int64
		causes []Cause
	}{
		"damage on the way":   {func(b []byte) error { b[len(b)-1]++; return nil }, "next", 0, []Cause{Other}},
		"grows":               {func([]byte) error { return os.Truncate("big", 9*blockSize) }, "big next", 1, nil},
		"shrinks":             {func([]byte) error { return os.Truncate("big", 1) }, "next", 0, []Cause{Changed}},
		"is rewritten":        {func([]byte) error { return os.WriteFile("big", make([]byte, 4*blockSize), 0) }, "next", 0, []Cause{Changed}},
		"is rewritten longer": {func([]byte) error { return os.WriteFile("big", make([]byte, 5*blockSize), 0) }, "next", 0, []Cause{Changed}},
		"next vanishes":       {func([]byte) error { return os.Remove("next") }, "big", 0, []Cause{Missing}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Chdir(t.TempDir())
			create(t, "next", "out/")
			check(t, os.WriteFile("big", noise(4*blockSize), 0o644), os.Chtimes("big", time.Time{}, time.Unix(1, 0)))
			got := upload.copies(t, &Copy{Job: Job{Sources: []string{"big", "next"}, Target: "out"}}, once(blockSize, c.do), c.causes...)
			if listing(t, "out") != c.want || got.Warned != c.warned || got.Bytes > 4*blockSize+4 {
				t.Errorf("out has %q, want %q; %+v", listing(t, "out"), c.want, got)
			}
		})
	}
}

func TestFailedCloseKeepsTheTarget(t *testing.T) {
	dir, err := os.OpenRoot(t.TempDir())
	check(t, err)
	defer dir.Close()
	p, err := createPartial(dir, "dst")
	check(t, err)
	check(t, dir.WriteFile("dst", []byte("old"), 0o644), p.file.Close()) // closing again fails
	err = p.publishAs("dst")
	if got, _ := dir.ReadFile("dst"); err == nil || string(got) != "old" {
		t.Errorf("the target has %q after %v", got, err)
	}
}
