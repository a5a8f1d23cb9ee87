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
	transport := &http.Transport{DialContext: s.dial, DisableKeepAlives: true}
	return &acme.Client{
		Key: key, DirectoryURL: s.Directory, UserAgent: "warren/" + s.machine.Version,
		HTTPClient: &http.Client{Transport: transport}, RetryBackoff: requestRetry,
	}, nil
}

// requestRetry repeats a request a few times, as a stale nonce needs. Longer waits are left to
// the schedule, so that their cause is shown.
func requestRetry(attempt int, _ *http.Request, response *http.Response) time.Duration {
	if attempt > 5 || response.StatusCode == http.StatusTooManyRequests {
		return 0
	}
	return time.Duration(attempt) * 200 * time.Millisecond
}

// dial connects to a host outside the mesh, through the node's web proxy if it has one.
func (s *site) dial(ctx context.Context, network, address string) (net.Conn, error) {
	if err := s.mayContact(address); err != nil {
		return nil, err
	}
	if proxied, direct := s.machine.Proxy.Ways(address); proxied {
		conn, err := s.machine.Proxy.Dial(ctx, address)
		if err == nil || !direct {
			return conn, err
		}
	}
	return new(net.Dialer).DialContext(ctx, network, address)
}

var errLoopback = errors.New("this node runs with --loopback, and contacts no other machine")

// mayContact keeps a node with --loopback on its machine. address is HOST:PORT.
func (s *site) mayContact(address string) error {
	name, _, _ := net.SplitHostPort(address)
	ip, _ := netip.ParseAddr(name)
	if s.machine.Options.Loopback && name != "localhost" && !ip.IsLoopback() {
		return errLoopback
	}
	return nil
}

// register creates or finds the account of the key, and returns it with the URL of the terms
// that it has accepted.
func (s *site) register(ctx context.Context) (account caa.Account, terms string, err error) {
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
		return account, "", s.explain(err)
	}
	account = caa.Account{Issuers: directory.CAA, URL: string(client.KID)}
	if address, err := url.Parse(s.Directory); err == nil && len(account.Issuers) == 0 {
		account.Issuers = []string{address.Hostname()}
	}
	return account, directory.Terms, nil
}

// order gets a certificate for a new key (RFC 8555, section 7.4).
func (s *site) order(ctx context.Context) (*tls.Certificate, error) {
	ctx, cancel := context.WithTimeout(ctx, orderTimeout)
	defer cancel()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	request, err := x509.CreateCertificateRequest(rand.Reader, &x509.CertificateRequest{DNSNames: []string{s.Name}}, key)
	if err != nil {
		return nil, err
	}
	chain, err := s.orderChain(ctx, request)
	if err != nil {
		return nil, s.explain(err)
	}
	chainPEM, keyPEM, err := encodePEM(&tls.Certificate{Certificate: chain, PrivateKey: key})
	if err != nil {
		return nil, err
	}
	return usableFor(s.Name, chainPEM, keyPEM)
}

func (s *site) orderChain(ctx context.Context, request []byte) ([][]byte, error) {
	client, err := s.acmeClient()
	if err != nil {
		return nil, err
	}
	client.KID = acme.KeyID(s.Account.URL)
	order, err := client.AuthorizeOrder(ctx, acme.DomainIDs(s.Name))
	if err != nil {
		return nil, err
	}
	for _, authorization := range order.AuthzURLs {
		if err := s.authorize(ctx, client, authorization); err != nil {
			return nil, err
		}
	}
	if _, err := client.WaitOrder(ctx, order.URI); err != nil {
		return nil, err
	}
	const withIssuers = true
	chain, _, err := client.CreateOrderCert(ctx, order.FinalizeURL, request, withIssuers)
	if err == nil {
		return chain, nil
	}
	// The library cannot wait for an authority that does not repeat the order's URL in its answer.
	finished, waitErr := client.WaitOrder(ctx, order.URI)
	if waitErr != nil || finished.Status != acme.StatusValid {
		return nil, err
	}
	return client.FetchCert(ctx, finished.CertURL, withIssuers)
}

// authorize proves that this machine answers for the name, by TLS-ALPN-01 (RFC 8737).
func (s *site) authorize(ctx context.Context, client *acme.Client, address string) error {
	authorization, err := client.GetAuthorization(ctx, address)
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
	_, err = client.WaitAuthorization(ctx, address)
	return err
}

// explain words an error of the certificate authority, and says what to do about it.
func (s *site) explain(err error) error {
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
		hint = "give the name only this CAA record: " + s.Account.Wanted()
	case "dns", "connection", "tls", "unauthorized", "malformed":
		hint = "create the DNS records, run the ingress with --listen-tls 443, and open that port"
	}
	return fault.New(fault.Unavailable, "the certificate authority says: %.300s", safetext.Line(refusal.Detail)).Try("%s", hint)
}
