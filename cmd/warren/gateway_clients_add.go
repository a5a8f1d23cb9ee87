package main

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"os"

	"github.com/spf13/cobra"

	gatewayv1 "warren/api/warren/gateway/v1"
	"warren/node/client"
	"warren/node/fault"
	"warren/node/platform"
)

type addedClientJSON struct {
	clientJSON
	// Config is the text of the client's wg-quick configuration.
	Config string `json:"config"`
	// QRPNG is that text as a QR code, in a PNG image.
	QRPNG    []byte   `json:"qr_png"`
	Endpoint string   `json:"endpoint"`
	Warnings []string `json:"warnings"`
	// SuggestedGrant is a line for the policy, if no grant lets the client reach anything.
	SuggestedGrant string `json:"suggested_grant"`
}

// clientOutput is where a new client's configuration goes.
type clientOutput struct {
	text, png string // files
	qr        bool
}

func newClientsAdd(a *app) *cobra.Command {
	req := &gatewayv1.AddClientRequest{}
	var expires string
	var to clientOutput
	cmd := &cobra.Command{
		Use:   "add NAME",
		Short: "Add a client, and print its configuration and QR code",
		Long: `Add a client. This prints its wg-quick configuration, and in a terminal also a QR
code for the WireGuard app. Both hold the private key, which warren does not keep:
if you lose them, remove the client and add it again.

The gateway has to be online, and the client has to reach its UDP port 51820.`,
		Example: `  warren gateway clients add anna-phone --owner anna --tag phones --dns
  warren gateway clients add guest-tablet --expires 8h --png guest.png
  warren gateway clients add shop-router --gateway box-1 --out wg0.conf`,
		Args:              exactArgs("NAME"),
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: a.asking(func(ctx context.Context, c *client.Local, args []string) (err error) {
			req.Name = args[0]
			if req.ExpiresInSeconds, err = clientLifetime(expires); err != nil {
				return err
			}
			if err := to.check(); err != nil {
				return err
			}
			r, err := c.Clients.Add(ctx, req)
			if err != nil {
				return err
			}
			if err := to.write(r); err != nil {
				_ = a.printAddedClient(r, clientOutput{}) // the key exists nowhere else
				return fault.New(fault.Internal, "the client was added, but: %w", err).Try("save the configuration above")
			}
			return a.printAddedClient(r, to)
		}),
	}
	f := cmd.Flags()
	f.StringVar(&req.Gateway, "gateway", "", "gateway that the client connects to, if there are several")
	f.StringVar(&req.Owner, "owner", "", "person who uses it")
	f.StringSliceVar(&req.Tags, "tag", nil, "tag for the policy; repeatable")
	f.StringVar(&expires, "expires", "never", "how long the client works, such as 30d")
	f.StringVar(&req.Endpoint, "endpoint", "", "HOST[:PORT] at which the client reaches the gateway, instead of the one detected")
	f.BoolVar(&req.Dns, "dns", false, "make the gateway the client's DNS server, so that the mesh's names resolve")
	f.BoolVar(&req.Exit, "exit", false, "send all of the client's traffic through the gateway; implies --dns")
	f.StringVar(&to.text, "out", "", "write the configuration to this new file instead of printing it")
	f.StringVar(&to.png, "png", "", "write the QR code to this new PNG file instead of drawing it")
	f.BoolVar(&to.qr, "qr", false, "draw the QR code on stderr in any case")
	a.completeFlag(cmd, "gateway", devices)
	a.completeFlag(cmd, "tag", tags)
	a.completeFlag(cmd, "owner", technicians)
	return cmd
}

// check tries the files before there is a key to lose. One that exists may hold the
// only copy of another client's.
func (o clientOutput) check() error {
	for _, path := range []string{o.text, o.png} {
		if path == "" {
			continue
		}
		f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
		if errors.Is(err, fs.ErrExist) {
			return fault.New(fault.Conflict, "%s already exists", path).Try("another file name")
		}
		if err != nil {
			return fault.New(fault.Invalid, "%w", err).Try("another file name")
		}
		f.Close()
		defer func() { _ = os.Remove(path) }()
	}
	return nil
}

func (o clientOutput) write(r *gatewayv1.AddClientResponse) (err error) {
	if o.text != "" {
		err = platform.WriteSecret(o.text, []byte(r.GetConfig()))
	}
	if o.png != "" && err == nil {
		err = platform.WriteSecret(o.png, r.GetQrPng())
	}
	return err
}

func (a *app) printAddedClient(r *gatewayv1.AddClientResponse, to clientOutput) error {
	c := r.GetClient()
	if a.json {
		// JSON of gateway clients add: No QR code is drawn.
		return a.printJSON(addedClientJSON{clientOf(c), r.GetConfig(), r.GetQrPng(), r.GetEndpoint(), nonNil(r.GetWarnings()), r.GetSuggestedGrant()})
	}
	if to.text == "" {
		if _, err := io.WriteString(a.out, r.GetConfig()); err != nil {
			return err
		}
	}
	if to.qr || to == (clientOutput{}) && columns(a.err) > 0 {
		a.say("")
		if err := printQR(a.err, r.GetConfig()); err != nil {
			return err
		}
	}
	a.say("Added %s (%s) at gateway %s. It %s.", c.GetName(), shortest(c.GetAddresses()), c.GetGateway(), expiryWords(c))
	for _, file := range []string{to.text, to.png} {
		if file != "" {
			a.say("Wrote %s.", printable(file))
		}
	}
	a.say("Import the configuration now: warren does not keep the private key.")
	for _, warning := range r.GetWarnings() {
		a.say("warning: %s", printable(warning))
	}
	if grant := r.GetSuggestedGrant(); grant != "" {
		a.say("It still needs a grant in the policy, such as:\n  %s", grant)
	}
	return nil
}
