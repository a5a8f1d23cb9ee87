package platform

import (
	"fmt"
	"net/netip"
	"strings"

	"warren/node/fault"
)

// maxDomain leaves room in a DNS name for a technician's name and a dot.
const maxDomain = 253 - 64

// checkDomain validates the --ingress option: the domain under which this machine forwards
// browsers' connections to technicians' nodes.
func checkDomain(domain string) error {
	if domain == "" {
		return nil
	}
	if _, err := netip.ParseAddr(domain); err == nil || !isHostname(domain) || len(domain) > maxDomain {
		return fmt.Errorf("%.80q: want a domain such as help.example.org", domain)
	}
	return nil
}

// checkIngress checks the other options that an ingress needs. They may be split between
// warren.yaml and the flags, so this check is not applied to the file alone.
func (c Config) checkIngress() error {
	if c.Ingress == "" {
		return nil
	}

	isReachable := len(c.Public) > 0 || c.Loopback
	if c.ListenTLS == 0 || !isReachable {
		return fault.New(fault.Invalid, "--ingress needs a public address and a port for browsers").Try("--public HOST --listen-tls 443")
	}

	for _, address := range c.Public {
		if host, _, _ := parseHostPort(address); strings.HasSuffix(host, "."+c.Ingress) {
			return fault.New(fault.Invalid, "--ingress: the names below %s are for technicians, but %s is this machine's", c.Ingress, host).
				Try("--ingress help.%s", c.Ingress)
		}
	}
	return nil
}
