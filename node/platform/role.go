package platform

import (
	"runtime"
	"strings"

	"warren/node/fault"
)

// MayBe returns an error if this machine's operating system does not support a mesh role.
func MayBe(role string) error { return SystemMayBe(runtime.GOOS, "this machine", role) }

// SystemMayBe returns an error if system, a GOOS value, does not support a mesh role. machine is
// how the error refers to the machine.
func SystemMayBe(system, machine, role string) error {
	name := map[string]string{"windows": "Windows", "darwin": "macOS"}[system]
	if name == "" {
		return nil
	}

	reason := strings.ToLower(name)
	switch role {
	case "controller":
		return fault.New(fault.Invalid, "%s runs %s, so it cannot be a controller: a controller's log and monitoring store need Linux", machine, name).
			Try("a Linux machine as the controller; %s joins as a device or a technician", name).Because(reason)
	case "gateway":
		return fault.New(fault.Invalid, "%s runs %s, so it cannot be a gateway: routing for a LAN needs Linux", machine, name).
			Try("a Linux machine in that LAN as the gateway; %s joins as a device or a technician", name).Because(reason)
	}
	return nil
}
