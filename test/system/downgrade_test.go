//go:build linux

package system

import (
	"errors"
	"path/filepath"
	"testing"

	warrenv1 "warren/api/warren/v1"
	"warren/internal/waittest"
	"warren/node/client"
	"warren/node/platform"
	"warren/node/statedir"
)

// restartAs starts the node again with another program; empty is this version.
func (o *daemon) restartAs(exe string) {
	o.mesh.t.Helper()
	o.stop()
	o.exe = exe
	o.up()
}

// neededFormat is what warren update asks of a version before it stops the node.
func (o *daemon) neededFormat() uint32 {
	c := client.NewLocal(platform.Dir(o.dir))
	defer c.Close()
	status, err := c.Node.Status(o.mesh.t.Context(), &warrenv1.StatusRequest{})
	if err != nil {
		o.mesh.t.Fatal(err)
	}
	return status.GetNeedsFormat()
}

func TestAnUpgradedControllerCanGoBack(t *testing.T) {
	waittest.Long(t)
	t.Parallel()
	// Each release has the format in which it makes a mesh.
	for release, format := range map[string]uint32{format9: 9, format13: 13, format18: 13} {
		t.Run(release[:8], func(t *testing.T) {
			old := meshOf(t, release).exe
			m := newMesh(t)
			m.at("hq").exe = old
			s := restoreScenario{m, m.found()}
			s.hq.restartAs("")
			pc := s.join(s.hq, "pc")
			s.applyPolicy("by the new version", pc)
			s.hq.succeeds("run", "pc", "--", "true")
			if needed := s.hq.neededFormat(); needed != format {
				t.Errorf("a downgrade needs format %d, want %d", needed, format)
			}

			s.hq.restartAs(old)
			pc.restartAs(old)
			s.hq.leads()
			s.applyPolicy("by the old version", pc)
			s.hq.succeeds("run", "pc", "--", "true")
			s.hq.succeeds("audit", "verify")

			// A recovery leaves nothing but a snapshot, which the old version has to read too.
			s.hq.restartAs("")
			s.recoverController()
			s.hq.leads()
			s.hq.restartAs(old)
			s.hq.leads()
			s.applyPolicy("after the new version's snapshot", pc)

			s.hq.restartAs("")
			pc.restartAs("")
			replace := []string{"technicians", "replace-recovery-key", filepath.Join(s.dir, "new.txt"), "--recovery-key", s.takeRecoveryKey(), "--yes"}
			s.hq.succeeds(append(replace, "--dry-run")...)
			s.hq.must(replace...)
			if needed := s.hq.neededFormat(); needed != 14 {
				t.Errorf("a downgrade needs format %d after a change of format 14", needed)
			}
		})
	}
}

// backdateUpgrade makes a stopped controller believe that it was upgraded two days ago.
func (o *daemon) backdateUpgrade() {
	files := statedir.At(platform.Dir(o.dir))
	membership, err := files.Member()
	membership.Upgraded = membership.Upgraded.AddDate(0, 0, -2)
	if err := errors.Join(err, files.SaveMember(membership)); err != nil {
		o.mesh.t.Fatal(err)
	}
}

func TestTheFormatIsRaisedADayAfterAnUpgrade(t *testing.T) {
	waittest.Long(t)
	t.Parallel()
	m := newMesh(t)
	m.at("hq").exe = meshOf(t, format9).exe
	hq := m.found()
	hq.restartAs("")
	hq.stop()

	hq.backdateUpgrade()
	hq.up()
	until(t, timeout, "the format is raised", func() bool { return hq.neededFormat() == 13 })
}
