package disk

import (
	"errors"
	"os"
	"testing"

	"golang.org/x/sys/unix"
)

func TestRewriteKeepsOwnerModeAndAttributes(t *testing.T) {
	t.Chdir(t.TempDir())
	owner := os.Getuid()
	if owner == 0 {
		owner = 4711
	}
	err := errors.Join(Rewrite("f", []byte("old"), 0o640), os.Chown("f", owner, -1), unix.Setxattr("f", "user.origin", []byte("here"), 0))
	if err := errors.Join(err, Rewrite("f", []byte("new"), 0o644)); err != nil {
		t.Fatal(err)
	}

	content, readErr := os.ReadFile("f")
	info, statErr := os.Stat("f")
	_, attributeErr := unix.Getxattr("f", "user.origin", nil)
	if err := errors.Join(readErr, statErr, attributeErr); err != nil {
		t.Fatal(err)
	}
	if string(content) != "new" || info.Mode() != 0o640 || int(statOf(info).Uid) != owner {
		t.Errorf("the file has %q, %v and the owner %d", content, info.Mode(), statOf(info).Uid)
	}
}
