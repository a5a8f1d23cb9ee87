//go:build linux

package system

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"warren/internal/testing/releasetest"
	"warren/internal/testing/waittest"
)

func TestACopyToAMemberOfFormat18OpensNoFile(t *testing.T) {
	waittest.Long(t)
	t.Parallel()
	m := newMesh(t)
	hq := m.found()
	m.at("old").exe = meshOf(t, releasetest.Previous).exe
	m.join(hq, "old")
	m.join(hq, "web")

	write := func(path string, mode fs.FileMode) string {
		m.check(os.MkdirAll(filepath.Dir(path), 0o755))
		m.check(os.WriteFile(path, []byte(path), mode))
		m.check(os.Chmod(path, mode))
		return path
	}
	source, target := t.TempDir(), t.TempDir()
	public := write(source+"/app/conf/db.env", 0o644)
	private := write(target+"/app/conf/db.env", 0o600)

	// New files need no warning, and one whose mode stays is replaced with one.
	for _, device := range []string{"old", "web"} {
		until(t, timeout, device+" takes a copy", func() bool { return hq.run("cp", public, device+":"+t.TempDir()).Code == 0 })
	}
	other := t.TempDir()
	if r := hq.run("cp", "-r", source+"/app", "old:"+other); r.Code != 0 || strings.Contains(r.Stderr, "older warren") {
		t.Errorf("a copy of new files: %v", r)
	}
	if r := hq.run("cp", "-r", source+"/app", "old:"+other); r.Code != 0 || !strings.Contains(r.Stderr, "lose their ACL") {
		t.Errorf("a copy over them: %v", r)
	}

	for _, operands := range [][]string{
		{public, "old:" + private},
		{public, "old:" + filepath.Dir(private)},
		{"web:" + public, "old:" + private},
		{"-r", source + "/app", "old:" + target},
		{"-r", source + "/.", "old:" + target},
	} {
		hq.refused(5, "db.env: the copy has stopped, because the older warren there would change this file's mode from 600 to 644", append([]string{"cp"}, operands...)...)
	}
	wantFile := func(text string, mode fs.FileMode) {
		t.Helper()
		got, _ := os.ReadFile(private)
		if info, err := os.Stat(private); err != nil || info.Mode() != mode || string(got) != text {
			t.Errorf("the file has %q: %v, %v", got, info, err)
		}
	}
	wantFile(private, 0o600)

	// This is also the mode of a private file that an ACL opens to one reader.
	hq.refused(5, "drop any ACL of this file", "cp", write(source+"/key", 0o640), "old:"+write(target+"/old-key", 0o640))
	for range 2 { // the second passes over the first's file, as a copy does that resumes
		hq.must("cp", source+"/key", "old:"+target)
	}

	hq.must("cp", "--preserve", public, "old:"+private)
	wantFile(public, 0o644)
}
