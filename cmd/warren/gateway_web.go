package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os/exec"

	"github.com/spf13/cobra"

	warrenv1 "warren/api/warren/v1"
	"warren/feature/sessions/forwards"
	"warren/node/client"
	"warren/node/fault"
)

func newGatewayWeb(a *app) *cobra.Command {
	var noOpen, https bool
	var port uint16
	cmd := &cobra.Command{
		Use:   "web HOST",
		Short: "Open the web page of an adopted host in your browser",
		Long: `Forward a loopback port to the web port of an adopted host, print its address
and open it in your browser. The forward ends after 30 minutes without a
connection. The policy has to grant you forward on the host.`,
		Example:           "  warren gateway web printer.paris\n  warren gateway web nas.paris --port 5001 --https --no-open",
		Args:              exactArgs("HOST"),
		ValidArgsFunction: a.withHosts(nil),
	}
	cmd.RunE = a.asking(func(ctx context.Context, c *client.Local, args []string) error {
		host, err := adoptedHost(ctx, c, args[0])
		if err != nil {
			return err
		}
		f, err := forwardPage(ctx, c, host.GetHost(), cmp.Or(uint32(port), host.GetWebPort()))
		if err != nil {
			return err
		}
		listen, _ := forwards.Addresses(f)
		url := "http://" + listen + "/"
		if https || !cmd.Flags().Changed("https") && f.GetHostPort()%1000 == 443 {
			url = "https://" + listen + "/"
		}
		if a.json {
			// JSON of gateway web: `forward` is the ID for `forwards remove`. No browser opens.
			return a.printJSON(map[string]string{"host": host.GetHost(), "url": url, "forward": f.GetId()})
		}
		if _, err := fmt.Fprintln(a.out, url); err != nil || noOpen || !hasDisplay() {
			return err
		}
		if err := openFile(ctx, url); err != nil && !errors.Is(err, exec.ErrNotFound) {
			return fault.New(fault.Unavailable, "%w", err).Try("open the address yourself")
		}
		return nil
	})
	cmd.Flags().BoolVar(&noOpen, "no-open", false, "only print the address")
	cmd.Flags().Uint16Var(&port, "port", 0, "`PORT` of the page (default: the host's web port)")
	cmd.Flags().BoolVar(&https, "https", false, "the page uses HTTPS (default: if the port ends in 443)")
	return cmd
}

// forwardPage gives a page a loopback address of its own where the system has more
// than one, since cookies ignore ports.
func forwardPage(ctx context.Context, c *client.Local, host string, port uint32) (*warrenv1.Forward, error) {
	own := fmt.Sprintf("127.%d.%d.%d", 1+rand.N(254), 1+rand.N(254), 1+rand.N(254))
	f, err := c.Forwards.OpenPage(ctx, &warrenv1.OpenPageRequest{Device: host, Port: port, Bind: own})
	if fault.KindOf(err) == fault.Invalid {
		return c.Forwards.OpenPage(ctx, &warrenv1.OpenPageRequest{Device: host, Port: port})
	}
	return f, err
}
