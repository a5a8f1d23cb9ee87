package main

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/spf13/cobra"

	browserv1 "warren/api/warren/browser/v1"
	"warren/internal/retry"
	"warren/node/client"
	"warren/node/fault"
)

type publicationJSON struct {
	Published bool   `json:"published"`
	Name      string `json:"name"`
	URL       string `json:"url"`
	Via       string `json:"via"`
	Source    string `json:"source"`
	// Certificate is `ordering`, `missing`, `valid`, `renewal-failing` or `expired`, and is empty if nothing
	// is published.
	Certificate string          `json:"certificate"`
	Expires     string          `json:"expires"`
	Error       string          `json:"error"`
	Hint        string          `json:"hint"`
	Records     []dnsRecordJSON `json:"records"`
}

type dnsRecordJSON struct {
	Name  string `json:"name"`
	Type  string `json:"type"`
	Value string `json:"value"`
}

// orderWait is how long the command waits for the node's first order.
const orderWait = 45 * time.Second

func newConsolePublish(a *app) *cobra.Command {
	var request browserv1.PublishRequest
	var off bool
	cmd := &cobra.Command{
		Use:   "publish",
		Short: "Give this machine a public name with a certificate",
		Long: `Give this machine the name TECHNICIAN.DOMAIN, and print its DNS records. Browsers
reach it through an ingress, which is a controller or gateway that runs with
--ingress DOMAIN and passes on only encrypted bytes. warren assist and warren
console pair need the name.

The node orders and renews the certificate by ACME, and accepts the authority's
terms of service for you. The first order fails until the records exist; repeat
the command to order again at once. warren doctor checks the records.

Without flags, the command shows the name and its certificate.`,
		Example: "  warren console publish --via hq\n  warren console publish --via hq --cert fullchain.pem --key privkey.pem\n  warren console publish --off",
		Args:    noArgs,
	}
	cmd.RunE = a.asking(func(ctx context.Context, c *client.Local, _ []string) error {
		changes := slices.ContainsFunc([]string{"via", "acme", "cert", "key", "resolver"}, cmd.Flags().Changed)
		switch {
		case off && changes:
			return fault.New(fault.Invalid, "--off takes no other flag").Try("warren console publish --off")
		case changes:
			return a.publishName(ctx, c, &request)
		case off:
			if _, err := c.Publish.Unpublish(ctx, &browserv1.UnpublishRequest{}); err != nil {
				return err
			}
			if !a.json {
				a.say("Any quick support has ended. Passkeys are kept, and work again under the same name.")
			}
			return a.printPublication(nil)
		}
		current, err := c.Publish.GetPublication(ctx, &browserv1.GetPublicationRequest{})
		if err != nil {
			return err
		}
		return a.printPublication(current.GetPublication())
	})
	f := cmd.Flags()
	f.StringVar(&request.Via, "via", "", "the machine that is the ingress")
	f.StringVar(&request.Acme, "acme", "", "URL of the certificate authority's ACME directory (default: Let's Encrypt)")
	f.StringVar(&request.CertificateFile, "cert", "", "PEM file with the certificate and its issuers, instead of ACME; read again when it changes")
	f.StringVar(&request.KeyFile, "key", "", "PEM file with its private key (default: the file of --cert)")
	f.StringVar(&request.Resolver, "resolver", "", "IP[:PORT] of the DNS server that warren doctor asks for the records (default: the system's)")
	f.BoolVar(&off, "off", false, "stop answering under the name")
	a.completeFlag(cmd, "via", devices)
	a.completeFlag(cmd, "acme", oneOf())
	a.completeFlag(cmd, "resolver", oneOf())
	_ = cmd.MarkFlagFilename("cert") // the flags are there
	_ = cmd.MarkFlagFilename("key")
	return cmd
}

func (a *app) publishName(ctx context.Context, c *client.Local, request *browserv1.PublishRequest) (err error) {
	if request.GetVia() == "" {
		return fault.New(fault.Invalid, "the ingress is not named").Try("--via MACHINE")
	}
	for _, path := range []*string{&request.CertificateFile, &request.KeyFile} {
		if *path == "" {
			continue
		}
		*path, err = filepath.Abs(*path)
		if err != nil {
			return err
		}
	}
	answer, err := c.Publish.Publish(ctx, request)
	if err != nil {
		return err
	}
	if terms := answer.GetTerms(); terms != "" {
		a.say("The certificate authority's terms of service are at %s", printable(terms))
	}
	publication := answer.GetPublication()
	if publication.GetCertificate() == "ordering" {
		a.say("Ordering a certificate for %s...", publication.GetName())
	}
	deadline := time.Now().Add(orderWait)
	for publication.GetCertificate() == "ordering" && time.Now().Before(deadline) && retry.Pause(ctx, time.Second/4) {
		current, err := c.Publish.GetPublication(ctx, &browserv1.GetPublicationRequest{})
		if err != nil {
			return err
		}
		publication = current.GetPublication()
	}
	return a.printPublication(publication)
}

// printPublication writes the DNS records to standard output, as the lines of a zone file.
func (a *app) printPublication(p *browserv1.Publication) error {
	out := publicationJSON{
		Published: p != nil, Name: p.GetName(), URL: p.GetUrl(), Via: p.GetVia(), Source: p.GetSource(),
		Certificate: p.GetCertificate(), Error: p.GetError(), Hint: p.GetHint(), Records: []dnsRecordJSON{},
	}
	if p.GetExpires() != 0 {
		out.Expires = time.Unix(p.GetExpires(), 0).UTC().Format(time.RFC3339)
	}
	var zone []string
	for _, r := range p.GetRecords() {
		out.Records = append(out.Records, dnsRecordJSON{Name: r.GetName(), Type: r.GetType(), Value: r.GetValue()})
		zone = append(zone, fmt.Sprintf("%s. IN %s %s", r.GetName(), r.GetType(), printable(r.GetValue())))
	}
	if a.json {
		// JSON of console publish.
		return a.printJSON(out)
	}
	if p == nil {
		a.say("This machine has no public name. To give it one, run warren console publish --via INGRESS.")
		return nil
	}
	a.say("%s is published through %s.", out.URL, out.Via)
	a.say("It needs these DNS records. Create the CAA record first; warren doctor checks them.")
	if err := writeLines(a.out, zone); err != nil {
		return err
	}
	if filepath.IsAbs(out.Source) {
		a.say("Replace YOUR-CA by the name that your certificate authority has in CAA records.")
	}
	switch out.Certificate {
	case "valid":
		a.say("The certificate is valid until %s.", out.Expires)
	case "ordering":
		a.say("The certificate is still being ordered. warren console publish shows how that ends.")
	case "renewal-failing":
		a.say("The certificate expires at %s, and its renewal fails: %s", out.Expires, printable(out.Error))
	default:
		a.say("There is no valid certificate: %s", printable(out.Error))
	}
	if out.Hint != "" {
		a.say("Try: %s. The node keeps trying, and does so at once when you publish again.", out.Hint)
	}
	return nil
}
