package publish

import (
	"cmp"
	"context"
	"net/netip"
	"net/url"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/crypto/acme"

	browserv1 "warren/api/warren/browser/v1"
	"warren/node/caller"
	"warren/node/fault"
	"warren/node/platform"
)

// Publish implements PublishService. After an error the earlier settings stay in force.
func (p *Publisher) Publish(ctx context.Context, request *browserv1.PublishRequest) (*browserv1.PublishResponse, error) {
	// Nothing is signed here, but a person who opens the node to the internet has to know the
	// passphrase of the technician's key.
	technician, _, err := p.Host.Caller.Person(ctx)
	if err != nil {
		return nil, err
	}
	chosen, err := settingsFromRequest(request, caller.UID(ctx))
	if err != nil {
		return nil, err
	}

	device, err := p.Host.Devices.Live(request.GetVia())
	if err != nil {
		return nil, err
	}
	ingress, err := p.AskIngress(ctx, device)
	if err != nil {
		return nil, err
	}
	chosen.Name = technician.Name + "." + ingress.GetDomain()
	chosen.Ingress = device.ID
	chosen.Port = int(ingress.GetPort())
	chosen.Addresses = ingress.GetAddresses()

	p.changeMu.Lock()
	defer p.changeMu.Unlock()
	chosen.AccountKey = p.accountKey()
	next := newSite(&p.Host.Machine, chosen)
	termsURL, err := next.prepareSource(ctx)
	if err != nil {
		return nil, err
	}
	if err := p.replaceSite(next); err != nil {
		return nil, err
	}
	return &browserv1.PublishResponse{Publication: p.describeSite(next), Terms: termsURL}, nil
}

// settingsFromRequest checks a request from the local user uid, and returns the settings that it
// asks for.
func settingsFromRequest(request *browserv1.PublishRequest, uid int) (chosen settings, err error) {
	chosen.Resolver, err = resolverAddress(request.GetResolver())
	if err != nil {
		return chosen, err
	}

	chosen.CertificateFile = request.GetCertificateFile()
	chosen.KeyFile = request.GetKeyFile()
	// Without certificate files, the node orders the certificate by ACME.
	if chosen.CertificateFile == "" && chosen.KeyFile == "" {
		chosen.Directory = cmp.Or(request.GetAcme(), acme.LetsEncryptURL)
		if address, err := url.Parse(chosen.Directory); err != nil || address.Scheme != "https" || address.Host == "" || address.User != nil {
			return chosen, fault.New(fault.Invalid, "--acme needs the https URL of a directory").Try("--acme %s", acme.LetsEncryptURL)
		}
		return chosen, nil
	}

	switch {
	case request.GetAcme() != "":
		return chosen, fault.New(fault.Invalid, "a certificate comes either by ACME or from files").Try("only one of --acme and --cert")
	case !filepath.IsAbs(chosen.CertificateFile):
		return chosen, fault.New(fault.Invalid, "the path of the certificate is missing or not absolute").Try("--cert FILE --key FILE")
	// Only root and the node's own user may name files, because the node reads them with its own
	// rights.
	case uid != 0 && uid != platform.OwnUID():
		return chosen, fault.New(fault.Denied, "the node would read these files with rights that you lack").Try("again as %s", platform.Admin)
	}
	return chosen, nil
}

// resolverAddress checks the value of --resolver and returns it as IP:PORT, with port 53 by
// default. An empty value stays empty.
func resolverAddress(text string) (string, error) {
	if address, err := netip.ParseAddr(text); err == nil {
		return netip.AddrPortFrom(address, 53).String(), nil
	}
	if _, err := netip.ParseAddrPort(text); err != nil && text != "" {
		return "", fault.New(fault.Invalid, "%.80q is not the address of a DNS server", text).Try("--resolver IP or --resolver IP:PORT")
	}
	return text, nil
}

// prepareSource readies the certificate source of a site that is not running yet. It either reads
// the certificate files, or registers the ACME account and returns the URL of the accepted terms.
func (s *site) prepareSource(ctx context.Context) (termsURL string, err error) {
	if !s.usesACME() {
		certificate, err := s.readHostFiles()
		s.certificate.Store(certificate)
		return "", err
	}

	if s.AccountKey == nil {
		s.AccountKey, err = newAccountKey()
		if err != nil {
			return "", err
		}
	}
	s.Account, termsURL, err = s.registerAccount(ctx)
	return termsURL, err
}

// accountKey returns the stored key of the ACME account. It returns nil if there has never been
// one, or if the settings are damaged.
func (p *Publisher) accountKey() []byte {
	s, err := p.currentSite()
	if err != nil {
		return nil
	}
	return s.AccountKey
}

// Unpublish implements PublishService.
func (p *Publisher) Unpublish(ctx context.Context, _ *browserv1.UnpublishRequest) (*browserv1.UnpublishResponse, error) {
	// A technician who has lost their access can still withdraw the name.
	if _, err := p.Host.Caller.Who(ctx); err != nil && !slices.Contains([]string{"revoked", "ended"}, fault.Of(err).Reason) {
		return nil, err
	}

	p.changeMu.Lock()
	defer p.changeMu.Unlock()
	if err := p.replaceSite(newSite(&p.Host.Machine, settings{AccountKey: p.accountKey()})); err != nil {
		return nil, err
	}
	return &browserv1.UnpublishResponse{}, nil
}

// GetPublication implements PublishService.
func (p *Publisher) GetPublication(ctx context.Context, _ *browserv1.GetPublicationRequest) (*browserv1.GetPublicationResponse, error) {
	if _, err := p.Host.Caller.Who(ctx); err != nil {
		return nil, err
	}
	s, err := p.currentSite()
	if err != nil {
		return nil, err
	}
	return &browserv1.GetPublicationResponse{Publication: p.describeSite(s)}, nil
}

// describeSite returns the state of s and the DNS records that it needs. It returns nil if s has no
// name.
func (p *Publisher) describeSite(s *site) *browserv1.Publication {
	if s.Name == "" {
		return nil
	}

	health := s.certificateHealth()
	out := &browserv1.Publication{
		Name: s.Name, Url: s.publicURL(), Via: p.Host.Devices.NameOf(s.Ingress), Source: s.certificateSource(),
		Certificate: health.state, Error: health.cause, Hint: health.hint,
		Records: []*browserv1.DnsRecord{{Name: s.Name, Type: "CAA", Value: s.Account.RecommendedRecord()}},
	}
	if !health.expires.IsZero() {
		out.Expires = health.expires.Unix()
	}

	for _, address := range s.Addresses {
		record := &browserv1.DnsRecord{Name: s.Name, Type: "A", Value: address}
		if strings.Contains(address, ":") {
			record.Type = "AAAA"
		}
		out.Records = append(out.Records, record)
	}
	return out
}
