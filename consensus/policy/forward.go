package policy

import (
	"cmp"
	"math"
	"slices"
	"strings"
)

// allPorts is every port of TCP and UDP.
func allPorts() []Ports { return []Ports{{TCP, 0, math.MaxUint16}, {UDP, 0, math.MaxUint16}} }

// forwardPorts are the ports that the grant lets technicians forward: those of
// TCP and UDP in its IP, or all if it has no IP.
func (g *Grant) forwardPorts() []Ports {
	switch {
	case !slices.Contains(g.Verbs, Forward):
		return nil
	case g.IP == nil || slices.Contains(g.IP, Ports{Protocol: Any}):
		return allPorts()
	}
	return slices.DeleteFunc(slices.Clone(g.IP), func(p Ports) bool { return p.Protocol == ICMP })
}

// forwardWords name the ports that all grants together let technician t forward
// on device d, unless that is every port.
func (c *Compiled) forwardWords(t, d int, verb Verb) string {
	if verb != Forward {
		return ""
	}
	var ports []Ports
	for _, g := range c.grants {
		if g.people.has(t) && g.targets.has(d) {
			ports = append(ports, g.forward...)
		}
	}
	if ports = mergePorts(ports); slices.Equal(ports, allPorts()) {
		return ""
	}
	return "; the policy limits it to " + join(ports, Ports.String)
}

// forwardRight is what a Change calls the right to forward these ports.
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
