package diagnostics

import (
	"context"

	"warren/node/platform"
	"warren/node/platform/service"
)

// Parts of findings that differ between systems.
const (
	diskCheck   = "dmesg"
	setMTU      = "ip link set %s mtu %d"
	portUser    = "ss -lnp 'sport = :%d'"
	otherPort   = "another listen: address, or run as root for ports under 1024"
	noInterface = "this user may not create a network interface"
)

// installed looks at the service of the folder.
func installed(_ context.Context, dir platform.Dir) (out []Finding) {
	if service.Older(dir) {
		out = append(out, wrong("service", "sudo warren install --now", "%s is from another version of warren; with it the node may not restart after a failure", service.File))
	}
	return out
}
