package main

import (
	"context"
	"net/url"
	"strings"

	"github.com/spf13/cobra"

	warrenv1 "warren/api/warren/v1"
	"warren/node/client"
	"warren/node/fault"
)

func newDesktop(a *app) *cobra.Command {
	var view, noOpen bool
	var reason string
	cmd := &cobra.Command{
		Use:   "desktop DEVICE",
		Short: "View and control a device's screen in your browser",
		Long: `View and control a device's screen in your browser. With --view you only watch.
The command also prints the page's address, which works once, within five
minutes.

If somebody at the device has to agree, they see your reason. Without --reason
the page asks you for one first.

DEVICE may be an adopted host that runs a VNC server.`,
		Example:           "  warren desktop kiosk-1\n  warren desktop kiosk-1 --view\n  warren desktop anna-laptop --reason \"the printer\"\n  warren desktop kiosk-1 --no-open",
		Args:              exactArgs("DEVICE"),
		ValidArgsFunction: a.withHosts(a.completeArgs(devices)),
		RunE: a.asking(func(ctx context.Context, c *client.Local, args []string) error {
			if err := checkReason(reason); err != nil {
				return err
			}
			page, err := desktopPage(ctx, c, args[0])
			if err != nil {
				return err
			}
			return a.enter(ctx, c, page+desktopQuery(view, "", reason), noOpen)
		}),
	}
	cmd.Flags().BoolVar(&view, "view", false, "only watch")
	cmd.Flags().StringVar(&reason, "reason", "", "reason, shown to whoever has to agree and recorded on the device")
	cmd.Flags().BoolVar(&noOpen, "no-open", false, "only print the address")
	return cmd
}

// desktopQuery is the end of a desktop page's address. An empty display is the device's choice.
func desktopQuery(view bool, display, reason string) string {
	escaped := func(text string) string { return strings.ReplaceAll(url.QueryEscape(text), "+", "%20") }
	var query []string
	if view {
		query = append(query, "view")
	}
	if display != "" {
		query = append(query, "display="+escaped(display))
	}
	if reason != "" {
		query = append(query, "reason="+escaped(reason))
	}
	if len(query) == 0 {
		return ""
	}
	return "?" + strings.Join(query, "&")
}

// desktopPage is the console's page for the screen of a device or an adopted host.
func desktopPage(ctx context.Context, c *client.Local, word string) (string, error) {
	if host, err := c.FindHost(ctx, word); host != nil || err != nil {
		return "/devices/" + host.GetHost() + "/desktop", err
	}
	r, err := c.Node.Device(ctx, &warrenv1.DeviceRequest{Device: word})
	if err != nil {
		return "", err
	}
	d := r.GetDevice()
	if d.GetRevoked() {
		return "", fault.New(fault.Denied, "device %q was revoked", d.GetName()).Try("a new invite, to let it join again")
	}
	if d.GetRole() == client.RoleClient {
		return "", client.NoSessions(d.GetName())
	}
	return "/devices/" + d.GetId() + "/desktop", nil
}

// checkReason refuses a reason that no device takes.
func checkReason(reason string) error {
	if len(reason) > client.MaxReason {
		return fault.New(fault.Invalid, "the reason has %d bytes, but may have at most %d", len(reason), client.MaxReason).Try("a shorter --reason")
	}
	return nil
}
