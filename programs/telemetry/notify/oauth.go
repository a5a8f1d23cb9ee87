package notify

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"

	"go.yaml.in/yaml/v3"
	"golang.org/x/oauth2"
	"golang.org/x/oauth2/clientcredentials"

	"warren/internal/destination"
	"warren/programs/telemetry/internal/outbound"
)

// oauthClient gets access tokens for SMTP with client credentials (RFC 6749,
// section 4.4), and keeps each until it expires.
type oauthClient struct {
	config clientcredentials.Config
	held   atomic.Pointer[oauth2.Token]
}

// exchangeOnlineScope asks for the permissions that the application has in Microsoft 365.
const exchangeOnlineScope = "https://outlook.office365.com/.default"

// oauth is nil for a key that was left out. The keys are the same as in Prometheus' oauth2 section.
func (p *parser) oauth(n *yaml.Node) *oauthClient {
	if n == nil {
		return nil
	}
	f := p.fields(n, "token_url", "client_id", "client_secret", "scopes")
	address := p.require(n, f, "token_url")
	c := &oauthClient{config: clientcredentials.Config{
		TokenURL: strings.TrimSpace(p.text(address)), Scopes: p.texts(f["scopes"]),
		ClientID: p.text(p.require(n, f, "client_id")), ClientSecret: p.secret(p.require(n, f, "client_secret")),
	}}
	if f["scopes"] == nil {
		c.config.Scopes = []string{exchangeOnlineScope}
	}
	switch u, err := destination.ParseURL(c.config.TokenURL); {
	case err != nil:
		p.fail(address.Line, "%v", err)
	case u.Scheme != "https" && !isLocal(u.Hostname()):
		p.fail(address.Line, "a client secret is never sent unencrypted; use a URL that starts with https://")
	case u.User != nil:
		p.fail(address.Line, "the URL takes no credentials; give them as client_id and client_secret")
	}
	return c
}

func (c *oauthClient) token(ctx context.Context) (string, error) {
	if t := c.held.Load(); t.Valid() {
		return t.AccessToken, nil
	}
	t, err := c.config.Token(context.WithValue(ctx, oauth2.HTTPClient, newClient()))
	if refusal, ok := errors.AsType[*oauth2.RetrieveError](err); ok {
		err = &failure{
			reason: cmp.Or(strings.TrimSpace(refusal.ErrorCode+" "+refusal.ErrorDescription), refusal.Response.Status),
			wait:   outbound.RetryAfter(refusal.Response.Header),
		}
	}
	if err != nil {
		return "", fmt.Errorf("get an access token: %w", scrub(err, c.config.ClientSecret))
	}
	c.held.Store(t)
	return t.AccessToken, nil
}

// forget drops a token that the mail server has refused.
func (c *oauthClient) forget() { c.held.Store(nil) }
