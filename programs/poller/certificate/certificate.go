package certificate

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"time"

	agentlessv1 "warren/api/warren/agentless/v1"
	"warren/programs/poller/kind"
)

// Kind describes the kind "tls".
func Kind() kind.Kind {
	return kind.Kind{
		Kind: &agentlessv1.Kind{
			Name: "tls", Help: "Checks the certificate of a TLS service, and reports when it expires.",
			Target: agentlessv1.TargetForm_TARGET_FORM_HOST_PORT, Port: 443, Example: "mail.example.com:993",
			Options: append(kind.TLSOptions(), kind.ServerName(), kind.Timeout()),
		},
		Class: "service", Timeout: 10 * time.Second, Open: newProber,
	}
}

type prober struct {
	kind.Source
	config *tls.Config
	// reading is the Reading of the running poll, to which the TLS callback adds the certificate.
	reading *kind.Reading
}

func newProber(s kind.Source) (_ kind.Prober, err error) {
	p := &prober{Source: s}
	p.config, err = s.TLS(func(sent []*x509.Certificate, chains [][]*x509.Certificate) {
		p.reading.AddCertificate(s.Target.Address(), sent, chains)
	})
	return p, err
}

func (p *prober) Poll(ctx context.Context, r *kind.Reading) error {
	p.reading = r
	defer func() { p.reading = nil }()

	conn, err := p.Dialer.DialContext(ctx, "tcp", p.Target.Address())
	if err != nil {
		return p.Explain(err)
	}
	defer conn.Close()

	secure, err := kind.Handshake(ctx, conn, p.config)
	if errors.Is(err, kind.ErrClientCertificate) {
		r.AddFinding("The server wants a client certificate, so the handshake ended after it had shown its own.")
		return nil
	} else if err != nil {
		return p.Explain(err)
	}
	defer secure.Close()

	r.AddFinding("The server speaks %s.", tls.VersionName(secure.ConnectionState().Version))
	return nil
}
