//go:build linux

package system

import (
	"strings"
	"testing"

	warrenv1 "warren/api/warren/v1"
	"warren/node/client"
	"warren/node/platform"

	"warren/internal/testing/releasetest"
	"warren/internal/testing/waittest"
)

func TestWhatAnOlderControllerWouldGetWrongWaitsForItsUpgrade(t *testing.T) {
	waittest.Long(t)
	t.Parallel()
	u := meshOf(t, releasetest.Previous)
	hq := u.found()
	hq.must("customers", "add", "acme", "--yes")
	hq.must("customers", "add", "globex", "--yes")
	u.join(hq, "till", "--customer", "globex")
	hq.succeeds("device", "set", "till", "--customer", "acme", "--yes")
	u.join(hq, "kiosk", "--customer", "acme")

	u.at("jo").exe = u.now
	jo := u.join(hq, "jo", "--role", "technician")
	hq.succeeds("technicians", "grant", "jo", "--on", "customer:acme", "--manage", "--yes")
	jo.succeeds("report", "availability", "customer:acme") // globex is hidden from jo anyway
	u.at("ben").exe = u.now
	ben := u.join(hq, "ben", "--role", "technician", "--admin")
	ben.succeeds("report", "availability", "kiosk")
	ben.refused(6, "till has changed its customer", "report", "availability", "customer:acme")
	rename := []string{"device", "set", "till", "--name", "shop-acme", "--yes"}
	until(t, timeout, "the rename is refused", func() bool { return strings.Contains(jo.run(rename...).Stderr, "too old to tell") })

	hq.restartAs(u.now)
	jo.succeeds(rename...)
	ben.succeeds("report", "availability", "customer:acme")
}

// The release did not check the parameters of a script from a file.
func TestAJobOfTheReleaseIsCheckedBeforeItRunsAgain(t *testing.T) {
	waittest.Long(t)
	t.Parallel()
	u := meshOf(t, releasetest.Previous)
	hq := u.found()
	u.join(hq, "till")
	script := u.file("greet.sh", "#!/bin/sh\n# --- warren\n# parameters:\n#   MOOD: {choices: [calm, loud]}\n# ---\necho $MOOD\n")
	hq.succeeds("job", "create", "till", "--name", "greet", "--script", script, "--param", "MOOD=sad", "--yes")

	hq.restartAs(u.now)
	hq.prints("done", "job", "show", "greet")
	if r := hq.run("job", "again", "greet", "--yes"); r.Code != 2 || !strings.Contains(r.Stderr, `MOOD cannot be "sad"`) {
		t.Errorf("job again exited with %d: %s", r.Code, r.Stderr)
	}
}

func TestAnUpgradedControllerCanGoBack(t *testing.T) {
	waittest.Long(t)
	t.Parallel()
	old := meshOf(t, releasetest.Previous).exe
	m := newMesh(t)
	m.at("hq").exe = old
	s := restoreScenario{m, m.found()}
	s.hq.restartAs("")
	pc := s.join(s.hq, "pc")
	s.hq.succeeds("alerts", "thresholds", "set", "DiskFull", "90")
	s.hq.prints("DiskFull for everything not set -> 90", "audit") // which needs the format to be raised
	s.applyPolicy("by the new version", pc)
	s.hq.succeeds("run", "pc", "--", "true")
	if onController, onDevice := s.hq.neededFormat(), pc.neededFormat(); onController != 18 || onDevice != 18 {
		t.Errorf("a downgrade needs format %d on the controller and %d on a device", onController, onDevice)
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
