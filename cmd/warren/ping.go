package main

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	warrenv1 "warren/api/warren/v1"
	"warren/internal/rpc"
	"warren/node/client"
	"warren/node/fault"
)

type pingJSON struct {
	Device string `json:"device"`
	// OK means that at least one answer came.
	OK bool `json:"ok"`
	// Path leads to the gateway for an adopted host, which is pinged by that gateway.
	Path pathJSON `json:"path"`
	// RTT has the round-trip time of each answer.
	RTT []float64 `json:"rtt_ms"`
}

func newPing(a *app) *cobra.Command {
	var count uint32
	cmd := &cobra.Command{
		Use:               "ping DEVICE",
		Short:             "Measure the round-trip time to a device or an adopted host",
		Example:           "  warren ping web-1\n  warren ping --count 5 fd12:3456:789a::1",
		Args:              exactArgs("DEVICE"),
		ValidArgsFunction: a.withHosts(a.completeArgs(devices)),
		RunE: a.asking(func(ctx context.Context, c *client.Local, args []string) error {
			if count == 0 || count > 100 {
				return fault.New(fault.Invalid, "--count %d is not between 1 and 100", count).Try("--count 5")
			}
			stream, err := rpc.Open(c.Node.Ping(ctx, &warrenv1.PingRequest{Device: args[0], Count: count}))
			if err != nil {
				return err
			}
			defer stream.Close()
			hint := "check that it is on and connected, then run warren doctor there"
			out := pingJSON{Device: args[0], RTT: []float64{}, Path: pathJSON{Kind: "none"}}
			for stream.Receive() {
				m := stream.Msg()
				out.Device, out.Path = m.GetDevice(), pathOf(m.GetPath())
				switch m.GetPath().GetSaid().GetCode() {
				case string(fault.NotUp):
					hint = "warren up, on that machine"
				case string(fault.ClientSilent):
					hint = "turn its WireGuard tunnel on; warren gateway clients shows the last handshake"
				}
				if !m.GetOk() {
					continue
				}
				out.OK = true
				out.RTT = append(out.RTT, m.GetRttMs())
				if !a.json {
					fmt.Fprintf(a.out, "pong from %s in %.1f ms, %s\n", printable(m.GetDevice()), m.GetRttMs(), wayWords(m.GetPath()))
				}
			}
			if err := stream.Err(); err != nil {
				return err
			}
			if a.json {
				// JSON of ping.
				if err := a.printJSON(out); err != nil {
					return err
				}
			}
			if !out.OK {
				reason := out.Path.Reason
				if reason == "" {
					reason = "no answer"
				}
				if host, _ := c.FindHost(ctx, out.Device); host != nil {
					return fault.New(fault.Unavailable, "host %q is offline: %s", out.Device, reason).Try("warren gateway wake %s", out.Device)
				}
				offline := fault.New(fault.Unavailable, "device %q is offline: %s", out.Device, reason).Try("%s", hint)
				if found, _ := c.Rescue.FindNeighbour(ctx, &warrenv1.FindNeighbourRequest{Device: args[0]}); found.GetNeighbour() != "" {
					return client.WithNeighbour(offline, out.Device, found.GetNeighbour(), "")
				}
				return offline
			}
			return nil
		}),
	}
	cmd.Flags().Uint32VarP(&count, "count", "c", 1, "number of replies to wait for")
	return cmd
}
