package demo

import (
	"context"
	"crypto/sha256"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"runtime"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	gatewayv1 "warren/api/warren/gateway/v1"
	warrenv1 "warren/api/warren/v1"
	"warren/consensus/policy"
	"warren/node/client"
	"warren/node/platform"
)

// BranchHost is the adopted host of the demo's branch office, and BranchSource polls its page.
const BranchHost, BranchSource = "printer.paris", "printer-page"

const (
	// branchGateway is a controller, because a demo may have no devices.
	branchGateway = "hq-3"
	branchSite    = "Paris"
	branchLAN     = "127.0.10.0/24"
	branchGrant   = `{"src": ["role:admin"], "dst": ["paris-lan", "printer"], "verbs": ["*"], "users": ["*", "root"], "ip": ["*"]}`

	printerPage = `<!doctype html>
<html lang="en">
<meta name="viewport" content="width=device-width">
<meta name="color-scheme" content="light dark">
<title>Printer in Paris</title>
<body style="font-family: sans-serif; max-width: 32em; margin: 3em auto">
<h1>Printer in Paris</h1>
<p><label>Toner <meter value="0.6"></meter></label>
<p>This page stands in for a device that cannot run warren. The demo serves it
in the LAN of the site Paris, behind the gateway hq-3.
`
)

// branch sets up a site whose LAN is a loopback subnet, signed by admin's technician.
func (d *Demo) branch(ctx context.Context, admin *process) error {
	printer, err := d.servePrinter(ctx, nil)
	if err != nil {
		return err
	}
	c := client.NewLocal(platform.Dir(admin.dir))
	defer c.Close()
	edit := &warrenv1.RecordEdit{Devices: []string{branchGateway}, Site: proto.String(branchSite), Gateway: proto.Bool(true)}
	if _, err := c.Records.Change(ctx, &warrenv1.ChangeRecordsRequest{Edit: edit}); err != nil {
		return fmt.Errorf("make %s a gateway: %w", branchGateway, err)
	}
	host := &gatewayv1.Host{Name: "printer", Address: printer.Addr().String(), WebPort: uint32(printer.Port())}
	for _, req := range []*gatewayv1.EditSiteRequest{
		{Site: branchSite, Edit: &gatewayv1.EditSiteRequest_AddRoute{AddRoute: &gatewayv1.Route{Prefix: branchLAN}}},
		{Site: branchSite, Edit: &gatewayv1.EditSiteRequest_Adopt{Adopt: host}},
	} {
		if _, err := c.Sites.Edit(ctx, req); err != nil {
			return fmt.Errorf("set up %s: %w", branchSite, err)
		}
	}
	now, err := c.Policy.Get(ctx, &warrenv1.GetPolicyRequest{})
	if err != nil {
		return err
	}
	text, err := policy.AddGrant(now.GetPolicy(), branchGrant)
	if err != nil {
		return err
	}
	if _, err = c.Policy.Apply(ctx, &warrenv1.ApplyPolicyRequest{Policy: text, IfRevision: now.GetRevision()}); err != nil || !Polls {
		return err
	}
	if err := d.addSources(ctx, admin, printer); err != nil {
		return err
	}
	return d.addSensors(ctx, admin)
}

// Polls reports whether the demo has sources, which only Linux polls.
const Polls = runtime.GOOS == "linux"

// addSources has the gateway poll the printer's page, and the certificate of the same page by HTTPS.
func (d *Demo) addSources(ctx context.Context, admin *process, page netip.AddrPort) error {
	certificate, err := selfSigned("printer.paris", 90)
	if err != nil {
		return err
	}
	secure, err := d.servePrinter(ctx, &tls.Config{Certificates: []tls.Certificate{certificate}})
	if err != nil {
		return err
	}
	for _, source := range [][]string{
		{"http", BranchSource, "http://" + page.String() + "/"},
		{"tls", "printer-certificate", secure.String(), "--fingerprint", fmt.Sprintf("%x", sha256.Sum256(certificate.Certificate[0]))},
	} {
		if err := admin.verb(ctx, nil, slices.Concat([]string{"sources", "add"}, source, []string{"--site", branchSite, "--every", "5s"})...); err != nil {
			return err
		}
	}
	return nil
}

// servePrinter serves the printer's page until ctx ends, by HTTPS unless secure is nil.
func (d *Demo) servePrinter(ctx context.Context, secure *tls.Config) (netip.AddrPort, error) {
	var lc net.ListenConfig
	l, err := lc.Listen(ctx, "tcp", "127.0.10.20:0")
	if err != nil { // macOS has a single loopback address
		l, err = lc.Listen(ctx, "tcp", "127.0.0.1:0")
	}
	if err != nil {
		return netip.AddrPort{}, fmt.Errorf("serve the printer's page: %w", err)
	}
	if secure != nil {
		l = tls.NewListener(l, secure)
	}
	server := &http.Server{
		ReadHeaderTimeout: time.Minute,
		Handler:           http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, printerPage) }),
	}
	d.group.Go(func() error {
		defer context.AfterFunc(ctx, func() { _ = server.Close() })()
		if err := server.Serve(l); !errors.Is(err, http.ErrServerClosed) {
			return err
		}
		return nil
	})
	return netip.ParseAddrPort(l.Addr().String())
}
