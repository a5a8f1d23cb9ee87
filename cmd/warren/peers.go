package main

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	warrenv1 "warren/api/warren/v1"
	"warren/node/client"
)

type pathJSON struct {
	// Kind is one of these:
	// - `lan`: on the same network, or loopback.
	// - `direct-v6`, `direct-v4`: directly over the internet.
	// - `member-udp`: by UDP, through the relay that `via` names.
	// - `member-tls`: through a relay, inside TLS, and `endpoint` is empty. `via` names the relay that the
	//   other machine is connected to; another one may carry the packets.
	// - `none`: the machine is not reachable, and `reason` says why.
	Kind     string  `json:"kind"`
	Via      string  `json:"via"`
	Endpoint string  `json:"endpoint"`
	RTT      float64 `json:"rtt_ms"`
	Since    string  `json:"since"`
	Reason   string  `json:"reason,omitempty"`
}

type peerJSON struct {
	ID        string   `json:"id"`
	Name      string   `json:"name"`
	Role      string   `json:"role"`
	Addresses []string `json:"addresses"`
	// Online means that the machine answers this one, or that others have heard from it. So it may have no
	// path from here.
	Online bool `json:"online"`
	// Asleep means that the machine [sleeps](sleep.md).
	Asleep  bool     `json:"asleep"`
	Path    pathJSON `json:"path"`
	RxBytes uint64   `json:"rx_bytes"`
	TxBytes uint64   `json:"tx_bytes"`
	// Since is when this node saw `online` change.
	Since string `json:"since"`
}

func newPeers(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "peers",
		Short: "List the machines this one may connect to, and the path to each",
		Long: `List the machines that this one may connect to, and the path to each: directly
(lan, direct-v6, direct-v4), through a relay (member-udp, member-tls), or none,
with the reason.`,
		Example: "  warren peers\n  warren peers --json",
		Args:    noArgs,
		RunE: a.asking(func(ctx context.Context, c *client.Local, _ []string) error {
			r, err := c.Node.Peers(ctx, &warrenv1.PeersRequest{})
			if err != nil {
				return err
			}
			if a.json {
				// JSON of peers.
				return a.printJSON(peersOf(r))
			}
			var rows [][]string
			for _, p := range r.GetPeers() {
				rows = append(rows, []string{
					p.GetName(), p.GetRole(), shortest(p.GetAddresses()), peerState(p),
					pathWords(p.GetPath()), size(p.GetRxBytes()) + " / " + size(p.GetTxBytes()),
				})
			}
			if len(rows) == 0 {
				a.sayNoPeers(ctx, c)
				return nil
			}
			return a.table([]string{"NAME", "ROLE", "ADDRESS", "STATE", "PATH", "RECEIVED / SENT"}, rows)
		}),
	}
}

func peersOf(r *warrenv1.PeersResponse) []peerJSON {
	out := []peerJSON{}
	for _, p := range r.GetPeers() {
		out = append(out, peerJSON{
			ID: p.GetId(), Name: p.GetName(), Role: p.GetRole(), Addresses: nonNil(p.GetAddresses()),
			Online: p.GetOnline(), Asleep: p.GetAsleep(), Path: pathOf(p.GetPath()), RxBytes: p.GetRxBytes(), TxBytes: p.GetTxBytes(), Since: stamp(millis(p.GetSince())),
		})
	}
	return out
}

func pathOf(p *warrenv1.Path) pathJSON {
	out := pathJSON{Kind: p.GetKind(), Via: p.GetVia(), Endpoint: p.GetEndpoint(), RTT: p.GetRttMs(), Reason: p.GetReason()}
	if out.Kind == "" {
		out.Kind = "none"
	}
	out.Since = stamp(millis(p.GetSince()))
	return out
}

// pathWords says how a peer is reached, or why it is not.
func pathWords(p *warrenv1.Path) string {
	switch {
	case p.GetKind() == "" || p.GetKind() == "none":
		if p.GetReason() != "" {
			return "none: " + p.GetReason()
		}
		return "none"
	}
	return fmt.Sprintf("%s, %.1f ms", wayWords(p), p.GetRttMs())
}

// wayWords says by which way a peer is reached.
func wayWords(p *warrenv1.Path) string {
	if p.GetVia() != "" {
		return p.GetKind() + " via " + p.GetVia()
	}
	return p.GetKind() + " " + p.GetEndpoint()
}

func peerState(p *warrenv1.Peer) string {
	if p.GetAsleep() {
		return "asleep"
	}
	return onlineWord(p.GetOnline())
}

func onlineWord(online bool) string {
	if online {
		return "online"
	}
	return "offline"
}

// shortest is the address that a line of a table has room for: the IPv4 one.
func shortest(list []string) string {
	out := "-"
	for i, one := range list {
		if i == 0 || len(one) < len(out) {
			out = one
		}
	}
	return out
}

func (a *app) sayNoPeers(ctx context.Context, c *client.Local) {
	if all, err := c.Node.Devices(ctx, &warrenv1.DevicesRequest{}); err == nil && len(all.GetDevices()) <= 1 {
		a.say("There are no other machines yet. Invite one with warren invite")
		return
	}
	a.say("This machine can connect to no other. For their states: %s devices", a.self())
}
