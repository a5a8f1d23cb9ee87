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

// proxyWait bounds the check of a proxy, which is one of many.
const proxyWait = 3 * time.Second

// Proxy tries whether a web proxy leads to a controller. There is no finding without a proxy, or
// where it is not used for any of them.
func Proxy(ctx context.Context, via *webproxy.Proxy, controllers []statedir.Controller) []Finding {
	controllers = slices.DeleteFunc(slices.Clone(controllers), func(c statedir.Controller) bool {
		proxied, _ := via.Ways(c.Address)
		return !proxied
	})
	if len(controllers) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, proxyWait)
	defer cancel()
	direct := make(chan bool, 1)
	go func() { // ends with ctx
		direct <- via.Optional && slices.Contains(greet(ctx, nil, controllers), nil)
	}()
	errs := greet(ctx, &webproxy.Proxy{URL: via.URL}, controllers)
	if i := slices.Index(errs, nil); i >= 0 {
		return []Finding{good("proxy", "%s leads to the controller at %s", via, controllers[i].Address)}
	}
	f := wrong("proxy", "check that the controllers are up", "%v", errs[0])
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
		f = good("proxy", "not needed: a controller answers directly; %s", f.Detail)
	}
	return []Finding{f}
}

// greet shakes hands with all controllers at once, as a stranger, and tells how it went for each.
func greet(ctx context.Context, via *webproxy.Proxy, controllers []statedir.Controller) []error {
	errs := make([]error, len(controllers))
	key, noKey := identity.NewNodeKey()
	var g errgroup.Group
	for i, c := range controllers {
		g.Go(func() error {
			id, err := identity.ParseNodeID(c.Node)
			if errs[i] = errors.Join(noKey, err); errs[i] != nil {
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
	_ = g.Wait() // errs has them
	return errs
}
