package mib

import (
	"regexp"
	"slices"
	"strings"
)

// The enterprise numbers of some makers in IANA's list.
const (
	ibm       = "2"
	microsoft = "311"
	mikroTik  = "14988"
)

// These match the descriptions of devices whose makers use the same software for several classes.
var (
	switchModel      = regexp.MustCompile(`^RouterOS (CRS|CSS|netPower|netFiber)|\bSwOS\b|^(UBNT )?US(W|L|XG)?[- \d]`)
	accessPointModel = regexp.MustCompile(`^RouterOS (RB)?[cmw]AP|^(UAP|U[67]|U-LTE|UK-Ultra)\b`)
	routerModel      = regexp.MustCompile(`^RouterOS |^Edge(OS|Router)|^(Ubiquiti UniFi )?(UDM|UDR|UDW|UXG|UCG)`)
	firewallModel    = regexp.MustCompile(`^OPNsense|^Cisco Adaptive Security Appliance`)
)

// class returns the device's class if the system group reveals it, and otherwise "".
func (s System) class() string {
	switch {
	case switchModel.MatchString(s.Description):
		return "switch"
	case accessPointModel.MatchString(s.Description):
		return "access point"
	case routerModel.MatchString(s.Description):
		return "router"
	case firewallModel.MatchString(s.Description), strings.HasPrefix(s.ObjectID, enterprises+".12356.101."), s.enterprise() == "25461":
		return "firewall" // FortiGate, and Palo Alto Networks
	case slices.Contains([]string{"789", "5227", "6574", "12124", "24681", "44738", "50536", "55062"}, s.enterprise()):
		return "storage"
	}
	return ""
}

// isComputer reports whether the agent comes from Microsoft, Net-SNMP, VMware or FreeBSD.
func (s System) isComputer() bool {
	return slices.Contains([]string{microsoft, "2021", "6876", "8072", "12325"}, s.enterprise())
}

// guessClass returns the class of a device for which no profile gives one.
func (p *Poll) guessClass() string {
	if class := p.system.class(); class != "" {
		return class
	}
	var physicalPorts, uplinks, downlinks int
	for _, port := range p.ports {
		if !port.physical {
			continue
		}
		physicalPorts++
		if neighbours, hasNeighbours := p.neighbours[port.name]; neighbours.uplink {
			uplinks++
		} else if hasNeighbours {
			downlinks++
		}
	}
	hasProfile := func(name string) bool { return slices.Contains(p.equipment.GetProfiles(), name) }
	computer := p.system.isComputer()
	// A hypervisor is a bridge too, but the neighbours on its physical ports are all switches.
	connectsDevices := downlinks > 0 && uplinks+downlinks > 1
	switch {
	case hasProfile("unifi-ap"):
		return "access point"
	case hasProfile("bridge"), hasProfile("poe"):
		return "switch"
	case p.lldp.bridge && (connectsDevices || p.class == "switch"):
		return "switch"
	case p.system.enterprise() == mikroTik:
		return "router"
	case slices.Contains([]string{"2620", "3097", "8741"}, p.system.enterprise()): // Check Point, WatchGuard and SonicWall
		return "firewall"
	case physicalPorts >= 8 && !computer:
		return "switch"
	case p.system.hasHostMIB && p.system.vendor() == "", computer && hasProfile("host-resources"):
		return "server"
	case p.lldp.bridge:
		return "switch"
	}
	return "other"
}
