package service

import (
	"testing"

	"warren/node/platform"
)

func TestFolderOfUnit(t *testing.T) {
	for _, dir := range []platform.Dir{systemFolder, `/srv/50% "of" it/member`} {
		if got := stateDirOfUnit(Unit("/bin/warren", dir)); got != dir {
			t.Errorf("got %q, want %q", got, dir)
		}
	}
}
