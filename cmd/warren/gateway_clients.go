package main

import (
	"cmp"
	"context"
	"strings"
	"time"

	"github.com/spf13/cobra"

	fleetv1 "warren/api/warren/fleet/v1"
	gatewayv1 "warren/api/warren/gateway/v1"
	warrenv1 "warren/api/warren/v1"
	"warren/node/client"
	"warren/node/fault"
)

type clientJSON struct {
	ID        string   `json:"id"`
	Name      string   `json:"name"`
	Gateway   string   `json:"gateway"`
	Address   string   `json:"address"`
	Addresses []string `json:"addresses"`
	Owner     string   `json:"owner"`
	Tags      []string `json:"tags"`
	// Expires is empty for a client that does not expire.
	Expires string `json:"expires"`
	// State is one of these:
	// - `connected`: the gateway has heard from the client within 80 seconds.
	// - `idle`: it has heard from it earlier.
	// - `never`: it has not heard from it since the gateway started.
	// - `expired`: the client is past its expiry.
	// - `unknown`: the gateway does not answer.
	State string `json:"state"`
	// LastHandshake, `rx_bytes` and `tx_bytes` are filled in only on technicians' machines and on the
	// gateway.
	LastHandshake string `json:"last_handshake"`
	// RxBytes counts what came from the client.
	RxBytes uint64 `json:"rx_bytes"`
	TxBytes uint64 `json:"tx_bytes"`
}

func clientOf(c *gatewayv1.Client) clientJSON {
	return clientJSON{
		ID: c.GetId(), Name: c.GetName(), Gateway: c.GetGateway(), Address: shortest(c.GetAddresses()), Addresses: nonNil(c.GetAddresses()),
		Owner: c.GetOwner(), Tags: nonNil(c.GetTags()), Expires: stamp(seconds(c.GetExpires())), State: c.GetState(),
		LastHandshake: stamp(seconds(c.GetLastHandshake())), RxBytes: c.GetRxBytes(), TxBytes: c.GetTxBytes(),
	}
}

func newGatewayClients(a *app) *cobra.Command {
	cmd := newClientsList(a)
	cmd.Use = "clients"
	cmd.Short = "Connect phones and routers with a stock WireGuard client"
	cmd.Long = `A client is a phone, tablet or router that runs plain WireGuard and connects to one
gateway. It is a device like any other: the policy says what it may reach, and warren
device set changes its name, tags and owner. Without a command, this lists the clients.`
	cmd.Example = "  warren gateway clients add anna-phone --owner anna\n  warren gateway clients"
	cmd.AddCommand(newClientsList(a), newClientsAdd(a), newClientsSet(a), newClientsRemove(a))
	return cmd
}

func newClientsList(a *app) *cobra.Command {
	req := &gatewayv1.ListClientsRequest{}
	cmd := &cobra.Command{
		Use:     "list",
		Short:   "List the clients, and which of them are connected",
		Example: "  warren gateway clients list --site paris",
		Args:    noArgs,
		RunE: a.asking(func(ctx context.Context, c *client.Local, _ []string) error {
			r, err := c.Clients.List(ctx, req)
			if err != nil {
				return err
			}
			return a.printClients(r.GetClients())
		}),
	}
	cmd.Flags().StringVar(&req.Site, "site", "", "only the clients of this site's gateways")
	return cmd
}

func (a *app) printClients(clients []*gatewayv1.Client) error {
	out := []clientJSON{}
	rows := [][]string{}
	for _, c := range clients {
		out = append(out, clientOf(c))
		rows = append(rows, []string{
			c.GetName(), c.GetGateway(), strings.Replace(c.GetState(), "never", "not seen", 1), shortest(c.GetAddresses()), c.GetOwner(),
			strings.Join(c.GetTags(), ","), clock(seconds(c.GetLastHandshake())), cmp.Or(clock(seconds(c.GetExpires())), "never"),
		})
	}
	switch {
	case a.json:
		// JSON of gateway clients, gateway clients list: Revoked clients are left out.
		return a.printJSON(out)
	case len(rows) == 0:
		a.say("No clients. To add one: %s gateway clients add NAME", a.self())
		return nil
	}
	return a.table([]string{"NAME", "GATEWAY", "STATE", "ADDRESS", "OWNER", "TAGS", "HANDSHAKE", "EXPIRES"}, dashed(rows))
}

func newClientsSet(a *app) *cobra.Command {
	var expires string
	cmd := &cobra.Command{
		Use:   "set NAME --expires DURATION|never",
		Short: "Change when a client expires",
		Long: `Change when a client expires, counted from now. An expired client works again with
the configuration that it has. For its name, tags and owner, use warren device set.`,
		Example:           "  warren gateway clients set guest-tablet --expires 7d",
		Args:              exactArgs("NAME"),
		ValidArgsFunction: a.completing(clientNames),
		RunE: a.asking(func(ctx context.Context, c *client.Local, args []string) error {
			lifetime, err := clientLifetime(expires)
			if err != nil {
				return err
			}
			r, err := c.Clients.SetExpiry(ctx, &gatewayv1.SetClientExpiryRequest{Client: args[0], ExpiresInSeconds: lifetime})
			if err != nil {
				return err
			}
			if a.json {
				// JSON of gateway clients set.
				return a.printJSON(clientOf(r.GetClient()))
			}
			a.say("%s %s.", r.GetClient().GetName(), expiryWords(r.GetClient()))
			return nil
		}),
	}
	cmd.Flags().StringVar(&expires, "expires", "", "how long from now the client works, such as 30d, or never")
	return cmd
}

// clientLifetime reads --expires as seconds; 0 is never.
func clientLifetime(text string) (int64, error) {
	if text == "never" {
		return 0, nil
	}
	d, err := parseSpan(text)
	if err != nil || d < time.Second {
		return 0, fault.New(fault.Invalid, "--expires needs a length of time of a second or more, or never").Try("--expires 30d")
	}
	return int64(d / time.Second), nil
}

func expiryWords(c *gatewayv1.Client) string {
	return cmp.Or(prefixed("expires on ", clock(seconds(c.GetExpires()))), "does not expire")
}

func newClientsRemove(a *app) *cobra.Command {
	var reason string
	var dry bool
	cmd := &cobra.Command{
		Use:               "remove NAME",
		Short:             "Revoke a client for good",
		Long:              "Revoke a client. Its tunnel ends at once, and its configuration never works again.",
		Example:           "  warren gateway clients remove anna-phone --reason 'left in a taxi'",
		Args:              exactArgs("NAME"),
		ValidArgsFunction: a.completing(clientNames),
	}
	cmd.RunE = a.asking(func(ctx context.Context, c *client.Local, args []string) error {
		r, err := c.Node.Device(ctx, &warrenv1.DeviceRequest{Device: args[0]})
		switch d := r.GetDevice(); {
		case err != nil:
			return err
		case d.GetRole() != client.RoleClient:
			return fault.New(fault.Invalid, "%q is not a WireGuard client", d.GetName()).Try("warren gateway clients")
		case d.GetRevoked():
			return fault.New(fault.Conflict, "%q is already revoked", d.GetName()).Try("warren gateway clients")
		default: // by ID, since a name may also be a technician's
			return a.revoke(cmd, &warrenv1.RevokeRequest{Target: d.GetId(), Reason: reason}, dry)
		}
	})
	cmd.Flags().StringVar(&reason, "reason", "removed", "reason, recorded in the log that all members hold")
	cmd.Flags().BoolVar(&dry, "dry-run", false, "show what would be revoked, change nothing")
	return cmd
}

func clientNames(ctx context.Context, c *client.Local) (names []string) {
	r, _ := c.Clients.List(ctx, &gatewayv1.ListClientsRequest{RecordsOnly: true})
	for _, one := range r.GetClients() {
		names = append(names, one.GetName())
	}
	return names
}

// asClient is a device as gateway clients lists it; nil where it is not listed.
func asClient(ctx context.Context, c *client.Local, d *fleetv1.DeviceRecord) *gatewayv1.Client {
	if d.GetRole() != client.RoleClient {
		return nil
	}
	r, _ := c.Clients.List(ctx, &gatewayv1.ListClientsRequest{})
	for _, one := range r.GetClients() {
		if one.GetId() == d.GetId() {
			return one
		}
	}
	return nil
}

// sayClientsGo tells whoever revokes a gateway that its clients go with it.
func (a *app) sayClientsGo(ctx context.Context, c *client.Local, r *warrenv1.RevokeResponse) {
	all, _ := c.Clients.List(ctx, &gatewayv1.ListClientsRequest{RecordsOnly: true})
	var names []string
	for _, one := range all.GetClients() {
		if one.GetGateway() == r.GetName() && r.GetKind() != "technician" {
			names = append(names, one.GetName())
		}
	}
	if len(names) > 0 {
		a.say("This also revokes its %s: %s.", count(uint64(len(names)), "WireGuard client"), some(names, 0))
	}
}
