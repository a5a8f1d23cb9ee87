package kind

import (
	"cmp"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"strings"
	"time"

	agentlessv1 "warren/api/warren/agentless/v1"
	"warren/fleet/source"
)

// The types of options.
const (
	TextOption     = agentlessv1.OptionType_OPTION_TYPE_TEXT
	FlagOption     = agentlessv1.OptionType_OPTION_TYPE_FLAG
	NumberOption   = agentlessv1.OptionType_OPTION_TYPE_NUMBER
	DurationOption = agentlessv1.OptionType_OPTION_TYPE_DURATION
	RegexpOption   = agentlessv1.OptionType_OPTION_TYPE_REGEXP
	FileOption     = agentlessv1.OptionType_OPTION_TYPE_FILE
)

// Timeout returns the option "timeout", which every kind has.
func Timeout() *agentlessv1.Option {
	return &agentlessv1.Option{Name: "timeout", Type: DurationOption, Help: "how long one poll may take"}
}

// Username returns the option "username", for kinds that log in.
func Username() *agentlessv1.Option {
	// A source's secret, such as its password, is encrypted for the current values of the options
	// that have BindsSecret. Whoever changes the user name must therefore enter the secret again.
	return &agentlessv1.Option{Name: "username", Type: TextOption, Help: "the user to log in as", BindsSecret: true}
}

// MaxDevices returns the option that limits the size of a device set. Every kind with device sets
// has it.
func MaxDevices() *agentlessv1.Option {
	return &agentlessv1.Option{
		Name: source.MaxDevicesOption, Type: NumberOption, Default: "20000", Help: "how many devices the source may have",
		Pattern: `[1-9][0-9]*`, Form: "a number from 1 on",
	}
}

// TLSOptions returns the options that Source.TLS reads.
func TLSOptions() []*agentlessv1.Option {
	return []*agentlessv1.Option{
		{
			Name: "fingerprint", Type: TextOption, Help: "trust the certificate with this SHA-256 fingerprint, and no other", BindsSecret: true,
			Pattern: `(?i)(sha-?256[:=])?([0-9a-f]{2}:?){32}`, Form: "a SHA-256 fingerprint of 64 hexadecimal digits",
		},
		{Name: "ca", Type: FileOption, Help: "trust the certificate authorities in this PEM file", BindsSecret: true},
		{Name: "insecure", Type: FlagOption, Help: "accept any certificate", BindsSecret: true},
	}
}

// ServerName returns an option that Source.TLS also reads, but that TLSOptions leaves out.
func ServerName() *agentlessv1.Option {
	return &agentlessv1.Option{
		Name: "server-name", Type: TextOption, Help: "the name to ask for and to expect in the certificate, if not the target's", BindsSecret: true,
		Pattern: `[A-Za-z0-9._-]+`, Form: "a DNS name",
	}
}

// TLS returns the configuration for a source's connections. If onCertificates is not nil, each
// handshake calls it with the certificates that the server has sent and the chains that were
// verified, even if the certificates are then refused.
func (s Source) TLS(onCertificates func(sent []*x509.Certificate, chains [][]*x509.Certificate)) (*tls.Config, error) {
	var roots *x509.CertPool
	if pem := s.Option("ca"); pem != "" {
		roots = x509.NewCertPool()
		if !roots.AppendCertsFromPEM([]byte(pem)) {
			return nil, errors.New("the file given as --ca holds no certificate in PEM")
		}
	}

	pinned := strings.ToLower(strings.ReplaceAll(s.Option("fingerprint"), ":", ""))
	serverName := cmp.Or(s.Option("server-name"), s.Target.Host)
	verify := func(c tls.ConnectionState) error {
		leaf := c.PeerCertificates[0]
		options := x509.VerifyOptions{DNSName: serverName, Roots: roots, Intermediates: x509.NewCertPool()}
		for _, intermediate := range c.PeerCertificates[1:] {
			options.Intermediates.AddCert(intermediate)
		}

		var chains [][]*x509.Certificate
		var err error
		// A pinned fingerprint replaces the check of the chain. It is compared by its end, since
		// the option may begin with "sha256:".
		switch fingerprint := fmt.Sprintf("%x", sha256.Sum256(leaf.Raw)); {
		case pinned != "" && !strings.HasSuffix(pinned, fingerprint):
			err = fmt.Errorf("the certificate has another fingerprint: %s", fingerprint)
		case pinned == "" && !s.Flag("insecure"):
			if chains, err = leaf.Verify(options); err != nil {
				err = explainUntrusted(err, serverName, fingerprint)
			}
		}

		if onCertificates != nil {
			onCertificates(c.PeerCertificates, chains)
		}
		return err
	}

	config := &tls.Config{ServerName: serverName, InsecureSkipVerify: true, VerifyConnection: verify} //nolint:forbidigo // verify checks the chain or the fingerprint
	// IIS and Apache renegotiate for some paths. The server has to keep its certificate.
	config.Renegotiation = tls.RenegotiateFreelyAsClient
	if s.Flag("insecure") { // old printers and management controllers speak nothing newer
		config.MinVersion = tls.VersionTLS10
		for _, suite := range append(tls.CipherSuites(), tls.InsecureCipherSuites()...) {
			config.CipherSuites = append(config.CipherSuites, suite.ID)
		}
	}
	return config, nil
}

// explainUntrusted turns an error from verifying a certificate into advice for the user: renew the
// certificate if it has expired, and otherwise trust it by its fingerprint if it is the right one.
// The function Text cuts long messages before they are shown, so the reason is limited to 60
// characters of the name or 90 of the error, which leaves room for the fingerprint at the end.
func explainUntrusted(err error, serverName, fingerprint string) error {
	var invalid x509.CertificateInvalidError
	reason := "it is self-signed, or its issuer is unknown"
	switch {
	case errors.As(err, &invalid) && invalid.Reason == x509.Expired && time.Now().After(invalid.Cert.NotAfter):
		return fmt.Errorf("the certificate expired on %s; renew it", invalid.Cert.NotAfter.UTC().Format(time.DateOnly))
	case errors.As(err, new(x509.HostnameError)):
		reason = fmt.Sprintf("it is not for the name %.60s", serverName)
	// An unknown authority keeps the reason set above. Any other error supplies its own text.
	case !errors.As(err, new(x509.UnknownAuthorityError)):
		reason = fmt.Sprintf("%.90s", strings.TrimPrefix(err.Error(), "x509: "))
	}
	return fmt.Errorf("the certificate is not trusted (%s); if it is the right one, set --fingerprint %s", reason, fingerprint)
}
