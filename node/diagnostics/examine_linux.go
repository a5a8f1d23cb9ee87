package diagnostics

import (
	"context"

	"warren/node/platform"
	"warren/node/platform/service"
)

// The Linux wording of the hints and details that Examine puts into its findings.
const (
	diskCheckTool    = "dmesg"
	setMTUCommand    = "ip link set %s mtu %d"
	portOwnerCommand = "ss -lnp 'sport = :%d'"
	otherPortHint    = "another listen: address, or run as root for ports under 1024"
	userspaceReason  = "this user may not create a network interface"
)

// checkService warns if the system service for the state directory is from another version of
// warren.
func checkService(_ context.Context, dir platform.Dir) (out []Finding) {
	if service.Older(dir) {
		out = append(out, problemFinding("service", "sudo warren install --now", "%s is from another version of warren; with it the node may not restart after a failure", service.File))
	}
	return out
}
