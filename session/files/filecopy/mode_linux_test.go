package filecopy

import (
	"fmt"
	"io/fs"
	"os"
	"strings"
	"testing"
)

func wantModes(t *testing.T, want map[string]fs.FileMode) {
	t.Helper()
	for name, mode := range want {
		if got := stat(t, name).Mode().Perm(); got != mode {
			t.Errorf("%s has %v, want %v", name, got, mode)
		}
	}
}

func TestAnExistingFolderThatIsMoreOpenThanItsSource(t *testing.T) {
	t.Chdir(t.TempDir())
	create(t, "src/priv/key", "dst/priv/")
	check(t, os.Chmod("src", 0o700), os.Chmod("src/priv", 0o700), os.Chmod("dst", 0o755), os.Chmod("dst/priv", 0o755))
	c := recursive("src/.", "dst")
	if got := upload.copies(t, c, nil); got.Warned != 1 || !strings.Contains(fmt.Sprint(got.Warnings), "dst/priv keeps its mode 755") {
		t.Errorf("the warnings are %v", got.Warnings)
	}

	c.Preserve = true
	if got := upload.copies(t, c, nil); got.Warned != 0 {
		t.Errorf("with Preserve, the warnings are %v", got.Warnings)
	}
	wantModes(t, map[string]fs.FileMode{"dst": 0o755, "dst/priv": 0o700})
}

func TestADefaultACLLimitsNewEntries(t *testing.T) {
	t.Chdir(t.TempDir())
	create(t, "src/small", "src/sub/inner", "dst/", "preserved/")
	check(t, os.WriteFile("src/large", noise(2*blockSize), 0o644))
	setACL(t, "dst", "default", 0o770, app, 7, 0)
	setACL(t, "preserved", "default", 0o770, app, 7, 0)

	upload.copies(t, recursive("src/.", "dst"), nil)
	c := recursive("src/.", "preserved")
	c.Preserve = true
	upload.copies(t, c, nil)
	wantModes(t, map[string]fs.FileMode{"dst/small": 0o640, "dst/large": 0o640, "dst/sub": 0o750, "dst/sub/inner": 0o640, "preserved/small": 0o644})
}

func TestTheMaskOfASourcesACLIsNotGivenToTheGroup(t *testing.T) {
	t.Chdir(t.TempDir())
	create(t, "src/file")
	setACL(t, "src/file", "access", 0o660, app, 6, 0)
	setACL(t, "src", "access", 0o770, app, 7, 5)
	upload.copies(t, recursive("src", "dst"), nil)
	wantModes(t, map[string]fs.FileMode{"dst": 0o750, "dst/file": 0o600})
}

func TestFileInPlaceOfALinkGainsNoReader(t *testing.T) {
	enterSharedFolder(t)
	create(t, "closed/file", "open/file", "acl", "teams", "ours", "src/hidden", "src/public", "src/acl", "src/teams", "src/ours",
		"dst/hidden->../closed/file", "dst/public->../open/file", "dst/acl->../acl", "dst/teams->../teams", "dst/ours->../ours")
	check(t, os.Chmod("closed", 0o700), os.Chown("teams", app, team), os.Chmod("teams", 0o640), os.Chmod("ours", 0o640))
	setACL(t, "acl", "access", 0o640, app, 4, 0)
	upload.copies(t, recursive("src/.", "dst"), nil)
	wantModes(t, map[string]fs.FileMode{"dst/hidden": 0o600, "dst/public": 0o644, "dst/acl": 0o600, "dst/teams": 0o600, "dst/ours": 0o640})
}
