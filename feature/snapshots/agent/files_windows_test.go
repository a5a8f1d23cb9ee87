package agent

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	snapshotv1 "warren/api/warren/snapshot/v1"
	"warren/feature/snapshots/restic"
	"warren/feature/snapshots/staging"
)

func TestFilesGoBackToTheirDrives(t *testing.T) {
	for dir, want := range map[string]string{
		`/`:      `[{C:\ /C [/C/Users /C/Data] Users} {D:\ /D [/D] } {C:\ / [/shop.sql] /shop.sql}]`,
		`d:\`:    `[{d:\ / [/C/Users /C/Data /shop.sql] /C/Users} {D:\ /D [/D] }]`,
		`C:\Out`: `[{C:\Out / [/C/Users /D /C/Data /shop.sql] /}]`,
	} {
		r := &restore{permit: &snapshotv1.Permit{Dir: dir, Paths: []string{"/C/Users", "/D", "/C/Data", "/shop.sql"}}}
		if got, err := r.listDestinations(t.Context()); fmt.Sprint(got) != want {
			t.Errorf("%s gives %v, %v", dir, got, err)
		}
	}
}

func TestAReadOnlyFileIsReplacedInPlace(t *testing.T) {
	file := filepath.Join(t.TempDir(), "letter.txt")
	r := &restore{permit: &snapshotv1.Permit{Dir: "/", Paths: []string{file}}}
	to, _ := r.listDestinations(t.Context())
	stage, err := staging.New(t.Context(), to[0].dir, to[0].near, staging.Journal(t.TempDir()), &r.report)
	if err != nil {
		t.Fatal(err)
	}
	tree := staging.Tree{Dir: stage.Path("tree"), Root: to[0].root, Wanted: to[0].wanted}
	staged := tree.StagedPath(restic.SnapshotPath(file))
	if err := errors.Join(os.MkdirAll(filepath.Dir(staged), 0o700), os.WriteFile(staged, []byte("backup"), 0o600), os.WriteFile(file, nil, 0o400)); err != nil {
		t.Fatal(err)
	}

	stage.Place(t.Context(), tree, true)
	err = stage.Close()
	content, _ := os.ReadFile(file)
	if entries, _ := os.ReadDir(filepath.Dir(file)); err != nil || string(content) != "backup" || len(entries) != 1 {
		t.Errorf("the file has %q among %v: %v, %+v", content, entries, err, r.report)
	}
}

func TestOutlookCachesAndAppAliasesAreNotRead(t *testing.T) {
	dir := t.TempDir()
	if err := errors.Join(os.WriteFile(dir+`\mail.OST`, nil, 0o600), os.WriteFile(dir+`\a.txt`, nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	if samples := pickSamples([]string{dir}, systemExcludes()); len(samples) != 1 {
		t.Errorf("the samples are %v", samples)
	}
	if !restic.IsExcluded(`C:\Users\zofia\AppData\Local\Microsoft\WindowsApps\wt.exe`, systemExcludes()) {
		t.Error("an alias is not excluded")
	}
}
