package winfacts

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	fleetv1 "warren/api/warren/fleet/v1"
)

// Version is what the kernel and the registry's key CurrentVersion say.
type Version struct {
	Major, Minor, Build, Revision uint32
	// Product is "Windows 10 Pro", Release "22H2".
	Product, Release string
}

// firstBuildOf11 is where Windows 11 begins, which the registry goes on calling 10.
const firstBuildOf11 = 22000

// OperatingSystem has the monthly revision in Kernel only.
func (v Version) OperatingSystem() *fleetv1.OperatingSystem {
	product := cmp.Or(strings.TrimPrefix(v.Product, "Microsoft "), "Windows")
	if edition, ok := strings.CutPrefix(product, "Windows 10"); ok && v.Build >= firstBuildOf11 {
		product = "Windows 11" + edition
	}
	version := fmt.Sprintf("%d.%d.%d", v.Major, v.Minor, v.Build)
	return &fleetv1.OperatingSystem{
		Name: "windows", Version: version, PrettyName: strings.TrimSpace(product + " " + v.Release), Kernel: fmt.Sprintf("%s.%d", version, v.Revision),
	}
}

// Virtual goes by the firmware's names. The processor is no help: Windows 11 runs on a
// hypervisor of its own.
func Virtual(vendor, model string) bool {
	name := strings.ToLower(vendor + " " + model)
	guests := []string{"virtual machine", "vmware", "virtualbox", "qemu", "kvm", "hvm domu", "parallels", "amazon ec2", "google compute engine", "openstack", "nutanix ahv"}
	return !strings.Contains(name, ".metal") && slices.ContainsFunc(guests, func(guest string) bool { return strings.Contains(name, guest) })
}

// Service is what the service manager says of one.
type Service struct {
	// State and ExitCode come from SERVICE_STATUS.
	State, ExitCode uint32
	// Automatic services start with Windows, at once or delayed. Triggered ones start
	// and stop with some event.
	Automatic, Triggered bool
}

// Word is the state of a fleetv1.SystemService. Many automatic services stop when they
// have nothing to do, so only one that stopped with an error has failed.
func (s Service) Word() string {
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

// ComesAndGoes tells the ports that Windows and browsers open as they please, to find
// addresses, the time, neighbours and updates.
func ComesAndGoes(protocol string, port uint16, program string) bool {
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
