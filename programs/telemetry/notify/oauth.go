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

// oauthClient gets access tokens for SMTP with client credentials (RFC 6749, section 4.4), and
// caches each token until it expires.
type oauthClient struct {
	config clientcredentials.Config
	cached atomic.Pointer[oauth2.Token]
}

// exchangeOnlineScope asks for the permissions that the application has in Microsoft 365.
const exchangeOnlineScope = "https://outlook.office365.com/.default"

// parseOAuth parses the oauth2 section, or returns nil if it was left out. The keys are the same as
// in Prometheus' oauth2 section.
func (p *parser) parseOAuth(n *yaml.Node) *oauthClient {
	if n == nil {
		return nil
	}

	f := p.parseMapping(n, "token_url", "client_id", "client_secret", "scopes")
	tokenURL := p.requireField(n, f, "token_url")
	c := &oauthClient{config: clientcredentials.Config{
		TokenURL: strings.TrimSpace(p.parseString(tokenURL)), Scopes: p.parseStrings(f["scopes"]),
		ClientID: p.parseString(p.requireField(n, f, "client_id")), ClientSecret: p.parseSecret(p.requireField(n, f, "client_secret")),
	}}
	if f["scopes"] == nil {
		c.config.Scopes = []string{exchangeOnlineScope}
	}

	switch u, err := destination.ParseURL(c.config.TokenURL); {
	case err != nil:
		p.addError(tokenURL.Line, "%v", err)
	case u.Scheme != "https" && !isLoopback(u.Hostname()):
		p.addError(tokenURL.Line, "a client secret is never sent unencrypted; use a URL that starts with https://")
	case u.User != nil:
		p.addError(tokenURL.Line, "the URL takes no credentials; give them as client_id and client_secret")
	}
	return c
}

func (c *oauthClient) accessToken(ctx context.Context) (string, error) {
	if t := c.cached.Load(); t.Valid() {
		return t.AccessToken, nil
	}

	t, err := c.config.Token(context.WithValue(ctx, oauth2.HTTPClient, newHTTPClient()))
	if refusal, ok := errors.AsType[*oauth2.RetrieveError](err); ok {
		err = &failure{
			reason:     cmp.Or(strings.TrimSpace(refusal.ErrorCode+" "+refusal.ErrorDescription), refusal.Response.Status),
			retryAfter: outbound.RetryAfter(refusal.Response.Header),
		}
	}
	if err != nil {
		return "", fmt.Errorf("get an access token: %w", scrubError(err, c.config.ClientSecret))
	}

	c.cached.Store(t)
	return t.AccessToken, nil
}

// dropToken discards the cached token after the mail server has refused it.
func (c *oauthClient) dropToken() { c.cached.Store(nil) }
