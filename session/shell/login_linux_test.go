package shell

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"warren/session/account"
)

// TestLoginFiles: what this machine gives every login is there, also for finding
// the command, and has the last word.
func TestLoginFiles(t *testing.T) {
	dir := t.TempDir()
	write := func(name, text string, mode os.FileMode) string {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte(text), mode); err != nil {
			t.Fatal(err)
		}
		return path
	}
	write("tell", "#!/bin/sh\necho $LANG $LC_TIME $LC_PAPER $http_proxy; test -n \"$WARREN_SESSION\"\n", 0o755)
	as := runAs{Account: account.Account{Name: "root", Home: "/", Shell: "/bin/sh"}, files: [][]string{
		{write("environment", "PATH="+dir+":/usr/bin:/bin\nhttp_proxy=http://proxy\nWARREN_SESSION=\n", 0o644)},
		{filepath.Join(dir, "missing"), write("locale", "LANG=de_DE.UTF-8\nLC_TIME=C\n", 0o644), write("never", "LANG=C", 0o644)},
	}}
	p, err := startProcess(t.Context(), request{argv: []string{"tell"}, environment: []string{"LANG=fr_FR.UTF-8", "LC_PAPER=a4"}}, as, ask("root"))
	if err != nil {
		t.Fatal(err)
	}
	defer p.closeFiles()
	line := make([]byte, 100)
	n, _ := p.stdout.Read(line)
	if got, want := string(line[:n]), "de_DE.UTF-8 C a4 http://proxy\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	if exit, _ := p.wait(); exit.Code != 0 {
		t.Errorf("exit %v", exit)
	}
}

// TestLoginShellIsMissing: the person is told whose it is, and what to type.
func TestLoginShellIsMissing(t *testing.T) {
	for name, typed := range map[string]string{"anna": "anna", `ACME\anna`: `'ACME\anna'`} {
		as := runAs{Account: account.Account{Name: name, Home: "/", Shell: "/bin/tcsh-of-anna"}, device: "web-1"}
		_, err := startProcess(t.Context(), request{}, as, ask(name))
		want := fmt.Sprintf("/bin/tcsh-of-anna: the login shell of %q is not installed on this device; try: warren shell web-1 --user %s -t -- sh", name, typed)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}
