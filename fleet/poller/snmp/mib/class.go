package mib

import (
	"regexp"
	"slices"
	"strings"
)

// The numbers of some makers in IANA's list.
const (
	ibm       = "2"
	microsoft = "311"
	mikroTik  = "14988"
)

// The descriptions of devices whose makers build several classes with the same software.
var (
	switchModel      = regexp.MustCompile(`^RouterOS (CRS|CSS|netPower|netFiber)|\bSwOS\b|^(UBNT )?US(W|L|XG)?[- \d]`)
	accessPointModel = regexp.MustCompile(`^RouterOS (RB)?[cmw]AP|^(UAP|U[67]|U-LTE|UK-Ultra)\b`)
	routerModel      = regexp.MustCompile(`^RouterOS |^Edge(OS|Router)|^(Ubiquiti UniFi )?(UDM|UDR|UDW|UXG|UCG)`)
	firewallModel    = regexp.MustCompile(`^OPNsense|^Cisco Adaptive Security Appliance`)
)

// class is empty unless the system group tells it.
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

// isComputer holds for the agents of Microsoft, Net-SNMP, VMware and FreeBSD.
func (s System) isComputer() bool {
	return slices.Contains([]string{microsoft, "2021", "6876", "8072", "12325"}, s.enterprise())
}

// guessClass is for a device of which no profile tells the class.
func (p *Poll) guessClass() string {
	if class := p.system.class(); class != "" {
		return class
	}
	var sockets, uplinks, downlinks int
	for _, port := range p.ports {
		if !port.physical {
			continue
		}
		sockets++
		if h, has := p.heard[port.name]; h.uplink {
			uplinks++
		} else if has {
			downlinks++
		}
	}
	fits := func(name string) bool { return slices.Contains(p.equipment.GetProfiles(), name) }
	computer := p.system.isComputer()
	switch {
	case fits("unifi-ap"):
		return "access point"
	case fits("bridge"), fits("poe"):
		return "switch"
	// A hypervisor is a bridge too, but on its sockets it hears only switches.
	case p.lldp.bridge && (downlinks > 0 && uplinks+downlinks > 1 || p.class == "switch"):
		return "switch"
	case p.system.enterprise() == mikroTik:
		return "router"
	case slices.Contains([]string{"2620", "3097", "8741"}, p.system.enterprise()): // Check Point, WatchGuard and SonicWall
		return "firewall"
	case sockets >= 8 && !computer:
		return "switch"
	case p.system.host && p.system.vendor() == "", computer && fits("host-resources"):
		return "server"
	case p.lldp.bridge:
		return "switch"
	}
	return "other"
}
