package virtual

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"golang.org/x/sys/unix"

	"warren/internal/testing/needtest"
	"warren/internal/testing/waittest"
	"warren/session/screen"
	"warren/session/screen/x11"
)

// TestProgramsCanSave runs itself as a service does, whose homes take no writes
// and whose /tmp is its own, and has a program on the display save its work: the
// variables it has, which are those of a login.
func TestProgramsCanSave(t *testing.T) {
	needtest.Root(t)
	needtest.Programs(t, "Xvfb")
	if dir := os.Getenv("WARREN_TEST_HOME"); dir != "" {
		if err := os.WriteFile(filepath.Join(dir, "home", "by-node"), nil, 0o600); !errors.Is(err, unix.EROFS) {
			t.Fatalf("the node itself can write there: %v", err)
		}
		k := New(Config{Inner: bare{x11.New(x11.Config{})}, User: "games", HostFiles: true})
		t.Cleanup(func() { k.Close() })
		d := open(t, k, screen.Want{Virtual: true})
		var saved []byte
		waittest.Until(t, "the program has saved something", func() bool {
			text, err := os.ReadFile(filepath.Join(dir, "home", "saved"))
			saved = text
			return err == nil
		})
		got := map[string]string{}
		for line := range strings.Lines(string(saved)) {
			name, value, _ := strings.Cut(strings.TrimSuffix(line, "\n"), "=")
			got[name] = value
		}
		if !strings.HasPrefix(got["HOME"], "/") || !strings.Contains(got["XAUTHORITY"], "warren-display-") {
			t.Errorf("home %q, key %q", got["HOME"], got["XAUTHORITY"])
		}
		for _, name := range []string{"HOME", "XAUTHORITY", "PWD", "OLDPWD", "SHLVL", "_"} { // the last ones are the script's
			delete(got, name)
		}
		want := map[string]string{
			"PATH": "/usr/bin:/bin:/snap/bin", "USER": "games", "LOGNAME": "games", "DISPLAY": d.Name(),
			"http_proxy": "http://proxy:3128", "LANG": "de_DE.UTF-8", "LC_TIME": "C",
		}
		if diff := cmp.Diff(want, got); diff != "" {
			t.Error(diff)
		}
		return
	}
	dir, err := os.MkdirTemp("/var/tmp", "warren-test-") //nolint:usetesting // the service has a /tmp of its own
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	for path, mode := range map[string]os.FileMode{dir: 0o755, filepath.Join(dir, "home"): 0o777} {
		if err := errors.Join(os.MkdirAll(path, mode), os.Chmod(path, mode)); err != nil {
			t.Fatal(err)
		}
	}
	for name, text := range map[string]string{
		"openbox":     "#!/bin/sh\ncd " + filepath.Join(dir, "home") + " && env > part && mv part saved\nexec sleep 60\n",
		"environment": "PATH=\"/usr/bin:/bin:/snap/bin\"\nhttp_proxy=http://proxy:3128\n",
		"locale":      "LANG=de_DE.UTF-8\nLC_TIME=C\n",
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o755); err != nil { // the display's user runs one
			t.Fatal(err)
		}
	}
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	// The outer shell becomes process 1, which may write, and has files of its own
	// for logins.
	again := exec.CommandContext(ctx, "unshare", "--pid", "--fork", "--mount", "--mount-proc", "sh", "-c",
		`mount --bind "$0/environment" /etc/environment && mount -t tmpfs none /etc/default && cp "$0/locale" /etc/default &&
		unshare --mount sh -c 'mount --bind "$0" "$0" && mount -o remount,bind,ro "$0" && mount -t tmpfs none /tmp && exec "$@"' "$0/home" "$@"; exit $?`,
		dir, "/proc/1/root"+os.Args[0], "-test.run", "^TestProgramsCanSave$", "-test.v")
	again.Env = append(os.Environ(), "WARREN_TEST_HOME="+dir, "PATH="+dir+":"+os.Getenv("PATH"))
	out, err := again.CombinedOutput()
	if err != nil || !strings.Contains(string(out), "PASS") {
		if strings.Contains(string(out), unix.EPERM.Error()) {
			t.Skip("this machine lets nobody make mount namespaces")
		}
		t.Fatalf("%v\n%s", err, out)
	}
}
