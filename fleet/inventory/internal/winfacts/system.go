package winfacts

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	fleetv1 "warren/api/warren/fleet/v1"
)

// Version is the version of Windows, as the kernel and the registry key CurrentVersion report it.
type Version struct {
	Major, Minor, Build, Revision uint32
	// Product is a name such as "Windows 10 Pro", and Release a name such as "22H2".
	Product, Release string
}

// firstWindows11Build identifies Windows 11, which the registry still calls Windows 10.
const firstWindows11Build = 22000

// OperatingSystem converts v for the inventory. The revision, which changes with each monthly
// update, appears only in the field Kernel.
func (v Version) OperatingSystem() *fleetv1.OperatingSystem {
	product := cmp.Or(strings.TrimPrefix(v.Product, "Microsoft "), "Windows")
	if edition, ok := strings.CutPrefix(product, "Windows 10"); ok && v.Build >= firstWindows11Build {
		product = "Windows 11" + edition
	}
	version := fmt.Sprintf("%d.%d.%d", v.Major, v.Minor, v.Build)
	return &fleetv1.OperatingSystem{
		Name: "windows", Version: version, PrettyName: strings.TrimSpace(product + " " + v.Release), Kernel: fmt.Sprintf("%s.%d", version, v.Revision),
	}
}

// IsVirtual reports whether the firmware's vendor and model name a virtual machine. The processor's
// hypervisor flag does not help, because Windows 11 runs on a hypervisor of its own.
func IsVirtual(vendor, model string) bool {
	name := strings.ToLower(vendor + " " + model)
	guests := []string{"virtual machine", "vmware", "virtualbox", "qemu", "kvm", "hvm domu", "parallels", "amazon ec2", "google compute engine", "openstack", "nutanix ahv"}
	return !strings.Contains(name, ".metal") && slices.ContainsFunc(guests, func(guest string) bool { return strings.Contains(name, guest) })
}

// Service is the status and start type of a Windows service.
type Service struct {
	// State and ExitCode come from SERVICE_STATUS.
	State, ExitCode uint32
	// Automatic services start with Windows, at once or after a delay. Triggered services start and
	// stop when some event occurs.
	Automatic, Triggered bool
}

// StateName returns the state for a fleetv1.SystemService. Many automatic services stop when they
// have nothing to do, so a service counts as failed only if it stopped with an error.
func (s Service) StateName() string {
	const (
		startPending    = 2
		running         = 4
		continuePending = 5
		stopped         = 1
		neverStarted    = 1077
	)

	switch {
	case s.State == running:
		return "running"
	case s.State == startPending || s.State == continuePending:
		return "starting"
	case s.State == stopped && s.Automatic && !s.Triggered && s.ExitCode != 0 && s.ExitCode != neverStarted:
		return "failed"
	}
	return "stopped"
}

// IsTransientPort reports whether Windows or a browser opens and closes this port by itself, to get
// an address or the time, or to find neighbours or updates.
func IsTransientPort(protocol string, port uint16, program string) bool {
	if protocol == "udp" {
		return slices.Contains([]uint16{68, 123, 137, 138, 546, 1900, 3702, 5050, 5353, 5355}, port)
	}
	switch strings.ToLower(program) {
	case "svchost.exe":
		return port == 5040 || port == 7680
	case "system":
		return port == 139 || port == 2869 || port == 5357
	}
	return false
}
