package store

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"warren/consensus/state/statetest"
	"warren/consensus/store/storetest"
	"warren/internal/testing/needtest"
	"warren/internal/testing/waittest"
)

// smallDisk is a file system of its own, which can be filled and emptied.
type smallDisk struct {
	t   *testing.T
	dir string
}

// onSmallDisk runs scenario in a process of its own, which alone sees a file system
// of so many pages at the disk's folder.
func onSmallDisk(t *testing.T, pages int, scenario func(*smallDisk)) {
	t.Helper()
	const inside = "WARREN_TEST_SMALL_DISK"
	needtest.Root(t)
	if dir := os.Getenv(inside); dir != "" {
		if err := syscall.Mount("tmpfs", dir, "tmpfs", 0, fmt.Sprintf("size=%d,mode=0700", pages*os.Getpagesize())); err != nil {
			t.Fatalf("mount: %v", err)
		}
		scenario(&smallDisk{t, dir})
		return
	}
	cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$", "-test.v", "-test.count=1", "-test.timeout=5m")
	cmd.Env = append(os.Environ(), inside+"="+t.TempDir())
	cmd.SysProcAttr = &syscall.SysProcAttr{Unshareflags: syscall.CLONE_NEWNS, Pdeathsig: syscall.SIGKILL}
	out, err := cmd.CombinedOutput()
	t.Logf("%s", out)
	if err != nil || !strings.Contains(string(out), "--- PASS: "+t.Name()) {
		t.Errorf("on the small disk: %v", err)
	}
}

// fill leaves room for so many pages; it may be told again.
func (d *smallDisk) fill(pages int) {
	d.t.Helper()
	f, err := os.Create(filepath.Join(d.dir, "ballast"))
	if err != nil {
		d.t.Fatal(err)
	}
	defer f.Close()
	if _, err := io.Copy(f, zeros{}); !errors.Is(err, syscall.ENOSPC) {
		d.t.Fatalf("the disk does not get full: %v", err)
	}
	info, err := f.Stat()
	if err != nil {
		d.t.Fatal(err)
	}
	if err := f.Truncate(max(0, info.Size()-int64(pages*os.Getpagesize()))); err != nil {
		d.t.Fatal(err)
	}
}

func (d *smallDisk) empty() {
	d.t.Helper()
	if err := os.Remove(filepath.Join(d.dir, "ballast")); err != nil {
		d.t.Fatal(err)
	}
}

type zeros struct{}

func (zeros) Read(b []byte) (int, error) { clear(b); return len(b), nil }

// The disk gets full at every point of writing, rotating and shortening a log.
// With space again it goes on, with what was acknowledged and nothing else.
func TestLogOnAFullDisk(t *testing.T) {
	onSmallDisk(t, 64, func(disk *smallDisk) {
		refused := 0
		for room := range 24 {
			dir := filepath.Join(disk.dir, "log")
			d := open(t, dir)
			var want []*raft.Log
			add := func(term uint64) error {
				e := &raft.Log{Index: uint64(len(want)) + 1, Term: term, Data: bytes.Repeat([]byte{byte(term)}, 700)}
				err := d.StoreLog(e)
				if err == nil {
					want = append(want, e)
				}
				return err
			}
			same := func(when string) {
				t.Helper()
				if last, err := d.LastIndex(); err != nil || last != uint64(len(want)) {
					t.Fatalf("room for %d pages, %s: the log ends at %d (%v), want %d", room, when, last, err, len(want))
				}
				for _, e := range want {
					var got raft.Log
					if err := d.GetLog(e.Index, &got); err != nil || got.Term != e.Term || !bytes.Equal(got.Data, e.Data) {
						t.Fatalf("room for %d pages, %s: entry %d is of term %d (%v), want %d", room, when, e.Index, got.Term, err, e.Term)
					}
				}
			}
			for range 7 {
				if err := add(1); err != nil {
					t.Fatal(err)
				}
			}
			disk.fill(room)
			for term := uint64(2); term < 12; term++ {
				if add(term) != nil {
					refused++
				}
				if term%3 == 0 { // another leader's entries take the place of the last two
					if d.DeleteRange(uint64(len(want))-1, uint64(len(want))) == nil {
						cut := want[len(want)-2:]
						want = want[:len(want)-2]
						if add(100+term) != nil { // Raft counts on what was there
							refused++
							want = append(want, cut...)
							var got raft.Log
							if err := d.GetLog(cut[0].Index, &got); err == nil && got.Term != cut[0].Term {
								t.Fatalf("room for %d pages: entry %d is of term %d, want %d", room, got.Index, got.Term, cut[0].Term)
							}
						}
					}
				}
			}
			disk.empty()
			for range 9 {
				if err := add(50); err != nil {
					t.Fatalf("room for %d pages, then space again: %v", room, err)
				}
			}
			same("with space again")
			if err := d.Close(); err != nil {
				t.Fatal(err)
			}
			d = open(t, dir)
			same("after a restart")
			if err := errors.Join(d.Close(), os.RemoveAll(dir)); err != nil {
				t.Fatal(err)
			}
		}
		if refused == 0 {
			t.Error("the disk never was full")
		}
	})
}

// A controller whose disk is full neither ends nor stays without a leader, and
// one that is started then has what it had.
func TestControllerOnAFullDisk(t *testing.T) {
	onSmallDisk(t, 512, func(disk *smallDisk) {
		m := statetest.New(t, "acme")
		var net storetest.Network
		cfg := config(filepath.Join(disk.dir, "raft"), m.Node.ID(), &net)
		cfg.segment = 64 << 10
		s := start(t, cfg)
		if err := s.Bootstrap(waittest.Context(t), founding(t, m)); err != nil {
			t.Fatal(err)
		}
		log := m.Log()
		var acked []uint64
		propose := func(n uint64, d time.Duration) error {
			_, err := s.Propose(within(t, d), revocation(t, m, log, n))
			if err == nil {
				acked = append(acked, n)
			}
			return err
		}
		all := func(when string) {
			t.Helper()
			for _, n := range acked {
				if !revoked(s.State().Log(), n) {
					t.Errorf("%s: %d was acknowledged and is lost", when, n)
				}
			}
		}
		disk.fill(0)
		var err error
		n := uint64(0)
		for ; !errors.Is(err, ErrDisk) && n < 1000; n++ { // a busy disk may not answer in time
			err = propose(n, 2*time.Second)
		}
		if !errors.Is(err, ErrDisk) || !errors.Is(err, syscall.ENOSPC) || !errors.Is(s.Trouble(), syscall.ENOSPC) {
			t.Fatalf("after %d commands: %v, and the trouble is %v; want that the disk is full", n, err, s.Trouble())
		}
		disk.empty()
		if err := propose(1001, waittest.Patience); err != nil || s.Trouble() != nil {
			t.Fatalf("with space again: %v, and the trouble is %v", err, s.Trouble())
		}
		all("with space again")

		// Full again, and started then.
		disk.fill(0)
		if err := s.stop(t); err != nil {
			t.Fatal(err)
		}
		disk.fill(0) // the files that it has closed may have made room
		s = start(t, again(cfg, m, &net))
		if err := propose(1002, time.Second); err == nil {
			t.Error("a full disk took a command")
		}
		disk.empty()
		if err := propose(1003, waittest.Patience); err != nil {
			t.Fatalf("started on a full disk, with space again: %v", err)
		}
		all("started on a full disk, with space again")
		if err := s.stop(t); err != nil {
			t.Fatal(err)
		}

		// And one that ends while its disk is full.
		s = start(t, again(cfg, m, &net))
		disk.fill(0)
		for n, err = 2000, nil; err == nil; n++ {
			err = propose(n, time.Second)
		}
		if err := s.stop(t); err != nil {
			t.Fatalf("end with a full disk: %v", err)
		}
		disk.empty()
		s = start(t, again(cfg, m, &net))
		if err := propose(3000, waittest.Patience); err != nil {
			t.Fatal(err)
		}
		all("after an end with a full disk")
	})
}

// A leader whose disk is full makes room for another, and has what the others
// have soon after there is space again.
func TestLeaderOnAFullDisk(t *testing.T) {
	onSmallDisk(t, 512, func(disk *smallDisk) {
		c := threeWith(t, func(n int, cfg *Config) {
			if n == 0 {
				cfg.Dir, cfg.segment = filepath.Join(disk.dir, "raft"), 64<<10
			}
		})
		full := c.stores[0]
		c.led(t, func(ctx context.Context, leader *running) error {
			if leader == full {
				return nil
			}
			_ = leader.HandOver(ctx) // to whom is the library's choice
			return ErrNotLeader
		})
		disk.fill(0)
		// More than its log still has room for.
		for n := range uint64(300) {
			c.propose(t, n)
		}
		if id, _ := c.stores[1].Leader(); id == full.cfg.Self {
			t.Error("the one whose disk is full leads")
		}
		if full.Trouble() == nil {
			t.Error("the disk never was full")
		}
		disk.empty()
		c.propose(t, 1000)
		c.await(t, full, func(s *running) bool { return revoked(s.State().Log(), 1000) && c.equal(t) })
		for n := range uint64(300) {
			if !revoked(full.State().Log(), n) {
				t.Fatalf("%d was acknowledged and is lost", n)
			}
		}
	})
}

// again is cfg with another place in the network: Run has closed the first.
func again(cfg Config, m *statetest.Mesh, net *storetest.Network) Config {
	cfg.Transport = net.Layer(m.Node.ID())
	return cfg
}
