//go:build linux

package system

import (
	"strings"
	"testing"
)

func (o *daemon) expiryOf(device string) string {
	return read[struct{ Expires string }](o, "device", device).Expires
}

func TestAnExpiredMachineComesBack(t *testing.T) {
	s := newRestoreScenario(t)
	laptop := s.join(s.hq, "laptop")
	anna := s.join(s.hq, "anna", "--role", "technician", "--admin")
	s.join(s.hq, "stolen").stop()
	s.hq.must("revoke", "stolen", "--reason", "stolen", "--yes")
	guest := s.at("guest")
	guest.must("join", read[struct{ Link string }](s.hq, "invite").Link, "--name", "guest", "--yes", "--no-wait")
	s.hq.must("approve", "guest", "--for", "1d", "--yes")
	laptop.stop()
	anna.stop()

	s.travel(88, s.hq)
	awaitProblem(s.hq, "members-expiring")
	laptop.exe = s.travel(420, s.hq)
	laptop.up()
	awaitProblem(s.hq, "members-expired")
	s.hq.refused(3, "approve laptop", "shell", "laptop", "--", "true")
	s.hq.prints(`"expired"`, "device", "laptop", "--json")
	s.hq.says("laptop", "pending")
	s.hq.says("can connect to no other", "peers")
	if said := laptop.run("doctor").String(); !strings.Contains(said, "warren approve laptop") || strings.Contains(said, " leave") || strings.Contains(said, "outgoing UDP") {
		t.Errorf("doctor gives the wrong advice: %s", said)
	}

	expired := s.hq.expiryOf("laptop")
	s.hq.run("approve", "--all", "--yes")
	s.hq.refused(4, "was revoked", "approve", "stolen", "--yes")
	s.hq.refused(4, "let in for a time", "approve", "guest", "--yes")
	if s.hq.expiryOf("laptop") != expired {
		t.Error("a refusal or approve --all has renewed the laptop")
	}

	s.hq.succeeds("approve", "laptop", "--yes")
	s.hq.succeeds("shell", "laptop", "--", "true")

	anna.exe = s.hq.exe
	anna.up()
	anna.succeeds("approve", "anna", "--yes")
	anna.succeeds("shell", "laptop", "--", "true")
	anna.succeeds("audit", "verify")
}

// The renewals also survive the restore of a backup in which both are expired.
func TestAGatewayComesBackAfterTheSummerWithItsClients(t *testing.T) {
	s := newRestoreScenario(t)
	gateway := s.join(s.hq, "gateway", "--role", "gateway", "--site", "School")
	s.hq.succeeds("gateway", "clients", "add", "phone", "--endpoint", "127.0.0.1:51820")
	gateway.stop()
	gateway.exe = s.travel(100, s.hq)
	gateway.up()
	s.hq.prints("expired", "gateway", "sites")
	s.hq.prints("expired", "gateway", "clients")
	s.hq.leads()
	s.backUp()

	s.hq.succeeds("approve", "gateway", "--yes")
	s.hq.prints(`"ready"`, "gateway", "sites", "--json")
	agree(t, s.hq, gateway)
	s.restore()
	s.hq.up()
	s.hq.prints(`"ready"`, "gateway", "sites", "--json")
	s.hq.prints(`"never"`, "gateway", "clients", "--json")
}

func TestAnExpiredMachineComesBackToItsControllersSuccessor(t *testing.T) {
	s := newRestoreScenario(t)
	pc := s.join(s.hq, "pc")
	pc.stop()
	anna, successor := s.replaceController()
	successor.stop()
	successor.port = s.hq.port
	successor.exe = s.travel(200, anna)
	successor.up()
	pc.exe = successor.exe
	pc.up()

	anna.succeeds("approve", "anna", "--yes")
	anna.succeeds("approve", "pc", "--yes")
	anna.succeeds("shell", "pc", "--", "true")
}

// The gateway renews when its controller comes late, and a restore of the older backup keeps that.
func TestARenewalIsRetriedAndSurvivesARestore(t *testing.T) {
	s := newRestoreScenario(t)
	gateway := s.join(s.hq, "gateway", "--role", "gateway", "--site", "Lyon")
	s.backUp()
	first := s.hq.expiryOf("gateway")

	s.hq.stop()
	s.hq.exe = s.travel(25, gateway)
	until(t, timeout, "the renewal fails", func() bool { return strings.Contains(gateway.proc.Output(), "was not renewed") })
	s.hq.up()
	until(t, timeout, "the gateway is renewed", func() bool { return gateway.expiryOf("gateway") != first })

	s.hq.stop()
	s.hq.exe = s.travel(40, gateway)
	s.restore()
	s.hq.up()
	s.hq.succeeds("shell", "gateway", "--", "true")
}
