package policy_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/policy"
	"warren/consensus/trust"
	"warren/consensus/trust/trusttest"
)

// aboutDevice is all that a plan asks about one device.
func aboutDevice(c *policy.Compiled, d trust.Device, log *trust.Log) string {
	var lines []string
	for peer := range c.Peers(d.ID) {
		lines = append(lines, "meets "+peer.Name)
	}
	for _, g := range c.Packets(d.ID) {
		for _, from := range g.From.Devices {
			lines = append(lines, fmt.Sprint("takes ", g.IP, " from ", from.Name))
		}
	}
	for _, g := range c.Sessions(d.ID) {
		lines = append(lines, fmt.Sprint("lets ", g.Technician.Name, g.Verbs))
	}
	visible := c.VisibleOn(d.ID)
	for other := range log.Devices() {
		if visible.Device(other) {
			lines = append(lines, "sees "+other.Name)
		}
	}
	slices.Sort(lines)
	return strings.Join(slices.Compact(lines), "\n")
}

func TestAroundAnswersAsAllMembersDo(t *testing.T) {
	now := time.Date(2026, 11, 23, 12, 0, 0, 0, time.UTC)
	rnd := rand.New(rand.NewPCG(1, 2))
	pick := func(words ...string) string { return words[rnd.IntN(len(words))] }
	h := trusttest.New("firm", 40, nil, now)
	h.Record = func(i int, r *warrenv1.DeviceRecord) {
		r.Customer = pick("", "acme", "bolt", "Core Ltd")
		r.Site = pick("", "hq", "acme/hq", "shop")
		r.Tags = []string{pick("a", "b", "c", "d")}
		if i%10 == 0 {
			r.Roles = []string{trust.RoleGateway}
		}
	}
	log, err := h.Log()
	if err != nil {
		t.Fatal(err)
	}
	selector := func() string {
		return pick("*", "tag:a", "tag:b", "tag:c", "customer:acme", "customer:bolt", "site:hq", "site:shop", "m-3", "m-14", "role:device", "role:gateway", "role:admin", "owner")
	}
	parsed, fewer := 0, 0
	for range 250 {
		text := "{" + pick("", `"customers": {"acme": {"technicians": ["owner"]}, "bolt": {}},`) + `"grants": [`
		for range 1 + rnd.IntN(2) {
			text += fmt.Sprintf(`{"src": [%q], "dst": [%q, %q], %s%s},`, selector(), selector(), selector(),
				pick(`"ip": ["tcp:1"]`, `"ip": ["udp:2"]`, `"ip": ["icmp"]`, `"verbs": ["view"]`), pick("", "", "", `, "within": "each"`, `, "within": ["acme"]`, `, "across": true`))
		}
		p, err := policy.Parse([]byte(text + "]}"))
		if err != nil {
			continue
		}
		parsed++
		all, _ := p.Members(log, now)
		whole := policy.Compile(p, all)
		for d := range log.Devices() {
			near, _ := p.Around(d.ID, log, now, nil)
			if len(near.Devices) < len(all.Devices)/2 {
				fewer++
			}
			if got, want := aboutDevice(policy.Compile(p, near), d, log), aboutDevice(whole, d, log); got != want {
				t.Fatalf("%s under %s:\n%s\nwant\n%s", d.Name, text, got, want)
			}
		}
	}
	if parsed < 50 || fewer < 15*parsed {
		t.Errorf("%d policies, and %d small directories: the test shows little", parsed, fewer)
	}
}
