package files

import (
	"errors"
	"io/fs"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"github.com/pkg/sftp"

	"warren/internal/testing/needtest"
	"warren/internal/testing/waittest"
	"warren/session"
)

func TestSFTP(t *testing.T) {
	k, guest := unprivileged(t)
	conn := session.Bytes(t.Context(), open(t, k, SFTPRequest()).stream)
	c, err := sftp.NewClientPipe(conn, conn)
	check(t, err)
	defer c.Close()
	if home, err := c.Getwd(); home != guest.Home {
		t.Errorf("it starts in %q: %v", home, err)
	}
	f, err := c.Create("a")
	check(t, err)
	_, err = f.Write([]byte("12345"))
	check(t, err, f.Chmod(0o555|fs.ModeSetuid|fs.ModeSetgid), f.Truncate(3), f.Close(), c.Symlink("a", "link"))
	check(t, c.Chmod("a", 0o755|fs.ModeSetuid|fs.ModeSetgid))
	if info, err := c.Stat("link"); err != nil || info.Mode() != 0o755 || info.Size() != 3 || info.Sys().(*sftp.FileStat).UID != guest.UID {
		t.Errorf("got %+v, %v", info, err)
	}
	f, err = c.OpenFile("a", os.O_WRONLY|os.O_APPEND)
	check(t, err)
	_, err = f.WriteAt([]byte("x"), 0)
	if got, _ := os.ReadFile("a"); err != nil || string(got) != "123x" {
		t.Errorf("appending gave %q, %v", got, err)
	}
	if c.Rename("a", "link") == nil {
		t.Error("a plain rename replaced its target")
	}
	check(t, c.PosixRename("a", "link"), syscall.Mkfifo("pipe", 0o644), os.Mkdir("locked", 0o555))
	f, err = c.Create("swapped")
	check(t, err, os.Remove("swapped"), os.Symlink("link", "swapped"))
	check(t, f.Chmod(0o666))
	if info, err := os.Stat("link"); err != nil || info.Mode() != 0o755 {
		t.Errorf("chmod of an open file followed a link in its place: %v, %v", info, err)
	}
	for _, special := range []string{"pipe", "/dev/null", "."} {
		if _, err := c.Open(special); err == nil || !strings.Contains(err.Error(), "not a regular file") {
			t.Errorf("opening %s gave %v", special, err)
		}
	}
	if _, err := c.ReadDir("pipe"); err == nil {
		t.Error("a pipe was listed")
	}
	check(t, os.Mkdir("unsearchable", 0o755), os.WriteFile("unsearchable/f", nil, 0o644), os.Chmod("unsearchable", 0o444))
	if all, err := c.ReadDir("unsearchable"); len(all) != 1 {
		t.Errorf("an entry that cannot be examined was listed as %v, %v", all, err)
	}
	check(t, os.Chmod("unsearchable", 0o755))
	if _, err := c.Create("locked/a"); !errors.Is(err, fs.ErrPermission) {
		t.Errorf("writing to a read-only folder gave %v", err)
	}
	if _, err := c.Open("missing"); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("a missing file gave %v", err)
	}
}

// OpenSSH's clients start the helper themselves, by -D.
func TestOpenSSHClients(t *testing.T) {
	needtest.Programs(t, "sftp")
	self, err := os.Executable()
	check(t, err)
	t.Chdir(t.TempDir())
	check(t, os.WriteFile("server", []byte("#!/bin/sh\ncd home && exec '"+self+"' "+helperArg+" sftp >/dev/null\n"), 0o755))
	out, err := exec.CommandContext(waittest.Context(t), "sh", "-exc", `
		mkdir -p home tree/sub
		head -c 300000 /dev/urandom > tree/sub/data
		chmod 600 tree/sub/data
		scp -D ./server tree/sub/data 'host:~/x'
		test "$(stat -c %a home/x)" = 600
		touch -d @1000 tree/sub/data
		scp -D ./server -rp tree host:new
		scp -D ./server -rp 'host:ne*' back
		diff -r tree back
		test "$(stat -c %Y back/sub/data)" = 1000
		truncate -s 1000 home/x
		printf '%s\n' 'reput tree/sub/data x' 'ln x hard' 'ln -s hard soft' 'rm x' 'mkdir d' 'rmdir d' df 'ls -l' | sftp -b - -D ./server > said
		cmp tree/sub/data home/soft
		grep "$(id -un) .* 300000 .* hard" said
	`).CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
}

// The disk fills up while many writes are under way. What has arrived must be the
// start of the file, since reput sends only the rest.
func TestReputAfterAFullDisk(t *testing.T) {
	needtest.Root(t)
	needtest.Programs(t, "sftp")
	if err := exec.Command("unshare", "-m", "true").Run(); err != nil {
		t.Skip("this machine lets nobody make mount namespaces")
	}
	self, err := os.Executable()
	check(t, err)
	t.Chdir(t.TempDir())
	check(t, os.WriteFile("server", []byte("#!/bin/sh\ncd home && exec '"+self+"' "+helperArg+" sftp >/dev/null\n"), 0o755))
	out, err := exec.CommandContext(waittest.Context(t), "unshare", "-m", "sh", "-exc", `
		head -c 4000000 /dev/urandom > data
		mkdir home
		mount -t tmpfs full home
		for size in 300 500 700 900 1100 1300 1500 1700 1900 2100; do
			mount -o remount,size=${size}k home
			if echo put data | sftp -b - -D ./server; then exit 1; fi
			mount -o remount,size=8m home
			echo reput data | sftp -b - -D ./server
			cmp data home/data
			rm home/data
		done
	`).CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
}
