package restic

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// The fake restic fails as the real one does where a file system refuses an attribute.
const fakeRestic = `#!/bin/sh
case "$*" in *'--exclude-xattr=*'*) exit $SECOND_EXIT ;; esac
echo '{"message_type":"summary","files_restored":2,"bytes_restored":9}'
echo '{"message_type":"error","error":{"message":"xattr.LSet /stage/a user.big: no space left on device"},"during":"restore","item":"/a"}' >&2
exit 1
`

func TestAnAttributeThatIsRefusedDoesNotFailARestore(t *testing.T) {
	r := Repository{Program: filepath.Join(t.TempDir(), "restic")}
	if err := os.WriteFile(r.Program, []byte(fakeRestic), 0o700); err != nil {
		t.Fatal(err)
	}
	t.Setenv("SECOND_EXIT", "0")
	got, err := r.Restore(t.Context(), "id", nil, "/stage", func(Result) {})
	if err != nil || got.Files != 2 || got.Complaints != "" || !strings.Contains(got.Warning, "LSet /a user.big") {
		t.Errorf("the restore gave %+v, %v", got, err)
	}
	t.Setenv("SECOND_EXIT", "1")
	if _, err := r.Restore(t.Context(), "id", nil, "/stage", func(Result) {}); err == nil {
		t.Error("a restore that also fails without attributes has passed")
	}
}
