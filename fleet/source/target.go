package source

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"regexp"
	"strconv"
	"strings"

	agentlessv1 "warren/api/warren/agentless/v1"
	"warren/internal/destination"
)

// MaxSweepBits is the number of host bits in the largest subnet that can be a target: 2^12
// addresses, which is a /20.
const MaxSweepBits = 12

// Target is the parsed address at which a source is polled.
type Target struct {
	// Host is a DNS name, or an IP address without brackets. It is empty if the target is a subnet
	// or a cloud region.
	Host string
	Port uint16
	// URL is set if the target is a URL or a broker's address, and Subnet is set if it is a subnet.
	URL    *url.URL
	Subnet netip.Prefix
}

// Address returns the target as HOST:PORT.
func (t Target) Address() string { return net.JoinHostPort(t.Host, strconv.Itoa(int(t.Port))) }

// ParseTarget parses text in the form of target that kind k expects. It does not resolve names.
func ParseTarget(k *agentlessv1.Kind, text string) (Target, error) {
	switch k.GetTarget() {
	case agentlessv1.TargetForm_TARGET_FORM_SUBNET:
		return parseSubnet(text)
	case agentlessv1.TargetForm_TARGET_FORM_URL:
		return parseURL(text)
	case agentlessv1.TargetForm_TARGET_FORM_BROKER:
		return parseBroker(text)
	case agentlessv1.TargetForm_TARGET_FORM_REGION:
		if matches, _ := regexp.MatchString(`^[a-z]{2,4}(-[a-z]+)+-[0-9]$`, text); !matches {
			return Target{}, errors.New("expected the name of a region")
		}
		return Target{}, nil
	default:
	}

	// The remaining forms are a host with a port. The port may be left out if the kind has a
	// default or needs none.
	if strings.Contains(text, "://") {
		return Target{}, errors.New("expected a host, not a URL")
	}
	host, port, err := net.SplitHostPort(text)
	if err != nil {
		host, port = strings.TrimSuffix(strings.TrimPrefix(text, "["), "]"), strconv.Itoa(int(k.GetPort()))
	}

	portNumber, portErr := strconv.ParseUint(port, 10, 16)
	switch {
	// The port is invalid, or the text itself gives it as 0. err is nil if the text has a port.
	case portErr != nil, err == nil && portNumber == 0:
		return Target{}, errors.New("the port has to be from 1 to 65535")
	case portNumber == 0 && k.GetTarget() == agentlessv1.TargetForm_TARGET_FORM_HOST_PORT:
		return Target{}, errors.New("the port is missing")
	}
	return Target{Host: host, Port: uint16(portNumber)}, checkHost(host)
}

func parseURL(text string) (Target, error) {
	u, err := destination.ParseURL(text)
	if err != nil {
		return Target{}, err
	}
	if u.User != nil {
		return Target{}, errors.New("a password in the URL would be stored openly, so give it as the secret")
	}

	port, _ := strconv.ParseUint(cmp.Or(u.Port(), map[string]string{"http": "80", "https": "443"}[u.Scheme]), 10, 16) // ParseURL has checked it
	return Target{Host: u.Hostname(), Port: uint16(port), URL: u}, checkHost(u.Hostname())
}

// parseBroker parses the address of an MQTT broker. It parses the address as an HTTP URL, and then
// restores the scheme.
func parseBroker(text string) (Target, error) {
	scheme, rest, _ := strings.Cut(text, "://")
	defaultPort, known := map[string]uint16{"mqtt": 1883, "mqtts": 8883}[strings.ToLower(scheme)]
	if !known {
		return Target{}, errors.New("expected an address that begins with mqtt:// or mqtts://")
	}

	t, err := parseURL("http://" + rest)
	switch {
	case err != nil:
		return Target{}, err
	case strings.Trim(t.URL.RequestURI(), "/") != "":
		return Target{}, errors.New("a broker's address has no path; give topics with --topic")
	case t.URL.Port() == "":
		t.Port = defaultPort
	}

	t.URL.Scheme = strings.ToLower(scheme)
	return t, nil
}

func parseSubnet(text string) (Target, error) {
	p, err := netip.ParsePrefix(text)
	switch {
	case err != nil || !p.Addr().Is4():
		return Target{}, errors.New("expected an IPv4 subnet")
	case p.Addr().BitLen()-p.Bits() > MaxSweepBits:
		return Target{}, fmt.Errorf("a /%d is wider than the /%d that can be swept", p.Bits(), p.Addr().BitLen()-MaxSweepBits)
	}
	return Target{Subnet: p.Masked()}, checkHost(p.Addr().String())
}

// checkHost returns an error unless host is an IP address or a DNS name that may be polled.
func checkHost(host string) error {
	if a, err := netip.ParseAddr(host); err == nil {
		if a = a.Unmap(); a.IsUnspecified() || a.IsMulticast() || a == netip.AddrFrom4([4]byte{255, 255, 255, 255}) {
			return fmt.Errorf("%s is not the address of a device", a)
		}
		return destination.CheckHost(host)
	}

	name := strings.ToLower(strings.TrimSuffix(host, "."))
	labels := strings.Split(name, ".")
	for _, label := range labels {
		hasBadLength := label == "" || len(label) > 63 || len(name) > 253
		if hasBadLength || strings.Trim(label, "abcdefghijklmnopqrstuvwxyz0123456789-_") != "" {
			return errors.New("expected an IP address or a DNS name, which is written in ASCII")
		}
	}

	// Resolvers take names such as "2852039166" and "0xa9fea9fe" for IP addresses.
	if _, err := strconv.ParseUint(labels[len(labels)-1], 0, 64); err == nil || strings.Trim(name, "0123456789.") == "" {
		return errors.New("it is not a valid IP address")
	}
	if name == "metadata.google.internal" {
		return destination.ErrMetadata
	}
	return nil
}
