package neighbour

import (
	"cmp"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"

	fleetv1 "warren/api/warren/fleet/v1"
)

// Machine is a member, as far as its place is known.
type Machine struct {
	ID, Name, Site string
	// Addresses are the machine's interface addresses, and Endpoints its published addresses.
	Addresses, Endpoints []netip.Addr
	// Allowed tells that the technician may run jobs there as root.
	Online, Allowed bool
}

// Card is a network card with one of its addresses.
type Card struct {
	MAC     string
	Address netip.Prefix
}

// String gives MAC@ADDRESS.
func (c Card) String() string { return c.MAC + "@" + c.Address.Addr().String() }

// Neighbour can send to some cards of a machine, with one address for each.
type Neighbour struct {
	Machine
	Cards []Card
}

// Missing says why a machine has no neighbour, and what to do.
type Missing struct{ Reason, Hint string }

func (m Missing) Error() string { return m.Reason }

// MaxCards bounds those of a Neighbour.
const MaxCards = 4

// cardsOf gives IPv4 first. Bridges of containers have the same subnets everywhere.
func cardsOf(interfaces []*fleetv1.NetworkInterface) (cards []Card) {
	for _, nic := range interfaces {
		mac, _ := net.ParseMAC(nic.GetMac())
		virtual := slices.ContainsFunc([]string{"docker", "br-", "virbr", "lxcbr", "lxdbr", "cni", "podman"}, func(prefix string) bool {
			return strings.HasPrefix(nic.GetName(), prefix) && nic.GetName() != "br-lan"
		})
		for _, text := range nic.GetAddresses() {
			p, _ := netip.ParsePrefix(text)
			isEthernet := len(mac) == 6 && !virtual
			if isEthernet && p.Addr().IsGlobalUnicast() && !p.IsSingleIP() && p.Bits() >= p.Addr().BitLen()/4 {
				cards = append(cards, Card{mac.String(), p})
			}
		}
	}
	slices.SortStableFunc(cards, func(a, b Card) int { return a.Address.Addr().BitLen() - b.Address.Addr().BitLen() })
	return cards[:min(len(cards), 16)]
}

func public(a netip.Addr) bool {
	return a.IsGlobalUnicast() && !a.IsPrivate() && !netip.MustParsePrefix("100.64.0.0/10").Contains(a) // RFC 6598
}

func (m Machine) sharesEndpoint(other Machine) bool {
	return slices.ContainsFunc(m.Endpoints, func(a netip.Addr) bool { return public(a) && slices.Contains(other.Endpoints, a) })
}

func (m Machine) near(other Machine) bool {
	if m.Site != "" && other.Site != "" {
		return m.Site == other.Site
	}
	return m.sharesEndpoint(other)
}

// inSubnet is false for a machine with the card's own address: that is in another LAN.
func (m Machine) inSubnet(c Card) bool {
	return slices.ContainsFunc(m.Addresses, c.Address.Contains) && !slices.Contains(m.Addresses, c.Address.Addr())
}

// Of lists who can wake a machine that has these interfaces, the likeliest first. The
// error is a Missing.
func Of(sleeper Machine, interfaces []*fleetv1.NetworkInterface, members []Machine) ([]Neighbour, error) {
	cards := cardsOf(interfaces)
	if len(cards) == 0 {
		return nil, Missing{"its last inventory has no network card with an address in a LAN", "switch it on by hand, or from its provider's console"}
	}
	var found []Neighbour
	var denied, offline, elsewhere string
	for _, m := range members {
		n := Neighbour{Machine: m}
		inSubnet := false
		for _, c := range cards {
			if m.ID == sleeper.ID || len(n.Cards) == MaxCards || !m.inSubnet(c) || slices.ContainsFunc(n.Cards, func(had Card) bool { return had.MAC == c.MAC }) {
				continue
			}
			inSubnet = true
			if public(c.Address.Addr()) || sleeper.near(m) {
				n.Cards = append(n.Cards, c)
			}
		}
		switch {
		case !inSubnet:
		case len(n.Cards) == 0:
			elsewhere = cmp.Or(elsewhere, m.Name)
		case !m.Online:
			offline = cmp.Or(offline, m.Name)
		case !m.Allowed:
			denied = cmp.Or(denied, m.Name)
		default:
			found = append(found, n)
		}
	}
	subnet := cards[0].Address.Masked()
	switch {
	case len(found) > 0:
	case denied != "":
		return nil, Missing{fmt.Sprintf("%s is in its LAN, but you may not run jobs there as root", denied), "ask an admin for the grant run as root on " + denied}
	case offline != "":
		return nil, Missing{fmt.Sprintf("the other machines in its LAN, such as %s, are offline too", offline), "keep one machine in that LAN switched on"}
	case elsewhere != "":
		return nil, Missing{
			fmt.Sprintf("%s has an address in the same subnet, but is not known to be at the same site or public address", elsewhere),
			fmt.Sprintf("if they share a LAN: warren device set %s %s --site SITE", sleeper.Name, elsewhere),
		}
	default:
		return nil, Missing{fmt.Sprintf("no other machine that you may read is in its LAN %s", subnet), "add a machine in that LAN to the mesh"}
	}
	likelihood := func(n Neighbour) int { // a laptop keeps its site wherever it is
		if sleeper.sharesEndpoint(n.Machine) {
			return MaxCards + len(n.Cards)
		}
		return len(n.Cards)
	}
	slices.SortStableFunc(found, func(a, b Neighbour) int { return likelihood(b) - likelihood(a) })
	return found, nil
}
