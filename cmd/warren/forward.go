package main

import (
	"context"
	"fmt"
	"math"
	"net/netip"
	"strings"

	"github.com/spf13/cobra"

	warrenv1 "warren/api/warren/v1"
	"warren/feature/sessions/forwards"
	"warren/node/client"
	"warren/node/fault"
)

// forwardOptions are what forward and socks share.
type forwardOptions struct {
	kind, reason string
	udp, keep    bool
}

func (o *forwardOptions) addFlags(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&o.keep, "keep", false, "keep it running in the background, also after a reboot")
	cmd.Flags().StringVar(&o.reason, "reason", "", "why you need it, for the audit log")
}

func newForward(a *app) *cobra.Command {
	o := forwardOptions{kind: forwards.Local}
	var local, remote bool
	cmd := &cobra.Command{
		Use:   "forward DEVICE [BIND:]PORT:HOST:PORT...",
		Short: "Forward ports through a device",
		Long: `Listen on a port of this machine and connect from the device to HOST:PORT, like
ssh -L. With --remote the device listens and this machine connects, like ssh -R.

BIND is localhost unless you give an IP address, or * for all addresses. Port 0
takes a free port. The forward runs until you press Ctrl-C, and reconnects if
the network or either node goes down.`,
		Example: `  warren forward web-1 8080:localhost:80
  warren forward -L 8080:localhost:80 web-1
  warren forward web-1 --remote 3000:localhost:3000
  warren forward office 5300:192.168.1.1:53/udp
  warren forward db-1 5432:localhost:5432 --keep`,
		Args:              upTo(math.MaxInt, "DEVICE", "[BIND:]PORT:HOST:PORT"),
		ValidArgsFunction: a.withHosts(a.completeArgs(devices)),
		RunE: a.asking(func(ctx context.Context, c *client.Local, args []string) error {
			if local && remote {
				return fault.New(fault.Invalid, "-L and -R cannot be combined").Try("one warren forward for each direction")
			}
			if remote {
				o.kind = forwards.Remote
			}
			device, specs := forwardOperands(args)
			return a.forward(ctx, c, o, device, specs)
		}),
	}
	cmd.Flags().BoolVarP(&remote, "remote", "R", false, "listen on the device and connect from this machine")
	cmd.Flags().BoolVarP(&local, "local", "L", false, "listen on this machine (the default)")
	cmd.Flags().BoolVar(&o.udp, "udp", false, "forward UDP instead of TCP")
	o.addFlags(cmd)
	return cmd
}

// forwardOperands takes the device from the front or, as ssh has it, from the end.
func forwardOperands(args []string) (device string, specs []string) {
	isDevice := func(word string) bool {
		_, err := netip.ParseAddr(word)
		return err == nil || !strings.Contains(word, ":")
	}
	if last := len(args) - 1; !isDevice(args[0]) && isDevice(args[last]) {
		return args[last], args[:last]
	}
	return args[0], args[1:]
}

func (a *app) forward(ctx context.Context, c *client.Local, o forwardOptions, device string, specs []string) error {
	var list []*warrenv1.Forward
	for _, spec := range specs {
		f, err := forwards.Parse(o.kind, spec, o.udp)
		if err != nil {
			return err
		}
		f.Device = strings.ToValidUTF8(device, "?")
		f.Reason = strings.ToValidUTF8(o.reason, "?")
		list = append(list, f)
	}
	if !o.keep {
		ctx, stop := untilSignal(ctx)
		defer stop()
		if err := unlockFirst(ctx, c); err != nil {
			return err
		}
		return forwards.Follower{Node: c.Forwards, Started: a.printStarted, Event: a.sayForwardEvent}.Run(ctx, list)
	}
	kept, err := c.Forwards.Keep(ctx, &warrenv1.ForwardList{Forwards: list})
	if err != nil {
		return err
	}
	if err := a.printStarted(kept.GetForwards()); err != nil || a.json {
		return err
	}
	for _, f := range kept.GetForwards() {
		a.say("Port %d stays forwarded until you run: %s forwards remove %s", f.GetPort(), a.self(), short(f.GetId()))
	}
	return nil
}

func (a *app) printStarted(list []*warrenv1.Forward) error {
	var lines []string
	for _, f := range list {
		listen, target := forwards.Addresses(f)
		if forwards.IsExposed(f) {
			a.say("Warning: anyone who can reach %s can use this forward.", listen)
		}
		if f.GetUdp() {
			listen = "UDP " + listen
		}
		line := fmt.Sprintf("Forwarding %s here to %s on %s", listen, target, f.GetDevice())
		switch f.GetKind() {
		case forwards.Remote:
			line = fmt.Sprintf("Forwarding %s on %s to %s here", listen, f.GetDevice(), target)
		case forwards.SOCKS:
			line = fmt.Sprintf("SOCKS5 proxy on %s through %s", listen, f.GetDevice())
		}
		if f.GetState() == forwards.Waiting {
			line += " (" + printable(forwardState(f)) + ")"
		}
		lines = append(lines, line)
	}
	if a.json {
		// JSON of forward, socks: The list is printed once all ports are listening.
		return a.printJSON(forwardsJSON(list))
	}
	return writeLines(a.out, lines)
}

func (a *app) sayForwardEvent(event *warrenv1.ForwardEvent) {
	if warning := event.GetWarning(); warning != "" {
		a.say("warren: %s", printable(warning))
	}
	for _, f := range event.GetForwards() {
		if f.GetState() == forwards.Active {
			a.say("%s: reconnected", forwards.Describe(f))
		} else {
			a.say("%s: %s", forwards.Describe(f), printable(forwardState(f)))
		}
	}
}
