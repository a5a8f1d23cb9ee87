package main

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	warrenv1 "warren/api/warren/v1"
	"warren/feature/sessions/forwards"
	"warren/node/client"
)

type forwardJSON struct {
	ID     string `json:"id"`
	Device string `json:"device"`
	// Kind is `local`, `remote` or `socks`.
	Kind     string `json:"kind"`
	Protocol string `json:"protocol"`
	Listen   string `json:"listen"`
	Port     uint32 `json:"port"`
	Target   string `json:"target"`
	// Lifetime is `command`, `kept`, or `page` for a forward that the console or `gateway web` has opened,
	// which ends after 30 minutes without a connection.
	Lifetime string `json:"lifetime"`
	// State is `active` or `waiting`.
	State string `json:"state"`
	Since string `json:"since"`
	// Error says why the forward is waiting, or why its latest connection failed.
	Error       string `json:"error"`
	Session     string `json:"session"`
	Connections uint32 `json:"connections"`
}

func forwardsJSON(list []*warrenv1.Forward) []forwardJSON {
	out := []forwardJSON{}
	for _, f := range list {
		listen, target := forwards.Addresses(f)
		out = append(out, forwardJSON{
			ID: f.GetId(), Device: f.GetDevice(), Kind: f.GetKind(), Protocol: forwards.Protocol(f), Listen: listen, Port: f.GetPort(), Target: target,
			Lifetime: f.GetLifetime(), State: f.GetState(), Since: fine(millis(f.GetSince())), Error: f.GetError(),
			Session: f.GetSession(), Connections: f.GetConnections(),
		})
	}
	return out
}

func forwardState(f *warrenv1.Forward) string {
	switch {
	case f.GetError() == "":
		return f.GetState()
	case f.GetState() == forwards.Active:
		return "active; last error: " + f.GetError()
	}
	return f.GetState() + ": " + f.GetError()
}

func newForwards(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "forwards",
		Short: "List the forwards started from this machine",
		Long: `List the forwards and SOCKS proxies started from this machine, including those
that are waiting for their device or their port.`,
		Example: "  warren forwards\n  warren forwards remove 1a2b3c4d",
		Args:    noArgs,
		RunE: a.asking(func(ctx context.Context, c *client.Local, _ []string) error {
			r, err := c.Forwards.List(ctx, &warrenv1.ListForwardsRequest{})
			switch {
			case err != nil:
				return err
			case a.json:
				// JSON of forwards.
				return a.printJSON(forwardsJSON(r.GetForwards()))
			case len(r.GetForwards()) == 0:
				a.say("There are no forwards. To start one: %s forward DEVICE 8080:localhost:80", a.self())
				return nil
			}
			var rows [][]string
			for _, f := range r.GetForwards() {
				rows = append(rows, []string{short(f.GetId()), f.GetDevice(), forwards.Describe(f), f.GetLifetime(), fmt.Sprint(f.GetConnections()), forwardState(f)})
			}
			return a.table([]string{"ID", "DEVICE", "FORWARD", "LIFETIME", "OPEN", "STATE"}, rows)
		}),
	}
	cmd.AddCommand(newForwardsRemove(a))
	return cmd
}

func newForwardsRemove(a *app) *cobra.Command {
	return &cobra.Command{
		Use:     "remove ID",
		Short:   "End a forward for good",
		Long:    "End a forward and its connections, even if its device is offline. The beginning\nof the ID is enough.",
		Example: "  warren forwards remove 1a2b3c4d",
		Args:    exactArgs("ID"),
		ValidArgsFunction: a.completing(func(ctx context.Context, c *client.Local) (ids []string) {
			r, _ := c.Forwards.List(ctx, &warrenv1.ListForwardsRequest{})
			for _, f := range r.GetForwards() {
				ids = append(ids, short(f.GetId())+"\t"+forwards.Describe(f))
			}
			return ids
		}),
		RunE: a.asking(func(ctx context.Context, c *client.Local, args []string) error {
			f, err := c.Forwards.End(ctx, &warrenv1.EndForwardRequest{Id: strings.ToValidUTF8(args[0], "?")})
			if err != nil {
				return err
			}
			if a.json {
				// JSON of forwards remove: `state` is `ended`.
				return a.printJSON(map[string]string{"id": f.GetId(), "state": "ended"})
			}
			a.say("Removed forward %s (%s).", short(f.GetId()), forwards.Describe(f))
			return nil
		}),
	}
}
