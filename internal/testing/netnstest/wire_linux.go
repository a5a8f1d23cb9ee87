package netnstest

import (
	"fmt"
	"strings"
	"testing"
)

// Wire creates a namespace, and connects its eth0 to a new interface named device in the test's
// namespace. The new namespace's default routes go through eth0.
//
// Each network is a pattern such as 10.0.0.%d/24, in which device gets the number 1 and eth0 the
// number 9. Neighbour discovery is off, so that packets arrive in the order in which they were
// sent.
func Wire(t *testing.T, device, namespace string, networks ...string) {
	t.Helper()
	script := `ip netns add $NS; ip -n $NS link set lo up
		ip link add $DEV address 2:0:0:0:0:1 arp off type veth peer eth0 address 2:0:0:0:0:1 arp off netns $NS
		ip link set $DEV up; ip -n $NS link set eth0 up
		ip -n $NS route add default dev eth0; ip -n $NS -6 route add default dev eth0
	`
	for _, network := range networks {
		if strings.Contains(network, ":") {
			network += " nodad"
		}
		script += fmt.Sprintf("ip addr add "+network+" dev $DEV; ip -n $NS addr add "+network+" dev eth0\n", 1, 9)
	}
	Sh(t, "DEV="+device+" NS="+namespace+"\n"+script)
}
