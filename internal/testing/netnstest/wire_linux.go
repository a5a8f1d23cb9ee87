package netnstest

import (
	"fmt"
	"strings"
	"testing"
)

// Wire leads a device to eth0 of a new namespace, whose default routes lead back. In
// each network, written as 10.0.0.%d/24, this end is 1 and the other 9. There is no
// neighbour discovery, so that packets arrive in the order they were sent.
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
