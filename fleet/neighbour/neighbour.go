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

// Machine describes a member and its location in the network.
type Machine struct {
	ID, Name, Site string
	// Addresses are the machine's interface addresses, and Endpoints its published addresses.
	Addresses, Endpoints []netip.Addr
	// Allowed is true if the technician may run jobs on the machine as root.
	Online, Allowed bool
}

// Card is a network card with one of its addresses.
type Card struct {
	MAC     string
	Address netip.Prefix
}

// String returns the card in the form MAC@ADDRESS.
func (c Card) String() string { return c.MAC + "@" + c.Address.Addr().String() }

// Neighbour is a member that can send a wake packet to a sleeping machine.
type Neighbour struct {
	Machine
	// Cards are the sleeping machine's cards that this member can reach, with one address for each.
	Cards []Card
}

// NotFoundError says why a machine has no neighbour, and what the user can do about it.
type NotFoundError struct{ Reason, Hint string }

func (m NotFoundError) Error() string { return m.Reason }

// MaxCards is the maximum length of Neighbour.Cards.
const MaxCards = 4

// lanCards returns a Card for each LAN address of the Ethernet interfaces: at most 16, and IPv4
// first. It skips the bridges of containers, which have the same subnets on every machine.
func lanCards(interfaces []*fleetv1.NetworkInterface) (cards []Card) {
	for _, nic := range interfaces {
		mac, _ := net.ParseMAC(nic.GetMac())
		isContainerBridge := slices.ContainsFunc([]string{"docker", "br-", "virbr", "lxcbr", "lxdbr", "cni", "podman"}, func(prefix string) bool {
			return strings.HasPrefix(nic.GetName(), prefix) && nic.GetName() != "br-lan"
		})
		for _, text := range nic.GetAddresses() {
			prefix, _ := netip.ParsePrefix(text)
			isEthernet := len(mac) == 6 && !isContainerBridge
			// An address counts as a LAN address only if its subnet has room for other machines,
			// and is no wider than /8 for IPv4 or /32 for IPv6.
			if isEthernet && prefix.Addr().IsGlobalUnicast() && !prefix.IsSingleIP() && prefix.Bits() >= prefix.Addr().BitLen()/4 {
				cards = append(cards, Card{mac.String(), prefix})
			}
		}
	}

	slices.SortStableFunc(cards, func(a, b Card) int { return a.Address.Addr().BitLen() - b.Address.Addr().BitLen() })
	return cards[:min(len(cards), 16)]
}

func isPublic(a netip.Addr) bool {
	return a.IsGlobalUnicast() && !a.IsPrivate() && !netip.MustParsePrefix("100.64.0.0/10").Contains(a) // RFC 6598
}

// sharesPublicAddress reports whether the two machines are behind the same public address.
func (m Machine) sharesPublicAddress(other Machine) bool {
	return slices.ContainsFunc(m.Endpoints, func(a netip.Addr) bool { return isPublic(a) && slices.Contains(other.Endpoints, a) })
}

// isAtSameLocation compares the sites of the two machines or, if either has no site, their public
// addresses.
func (m Machine) isAtSameLocation(other Machine) bool {
	if m.Site != "" && other.Site != "" {
		return m.Site == other.Site
	}
	return m.sharesPublicAddress(other)
}

// isInSubnet reports whether m has an address in the card's subnet. It returns false if m has the
// very same address as the card, because m must then be in another LAN.
func (m Machine) isInSubnet(c Card) bool {
	return slices.ContainsFunc(m.Addresses, c.Address.Contains) && !slices.Contains(m.Addresses, c.Address.Addr())
}

// Find returns the members that can wake sleeper, the most likely to succeed first. interfaces are
// the sleeper's network interfaces. If no member can wake it, the error is a NotFoundError.
func Find(sleeper Machine, interfaces []*fleetv1.NetworkInterface, members []Machine) ([]Neighbour, error) {
	cards := lanCards(interfaces)
	if len(cards) == 0 {
		return nil, NotFoundError{"its last inventory has no network card with an address in a LAN", "switch it on by hand, or from its provider's console"}
	}

	var found []Neighbour
	// For the error message, remember the name of the first member that is ruled out for each
	// reason.
	var firstDenied, firstOffline, firstElsewhere string
	for _, m := range members {
		n := Neighbour{Machine: m}
		inSubnet := false
		// Collect the sleeper's cards that m can reach: at most MaxCards, and one address for each
		// card. A private subnet counts only if both machines are at the same location.
		for _, c := range cards {
			if m.ID == sleeper.ID || len(n.Cards) == MaxCards || !m.isInSubnet(c) || slices.ContainsFunc(n.Cards, func(added Card) bool { return added.MAC == c.MAC }) {
				continue
			}
			inSubnet = true
			if isPublic(c.Address.Addr()) || sleeper.isAtSameLocation(m) {
				n.Cards = append(n.Cards, c)
			}
		}

		switch {
		// A member outside the sleeper's subnets is not worth naming in the error.
		case !inSubnet:
		case len(n.Cards) == 0:
			firstElsewhere = cmp.Or(firstElsewhere, m.Name)
		case !m.Online:
			firstOffline = cmp.Or(firstOffline, m.Name)
		case !m.Allowed:
			firstDenied = cmp.Or(firstDenied, m.Name)
		default:
			found = append(found, n)
		}
	}

	// If no member was found, explain why by the member that came closest to qualifying.
	subnet := cards[0].Address.Masked()
	switch {
	case len(found) > 0:
	case firstDenied != "":
		return nil, NotFoundError{fmt.Sprintf("%s is in its LAN, but you may not run jobs there as root", firstDenied), "ask an admin for the grant run as root on " + firstDenied}
	case firstOffline != "":
		return nil, NotFoundError{fmt.Sprintf("the other machines in its LAN, such as %s, are offline too", firstOffline), "keep one machine in that LAN switched on"}
	case firstElsewhere != "":
		return nil, NotFoundError{
			fmt.Sprintf("%s has an address in the same subnet, but is not known to be at the same site or public address", firstElsewhere),
			fmt.Sprintf("if they share a LAN: warren device set %s %s --site SITE", sleeper.Name, firstElsewhere),
		}
	default:
		return nil, NotFoundError{fmt.Sprintf("no other machine that you may read is in its LAN %s", subnet), "add a machine in that LAN to the mesh"}
	}

	// A shared public address ranks above a shared site, because a laptop keeps its site wherever
	// it is.
	likelihood := func(n Neighbour) int {
		if sleeper.sharesPublicAddress(n.Machine) {
			return MaxCards + len(n.Cards)
		}
		return len(n.Cards)
	}
	slices.SortStableFunc(found, func(a, b Neighbour) int { return likelihood(b) - likelihood(a) })
	return found, nil
}
