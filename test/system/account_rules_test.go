//go:build linux

package system

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"warren/internal/testing/needtest"
	"warren/internal/testing/waittest"
	"warren/test/harness"
)

// withAccounts starts a mesh on a machine whose accounts, homes and PAM stack are the test's own.
// The test must run apart. shells has each user's login shell.
func withAccounts(t *testing.T, stack string, shells map[string]string) (hq *daemon) {
	t.Helper()
	for _, dir := range []string{"/etc/pam.d", "/home", "/var/log"} {
		if err := syscall.Mount("test", dir, "tmpfs", 0, "mode=755"); err != nil {
			t.Fatal(err)
		}
	}
	putFile(t, "/etc/pam.d/su", suStack(stack))

	passwd := "root:x:0:0::/root:/bin/sh\n"
	for name, shell := range shells {
		passwd += fmt.Sprintf("%s:x:%d:100::/home/%[1]s:%[3]s\n", name, 7000+strings.Count(passwd, "\n"), shell)
		putFile(t, "/home/"+name+"/note", "a note\n")
	}
	putFile(t, "/home/passwd", passwd)
	if err := syscall.Mount("/home/passwd", "/etc/passwd", "", syscall.MS_BIND, ""); err != nil {
		t.Fatal(err)
	}

	m := newMesh(t)
	hq = m.found()
	m.join(hq, "web")
	until(t, timeout, "root gets in", func() bool { return hq.run("shell", "web", "--user", "root", "--", "true").Code == 0 })
	return hq
}

func suStack(accountRules string) string {
	return "auth sufficient pam_rootok.so\n" + accountRules + "\nsession required pam_permit.so\n"
}

func putFile(t *testing.T, path, text string) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(text), 0o755); err != nil {
		t.Fatal(err)
	}
}

// openSSH runs ssh or sftp through the node's proxy.
func (o *daemon) openSSH(args ...string) harness.Result {
	t := o.mesh.t
	t.Helper()
	putFile(t, "/home/ssh.conf", o.must("ssh-config"))
	r, err := harness.Run(exec.CommandContext(waittest.Context(t), args[0], append([]string{"-F", "/home/ssh.conf"}, args[1:]...)...))
	o.mesh.check(err)
	return r
}

// waysIn returns a command for each kind of access as a user.
func waysIn(t *testing.T, user string) [][]string {
	return [][]string{
		{"shell", "web", "--user", user, "--", "true"},
		{"shell", "web", "--user", user, "-t", "-n", "--", "true"},
		{"run", "web", "--user", user, "--", "true"},
		{"cp", "--user", user, "web:/etc/passwd", t.TempDir()},
	}
}

func TestAccountRulesOfPAMHoldForEveryAccess(t *testing.T) {
	waittest.Long(t)
	t.Parallel()
	needtest.Programs(t, "su", "ssh", "sftp")
	if !apart(t) {
		return
	}

	const rules = "account required pam_access.so accessfile=/home/access.conf"
	hq := withAccounts(t, rules, map[string]string{"gone": "/bin/sh", "clerk": "/bin/sh", "remote": "/bin/sh"})
	var address string
	for _, d := range read[[]struct {
		Name      string
		Addresses []string
	}](hq, "devices") {
		if d.Name == "hq" {
			address = d.Addresses[len(d.Addresses)-1]
		}
	}
	putFile(t, "/home/access.conf", "-:gone root:ALL\n+:clerk:LOCAL\n-:clerk:ALL\n+:remote:"+address+"\n-:remote:ALL\n")
	check := func(admitted []string, refused ...string) {
		t.Helper()
		for _, user := range admitted {
			for _, args := range waysIn(t, user) {
				hq.must(args...)
			}
		}
		for _, user := range refused {
			for _, args := range waysIn(t, user) {
				if r := hq.run(args...); r.Code != 3 || !strings.Contains(r.Stdout+r.Stderr, "PAM") {
					t.Errorf("%q gives %v, want PAM's refusal", args, r)
				}
			}
		}
	}
	check([]string{"remote", "root"}, "gone", "clerk")

	listener, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	for _, args := range [][]string{{"ssh", "gone@web", "true"}, {"sftp", "-b", os.DevNull, "gone@web"}, {"ssh", "-W", listener.Addr().String(), "gone@web"}} {
		if r := hq.openSSH(args...); r.Code == 0 || !strings.Contains(r.Stderr, "PAM") {
			t.Errorf("%q gives %v, want PAM's refusal", args, r)
		}
	}

	// A terminal that outlives its user's right is not resumed.
	terminal := hq.talkThrough("shell", "web", "--user", "remote", "-t", "--", "cat")
	terminal.types("first words")
	id := read[[]struct{ ID string }](hq, "shell", "web", "--list")[0].ID
	putFile(t, "/home/access.conf", "-:remote:ALL\n")
	hq.refused(3, "PAM", "shell", "web", "--resume", id)
	putFile(t, "/home/access.conf", "-:gone:ALL\n")

	// Red Hat's stack skips the rules if root calls su.
	putFile(t, "/etc/pam.d/su", suStack("account sufficient pam_succeed_if.so uid = 0 use_uid quiet\n"+rules))
	check([]string{"remote"}, "gone")

	putFile(t, "/etc/pam.d/su", suStack("account required pam_missing.so"))
	check([]string{"root"}, "remote")
}

func TestARestrictedShellStaysRestricted(t *testing.T) {
	waittest.Long(t)
	t.Parallel()
	needtest.Programs(t, "su", "rbash", "ssh", "sftp")
	if !apart(t) {
		return
	}

	hq := withAccounts(t, "account required pam_permit.so", map[string]string{"support": "/bin/rbash", "kiosk": "/home/menu", "wrapped": "/home/bash"})
	putFile(t, "/home/support/.bash_profile", "PATH=/home/support/bin\n")
	for _, menu := range []string{"/home/menu", "/home/bash"} {
		putFile(t, menu, "#!/bin/sh\necho \"menu got $*\"\n")
	}

	for _, way := range [][]string{{"shell", "web"}, {"shell", "web", "-t", "-n"}, {"run", "web"}} {
		as := func(user string, command ...string) string {
			r := hq.run(append(append(way[:len(way):len(way)], "--user", user, "--"), command...)...)
			return r.Stdout + r.Stderr
		}
		for _, c := range []struct{ got, want string }{
			{as("support", "echo", "it's", "$HOME"), "it's $HOME"},
			{as("support", "/bin/bash", "-c", "id"), "restricted"},
			{as("support", "bash", "-c", "id"), "command not found"},
			{as("kiosk", "id", "a b"), "menu got -c id 'a b'"},
			{as("wrapped", "id"), "menu got -c id"},
		} {
			if !strings.Contains(c.got, c.want) || strings.Contains(c.got, "uid=") {
				t.Errorf("%q prints %q, want %q", way, c.got, c.want)
			}
		}
	}

	if r := hq.openSSH("ssh", "support@web", "bash -c id"); !strings.Contains(r.Stderr, "command not found") {
		t.Errorf("ssh gives %v", r)
	}
	if r := hq.openSSH("sftp", "-b", os.DevNull, "support@web"); !strings.Contains(r.Stderr, "restricted login shell") {
		t.Errorf("sftp gives %v", r)
	}

	putFile(t, "/home/script.sh", "#!/bin/sh\nid\n")
	if r := hq.run("run", "web", "--user", "support", "--script", "/home/script.sh"); r.Code == 0 || strings.Contains(r.Stdout, "uid=") {
		t.Errorf("a script gives %v", r)
	}
	hq.refused(3, "restricted login shell", "run", "web", "--user", "support", "--param", "BASH_ENV=/home/script.sh", "--", "true")
	for _, user := range []string{"support", "kiosk", "wrapped"} {
		hq.refused(3, "restricted login shell", "cp", "--user", user, "web:note", t.TempDir())
	}
}
