package publish

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/feature/browsers/caa"
	"warren/node/fault"
)

const (
	// examineTimeout is well within the time that warren doctor waits for the node.
	examineTimeout = 5 * time.Second

	republishHint = "warren console publish --via INGRESS, with the other flags as before"
	resolverHint  = "check this machine's DNS server, or publish again with --resolver IP"
)

// Examine checks the ingress, the DNS records, the certificate and TURN, for warren doctor.
func (p *Publisher) Examine(ctx context.Context) []*warrenv1.Finding {
	s, err := p.currentSite()
	if err != nil || s.Name == "" { // Run reports the error
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, examineTimeout)
	defer cancel()

	var findings []*warrenv1.Finding
	var checks sync.WaitGroup
	startCheck := func(name string, check func() (string, error)) {
		finding := &warrenv1.Finding{Check: name}
		findings = append(findings, finding)
		checks.Go(func() {
			detail, err := check()
			finding.Ok = err == nil
			finding.Detail = detail
			if err != nil {
				finding.Detail = fault.Of(err).Message
				finding.Hint = fault.Of(err).Hint
			}
		})
	}

	startCheck("ingress", func() (string, error) { return p.checkIngress(ctx, s) })
	// Browsers resolve a name below localhost themselves, and no public authority certifies one (RFC 6761).
	if strings.HasSuffix(s.Name, ".localhost") {
		startCheck("public-name", func() (string, error) {
			return fmt.Sprintf("only browsers on this machine reach %s, so it needs no DNS record", s.Name), nil
		})
	} else {
		startCheck("public-name", func() (string, error) { return s.checkName(ctx) })
		startCheck("caa", func() (string, error) { return s.checkCAA(ctx) })
		startCheck("certificate", s.checkCertificate)
	}
	startCheck("turn", func() (string, error) { return p.checkTURN(ctx, s) })

	checks.Wait()
	return findings
}

// checkIngress checks that the ingress answers, and still has the published domain and port. Like
// the other checks, it returns the text to show when it passes.
func (p *Publisher) checkIngress(ctx context.Context, s *site) (string, error) {
	device, err := s.ingressDevice()
	if err != nil {
		return "", err
	}
	ingress, err := p.AskIngress(ctx, device)
	if err != nil && ctx.Err() != nil {
		return "", fault.New(fault.Unavailable, "%s does not answer", device.Name).Try("warren ping %s", device.Name)
	}
	if err != nil {
		return "", err
	}

	_, domain, _ := strings.Cut(s.Name, ".")
	if ingress.GetDomain() != domain || int(ingress.GetPort()) != s.Port {
		return "", fault.New(fault.Conflict, "%s now serves %s on port %d", device.Name, ingress.GetDomain(), ingress.GetPort()).Try(republishHint)
	}
	return fmt.Sprintf("%s serves %s on port %d", device.Name, domain, s.Port), nil
}

// checkName checks that the public name leads to this machine. It connects to each of the name's
// addresses as a browser would, and recognises this machine by its certificate. If there is no
// certificate yet, it only compares the addresses with those of the ingress.
func (s *site) checkName(ctx context.Context) (string, error) {
	recordsHint := fmt.Sprintf("give %s only the address records of the ingress: %s", s.Name, strings.Join(s.Addresses, ", "))
	addresses, err := s.lookUpAddresses(ctx)
	if failure, ok := errors.AsType[*net.DNSError](err); ok {
		if failure.IsNotFound {
			return "", fault.New(fault.NotFound, "%s has no address", s.Name).Try("%s", recordsHint)
		}
		// Keep only the cause. The full error names the system's DNS server, even if another one
		// was asked.
		err = errors.New(failure.Err)
	}
	if err != nil {
		return "", fault.New(fault.Unavailable, "the address of %s is not known: %w", s.Name, err).Try(resolverHint)
	}

	// Fetch the certificate that each address presents. leaves[i] stays nil if that fails.
	certificate := s.certificate.Load()
	leaves := make([][]byte, len(addresses))
	if certificate != nil {
		var probes sync.WaitGroup
		for i, address := range addresses {
			probes.Go(func() { leaves[i] = s.fetchLeaf(ctx, address) })
		}
		probes.Wait()
	}

	// An address that presents no certificate is a fault only if it is not the ingress's. An
	// address that presents a certificate other than this machine's is always one.
	var reached, unreached []string
	for i, address := range addresses {
		switch {
		case leaves[i] == nil && !slices.Contains(s.Addresses, address):
			return "", fault.New(fault.Conflict, "%s has the address %s, which is not that of the ingress", s.Name, address).Try("%s", recordsHint)
		case leaves[i] == nil:
			unreached = append(unreached, address)
		case !bytes.Equal(leaves[i], certificate.Leaf.Raw):
			return "", fault.New(fault.Conflict, "another server ends TLS for %s at %s, and could forge its pages", s.Name, address).
				Try("let any proxy pass TCP through, and %s", recordsHint)
		default:
			reached = append(reached, address)
		}
	}

	if certificate == nil {
		return fmt.Sprintf("%s has the address of the ingress; connecting needs a certificate, and was not tried", s.Name), nil
	}
	if len(reached) == 0 {
		return "", fault.New(fault.Unavailable, "%s cannot be reached from here at %s", s.publicURL(), strings.Join(unreached, " or ")).
			Try("open TCP port %d of the ingress; inside its own LAN, try from a phone instead", s.Port)
	}
	detail := fmt.Sprintf("%s leads to this machine through %s", s.publicURL(), strings.Join(reached, " and "))
	if len(unreached) > 0 {
		detail += fmt.Sprintf("; %s cannot be reached from here", strings.Join(unreached, " and "))
	}
	return detail, nil
}

func (s *site) lookUpAddresses(ctx context.Context) ([]string, error) {
	if err := s.checkMayContact(s.Resolver); err != nil {
		return nil, err
	}

	resolver := net.DefaultResolver
	if s.Resolver != "" {
		resolver = &net.Resolver{PreferGo: true, Dial: func(ctx context.Context, network, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, network, s.Resolver)
		}}
	}
	return resolver.LookupHost(ctx, s.Name+".")
}

// fetchLeaf returns the DER certificate that the server at address presents for the public name. It
// returns nil if the connection or the handshake fails.
func (s *site) fetchLeaf(ctx context.Context, address string) []byte {
	conn, err := s.dialOutside(ctx, "tcp", net.JoinHostPort(address, strconv.Itoa(s.Port)))
	if err != nil {
		return nil
	}
	defer conn.Close()

	client := tls.Client(conn, &tls.Config{ServerName: s.Name, InsecureSkipVerify: true}) //nolint:forbidigo // nothing is sent, and the caller pins the certificate
	if client.HandshakeContext(ctx) != nil {
		return nil
	}
	return client.ConnectionState().PeerCertificates[0].Raw
}

func (s *site) checkCAA(ctx context.Context) (string, error) {
	var records []caa.Record
	err := s.checkMayContact(s.Resolver)
	if err == nil {
		records, err = caa.Lookup(ctx, s.Resolver, s.Name)
	}
	if err != nil {
		return "", fault.New(fault.Unavailable, "the CAA records of %s are not known: %w", s.Name, err).Try(resolverHint)
	}

	if err := s.Account.Check(records); err != nil {
		return "", fault.New(fault.Conflict, "%w", err).Try("give %s only this CAA record: %s", s.Name, s.Account.RecommendedRecord())
	}
	if !s.usesACME() {
		return "the records admit only named accounts, or whoever can change the DNS zone, if the authority enforces RFC 8657", nil
	}
	return "the records admit this machine's account, and not the ingress, if the authority enforces RFC 8657", nil
}

// checkCertificate checks that the certificate is valid, that its renewal is not failing, and that
// this machine trusts it.
func (s *site) checkCertificate() (string, error) {
	h := s.certificateHealth()
	switch h.state {
	// Only a valid certificate goes on to the check of its chain.
	case stateValid:
	case stateOrdering:
		return "", fault.New(fault.Unavailable, "%s", h.summary(s.Name)).Try("again in a minute")
	default:
		return "", fault.New(fault.Unavailable, "%s", h.summary(s.Name)).Try("%s", h.hint)
	}

	certificate := s.certificate.Load()
	issuers := x509.NewCertPool()
	for _, der := range certificate.Certificate[1:] {
		if issuer, err := x509.ParseCertificate(der); err == nil {
			issuers.AddCert(issuer)
		}
	}
	if _, err := certificate.Leaf.Verify(x509.VerifyOptions{Intermediates: issuers}); err != nil {
		return "", fault.New(fault.Conflict, "this machine does not trust the certificate of %s, so browsers may not either: %w", s.Name, err).
			Try("the full chain of a public certificate authority")
	}
	return h.summary(s.Name), nil
}
