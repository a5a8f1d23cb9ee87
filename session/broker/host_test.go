package broker_test

import (
	"errors"
	"net/netip"
	"slices"
	"testing"

	"warren/internal/testing/waittest"
	"warren/session"
	"warren/session/broker"
	"warren/session/sessiontest"
)

// newGateway offers echo on itself and on hosts, and look on itself alone.
func newGateway(t *testing.T) *sessiontest.Pair {
	p := sessiontest.NewPairWith(t, func(c *broker.Config) {
		c.HostKinds, c.Serves = []session.Kind{echo{}}, netip.Addr.Is4
	}, echo{}, look{})
	p.TCP = true
	return p
}

func grantOn(p *sessiontest.Pair, host string) session.Plan {
	plan := p.Plan()
	plan.Grants[0].Host = host
	plan.Hosts = []session.Host{
		{Name: "nas", Site: "paris", Address: netip.MustParseAddr("192.0.2.1")},
		{Name: "unserved", Site: "paris", Address: netip.MustParseAddr("2001:db8::1")},
	}
	return plan
}

func TestGrantsOnHostsAndGatewayAreApart(t *testing.T) {
	p := newGateway(t)
	for _, c := range []struct {
		granted, host, verb string
		want                session.Cause
	}{
		{"nas", "", "echo", session.CauseTechnician},
		{"", "nas", "echo", session.CauseTechnician},
		{"", "nas", session.Wake, session.CauseTechnician},
		{"unserved", "nas", "echo", session.CauseTechnician},
		{"nas", "nas", "look", session.CauseNoVerb},
		{"gone", "gone", "echo", session.CauseNoHost},
		{"unserved", "unserved", "echo", session.CauseHostAddress},
	} {
		p.Broker.Apply(grantOn(p, c.granted))
		p.Host = c.host
		var refusal *session.Refusal
		if _, err := p.Dial(t.Context(), c.verb, "", nil); !errors.As(err, &refusal) || refusal.Cause != c.want {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

func TestSessionsFollowTheirHost(t *testing.T) {
	for name, change := range map[string]func(*session.Plan){
		"grant gone":      func(p *session.Plan) { p.Grants[0].Host = "" },
		"host gone":       func(p *session.Plan) { p.Hosts = nil },
		"another address": func(p *session.Plan) { p.Hosts[0].Address = p.Hosts[0].Address.Next() },
	} {
		p := newGateway(t)
		p.Host = "nas"
		p.Broker.Apply(grantOn(p, "nas"))
		dial(t, p, "echo")
		waittest.Until(t, "the audit log names the host", func() bool {
			return slices.ContainsFunc(p.Events(), func(e broker.Event) bool {
				return e.Kind == broker.SessionOpened && e.What == "host nas.paris (192.0.2.1)"
			})
		})
		plan := grantOn(p, "nas")
		plan.Hosts[0].Site = "lyon"
		p.Broker.Apply(plan)
		if live := p.Broker.Sessions(); len(live) != 1 || live[0].Ending || live[0].Host.String() != "nas.lyon" {
			t.Fatalf("after the site was renamed: %+v", live)
		}
		plan = grantOn(p, "nas")
		change(&plan)
		p.Broker.Apply(plan)
		if live := p.Broker.Sessions(); len(live) > 0 && !live[0].Ending {
			t.Errorf("%s: the session goes on", name)
		}
	}
}
