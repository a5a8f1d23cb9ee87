package action

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strings"

	jobv1 "warren/api/warren/job/v1"
	"warren/fleet/job"
)

// WakeName is the name of the action that Wake returns.
const WakeName = "power.wake"

// Wake returns the Wake-on-LAN action, which runs on a neighbour of the machines to wake. Its
// arguments are MAC@ADDRESS, and send broadcasts the magic packet on the link of that address.
func Wake(send func(host netip.Addr, mac [6]byte) error) job.Action {
	check := func(a *jobv1.Action) error {
		if len(a.GetArgs()) == 0 {
			return errors.New("name the network cards to wake, as MAC@ADDRESS")
		}
		for _, word := range a.GetArgs() {
			if _, _, err := parseCard(word); err != nil {
				return err
			}
		}
		return checkArgsAndOptions(a)
	}

	do := func(ctx context.Context, c job.Call) error {
		return tryEach(ctx, c.GetArgs(), func(word string) error {
			host, mac, err := parseCard(word)
			if err == nil {
				err = send(host, [6]byte(mac))
			}
			if err != nil {
				return fmt.Errorf("wake %s: %w", word, err)
			}

			c.Changed(&jobv1.Change{Kind: "wake", Subject: word, After: "sent"})
			fmt.Fprintf(c.Stdout, "sent a magic packet to %s\n", mac)
			return nil
		})
	}

	return job.Action{Name: WakeName, Check: check, Do: do}
}

func parseCard(word string) (netip.Addr, net.HardwareAddr, error) {
	card, address, _ := strings.Cut(word, "@")
	mac, _ := net.ParseMAC(card)
	host, _ := netip.ParseAddr(address)
	if len(mac) != 6 || !host.IsGlobalUnicast() {
		return host, nil, fmt.Errorf("%.80q is not a MAC address and an address in a LAN, such as 02:00:5e:10:00:01@192.168.1.7", word)
	}
	return host, mac, nil
}
