package resolver

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/trust"
	"warren/internal/testing/needtest"
)

const (
	localhost = "127.0.0.1 localhost\n"
	printer   = "\n198.18.1.20\tprinter.lyon.home.internal\n"
)

func hostsIn(t *testing.T, dir, text string) (HostsFile, *trust.Log) {
	log := meshOf(t, "home")
	h := HostsFile{Path: filepath.Join(dir, "hosts"), Node: device(log, "first").ID}
	check(t, os.WriteFile(h.Path, []byte(text), 0o644))
	return h, log
}

func read(path string) string { return string(must(os.ReadFile(path))) }

// roundTrip writes and removes the block, and looks at the file by another path.
func roundTrip(t *testing.T, h HostsFile, log *trust.Log, path string) {
	t.Helper()
	before := read(path)
	check(t, h.writeBlock(log.Unfiltered()))
	if got := read(path); !strings.Contains(got, printer) || strings.Contains(got, "machine-1") {
		t.Errorf("with the block: %q", got)
	}
	check(t, h.Remove())
	if got := read(path); got != before {
		t.Errorf("%q became %q", before, got)
	}
}

func FuzzSplice(f *testing.F) {
	const block = beginMark + "a.internal 1\n::1\tx.a.internal\n" + endMark + "a.internal\n"
	for _, text := range []string{"", localhost, "a\r\nb\r\n", "a\nno end", "a\rb\r", "\xff\x00\n\n", "::2 mine.a.internal", block + block, block[:40]} {
		f.Add(text)
	}
	all := func(string, string) bool { return true }
	f.Fuzz(func(t *testing.T, text string) {
		with := replaceBlocks([]byte(text), []byte(block), all)
		if !strings.Contains("\n"+string(with), "\n"+block) || string(replaceBlocks(with, []byte(block), all)) != string(with) {
			t.Errorf("with the block: %q", with)
		}
		if got := string(replaceBlocks(with, nil, all)); got != text && !strings.Contains(text, beginMark) {
			t.Errorf("without it: %q", got)
		}
	})
}

func TestEditedBlock(t *testing.T) {
	const mine = "10.0.0.1 mine\n"
	for name, c := range map[string]struct{ old, edited, want string }{
		"a line inside": {printer, printer + mine, localhost + mine},
		"no end":        {endMark + "home.internal\n", mine + "::2 x.home.internal\n", localhost + mine + "::2 x.home.internal\n"},
		"DOS line ends": {"\n", "\r\n", "127.0.0.1 localhost\r\n"},
	} {
		h, log := hostsIn(t, t.TempDir(), localhost)
		check(t, h.writeBlock(log.Unfiltered()), os.WriteFile(h.Path, []byte(strings.ReplaceAll(read(h.Path), c.old, c.edited)), 0), h.Remove())
		if got := read(h.Path); got != c.want {
			t.Errorf("%s: %q", name, got)
		}
	}
}

func TestLinksAndModeStay(t *testing.T) {
	for _, link := range []func(string, string) error{os.Symlink, os.Link} {
		h, log := hostsIn(t, t.TempDir(), "127.0.0.1 localhost\r\n::1 last")
		target := h.Path
		h.Path += ".link"
		check(t, os.Chmod(target, 0o664), link(target, h.Path))
		roundTrip(t, h, log, target)
		if mode, files := must(os.Stat(target)).Mode(), must(os.ReadDir(filepath.Dir(target))); mode != 0o664 || len(files) != 2 {
			t.Errorf("mode %v, files %v", mode, files)
		}
	}
}

func TestNodesShareTheFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h, log := hostsIn(t, t.TempDir(), localhost)
		var writing sync.WaitGroup
		for i := range 4 {
			other := meshOf(t, fmt.Sprint("mesh-", i))
			writing.Go(func() {
				if err := (HostsFile{Path: h.Path, Node: [16]byte{byte(i)}}).writeBlock(other.Unfiltered()); err != nil {
					t.Error(err)
				}
			})
		}
		writing.Wait()
		if n := strings.Count(read(h.Path), beginMark); n != 4 {
			t.Errorf("%d blocks of 4", n)
		}
		// Somebody who keeps the lock only delays a node.
		f := must(os.Open(h.Path))
		defer f.Close()
		check(t, unix.Flock(int(f.Fd()), unix.LOCK_EX))
		roundTrip(t, h, log, h.Path)
	})
}

func TestMounts(t *testing.T) {
	needtest.Root(t)
	dir := t.TempDir()
	t.Run("in a mount namespace", func(t *testing.T) {
		runtime.LockOSThread() // the thread ends with this test
		check(t, unix.Unshare(unix.CLONE_NEWNS))
		check(t, unix.Mount("", "/", "", unix.MS_REC|unix.MS_PRIVATE, ""))
		check(t, unix.Mount("tmpfs", dir, "tmpfs", 0, "size=256k"))
		text := strings.Repeat("#", os.Getpagesize()-100) + "\n"
		h, log := hostsIn(t, dir, text)

		bound := HostsFile{Path: h.Path + ".bound", Node: h.Node}
		check(t, os.WriteFile(bound.Path, nil, 0o644), unix.Mount(h.Path, bound.Path, "", unix.MS_BIND, ""))
		roundTrip(t, bound, log, h.Path)

		check(t, unix.Mount("", bound.Path, "", unix.MS_REMOUNT|unix.MS_BIND|unix.MS_RDONLY, ""), bound.Remove())
		if err := bound.writeBlock(log.Unfiltered()); !errors.Is(err, unix.EROFS) {
			t.Errorf("read-only: %v", err)
		}

		fill := func() { _ = os.WriteFile(filepath.Join(dir, "filler"), make([]byte, 1<<20), 0o600) }
		check(t, h.writeBlock(log.Unfiltered()))
		fill()
		check(t, h.Remove())
		fill()
		if err := h.writeBlock(log.Unfiltered()); !errors.Is(err, unix.ENOSPC) || read(h.Path) != text {
			t.Errorf("on a full disk: %v, and %d bytes of %d", err, len(read(h.Path)), len(text))
		}
	})
}

func TestPublisherKeepsTheHostsFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h, log := hostsIn(t, t.TempDir(), localhost)
		p := NewPublisher(Config{Device: "warren0", Hosts: h, Log: slog.New(slog.DiscardHandler)}, log.Unfiltered())
		apply := func() { time.Sleep(recheckInterval); p.Apply(log.Unfiltered()); synctest.Wait() }
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		check(t, os.Remove(h.Path), os.Mkdir(h.Path, 0o700))
		done := make(chan error, 1)
		go func() { done <- p.Run(ctx) }()
		if s := must(p.State(ctx)); s.Resolver != Failed || p.Trouble() == nil {
			t.Errorf("without a file to write: %+v", s)
		}

		check(t, os.Remove(h.Path))
		time.Sleep(2 * time.Second)
		if s := must(p.State(ctx)); s.Resolver != Hosts || p.Trouble() != nil || !strings.Contains(read(h.Path), printer) {
			t.Errorf("after a retry: %+v", s)
		}

		check(t, os.Chtimes(h.Path, time.Time{}, time.Unix(1, 0)))
		apply()
		if must(os.Stat(h.Path)).ModTime().Unix() != 1 {
			t.Error("written without a change")
		}
		check(t, os.WriteFile(h.Path, []byte(localhost), 0))
		apply()
		if !strings.Contains(read(h.Path), printer) {
			t.Error("not restored")
		}

		name := "Lyon Sud"
		p.Apply(withSite(log, &warrenv1.SiteChange{Site: "lyon", Rename: &name}).Unfiltered())
		time.Sleep(2 * publishPause)
		if got := read(h.Path); strings.Contains(got, printer) || !strings.Contains(got, "198.18.1.20\tprinter.lyon-sud.") {
			t.Errorf("after a rename: %s", got)
		}
		stop()
		check(t, <-done)
		if read(h.Path) != localhost {
			t.Errorf("after the end: %s", read(h.Path))
		}
	})
}

func TestNothingToPublish(t *testing.T) {
	h, log := hostsIn(t, t.TempDir(), localhost)
	for name, cfg := range map[string]Config{
		"userspace": {Want: Hosts, Hosts: h},
		"off":       {Want: Off, Device: "warren0", Hosts: h},
		"revoked":   {Device: "warren0", Hosts: HostsFile{Path: h.Path, Node: device(log, "machine-1").ID}},
	} {
		synctest.Test(t, func(t *testing.T) {
			go func() { _ = NewPublisher(cfg, log.Unfiltered()).Run(t.Context()) }()
			synctest.Wait()
			if read(h.Path) != localhost {
				t.Errorf("%s: %s", name, read(h.Path))
			}
		})
	}
}

func TestUsesStub(t *testing.T) {
	path := filepath.Join(t.TempDir(), "resolv.conf")
	for text, want := range map[string]bool{
		"# managed\nnameserver 127.0.0.53\noptions edns0\n": true,
		"nameserver 192.0.2.1\nnameserver 127.0.0.53\n":     false,
		"#nameserver 127.0.0.53\nnameserver\n":              false,
	} {
		check(t, os.WriteFile(path, []byte(text), 0o600))
		if usesResolvedStub(path) != want {
			t.Errorf("%q: want %v", text, want)
		}
	}
}
