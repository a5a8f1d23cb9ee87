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
	// Nothing is signed, but whoever opens the node to the internet has to know the key's passphrase.
	technician, _, err := p.Host.Caller.Person(ctx)
	if err != nil {
		return nil, err
	}
	chosen, err := settingsOf(request, caller.UID(ctx))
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

	p.changing.Lock()
	defer p.changing.Unlock()
	chosen.AccountKey = p.accountKey()
	next := newSite(&p.Host.Machine, chosen)
	terms, err := next.prepare(ctx)
	if err != nil {
		return nil, err
	}
	if err := p.replace(next); err != nil {
		return nil, err
	}
	return &browserv1.PublishResponse{Publication: p.describe(next), Terms: terms}, nil
}

// settingsOf checks the request of a local user.
func settingsOf(request *browserv1.PublishRequest, uid int) (chosen settings, err error) {
	chosen.Resolver, err = resolverAddress(request.GetResolver())
	if err != nil {
		return chosen, err
	}
	chosen.CertificateFile = request.GetCertificateFile()
	chosen.KeyFile = request.GetKeyFile()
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
	case uid != 0 && uid != platform.OwnUID():
		return chosen, fault.New(fault.Denied, "the node would read these files with rights that you lack").Try("again as %s", platform.Admin)
	}
	return chosen, nil
}

func resolverAddress(text string) (string, error) {
	if address, err := netip.ParseAddr(text); err == nil {
		return netip.AddrPortFrom(address, 53).String(), nil
	}
	if _, err := netip.ParseAddrPort(text); err != nil && text != "" {
		return "", fault.New(fault.Invalid, "%.80q is not the address of a DNS server", text).Try("--resolver IP or --resolver IP:PORT")
	}
	return text, nil
}

// prepare reads the files of a site that does not run yet, or registers its account.
func (s *site) prepare(ctx context.Context) (terms string, err error) {
	if !s.byACME() {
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
	s.Account, terms, err = s.register(ctx)
	return terms, err
}

// accountKey is nil if there has never been one, or the settings are damaged.
func (p *Publisher) accountKey() []byte {
	s, err := p.current()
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
	p.changing.Lock()
	defer p.changing.Unlock()
	if err := p.replace(newSite(&p.Host.Machine, settings{AccountKey: p.accountKey()})); err != nil {
		return nil, err
	}
	return &browserv1.UnpublishResponse{}, nil
}

// GetPublication implements PublishService.
func (p *Publisher) GetPublication(ctx context.Context, _ *browserv1.GetPublicationRequest) (*browserv1.GetPublicationResponse, error) {
	if _, err := p.Host.Caller.Who(ctx); err != nil {
		return nil, err
	}
	s, err := p.current()
	if err != nil {
		return nil, err
	}
	return &browserv1.GetPublicationResponse{Publication: p.describe(s)}, nil
}

// describe returns nil for a site without a name.
func (p *Publisher) describe(s *site) *browserv1.Publication {
	if s.Name == "" {
		return nil
	}
	health := s.health()
	out := &browserv1.Publication{
		Name: s.Name, Url: s.url(), Via: p.Host.Devices.NameOf(s.Ingress), Source: s.source(),
		Certificate: health.state, Error: health.cause, Hint: health.hint,
		Records: []*browserv1.DnsRecord{{Name: s.Name, Type: "CAA", Value: s.Account.Wanted()}},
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
