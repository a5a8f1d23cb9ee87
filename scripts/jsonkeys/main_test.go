//go:build linux

package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"golang.org/x/tools/txtar"
)

func TestTheReferenceIsUpToDate(t *testing.T) {
	want, err := generate("../..")
	if err != nil {
		t.Fatal(err)
	}
	if got, err := os.ReadFile("../../" + referencePage); err != nil || string(got) != want {
		t.Errorf("%s does not match the source (%v); try: go run ./scripts/jsonkeys", referencePage, err)
	}
}

// generateExample generates the page of the example after replacing some text in its files.
// It also returns the page that the example has.
func generateExample(t *testing.T, oldAndNew ...string) (got, want string, err error) {
	t.Helper()
	archive, err := txtar.ParseFile("testdata/example.txtar")
	if err != nil {
		t.Fatal(err)
	}
	for i, file := range archive.Files {
		archive.Files[i].Data = []byte(strings.NewReplacer(oldAndNew...).Replace(string(file.Data)))
	}

	root := t.TempDir()
	files, err := txtar.FS(archive)
	if err == nil {
		err = os.CopyFS(root, files)
	}
	if err != nil {
		t.Fatal(err)
	}
	page, err := os.ReadFile(filepath.Join(root, referencePage))
	if err != nil {
		t.Fatal(err)
	}

	got, err = generate(root)
	return strings.TrimPrefix(got, introduction), string(page), err
}

func TestKeysFollowTheRulesOfEncodingJSON(t *testing.T) {
	got, want, err := generateExample(t)
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("the page differs (-want +got):\n%s", diff)
	}
}

func TestAWrongMarkerIsAnError(t *testing.T) {
	for _, tt := range []struct{ before, after, want string }{
		{"// JSON of version.", "", "which commands print this?"},
		{"// JSON of version.", "// JSON of versions.", `there is no command "versions"`},
		{"// JSON of version.", "// JSON of version.\n_ = a", "neither prints nor returns"},
	} {
		if _, _, err := generateExample(t, tt.before, tt.after); err == nil || !strings.Contains(err.Error(), tt.want) {
			t.Errorf("with %q: got %v, want %q", tt.after, err, tt.want)
		}
	}
}
