package hosts

import (
	"net/netip"
	"testing"

	"warren/internal/testing/netnstest"
	"warren/internal/testing/waittest"
	"warren/session"
)

func TestRoutineProbeLeavesSSHAlone(t *testing.T) {
	if !netnstest.Enter(t) {
		return
	}
	netnstest.Sh(t, `ip link set lo up; nft 'add table inet host; add chain inet host in { type filter hook input priority 0; };
		add rule inet host in icmp type echo-request drop; add rule inet host in tcp dport 80 drop'`)
	h := session.Host{Address: netip.MustParseAddr("127.0.0.2"), SSH: 22, Web: 80}
	answers := func(routine bool) bool { _, ok := Probe(t.Context(), h, routine); return ok }
	waittest.Until(t, "the SSH port answers", func() bool { return answers(false) })
	if answers(true) {
		t.Error("a routine probe has tried the SSH port")
	}
}
