package inventory

import (
	"io/fs"
	"os"
	"testing"

	"warren/fleet/inventory/internal/winfacts"
)

func TestADefenderThatHangsOnAServerIsAFailure(t *testing.T) {
	_, err := readScanners(func(namespace, _ string, _ ...string) ([]winfacts.Instance, error) {
		return nil, ifElse(namespace == securityCenter, fs.ErrNotExist, os.ErrDeadlineExceeded)
	}, readRequest{})
	if got := unreadSection("antivirus", err); got.GetCause() != causeFailed {
		t.Errorf("the section is %v", got)
	}
}
