package restic

import (
	"debug/buildinfo"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"warren/internal/testing/restictest"
)

// The fake restic fails as the real one does where a file system refuses an attribute.
const fakeRestic = `#!/bin/sh
echo '{"message_type":"summary","files_restored":2,"bytes_restored":9}'
echo '{"message_type":"error","error":{"message":"xattr.LSet /stage/a user.big: no space left on device"},"during":"restore","item":"/a"}' >&2
echo '{"message_type":"exit_error","message":"Fatal: '"$LAST_WORDS"'"}' >&2
exit 1
`

func TestAnAttributeThatIsRefusedDoesNotFailARestore(t *testing.T) {
	r := Repository{Program: filepath.Join(t.TempDir(), "restic")}
	if err := os.WriteFile(r.Program, []byte(fakeRestic), 0o700); err != nil {
		t.Fatal(err)
	}
	t.Setenv("LAST_WORDS", "There were 1 errors")
	got, err := r.Restore(t.Context(), "id", nil, "/stage", func(Result) {})
	if err != nil || got.Files != 2 || len(got.Failed) > 0 || !strings.Contains(got.MetadataError, "LSet /a user.big") {
		t.Errorf("the restore gave %+v, %v", got, err)
	}
	t.Setenv("LAST_WORDS", "Unknown blob")
	if _, err := r.Restore(t.Context(), "id", nil, "/stage", func(Result) {}); err == nil {
		t.Error("a restore that has not run to its end has passed")
	}
}

// Without the setting, every junction in a Windows profile is an error.
func TestResticIsBuiltAsItsAuthorsBuildIt(t *testing.T) {
	info, err := buildinfo.ReadFile(restictest.Program(t))
	if err != nil || info.Main.Version != "v"+Version || !strings.Contains(info.String(), "winsymlink=0") {
		t.Errorf("restic was built as %v: %v", info, err)
	}
}
