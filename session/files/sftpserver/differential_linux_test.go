package sftpserver_test

import (
	"crypto/sha256"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/google/go-cmp/cmp"

	"warren/internal/testing/needtest"
	"warren/internal/testing/waittest"
	"warren/session/files/sftpserver"
)

var seeds = flag.Int("seeds", 20, "how many sequences TestSameAsOpenSSH compares")

const (
	// longAgo is later than every time that a test sets, and earlier than any clock.
	longAgo    = 1_500_000_000
	sourceSize = 100_000
)

// source is a handle of a file that no other request names.
const source slot = -1

func openSSH(t *testing.T) *peer {
	const program = "/usr/lib/openssh/sftp-server"
	needtest.Programs(t, program)
	return connect(t, func(socket *os.File, home string) func() {
		cmd := exec.Command(program)
		cmd.Dir = home
		cmd.Stdin = socket
		cmd.Stdout = socket
		check(t, cmd.Start())
		return func() { _ = cmd.Wait() }
	})
}

// TestSameAsOpenSSH sends the same seeded, pipelined requests to both servers, and
// compares the answers and the trees. It steps around the differences that the
// package's documentation lists; server_linux_test.go has those.
func TestSameAsOpenSSH(t *testing.T) {
	for seed := range uint64(waittest.Rounds(min(3, *seeds), *seeds)) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			c := comparison{t: t, Rand: rand.New(rand.NewPCG(seed, 23)), theirs: openSSH(t), ours: warren(t), writable: map[slot]bool{}}
			for _, p := range []*peer{c.theirs, c.ours} {
				check(t, os.MkdirAll(p.home+"/a/b", 0o755), os.Symlink("a/b", p.home+"/b"),
					os.WriteFile(p.home+"/source", []byte(strings.Repeat("0123456789", sourceSize/10)), 0o644))
				p.handles[source], p.handles[0] = p.open("source", fxfRead), "none"
			}
			for range 12 {
				var calls []call
				for range 60 {
					calls = append(calls, c.request())
				}
				c.send(calls...)
				c.resolve()
				c.list()
				if diff := cmp.Diff(tree(t, c.theirs.home), tree(t, c.ours.home)); diff != "" {
					t.Fatalf("-OpenSSH +warren\n%s", diff)
				}
			}
		})
	}
}

func TestSameExtensionsAsOpenSSH(t *testing.T) {
	c := comparison{t: t, theirs: openSSH(t), ours: warren(t)}
	own := c.ours.appendFields(nil, call{sftpserver.ReplaceExtension, "1"})
	if theirs, ours := c.theirs.version.rest, c.ours.version.rest; string(theirs)+string(own) != string(ours) {
		t.Errorf("warren offers %q,\nOpenSSH %q", ours, theirs)
	}
	ids := string(c.ours.appendFields(nil, call{0, 1, 54321}))
	c.send(
		call{fxpExtended, "users-groups-by-id@openssh.com", ids, ids}, call{fxpExtended, "users-groups-by-id@openssh.com", "", ""},
		call{fxpExtended, "expand-path@openssh.com", "~daemon"}, call{fxpExtended, "expand-path@openssh.com", "~daemon/new"},
		call{fxpExtended, "expand-path@openssh.com", "~no-such-user/"}, call{fxpExtended, "expand-path@openssh.com", "~"},
		call{fxpExtended, "expand-path@openssh.com", "~/new/"}, call{fxpExtended, "home-directory", "no-such-user"},
		call{fxpExtended, "unknown@example.org"}, call{fxpStat, strings.Repeat("n", 256)}, call{fxpStat, ""}, call{fxpRealpath, ""},
	)
	// The count of handles is the process's limit, and the free space changes.
	for _, fixed := range []struct {
		call
		from, to int
	}{{call{fxpExtended, "limits@openssh.com"}, 0, 24}, {call{fxpExtended, "statvfs@openssh.com", "."}, 0, 24}, {call{fxpExtended, "statvfs@openssh.com", "."}, 64, 88}} {
		theirs, ours := c.theirs.expect(fxOK, fixed.call).rest, c.ours.expect(fxOK, fixed.call).rest
		if len(theirs) != len(ours) || string(theirs[fixed.from:fixed.to]) != string(ours[fixed.from:fixed.to]) {
			t.Errorf("%v: warren %x, OpenSSH %x", fixed.call, ours, theirs)
		}
	}
}

type comparison struct {
	*rand.Rand
	t            *testing.T
	theirs, ours *peer
	last         slot
	open         []slot
	writable     map[slot]bool
}

func oneOf[T any](c *comparison, all ...T) T { return all[c.IntN(len(all))] }

// below is a path that ends below the folder that it starts in. That holds through
// links too, since all of them have such a path, so no request leaves the test's folder.
func (c *comparison) below() string {
	name := func() string { return oneOf(c, "a", "b", "c", "d", "e f", "caf\xe9") }
	return oneOf(c, "", "", "", "", "a/", name()+"/", name()+"/../", "./") + name()
}

func (c *comparison) relative() string {
	return c.below() + oneOf(c, "", "", "", "", "", "", "", "", "/", "/", "/.", "/..")
}

func (c *comparison) path() any {
	p := c.relative()
	return oneOf[any](c, p, p, inHome(p))
}

// handle prefers few files, so that their requests overlap. Slot 0 is no handle.
func (c *comparison) handle() slot {
	if len(c.open) == 0 || c.IntN(30) == 0 {
		return 0
	}
	return oneOf(c, c.open[max(0, len(c.open)-4):]...)
}

func (c *comparison) offset() int64 { return oneOf(c, 0, 0, c.Int64N(100), c.Int64N(70_000)) }

func (c *comparison) attributes() call {
	given := c.IntN(16) & c.IntN(16)
	fields := call{given}
	if given&hasSize != 0 {
		fields = append(fields, c.offset())
	}
	if given&hasOwner != 0 {
		fields = append(fields, oneOf(c, -1, 1, 54321), oneOf(c, -1, 1, 54321))
	}
	if given&hasMode != 0 {
		fields = append(fields, 0o700|c.IntN(0o2000)) // the test must still be able to read it
	}
	if given&hasTimes != 0 {
		fields = append(fields, c.IntN(longAgo), c.IntN(longAgo))
	}
	return fields
}

func (c *comparison) request() call {
	h := c.handle()
	switch c.IntN(26) {
	case 0, 1, 2:
		return call{fxpOpen, c.path(), oneOf(c, c.IntN(64), fxfRead|fxfWrite|fxfCreate, fxfWrite|fxfCreate|fxfAppend), c.attributes()}
	case 3, 4, 5, 6, 7, 8:
		return call{fxpWrite, h, c.offset(), strings.Repeat(string(rune('a'+c.IntN(26))), oneOf(c, 4, 30_000, 1+c.IntN(5000)))}
	case 9, 10:
		return call{fxpRead, h, oneOf(c, c.offset(), c.offset(), -1), oneOf(c, 0, 10, 32768, 1<<30)}
	case 11:
		c.open = slices.DeleteFunc(c.open, func(s slot) bool { return s == h }) // OpenSSH will give it to another file
		return call{fxpClose, h}
	case 12:
		return oneOf(c, call{fxpFstat, h}, call{fxpFstat, h}, call{fxpReaddir, h}, call{fxpExtended, "fsync@openssh.com", h}, call{fxpExtended, "fstatvfs@openssh.com", h})
	case 13, 14:
		return call{fxpFsetstat, h, c.attributes()}
	case 15:
		return call{fxpSetstat, c.path(), c.attributes()}
	case 16:
		return call{fxpExtended, "lsetstat@openssh.com", c.path(), c.attributes()}
	case 17:
		return call{oneOf(c, fxpStat, fxpLstat, fxpReadlink), c.path()}
	case 18, 19:
		return call{oneOf(c, fxpRemove, fxpRemove, fxpRmdir), c.path()}
	case 20:
		return call{fxpMkdir, c.path(), c.attributes()}
	case 21:
		return call{fxpRename, c.path(), c.path()}
	case 22:
		return call{fxpExtended, oneOf(c, "posix-rename@openssh.com", "hardlink@openssh.com"), c.path(), c.path()}
	case 23:
		return call{fxpSymlink, oneOf[any](c, c.below(), inHome(c.below())), c.path()}
	case 24:
		var length int64
		if c.writable[h] { // OpenSSH 9.2 reports no error in the last block of a given length
			length = c.Int64N(2) * c.Int64N(sourceSize-70_000)
		}
		return call{fxpExtended, "copy-data", source, c.offset(), length, h, c.offset()}
	}
	return call{fxpExtended, "statvfs@openssh.com", c.path()}
}

// send compares the answers to calls, and keeps their handles.
func (c *comparison) send(calls ...call) {
	theirs, ours := c.theirs.pipeline(calls...), c.ours.pipeline(calls...)
	for i, sent := range calls {
		if sent[0] == fxpOpen && theirs[i].kind == fxpHandle && ours[i].code() == fxFailure {
			copied := theirs[i]
			if opened := c.theirs.expect(fxOK, call{fxpFstat, copied.text()}); strings.HasPrefix(describeAttributes(&opened), "folder") {
				continue
			}
		}
		if want, got := c.theirs.describe(sent, theirs[i]), c.ours.describe(sent, ours[i]); want != got {
			c.t.Fatalf("request %d, %v:\nOpenSSH: %s\nwarren:  %s", i, sent, want, got)
		}
		if ours[i].kind == fxpHandle {
			c.last++
			c.theirs.handles[c.last], c.ours.handles[c.last] = theirs[i].text(), ours[i].text()
			if sent[0] == fxpOpen {
				c.open = append(c.open, c.last)
				c.writable[c.last] = sent[2].(int)&fxfWrite != 0
			}
		}
	}
}

func (c *comparison) resolve() {
	for range 10 {
		p := c.relative()
		_, err := os.Stat(c.theirs.home + "/" + p)
		if errors.Is(err, syscall.ENOTDIR) {
			c.ours.expect(fxMissing, call{fxpRealpath, p})
			continue
		}
		c.send(call{fxpExtended, "expand-path@openssh.com", oneOf(c, "", "~/") + p})
		if err == nil || !strings.HasSuffix(p, "/") {
			c.send(call{fxpRealpath, p})
		}
	}
}

func (c *comparison) list() {
	before := c.last
	c.send(call{fxpOpendir, oneOf(c, ".", c.path())})
	if c.last > before {
		c.send(call{fxpReaddir, c.last}, call{fxpReaddir, c.last}, call{fxpRead, c.last, int64(0), 1}, call{fxpFstat, c.last}, call{fxpClose, c.last})
	}
}

// describe leaves out what must differ: handles, the home folder, the present time and free space.
func (p *peer) describe(sent call, a answer) string {
	switch a.kind {
	case fxpStatus:
		return fmt.Sprint("status ", a.code())
	case fxpHandle:
		return "a handle"
	case fxpAttrs:
		return describeAttributes(&a)
	case fxpName:
		var entries []string
		for range a.number() {
			name := a.text()
			long := a.text()
			attributes := describeAttributes(&a)
			if strings.HasSuffix(attributes, "now") || strings.HasPrefix(attributes, "folder") {
				long = long[:len("drwxr-xr-x    1 owner    group   ")]
			}
			entries = append(entries, strings.ReplaceAll(name+" | "+long, p.home, "HOME")+" | "+attributes)
		}
		slices.Sort(entries)
		return strings.Join(entries, "\n")
	}
	if name, _ := sent[1].(string); strings.Contains(name, "statvfs") {
		return fmt.Sprint(len(a.rest), " bytes")
	}
	return fmt.Sprintf("type %d, %d bytes, %.40q, %x", a.kind, len(a.rest), a.rest, sha256.Sum256(a.rest))
}

func describeAttributes(a *answer) string {
	if given := a.number(); given != hasSize|hasOwner|hasMode|hasTimes {
		return fmt.Sprint("flags ", given)
	}
	size := a.long()
	uid := a.number()
	gid := a.number()
	mode := a.number()
	accessed := a.number()
	modified := a.number()
	return describeFile(uint32(mode), size, uid, gid, int64(accessed), int64(modified))
}

func describeFile(mode uint32, size int64, uid, gid int, accessed, modified int64) string {
	when := func(seconds int64) any {
		if seconds > longAgo {
			return "now"
		}
		return seconds
	}
	what := fmt.Sprint(size, " bytes")
	switch mode & syscall.S_IFMT {
	case syscall.S_IFDIR:
		what = "folder"
	case syscall.S_IFREG:
		what += fmt.Sprint(", read ", when(accessed))
	}
	return fmt.Sprintf("%s, mode %o, owner %d:%d, modified %v", what, mode, uid, gid, when(modified))
}

func tree(t *testing.T, home string) map[string]string {
	all := map[string]string{}
	check(t, filepath.Walk(home, func(path string, info fs.FileInfo, err error) error {
		check(t, err)
		content, _ := os.Readlink(path)
		if info.Mode().IsRegular() {
			b, err := os.ReadFile(path)
			check(t, err)
			content = fmt.Sprintf("%x", sha256.Sum256(b))
		}
		st := info.Sys().(*syscall.Stat_t)
		all[strings.TrimPrefix(path, home)] = fmt.Sprint(describeFile(st.Mode, st.Size, int(st.Uid), int(st.Gid), 0, info.ModTime().Unix()),
			", names ", st.Nlink, ", ", strings.TrimPrefix(content, home))
		return nil
	}))
	return all
}
