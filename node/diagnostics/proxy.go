package diagnostics

import (
	"context"
	"errors"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"warren/internal/webproxy"
	"warren/mesh/identity"
	"warren/node/peertls"
	"warren/node/statedir"
)

// proxyTimeout bounds the proxy check, which is only one of many checks.
const proxyTimeout = 3 * time.Second

// Proxy checks whether a controller can be reached through the web proxy via. It returns no finding
// if there is no proxy, or if the proxy is not used for any controller.
func Proxy(ctx context.Context, via *webproxy.Proxy, controllers []statedir.Controller) []Finding {
	controllers = slices.DeleteFunc(slices.Clone(controllers), func(c statedir.Controller) bool {
		proxied, _ := via.RoutesTo(c.Address)
		return !proxied
	})
	if len(controllers) == 0 {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, proxyTimeout)
	defer cancel()

	// A proxy from the environment is optional, so try direct connections at the same time.
	direct := make(chan bool, 1)
	go func() { // ends with ctx
		direct <- via.Optional && slices.Contains(tryHandshakes(ctx, nil, controllers), nil)
	}()

	errs := tryHandshakes(ctx, &webproxy.Proxy{URL: via.URL}, controllers)
	if i := slices.Index(errs, nil); i >= 0 {
		return []Finding{okFinding("proxy", "%s leads to the controller at %s", via, controllers[i].Address)}
	}

	// Prefer an error from the proxy itself, and above all an explicit refusal.
	f := problemFinding("proxy", "check that the controllers are up", "%v", errs[0])
	for _, err := range errs {
		if proxy := (*webproxy.Error)(nil); errors.As(err, &proxy) {
			f.Detail = proxy.Message
			f.Hint = proxy.Hint
			if proxy.Refused {
				break
			}
		}
	}

	if <-direct {
		f = okFinding("proxy", "not needed: a controller answers directly; %s", f.Detail)
	}
	return []Finding{f}
}

// tryHandshakes performs a TLS handshake with all controllers at once, using a throwaway key, and
// returns the result for each.
func tryHandshakes(ctx context.Context, via *webproxy.Proxy, controllers []statedir.Controller) []error {
	errs := make([]error, len(controllers))
	key, keyErr := identity.NewNodeKey()
	var g errgroup.Group
	for i, c := range controllers {
		g.Go(func() error {
			id, err := identity.ParseNodeID(c.Node)
			errs[i] = errors.Join(keyErr, err)
			if errs[i] != nil {
				return nil
			}

			conn, err := peertls.DialVia(ctx, via, key, id, peertls.Enrol, []string{c.Address})
			errs[i] = err
			if err == nil {
				_ = conn.Close()
			}
			return nil
		})
	}

	_ = g.Wait() // the errors are in errs
	return errs
}
