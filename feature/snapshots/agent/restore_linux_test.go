package agent

import (
	"os/exec"
	"path/filepath"
	"testing"

	snapshotv1 "warren/api/warren/snapshot/v1"
)

func TestARestoreLeavesWhatExistsAlone(t *testing.T) {
	const before = `
mkdir -p stage/conf stage/uploads stage/private stage/new/deep stage/keys live/private live/folder disk
for f in conf/a uploads/b private/c new/deep/d file folder keys/e; do echo backup > stage/$f; done
chmod 500 stage/new
echo precious > live/conf; echo edited > live/file; chmod 600 live/file; chmod 700 live/private
ln -s ../disk live/uploads; ln -s nowhere live/keys`
	const always = `
test -L live/uploads; grep -q backup disk/b live/private/c live/new/deep/d; test -d live/folder
test $(stat -c %a live/private live/new | tr -d '\n') = 700500; chmod 700 live/new`
	for _, c := range []struct {
		overwrite bool
		skipped   int64
		after     string
	}{
		{false, 4, `grep -q precious live/conf; grep -q edited live/file; test $(stat -c %a live/file) = 600; test -L live/keys`},
		{true, 1, `grep -q backup live/conf/a; grep -q backup live/file; grep -q backup live/keys/e`},
	} {
		dir := t.TempDir()
		sh := func(script string) {
			cmd := exec.CommandContext(t.Context(), "sh", "-exc", script)
			cmd.Dir = dir
			if said, err := cmd.CombinedOutput(); err != nil {
				t.Fatalf("with overwrite %t: %v\n%s", c.overwrite, err, said)
			}
		}
		sh(before)
		p := merger{c.overwrite, &snapshotv1.Progress{}}
		if err := p.merge(t.Context(), filepath.Join(dir, "stage"), filepath.Join(dir, "live")); err != nil || p.totals.GetSkipped() != c.skipped {
			t.Errorf("with overwrite %t, %d files were skipped: %v", c.overwrite, p.totals.GetSkipped(), err)
		}
		sh(c.after + always)
	}
}
