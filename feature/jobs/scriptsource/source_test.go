//go:build linux || darwin

package scriptsource

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/google/go-cmp/cmp"

	"warren/fleet/script"
	"warren/internal/testing/needtest"
	"warren/node/fault"
)

func folderWith(t *testing.T, files map[string]string) string {
	t.Helper()
	dir := t.TempDir()
	for name, text := range files {
		path := filepath.Join(dir, name)
		err := os.MkdirAll(filepath.Dir(path), 0o755)
		if target, link := strings.CutPrefix(text, "-> "); link {
			err = os.Symlink(target, path)
		} else if err == nil {
			err = os.WriteFile(path, []byte(text), 0o644)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func commit(t *testing.T, dir string) {
	t.Helper()
	needtest.Programs(t, "git")
	t.Setenv("GIT_CONFIG_GLOBAL", os.DevNull)
	t.Setenv("GIT_CONFIG_NOSYSTEM", "1")
	for _, line := range []string{"init -q", "add -A", "-c user.name=a -c user.email=a@example.com commit -qm first", "tag v1"} {
		if out, err := exec.CommandContext(t.Context(), "git", append([]string{"-C", dir}, strings.Fields(line)...)...).CombinedOutput(); err != nil {
			t.Fatalf("git %s: %v: %s", line, err, out)
		}
	}
}

func listed(t *testing.T, s Source) (out []string) {
	t.Helper()
	files, err := s.Read(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range files {
		out = append(out, strings.TrimSpace(fmt.Sprintf("%s %t %s %.28s", f.Path, f.Faulty, f.Name, f.Skipped)))
	}
	return out
}

func TestAFolderAndItsRepositoryGiveTheSame(t *testing.T) {
	outside := folderWith(t, map[string]string{"private.sh": "true\n"})
	dir := folderWith(t, map[string]string{
		"README.md": "# Scripts\n", ".hidden/a.sh": "true\n", ".b.sh": "true\n", "tool~": "#!/bin/sh\n", "tool": "\ufeff#!/bin/sh\r\n",
		"linux/Clear Cache.sh": "true\n", "linux/twin.sh": "true\n", "windows/twin.ps1": "dir\n", "windows/x.ps1": "# --- warren\n# name: named\n# ---\n",
		"broken.sh": "# --- warren\n", "huge.sh": strings.Repeat("#", script.MaxFile+1),
		"link.sh": "-> " + outside + "/private.sh", "linked": "-> " + outside, "near": "-> linux",
	})
	commit(t, dir)
	want := []string{
		"README.md false  it is not a .sh, .ps1, .cmd",
		"broken.sh true  line 1: the header has no en",
		"huge.sh true  a script of the library may",
		"link.sh false  it is a symbolic link",
		"linked false  it is a symbolic link",
		"linux/Clear Cache.sh false clear-cache",
		"linux/twin.sh true twin windows/twin.ps1 has the sam",
		"near false  it is a symbolic link",
		"tool false tool",
		"tool~ false  it is a backup",
		"windows/twin.ps1 true twin linux/twin.sh has the same n",
		"windows/x.ps1 false named",
	}
	for _, s := range []Source{{Location: dir}, {Location: "file://" + dir}, {Location: dir, Ref: "v1"}, {Location: dir + "/.git"}} {
		if diff := cmp.Diff(want, listed(t, s)); diff != "" {
			t.Errorf("%v: %s", s, diff)
		}
		s.Path = "linux/"
		if diff := cmp.Diff([]string{"Clear Cache.sh false clear-cache", "twin.sh false twin"}, listed(t, s)); diff != "" {
			t.Errorf("%v: %s", s, diff)
		}
		for _, s.Path = range []string{"linked", "near", "../x", "nowhere"} {
			if files, err := s.Read(t.Context()); err == nil {
				t.Errorf("%v: %v", s, files)
			}
		}
	}
}

func TestAPipeIsNotOpened(t *testing.T) {
	dir := t.TempDir()
	if err := syscall.Mkfifo(filepath.Join(dir, "pipe.sh"), 0o600); err != nil {
		t.Fatal(err)
	}
	if got := listed(t, Source{Location: dir}); len(got) != 1 || !strings.Contains(got[0], "not a regular file") {
		t.Error(got)
	}
}

func TestALocationIsNoOptionAndNoCommand(t *testing.T) {
	dir := folderWith(t, map[string]string{"a.sh": "true\n"})
	commit(t, dir)
	ran := filepath.Join(dir, "ran")
	for want, s := range map[string]Source{
		"cannot begin with -":    {Location: "--upload-pack=touch " + ran + ";:"},
		"or a ref cannot begin":  {Location: dir, Ref: "--upload-pack=touch " + ran},
		"'ext' not allowed":      {Location: "ext::touch " + ran},
		"nowhere":                {Location: dir, Ref: "nowhere"},
		"there is no folder":     {Location: ran},
		"is a file, not a folde": {Location: filepath.Join(dir, "a.sh")},
	} {
		t.Setenv("LC_ALL", "C")
		if _, err := s.Read(t.Context()); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v: %v, want %q", s, err, want)
		}
	}
	if _, err := os.Stat(ran); err == nil {
		t.Error("git has run a command")
	}
}

func TestTooManyScriptsAreRefusedAsAWhole(t *testing.T) {
	files := map[string]string{}
	for i := range maxScripts + 1 {
		files[fmt.Sprintf("s%d.sh", i)] = "true\n"
	}
	if _, err := (Source{Location: folderWith(t, files)}).Read(t.Context()); fault.KindOf(err) != fault.Invalid {
		t.Error(err)
	}
}
