package filecopy

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"io/fs"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/google/go-cmp/cmp"
	"golang.org/x/sys/unix"

	"warren/internal/testing/faulttest"
	"warren/internal/testing/needtest"
	"warren/internal/testing/waittest"
)

const (
	serveVariable = "WARREN_TEST_SERVE_COPY"
	// deploy is a user whose groups are its own and team. app is another user.
	deploy = 4001
	app    = 4002
	team   = 4100
)

// pipes joins a reader and a writer to a connection.
type pipes struct {
	io.Reader
	io.WriteCloser
}

func TestMain(m *testing.M) {
	if os.Getenv(serveVariable) != "" {
		_, _ = Serve(context.Background(), pipes{os.Stdin, os.Stdout})
		return
	}
	m.Run()
}

// commandAs returns a command that runs as root or as deploy.
func commandAs(t *testing.T, uid uint32, name string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(t.Context(), name, args...)
	if uid != 0 {
		cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: uid, Gid: uid, Groups: []uint32{team}}}
	}
	return cmd
}

// uploadTo runs c with device, which starts the test's binary, as its receiver.
func uploadTo(t *testing.T, device *exec.Cmd, c *Copy) Result {
	t.Helper()
	device.Env = append(os.Environ(), serveVariable+"=1")
	in, inErr := device.StdinPipe()
	out, outErr := device.StdoutPipe()
	check(t, inErr, outErr, device.Start())

	result, err := c.Run(t.Context(), nil, pipes{out, in})
	check(t, err, device.Wait())
	return result
}

// enterSharedFolder changes to a new folder that other users can reach.
func enterSharedFolder(t *testing.T) {
	needtest.Root(t)
	dir := t.TempDir()
	check(t, os.Chmod(filepath.Dir(dir), 0o755), os.Chmod(dir, 0o755))
	t.Chdir(dir)
}

// setACL gives path an ACL with one named user, in the form of linux/posix_acl_xattr.h. kind is
// access or default. mode has the owner's permissions, the mask, and those of others.
func setACL(t *testing.T, path, kind string, mode fs.FileMode, user, userMay, groupMay uint32) {
	const noID = 1<<32 - 1
	acl := binary.LittleEndian.AppendUint32(nil, 2)
	for _, e := range [][3]uint32{{1, uint32(mode >> 6), noID}, {2, userMay, user}, {4, groupMay, noID}, {0x10, uint32(mode >> 3), noID}, {0x20, uint32(mode), noID}} {
		acl = binary.LittleEndian.AppendUint32(acl, e[0]|e[1]&7<<16)
		acl = binary.LittleEndian.AppendUint32(acl, e[2])
	}
	check(t, unix.Setxattr(path, "system.posix_acl_"+kind, acl, 0))
}

// accessOf describes all that decides who may read a file, and its other attributes.
func accessOf(t *testing.T, path string) string {
	info := stat(t, path)
	f, err := os.Open(path)
	check(t, err)
	defer f.Close()
	flags, _ := unix.IoctlGetUint32(int(f.Fd()), unix.FS_IOC_GETFLAGS)
	text := fmt.Sprintf("%v %d:%d links=%d nodump=%v", info.Mode(), statOf(info).Uid, statOf(info).Gid, statOf(info).Nlink, flags&noDump != 0)

	buffer := make([]byte, 1024)
	n, err := unix.Listxattr(path, buffer)
	check(t, err)
	for _, name := range slices.Sorted(slices.Values(strings.Split(string(buffer[:n]), "\x00")))[1:] {
		n, err := unix.Getxattr(path, name, buffer)
		check(t, err)
		text += fmt.Sprintf(" %s=%x", name, buffer[:n])
	}
	return text
}

// noDump is the flag d of chattr(1).
const noDump = 0x40

func oneOf[T any](r *rand.Rand, choices ...T) T { return choices[r.IntN(len(choices))] }

// createRandomTargets fills root with folders of files, whose owners, modes, ACLs and attributes
// follow from seed. It returns the files' paths below root.
func createRandomTargets(t *testing.T, root string, seed uint64) (names []string) {
	r := rand.New(rand.NewPCG(seed, 0))
	for i, folderMode := range []fs.FileMode{0o777, 0o777, 0o755, 0o777 | fs.ModeSticky, 0o777 | fs.ModeSetgid} {
		folder := fmt.Sprint(root, "/", i)
		check(t, os.MkdirAll(folder, 0o755), os.Chown(folder, 0, app), os.Chmod(folder, folderMode))
		for j := range 30 {
			names = append(names, fmt.Sprint(i, "/", j))
			createRandomTarget(t, r, fmt.Sprint(folder, "/", j))
		}
		if r.IntN(2) == 0 {
			setACL(t, folder, "default", 0o777, 4003, 7, 7)
		}
	}
	return names
}

func createRandomTarget(t *testing.T, r *rand.Rand, path string) {
	mode := oneOf[fs.FileMode](r, 0o600, 0o640, 0o664, 0o666, 0o444, fs.FileMode(r.IntN(0o1000)))
	special := oneOf(r, 0, 0, 0, fs.ModeSetuid, fs.ModeSetgid)
	check(t, os.WriteFile(path, bytes.Repeat([]byte("o"), oneOf(r, 0, 5, blockSize+3)), 0o600))
	check(t, os.Chown(path, oneOf(r, 0, deploy, deploy, app), oneOf(r, 0, deploy, app, team)), os.Chmod(path, mode|special))

	if r.IntN(3) == 0 {
		setACL(t, path, "access", mode, oneOf[uint32](r, deploy, app), r.Uint32N(8), r.Uint32N(8))
	}
	if r.IntN(3) == 0 {
		check(t, unix.Setxattr(path, oneOf(r, "user.origin", "security.label"), []byte(oneOf(r, "", "value")), 0))
	}
	if r.IntN(8) == 0 { // cap_net_bind_service
		check(t, unix.Setxattr(path, "security.capability", append([]byte{0, 0, 0, 2, 0, 4}, make([]byte, 14)...), 0))
	}
	if r.IntN(8) == 0 {
		check(t, os.Link(path, path+".other"))
	}
	if r.IntN(8) == 0 {
		f, err := os.Open(path)
		check(t, err)
		flags, _ := unix.IoctlGetUint32(int(f.Fd()), unix.FS_IOC_GETFLAGS)
		_ = unix.IoctlSetPointerInt(int(f.Fd()), unix.FS_IOC_SETFLAGS, int(flags|noDump)) // where the file system has it
		f.Close()
	}
}

func TestReplacesAsCoreutilsDoes(t *testing.T) {
	needtest.Programs(t, "cp")
	r := faulttest.Rand(t)
	for round := range waittest.Rounds(4, 60) {
		enterSharedFolder(t)
		seed := r.Uint64()
		names := createRandomTargets(t, "ours", seed)
		createRandomTargets(t, "theirs", seed)
		for _, name := range names {
			create(t, "src/"+name)
			content := noise(oneOf(r, 1, 9, 2*blockSize+1))
			check(t, os.WriteFile("src/"+name, content, 0), os.Chown("src/"+name, deploy, deploy), os.Chmod("src/"+name, 0o400|fs.FileMode(r.IntN(0o1000))))
		}

		uid := []uint32{deploy, 0}[round%2]
		refusals, _ := commandAs(t, uid, "cp", "-r", "src/.", "theirs").CombinedOutput()
		result := uploadTo(t, commandAs(t, uid, "/proc/self/exe"), recursive("src/.", "ours"))
		if want := int64(bytes.Count(refusals, []byte("\n"))); result.Failed != want || result.Files != int64(len(names))-want {
			t.Errorf("as %d, %d files arrived and %d failed: %+v\ncp says:\n%s", uid, result.Files, result.Failed, result.Failures, refusals)
		}

		describe := func(root string) map[string]string {
			all := map[string]string{}
			paths, err := filepath.Glob(root + "/*/*")
			check(t, err)
			for _, path := range paths {
				content, err := os.ReadFile(path)
				check(t, err)
				all[strings.TrimPrefix(path, root)] = fmt.Sprintf("%s size=%d new=%v", accessOf(t, path), len(content), bytes.Equal(content, noise(len(content))))
			}
			return all
		}
		if diff := cmp.Diff(describe("theirs"), describe("ours")); diff != "" {
			t.Fatalf("as %d, -cp +warren:\n%s", uid, diff)
		}
	}
}

func TestModeOfAReplacedFile(t *testing.T) {
	for _, c := range []struct {
		source, old fs.FileMode
		warning     string
	}{
		{0o644, 0o600, ""},
		{0o644, 0o664, ""},
		{0o755, 0o700, ""},
		{0o600, 0o640, "is more private (600)"},
		{0o755, 0o644, "is executable (755)"},
		{0o700, 0o644, "is more private and executable (700)"},
	} {
		onEachRoute(t, func(t *testing.T, r route) {
			create(t, "src", "old", "preserved")
			check(t, os.Chmod("src", c.source), os.Chmod("old", c.old), os.Chmod("preserved", c.old))
			for range 2 { // the second copy finds the same content
				got := r.copies(t, recursive("src", "old"), nil)
				if mode := stat(t, "old").Mode(); mode != c.old || (got.Warned == 0) != (c.warning == "") || !strings.Contains(fmt.Sprint(got.Warnings), c.warning) {
					t.Errorf("%v over %v gives %v and %+v", c.source, c.old, mode, got.Warnings)
				}
			}

			for _, target := range []string{"old", "preserved"} {
				job := recursive("src", target)
				job.Preserve = true
				if got := r.copies(t, job, nil); got.Warned > 0 {
					t.Errorf("%+v", got.Warnings)
				}
				sameTrees(t, "src", target)
			}
		})
	}
}

func TestPreserveWhereOnlyInPlaceWorks(t *testing.T) {
	enterSharedFolder(t)
	create(t, "src/own", "src/shared", "out/own", "out/shared")
	check(t, os.Chmod("src/own", 0o700), os.Chmod("src/shared", 0o600), os.Chown("out/own", deploy, 0), os.Chown("out/shared", app, team), os.Chmod("out/shared", 0o664))
	before := snapshot(t, "out/shared")

	c := recursive("src/.", "out")
	c.Preserve = true
	got := uploadTo(t, commandAs(t, deploy, "/proc/self/exe"), c)
	if got.Failed != 1 || got.Failures[0].Cause != Denied || !cmp.Equal(before, snapshot(t, "out/shared")) {
		t.Errorf("a private file was copied over one whose mode stays: %+v", got)
	}
	sameTrees(t, "src/own", "out/own")
}

func TestRepeatedCopyPassesOverReadOnlyFiles(t *testing.T) {
	enterSharedFolder(t)
	create(t, "src/file", "src/changed", "out/")
	check(t, os.WriteFile("src/empty", nil, 0o444), os.Chmod("src/file", 0o444), os.Chmod("src/changed", 0o444), os.Chown("out", deploy, deploy))
	for range 2 {
		if got := uploadTo(t, commandAs(t, deploy, "/proc/self/exe"), recursive("src", "out")); got.Files != 3 || got.Failed != 0 {
			t.Errorf("%+v", got)
		}
	}

	// The size and the time stay the same.
	modified := stat(t, "src/changed").ModTime()
	check(t, os.WriteFile("src/changed", []byte("SRC/CHANGED"), 0), os.Chtimes("src/changed", modified, modified))
	got := uploadTo(t, commandAs(t, deploy, "/proc/self/exe"), recursive("src", "out"))
	if content, _ := os.ReadFile("out/src/changed"); got.Failed != 1 || got.Failures[0].Cause != Denied || string(content) != "src/changed" {
		t.Errorf("the read-only file has %q after %+v", content, got)
	}
}

func TestFileInPlaceOfALinkIsAsPrivateAsItsTarget(t *testing.T) {
	t.Chdir(t.TempDir())
	create(t, "src", "key", "link->key")
	check(t, os.Chmod("key", 0o600))
	upload.copies(t, recursive("src", "link"), nil)
	if mode := stat(t, "link").Mode(); mode != 0o600 {
		t.Errorf("the file has %v", mode)
	}
}

func TestFileThatAppearsDuringTheCopyKeepsItsMode(t *testing.T) {
	t.Chdir(t.TempDir())
	check(t, os.WriteFile("src", noise(4*blockSize), 0o644))
	upload.copies(t, recursive("src", "dst"), once(2*blockSize, func([]byte) error { return os.WriteFile("dst", nil, 0o600) }))
	if info := stat(t, "dst"); info.Mode() != 0o600 || info.Size() != 4*blockSize {
		t.Errorf("the file has %v and %d bytes", info.Mode(), info.Size())
	}
}

func TestRunningProgramIsReplaced(t *testing.T) {
	needtest.Programs(t, "sleep")
	enterSharedFolder(t)
	create(t, "src")
	check(t, exec.CommandContext(t.Context(), "cp", "/bin/sleep", "sleep").Run(), os.Chown("sleep", app, app))
	running := exec.CommandContext(t.Context(), "./sleep", "600")
	check(t, running.Start())
	defer func() { _, _ = running.Process.Kill(), running.Wait() }()

	check(t, os.Link("sleep", "other"))
	upload.copies(t, recursive("src", "sleep"), nil, InTheWay)
	check(t, os.Remove("other"))
	upload.copies(t, recursive("src", "sleep"), nil)
}

func TestBindMountedFile(t *testing.T) {
	if !hasOwnMounts(t) {
		return
	}
	onEachRoute(t, func(t *testing.T, r route) {
		create(t, "src", "etc/hosts", "small/")
		check(t, syscall.Mount("", "small", "tmpfs", 0, "size=256k"))
		create(t, "small/real")
		check(t, syscall.Mount("small/real", "etc/hosts", "", syscall.MS_BIND, ""), os.WriteFile("big", noise(4*blockSize), 0o644))
		defer func() { check(t, syscall.Unmount("etc/hosts", 0), syscall.Unmount("small", 0)) }()

		r.copies(t, recursive("src", "etc/hosts"), nil)
		sameTrees(t, "src", "small/real")
		r.copies(t, recursive("big", "etc/hosts"), nil, Full)
		if content, _ := os.ReadFile("small/real"); string(content) != "src" || listing(t, "etc") != "hosts" {
			t.Errorf("after a full disk the file has %.20q, and its folder %q", content, listing(t, "etc"))
		}
	})
}

func TestContentIsSyncedInBatchesBeforeItGetsTheName(t *testing.T) {
	needtest.Programs(t, "strace")
	self, err := os.Executable()
	check(t, err)
	t.Chdir(t.TempDir())
	const files = 100
	for i := range files {
		create(t, fmt.Sprint("src/", i%10, "/", i))
	}

	// trace returns a letter for each write to a file, each sync and each rename.
	trace := func(source, target string) (letters string) {
		device := exec.CommandContext(t.Context(), "strace", "-f", "--seccomp-bpf", "-o", "trace", "-e", "trace=/^(pwrite64|fsync|syncfs|renameat2?)$", self)
		if got := uploadTo(t, device, recursive(source, target)); got.Failed > 0 {
			t.Fatalf("%+v", got.Failures)
		}
		calls, err := os.ReadFile("trace")
		check(t, err)
		for _, call := range regexp.MustCompile(`(write|sync|rename)\w*\(`).FindAll(calls, -1) {
			letters += string(call[0])
		}
		return letters
	}

	if calls := trace("src", "dst"); strings.Contains(calls, "s") {
		t.Errorf("new files wait for the disk: %s", calls)
	}
	for i := range files {
		check(t, os.WriteFile(fmt.Sprint("src/", i%10, "/", i), []byte("new"), 0))
	}
	calls := trace("src/.", "dst")
	if strings.Contains(calls, "wr") || strings.Count(calls, "r") != files || strings.Count(calls, "sr") > files/4 {
		t.Errorf("many files: %s", calls)
	}
	sameTrees(t, "src/3", "dst/3")

	create(t, "one")
	if calls := trace("one", "dst/0/0"); calls != "wsr" {
		t.Errorf("one file: %s", calls)
	}
}
