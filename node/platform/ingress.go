package platform

import (
	"fmt"
	"net/netip"
	"strings"

	"warren/node/fault"
)

// maxDomain leaves room in a DNS name for a technician's name and a dot.
const maxDomain = 253 - 64

func checkDomain(domain string) error {
	if domain == "" {
		return nil
	}
	if _, err := netip.ParseAddr(domain); err == nil || !isHostname(domain) || len(domain) > maxDomain {
		return fmt.Errorf("%.80q: want a domain such as help.example.org", domain)
	}
	return nil
}

// checkIngress checks the options that an ingress needs. They may come from the file and from
// flags, so the file alone is not held to this.
func (c Config) checkIngress() error {
	if c.Ingress == "" {
		return nil
	}
	if c.ListenTLS == 0 || len(c.Public) == 0 && !c.Loopback {
		return fault.New(fault.Invalid, "--ingress needs a public address and a port for browsers").Try("--public HOST --listen-tls 443")
	}
	for _, address := range c.Public {
		if host, _, _ := hostPort(address); strings.HasSuffix(host, "."+c.Ingress) {
			return fault.New(fault.Invalid, "--ingress: the names below %s are for technicians, but %s is this machine's", c.Ingress, host).
				Try("--ingress help.%s", c.Ingress)
		}
	}
	return nil
}
