package mib

import (
	"regexp"
	"slices"
	"strings"
)

// The enterprise numbers of some makers in IANA's list.
const (
	enterpriseIBM       = "2"
	enterpriseMicrosoft = "311"
	enterpriseMikroTik  = "14988"
)

// These patterns tell the class from a device's description, for makers that use the same software
// in several classes of device.
var (
	switchModel      = regexp.MustCompile(`^RouterOS (CRS|CSS|netPower|netFiber)|\bSwOS\b|^(UBNT )?US(W|L|XG)?[- \d]`)
	accessPointModel = regexp.MustCompile(`^RouterOS (RB)?[cmw]AP|^(UAP|U[67]|U-LTE|UK-Ultra)\b`)
	routerModel      = regexp.MustCompile(`^RouterOS |^Edge(OS|Router)|^(Ubiquiti UniFi )?(UDM|UDR|UDW|UXG|UCG)`)
	firewallModel    = regexp.MustCompile(`^OPNsense|^Cisco Adaptive Security Appliance`)
)

// knownClass returns the device's class if the system group reveals it, and otherwise "".
func (s System) knownClass() string {
	switch {
	case switchModel.MatchString(s.Description):
		return "switch"
	case accessPointModel.MatchString(s.Description):
		return "access point"
	case routerModel.MatchString(s.Description):
		return "router"
	case firewallModel.MatchString(s.Description), strings.HasPrefix(s.ObjectID, enterprises+".12356.101."), s.enterpriseNumber() == "25461":
		return "firewall" // FortiGate, and Palo Alto Networks
	// These enterprise numbers belong to makers of storage devices.
	case slices.Contains([]string{"789", "5227", "6574", "12124", "24681", "44738", "50536", "55062"}, s.enterpriseNumber()):
		return "storage"
	}
	return ""
}

// isComputer reports whether the agent comes from Microsoft, Net-SNMP, VMware or FreeBSD.
func (s System) isComputer() bool {
	return slices.Contains([]string{enterpriseMicrosoft, "2021", "6876", "8072", "12325"}, s.enterpriseNumber())
}

// guessClass returns the class of a device for which no profile gives one.
func (p *Poll) guessClass() string {
	if class := p.system.knownClass(); class != "" {
		return class
	}

	// Count the physical ports. A downlink is a port whose LLDP neighbours are all end devices.
	var physicalCount, uplinkCount, downlinkCount int
	for _, port := range p.ports {
		if !port.physical {
			continue
		}
		physicalCount++
		if neighbours, hasNeighbours := p.neighbours[port.name]; neighbours.uplink {
			uplinkCount++
		} else if hasNeighbours {
			downlinkCount++
		}
	}

	hasProfile := func(name string) bool { return slices.Contains(p.equipment.GetProfiles(), name) }
	isComputer := p.system.isComputer()
	// A hypervisor announces itself as a bridge too, but the neighbours on its physical ports are
	// all switches.
	connectsDevices := downlinkCount > 0 && uplinkCount+downlinkCount > 1
	switch {
	case hasProfile("unifi-ap"):
		return "access point"
	case hasProfile("bridge"), hasProfile("poe"):
		return "switch"
	// The device announces itself as a bridge by LLDP, and connects other devices or has counted as
	// a switch before.
	case p.lldp.isBridge && (connectsDevices || p.lastClass == "switch"):
		return "switch"
	case p.system.enterpriseNumber() == enterpriseMikroTik:
		return "router"
	case slices.Contains([]string{"2620", "3097", "8741"}, p.system.enterpriseNumber()): // Check Point, WatchGuard and SonicWall
		return "firewall"
	case physicalCount >= 8 && !isComputer:
		return "switch"
	// The agent describes a host, and either its maker is not listed in vendorName or it is a
	// computer's agent.
	case p.system.hasHostMIB && p.system.vendorName() == "", isComputer && hasProfile("host-resources"):
		return "server"
	case p.lldp.isBridge:
		return "switch"
	}
	return "other"
}
