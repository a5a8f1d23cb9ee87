package webproxy

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/url"
	"strconv"
	"strings"

	"golang.org/x/net/http/httpproxy"
)

// Off is the value of the proxy option that means no proxy, whatever the environment says.
const Off = "off"

// Proxy is a web proxy, in the form in which it is stored. A nil *Proxy means no proxy.
type Proxy struct {
	// URL may hold a user and a password.
	URL string `json:"url"`
	// Optional is true if the proxy comes from the environment. Except is then the value of
	// NO_PROXY.
	Optional bool   `json:"optional,omitempty"`
	Except   string `json:"except,omitempty"`
}

// Parse parses the proxy option: [http[s]://][USER[:PASSWORD]@]HOST[:PORT]. It returns nil for Off
// and for "".
func Parse(text string) (*Proxy, error) {
	if text == "" || text == Off {
		return nil, nil
	}

	if !strings.Contains(text, "://") {
		text = "http://" + text
	}
	u, err := url.Parse(text) // err is not returned, because it would quote the password
	lacksHost := err != nil || u.Hostname() == ""
	if lacksHost || strings.Trim(u.Path, "/") != "" || u.RawQuery != "" || u.Fragment != "" {
		return nil, errors.New("want http://HOST:PORT, with USER:PASSWORD@ before the host if the proxy needs them, special characters percent-encoded")
	}
	if n, err := strconv.ParseUint(cmp.Or(u.Port(), "80"), 10, 16); err != nil || n == 0 {
		return nil, errors.New("want a port from 1 to 65535")
	}
	if u.Scheme != "http" && u.Scheme != "https" {
		return nil, errors.New("want a web proxy, whose address begins with http:// or https://")
	}

	return &Proxy{URL: u.String()}, nil
}

// FromEnvironment returns the proxy that HTTPS_PROXY and NO_PROXY describe, in upper or lower case.
// It returns nil if they name no web proxy.
func FromEnvironment() *Proxy {
	env := httpproxy.FromEnvironment()
	p, _ := Parse(env.HTTPSProxy) // an invalid value is meant for other programs
	if p != nil {
		p.Optional = true
		p.Except = env.NoProxy
	}
	return p
}

func (p *Proxy) parsedURL() *url.URL {
	u, err := url.Parse(p.URL)
	if err != nil {
		return &url.URL{}
	}
	return u
}

// SetPassword sets the password of the user in the proxy's URL.
func (p *Proxy) SetPassword(password string) error {
	u := p.parsedURL()
	if u.User.Username() == "" {
		return errors.New("a password needs a user, as in http://USER@HOST:PORT")
	}
	u.User = url.UserPassword(u.User.Username(), password)
	p.URL = u.String()
	return nil
}

// Address returns the proxy's HOST:PORT.
func (p *Proxy) Address() string {
	u := p.parsedURL()
	defaultPort := "80"
	if u.Scheme == "https" {
		defaultPort = "443"
	}
	return net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), defaultPort))
}

// Format keeps fmt from printing the user and the password.
func (p *Proxy) Format(f fmt.State, _ rune) { _, _ = io.WriteString(f, p.Address()) }

// LogValue keeps slog from printing the user and the password.
func (p *Proxy) LogValue() slog.Value { return slog.StringValue(p.Address()) }

// RoutesTo reports whether address, which is HOST:PORT, may be reached through the proxy and
// whether it may be reached directly. At least one result is true.
func (p *Proxy) RoutesTo(address string) (proxied, direct bool) {
	// Without a proxy, every connection is direct. A proxy that was configured for warren is the
	// only route.
	if p == nil || !p.Optional {
		return p != nil, p == nil
	}
	// A proxy from the environment is an alternative to the direct route, unless the address is
	// loopback or is in NO_PROXY.
	env := httpproxy.Config{HTTPSProxy: p.URL, NoProxy: p.Except}
	proxyURL, err := env.ProxyFunc()(&url.URL{Scheme: "https", Host: address})
	return err == nil && proxyURL != nil, true
}
