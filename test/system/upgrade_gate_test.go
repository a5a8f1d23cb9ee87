//go:build linux

package system

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"warren/internal/waittest"
)

// A laptop that is switched off during an upgrade holds back everything that it could not read,
// although no controller of this build has ever heard from it.
func TestOlderMemberHoldsBackNewWords(t *testing.T) {
	waittest.Long(t)
	t.Parallel()
	u := meshOf(t, format7)
	old := u.exe
	u.hq = u.found()
	u.anna = u.join(u.hq, "anna", "--role", "technician", "--admin")
	laptop, gone := u.join(u.hq, "laptop", "--customer", "Acme"), u.join(u.hq, "gone")
	gateway := u.join(u.hq, "gw", "--role", "gateway", "--site", "Paris")
	agree(t, u.hq, u.anna, laptop, gone, gateway)
	u.hq.must("gateway", "clients", "add", "phone", "--endpoint", "127.0.0.1:51820")
	link := read[struct{ Link string }](u.hq, "invite", "--uses", "2").Link
	waits := u.at("waits")
	claim := read[struct{ ID string }](waits, "join", link, "--name", "waits", "--yes", "--no-wait")
	laptop.stop()
	gone.stop()
	for _, o := range []*daemon{u.hq, u.anna, gateway} {
		u.to(o)
	}

	file := filepath.Join(u.dir, "policy.hujson")
	if err := os.WriteFile(file, []byte(`{"grants": [{"src": ["role:admin"], "dst": ["*", "site:paris"], "verbs": ["*"], "users": ["*", "root"]}]}`), 0o600); err != nil {
		t.Fatal(err)
	}
	heldBack := func(words string) {
		t.Helper()
		until(t, timeout, "anna is told that "+words, func() bool {
			return strings.Contains(u.anna.run("customers", "add", "acme", "--dry-run").Stderr, "but "+words+";")
		})
		u.anna.refused(6, words, "customers", "add", "acme", "--yes")
		u.anna.refused(6, words, "policy", "apply", file, "--yes")
		u.anna.refused(6, words, "technicians", "grant", "anna", "--on", "customer:acme", "--yes")
		u.anna.refused(6, words, "invite", "--lasting")
		u.anna.refused(6, words, "invite", "--owner-device", "--support", "screen")
	}
	heldBack("no version is known of gone, laptop")
	u.anna.must("revoke", "gone", "--reason", "lost", "--yes")
	laptop.up()
	heldBack("laptop runs an older one")
	u.shell("laptop")

	// Its word outlasts the laptop's going off again, and a restart of the controller.
	u.to(laptop)
	until(t, timeout, "the laptop has said its version", func() bool { return u.anna.run("customers", "add", "acme", "--dry-run").Code == 0 })
	laptop.stop()
	u.hq.stop()
	u.hq.up()
	until(t, timeout, "the customer is added", func() bool { return u.hq.run("customers", "add", "acme", "--yes").Code == 0 })
	laptop.up()
	u.shell("laptop")

	u.hq.refused(5, "too old for this mesh", "approve", claim.ID, "--yes")
	u.at("late").refused(5, "too old for this mesh", "join", link, "--name", "late", "--yes", "--no-wait")

	laptop.stop()
	laptop.exe = old
	laptop.up()
	until(t, timeout, "anna hears that the laptop went back", func() bool {
		return strings.Contains(u.anna.must("status"), "allows nothing: laptop runs an older one")
	})
}
