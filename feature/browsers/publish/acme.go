package publish

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"time"

	"golang.org/x/crypto/acme"

	"warren/feature/browsers/caa"
	"warren/internal/safetext"
	"warren/node/fault"
)

const (
	registerTimeout = 30 * time.Second
	orderTimeout    = 3 * time.Minute
)

func newAccountKey() ([]byte, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	return x509.MarshalECPrivateKey(key)
}

func (s *site) acmeClient() (*acme.Client, error) {
	key, err := x509.ParseECPrivateKey(s.AccountKey)
	if err != nil {
		return nil, err
	}
	transport := &http.Transport{DialContext: s.dialOutside, DisableKeepAlives: true}
	return &acme.Client{
		Key: key, DirectoryURL: s.Directory, UserAgent: "warren/" + s.machine.Version,
		HTTPClient: &http.Client{Transport: transport}, RetryBackoff: requestRetryDelay,
	}, nil
}

// requestRetryDelay returns how long to wait before a failed ACME request is repeated, or 0 to give
// up. It allows a few quick retries, which a stale nonce needs. Longer waits are left to
// orderSchedule, so that the technician is shown their cause.
func requestRetryDelay(attempt int, _ *http.Request, response *http.Response) time.Duration {
	if attempt > 5 || response.StatusCode == http.StatusTooManyRequests {
		return 0
	}
	return time.Duration(attempt) * 200 * time.Millisecond
}

// dialOutside connects to a host outside the mesh, through the node's web proxy if it has one.
func (s *site) dialOutside(ctx context.Context, network, address string) (net.Conn, error) {
	if err := s.checkMayContact(address); err != nil {
		return nil, err
	}
	if tryProxy, tryDirect := s.machine.Proxy.RoutesTo(address); tryProxy {
		conn, err := s.machine.Proxy.Dial(ctx, address)
		if err == nil || !tryDirect {
			return conn, err
		}
	}
	return new(net.Dialer).DialContext(ctx, network, address)
}

var errLoopback = errors.New("this node runs with --loopback, and contacts no other machine")

// checkMayContact returns an error if the node runs with --loopback and address is on another
// machine. address is HOST:PORT.
func (s *site) checkMayContact(address string) error {
	name, _, _ := net.SplitHostPort(address)
	ip, _ := netip.ParseAddr(name)
	if s.machine.Options.Loopback && name != "localhost" && !ip.IsLoopback() {
		return errLoopback
	}
	return nil
}

// registerAccount creates or finds the ACME account of s.AccountKey. It returns the account, and
// the URL of the terms of service that were accepted.
func (s *site) registerAccount(ctx context.Context) (account caa.Account, termsURL string, err error) {
	ctx, cancel := context.WithTimeout(ctx, registerTimeout)
	defer cancel()
	client, err := s.acmeClient()
	if err != nil {
		return account, "", err
	}

	directory, err := client.Discover(ctx)
	if err != nil {
		return account, "", fault.New(fault.Unavailable, "no ACME directory can be read at %s: %.300s", s.Directory, safetext.Line(err.Error())).
			Try("check --acme and this machine's connection; a private authority's root has to be among the system's")
	}
	if directory.ExternalAccountRequired {
		return account, "", fault.New(fault.Invalid, "this certificate authority needs an external account binding, which warren lacks").
			Try("another authority, or --cert with the files of another ACME client")
	}

	if _, err := client.Register(ctx, &acme.Account{}, acme.AcceptTOS); err != nil && !errors.Is(err, acme.ErrAccountAlreadyExists) {
		return account, "", s.explainACMEError(err)
	}
	account = caa.Account{Issuers: directory.CAA, URL: string(client.KID)}
	// If the authority does not say how CAA records name it, use its host name.
	if address, err := url.Parse(s.Directory); err == nil && len(account.Issuers) == 0 {
		account.Issuers = []string{address.Hostname()}
	}
	return account, directory.Terms, nil
}

// orderCertificate generates a key and gets a certificate for it (RFC 8555, section 7.4).
func (s *site) orderCertificate(ctx context.Context) (*tls.Certificate, error) {
	ctx, cancel := context.WithTimeout(ctx, orderTimeout)
	defer cancel()

	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	csr, err := x509.CreateCertificateRequest(rand.Reader, &x509.CertificateRequest{DNSNames: []string{s.Name}}, key)
	if err != nil {
		return nil, err
	}

	chain, err := s.orderChain(ctx, csr)
	if err != nil {
		return nil, s.explainACMEError(err)
	}

	chainPEM, keyPEM, err := encodePEM(&tls.Certificate{Certificate: chain, PrivateKey: key})
	if err != nil {
		return nil, err
	}
	return parseKeyPairFor(s.Name, chainPEM, keyPEM)
}

// orderChain takes an order through its steps, and returns the issued chain in DER. csr is the
// certificate signing request.
func (s *site) orderChain(ctx context.Context, csr []byte) ([][]byte, error) {
	client, err := s.acmeClient()
	if err != nil {
		return nil, err
	}
	client.KID = acme.KeyID(s.Account.URL)

	order, err := client.AuthorizeOrder(ctx, acme.DomainIDs(s.Name))
	if err != nil {
		return nil, err
	}
	for _, authorizationURL := range order.AuthzURLs {
		if err := s.proveControl(ctx, client, authorizationURL); err != nil {
			return nil, err
		}
	}
	if _, err := client.WaitOrder(ctx, order.URI); err != nil {
		return nil, err
	}

	const withIssuers = true
	chain, _, err := client.CreateOrderCert(ctx, order.FinalizeURL, csr, withIssuers)
	if err == nil {
		return chain, nil
	}

	// CreateOrderCert cannot wait for the certificate if the authority's answer does not repeat the
	// order's URL. So wait here, with the URL that is already known.
	finished, waitErr := client.WaitOrder(ctx, order.URI)
	if waitErr != nil || finished.Status != acme.StatusValid {
		return nil, err
	}
	return client.FetchCert(ctx, finished.CertURL, withIssuers)
}

// proveControl proves to the certificate authority that this machine controls the name, by
// TLS-ALPN-01 (RFC 8737).
func (s *site) proveControl(ctx context.Context, client *acme.Client, authorizationURL string) error {
	authorization, err := client.GetAuthorization(ctx, authorizationURL)
	if err != nil || authorization.Status == acme.StatusValid {
		return err
	}

	i := slices.IndexFunc(authorization.Challenges, func(c *acme.Challenge) bool { return c.Type == "tls-alpn-01" })
	if i < 0 {
		return errors.New("it does not offer the challenge TLS-ALPN-01")
	}
	proof, err := client.TLSALPN01ChallengeCert(authorization.Challenges[i].Token, s.Name)
	if err != nil {
		return err
	}

	s.challenge.Store(&proof)
	defer s.challenge.Store(nil)
	if _, err := client.Accept(ctx, authorization.Challenges[i]); err != nil {
		return err
	}
	_, err = client.WaitAuthorization(ctx, authorizationURL)
	return err
}

// explainACMEError turns the error of an ACME request into a message for the technician, with a
// hint about what to do.
func (s *site) explainACMEError(err error) error {
	if failed, ok := errors.AsType[*acme.AuthorizationError](err); ok && len(failed.Errors) > 0 {
		err = failed.Errors[0]
	}
	refusal, ok := errors.AsType[*acme.Error](err)
	if !ok {
		return fault.New(fault.Unavailable, "the request to the certificate authority failed: %.300s", safetext.Line(err.Error())).
			Try("check that this machine reaches %s", s.Directory)
	}

	hint := "repeat warren console publish with its flags"
	switch strings.TrimPrefix(refusal.ProblemType, "urn:ietf:params:acme:error:") {
	case "rateLimited":
		hint = "wait; the node repeats its order by itself"
	case "caa":
		hint = "give the name only this CAA record: " + s.Account.RecommendedRecord()
	case "dns", "connection", "tls", "unauthorized", "malformed":
		hint = "create the DNS records, run the ingress with --listen-tls 443, and open that port"
	}
	return fault.New(fault.Unavailable, "the certificate authority says: %.300s", safetext.Line(refusal.Detail)).Try("%s", hint)
}
