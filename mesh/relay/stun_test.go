package relay

import (
	"net/netip"
	"testing"
	"time"

	"tailscale.com/net/stun"
)

func TestSTUNAnswersOneSourceSoOften(t *testing.T) {
	office := netip.MustParseAddr("192.0.2.3")
	s := &stunServer{membersAt: func(a netip.Addr) int {
		if a == office {
			return 140
		}
		return 0
	}}
	question := stun.Request(stun.NewTxID())
	now := time.Date(2026, 11, 27, 9, 0, 0, 0, time.UTC)
	ask := func(from string, now time.Time) bool {
		return s.responseTo(question, netip.MustParseAddrPort(from), now) != nil
	}
	answered := 0
	for range 3 * responsesPerSource {
		if ask("192.0.2.1:1", now) {
			answered++
		}
	}
	if answered != responsesPerSource {
		t.Errorf("%d answers in a second, want %d", answered, responsesPerSource)
	}
	for i := range responsesPerSource + 140*responsesPerMember {
		if !ask("192.0.2.3:1", now) {
			t.Fatalf("an office of 140 members got %d answers", i)
		}
	}
	if ask("192.0.2.3:1", now) {
		t.Error("an office of members may ask without end")
	}
	if !ask("192.0.2.2:1", now) {
		t.Error("another address pays for it")
	}
	if !ask("192.0.2.1:1", now.Add(time.Second)) {
		t.Error("a second later there is no answer still")
	}
	for i := range 2 * maxSources {
		a := netip.AddrFrom4([4]byte{10, byte(i >> 16), byte(i >> 8), byte(i)})
		s.responseTo(question, netip.AddrPortFrom(a, 1), now.Add(2*time.Second))
	}
	if len(s.usage) > maxSources {
		t.Errorf("%d addresses are counted", len(s.usage))
	}
}
