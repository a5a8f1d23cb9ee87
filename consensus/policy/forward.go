package policy

import (
	"cmp"
	"math"
	"slices"
	"strings"
)

// The verb "forward" lets a technician forward connections through a machine. If the same grant has
// an "ip" list, that list also limits the ports.

// allPorts returns every port of TCP and UDP.
func allPorts() []Ports { return []Ports{{TCP, 0, math.MaxUint16}, {UDP, 0, math.MaxUint16}} }

// forwardPorts returns the ports that the grant lets technicians forward: the TCP and UDP ports in
// its IP, or all ports if it has no IP.
func (g *Grant) forwardPorts() []Ports {
	switch {
	case !slices.Contains(g.Verbs, Forward):
		return nil
	case g.IP == nil || slices.Contains(g.IP, Ports{Protocol: Any}):
		return allPorts()
	}
	return slices.DeleteFunc(slices.Clone(g.IP), func(p Ports) bool { return p.Protocol == ICMP })
}

// describeForward returns the end of a decision's reason that lists the ports which all grants
// together let a technician forward on a device. It returns "" if that is every port.
func (c *Compiled) describeForward(technician, device int, verb Verb) string {
	if verb != Forward {
		return ""
	}

	var ports []Ports
	for i := range c.grants {
		if g := &c.grants[i]; c.givesInFull(g, technician, device) {
			ports = append(ports, g.forward...)
		}
	}

	if ports = mergePorts(ports); slices.Equal(ports, allPorts()) {
		return ""
	}
	return "; the policy limits it to " + joinWithCommas(ports, Ports.String)
}

// forwardRight names the right to forward these ports, for a comparison of two policies.
func forwardRight(ports []Ports) string {
	words := []string{string(Forward)}
	if !slices.Equal(ports, allPorts()) {
		for _, p := range ports {
			words = append(words, p.String())
		}
	}
	return strings.Join(words, " ")
}

// mergePorts sorts list, and joins the ranges that touch or overlap.
func mergePorts(list []Ports) (out []Ports) {
	slices.SortFunc(list, func(a, b Ports) int {
		return cmp.Or(cmp.Compare(a.Protocol, b.Protocol), cmp.Compare(a.First, b.First))
	})
	for _, p := range list {
		out = appendPorts(out, p)
	}
	return out
}
