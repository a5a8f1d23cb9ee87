package sshproxy

import (
	"context"
	"crypto/ed25519"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"sync"
	"syscall"
	"testing"

	"golang.org/x/crypto/ssh"

	"warren/internal/testing/needtest"
	"warren/internal/testing/waittest"
	"warren/node/client"
	"warren/session"
	"warren/session/files/sftpserver"
	"warren/session/sessiontest"
)

// fakeFileDevice runs the real SFTP server in this process, without nodes or a policy.
type fakeFileDevice struct {
	home    string
	running sync.WaitGroup
}

func (d *fakeFileDevice) OpenSession(ctx context.Context, _ client.SessionRequest) (client.Session, error) {
	technician, device, _ := sessiontest.Pipe()
	d.running.Go(func() { _, _ = sftpserver.Serve(session.Bytes(ctx, device), d.home) })
	return &fakeSession{Stream: technician}, nil
}

// sftpScript returns a shell script whose clients reach the proxy as the host "device"
// of the file conf, or on $PORT. The device's home folder is ./home. The command line
// probe fails where the named client is not installed.
func sftpScript(t *testing.T, name, probe, script string) *exec.Cmd {
	if exec.Command("sh", "-c", probe).Run() != nil {
		needtest.Missing(t, name)
	}
	dir, ctx := t.TempDir(), waittest.Context(t)
	d := &fakeFileDevice{home: dir + "/home"}
	check(t, os.Mkdir(d.home, 0o755))
	key, err := ssh.NewSignerFromKey(ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)))
	check(t, err)
	l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	check(t, err)
	t.Cleanup(func() {
		_ = l.Close()
		d.running.Wait()
	})
	d.running.Go(func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			d.running.Go(func() { _ = Serve(ctx, conn, Config{Opener: d, Device: "device", HostKey: key, Stderr: io.Discard}) })
		}
	})
	port := l.Addr().(*net.TCPAddr).Port
	conf := "Host device\nHostName 127.0.0.1\nPort %d\nBatchMode yes\nIdentityAgent none\nIdentityFile none\nStrictHostKeyChecking accept-new\nUserKnownHostsFile %s/hosts\n"
	check(t, os.WriteFile(dir+"/conf", fmt.Appendf(nil, conf, port, dir), 0o600))
	cmd := exec.CommandContext(ctx, "sh", "-exc", script)
	cmd.Dir, cmd.Env = dir, []string{"PATH=" + os.Getenv("PATH"), "HOME=" + dir, fmt.Sprint("PORT=", port)}
	return cmd
}

func scriptPasses(t *testing.T, cmd *exec.Cmd) {
	t.Helper()
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
}

func TestFilesWithScpAndSftp(t *testing.T) {
	scriptPasses(t, sftpScript(t, "ssh", "ssh -V && test -d ~daemon", `
		head -c 3000000 /dev/urandom > data
		echo kept > home/notes
		for target in notes/ notes/. "~daemon/../../../..$HOME/home/notes/" none/ none/../notes; do
			if scp -F conf data "device:$target"; then exit 1; fi
		done
		test "$(ls home; cat home/notes)" = "$(printf 'notes\nkept')"

		scp -F conf data "device:~daemon/../../../..$HOME/home/"
		mkdir -m 700 private
		scp -F conf -r private device:new/
		test "$(stat -c %a home/new)" = 700
		printf '%s\n' 'cp data copy' 'put -f data synced' 'ln -s data link' "chgrp -h $(id -g) link" 'ls -l' | sftp -F conf -b - device > said
		cmp data home/copy
		cmp data home/synced
		grep "$(id -un) .* 3000000 .* copy" said
	`))
}

func TestFilesWithCurl(t *testing.T) {
	scriptPasses(t, sftpScript(t, "curl", "curl -V | grep -q sftp", `
		curl() { command curl -q -sS --noproxy '*' --insecure -u me: "$@"; }
		url=sftp://127.0.0.1:$PORT/~
		head -c 3000000 /dev/urandom > data
		curl -T data --ftp-create-dirs "$url/sub/log"
		curl -a -T data "$url/sub/log"
		curl "$url/sub/log" -o back
		cat data data | cmp - back
		curl "$url/sub/" | grep '^-rw.* 6000000 .* log$'
	`))
}

func TestFilesWithParamiko(t *testing.T) {
	waittest.Long(t)
	scriptPasses(t, sftpScript(t, "paramiko", "/usr/bin/python3 -c 'import paramiko'", `/usr/bin/python3 - <<'END'
import io, os, paramiko
transport = paramiko.Transport(("127.0.0.1", int(os.environ["PORT"])))
transport.start_client()
transport.auth_none("me")
sftp = transport.open_sftp_client()

for _ in range(50):
    with sftp.open("f", "wb", 0) as f:
        f.set_pipelined(True)
        f.write(b"a" * 30000)
        f.seek(0)
        f.write(b"LAST")
    assert open("home/f", "rb").read() == b"LAST" + b"a" * 29996

with sftp.open("log", "a", 0) as f:
    with open("home/log", "a") as local:
        local.write("device\n")
    os.rename("home/log", "home/log.1")
    f.write("technician\n")
    assert f.stat().st_size == 18
assert open("home/log.1").read() == "device\ntechnician\n"

data, back = os.urandom(3000000), io.BytesIO()
sftp.mkdir("private", 0o700)
sftp.putfo(io.BytesIO(data), "private/data")
sftp.getfo("private/data", back)
assert back.getvalue() == data and sftp.listdir("private") == ["data"] and sftp.stat("private").st_mode == 0o40700
transport.close()
END`))
}

// withOwnMounts runs cmd in namespaces that end with it, and its mounts and processes with them.
func withOwnMounts(t *testing.T, cmd *exec.Cmd) *exec.Cmd {
	needtest.Root(t)
	if err := exec.Command("sh", "-c", "test -w /dev/fuse && unshare -m true").Run(); err != nil {
		t.Skip("this machine has no FUSE, or lets nobody make mount namespaces")
	}
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWPID, Unshareflags: syscall.CLONE_NEWNS}
	return cmd
}

// A ZIP writer goes back to each header once it knows the checksum.
func TestFilesWithSshfs(t *testing.T) {
	scriptPasses(t, withOwnMounts(t, sftpScript(t, "sshfs", "sshfs -V && ssh -V", `
		mkdir mounted
		sshfs -F "$HOME/conf" device: mounted
		/usr/bin/python3 - <<'END'
import os, zipfile
for i in range(20):
    members = {str(n): os.urandom(1000 * n) for n in range(40)}
    with zipfile.ZipFile(f"mounted/{i}.zip", "w") as z:
        for name, content in members.items():
            z.writestr(name, content)
    with zipfile.ZipFile(f"home/{i}.zip") as z:
        assert {name: z.read(name) for name in z.namelist()} == members
END
		exec 3>> mounted/log
		echo device >> home/log
		echo technician >&3
		exec 3>&-
		test "$(cat home/log)" = "$(printf 'device\ntechnician')"
		ls -a mounted | grep -x '\.\.'
		umount mounted
	`)))
}
