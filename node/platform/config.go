package platform

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"warren/internal/webproxy"
	"warren/node/fault"
)

// DefaultListen is where a node listens unless told otherwise.
const DefaultListen = ":41820"

// DefaultConsole is where the console is served unless told otherwise.
const DefaultConsole = "localhost:7780"

// maxPublic limits the addresses in Config.Public.
const maxPublic = 8

// Config holds the options of "warren up", from warren.yaml and the flags. The zero value of a
// field means that the option was not given.
type Config struct {
	Listen    string   // "[IP]:PORT", UDP and TCP; PORT to PORT+3 are used
	ListenTLS int      // port of a further TLS listener
	Public    []string // "HOST:PORT" by which others reach this node
	Loopback  bool     // stay on this machine; implies Tun "userspace"
	Tun       string   // how the tunnel runs: "auto", "kernel" or "userspace"
	Names     string   // how programs resolve mesh names: "auto", "resolved", "hosts" or "off"
	Console   string   // "localhost:PORT" of the web console
	API       string   // "127.0.0.1:PORT" of a service account's HTTP API
	// Ingress is the domain under which this machine forwards browsers' connections to technicians'
	// nodes.
	Ingress string
	// Proxy is the URL of a web proxy, which may hold a password, or "off".
	Proxy string
	// ClientsPort is the UDP port at which a gateway expects stock WireGuard clients.
	ClientsPort int
	// RefuseRoutes is set by "accept-routes: false".
	RefuseRoutes bool
	// HostFiles lets terminals see the whole file system when the service itself sees only a part.
	HostFiles bool
	// DesktopUser is the user that virtual displays run as, if the node runs as root.
	DesktopUser string
	// SampleSeconds is the time between two samples of this machine's metrics.
	SampleSeconds int
	// JobsPerHour is how many new jobs this machine accepts in an hour.
	JobsPerHour int
	// WatchCertificates are paths or patterns of certificate files whose expiry is reported.
	WatchCertificates []string
	// WatchBackups are paths or patterns of backup files whose age is reported.
	WatchBackups []string
}

// option is one setting, which is both a key in warren.yaml and a flag of "warren up".
type option struct {
	name  string
	read  func(*yaml.Node) error // stores the value from the file
	check func() error           // validates the value; an unset value is valid
}

func (c *Config) optionTable() []option {
	return []option{
		{"listen", stringReader(&c.Listen), func() error { return checkListen(c.Listen) }},
		{"listen-tls", intReader(&c.ListenTLS), func() error { return checkListenTLS(c.ListenTLS, c.Listen) }},
		{"public", stringListReader(&c.Public), func() error { return checkPublic(c.Public) }},
		{"loopback", boolReader(&c.Loopback), func() error { return nil }},
		{"tun", stringReader(&c.Tun), func() error { return checkTun(c.Tun, c.Loopback) }},
		{"console", stringReader(&c.Console), func() error { return checkLoopback(c.Console, "the console") }},
		{"names", stringReader(&c.Names), func() error { return checkNames(c.Names) }},
		{"proxy", stringReader(&c.Proxy), func() error {
			_, err := webproxy.Parse(c.Proxy)
			return err
		}},
		{"accept-routes", negatedBoolReader(&c.RefuseRoutes), func() error { return nil }},
		{"host-files", boolReader(&c.HostFiles), func() error { return nil }},
		{"clients-port", intReader(&c.ClientsPort), func() error { return checkClientsPort(c.ClientsPort, c.Listen) }},
		{"desktop-user", stringReader(&c.DesktopUser), func() error { return checkUser(c.DesktopUser) }},
		{"sample-seconds", intReader(&c.SampleSeconds), func() error { return checkSampleSeconds(c.SampleSeconds) }},
		{"jobs-per-hour", intReader(&c.JobsPerHour), func() error { return checkJobsPerHour(c.JobsPerHour) }},
		{"watch-certificates", stringListReader(&c.WatchCertificates), func() error { return checkPatterns(c.WatchCertificates) }},
		{"watch-backups", stringListReader(&c.WatchBackups), func() error { return checkPatterns(c.WatchBackups) }},
		{"ingress", stringReader(&c.Ingress), func() error { return checkDomain(c.Ingress) }},
		{"api", stringReader(&c.API), func() error { return checkLoopback(c.API, "the API") }},
	}
}

// Check validates each value, and the combination of values. Its error has the kind fault.Invalid,
// and names the flag.
func (c Config) Check() error {
	for _, o := range c.optionTable() {
		if err := o.check(); err != nil {
			return fault.New(fault.Invalid, "--%s: %w", o.name, err)
		}
	}

	canonical := c.Settled()
	return canonical.checkIngress()
}

// Given returns the options that were set, keyed by their names in warren.yaml.
func (c Config) Given() map[string]any {
	out := map[string]any{}
	set := func(name string, given bool, value any) {
		if given {
			out[name] = value
		}
	}

	set("listen", c.Listen != "", c.Listen)
	set("listen-tls", c.ListenTLS != 0, c.ListenTLS)
	set("clients-port", c.ClientsPort != 0, c.ClientsPort)
	set("public", len(c.Public) > 0, c.Public)
	set("ingress", c.Ingress != "", c.Ingress)
	set("loopback", c.Loopback, c.Loopback)
	set("tun", c.Tun != "", c.Tun)
	set("console", c.Console != "", c.Console)
	set("api", c.API != "", c.API)
	set("names", c.Names != "", c.Names)
	set("proxy", c.Proxy != "", c.Proxy[strings.LastIndex(c.Proxy, "@")+1:]) // without user and password
	set("accept-routes", c.RefuseRoutes, false)
	set("host-files", c.HostFiles, c.HostFiles)
	set("desktop-user", c.DesktopUser != "", c.DesktopUser)
	set("sample-seconds", c.SampleSeconds != 0, c.SampleSeconds)
	set("jobs-per-hour", c.JobsPerHour != 0, c.JobsPerHour)
	set("watch-certificates", len(c.WatchCertificates) > 0, c.WatchCertificates)
	set("watch-backups", len(c.WatchBackups) > 0, c.WatchBackups)
	return out
}

// checkSampleSeconds allows no longer interval than alert rules and charts expect.
func checkSampleSeconds(n int) error {
	const minSeconds, maxSeconds = 5, 60
	if n != 0 && (n < minSeconds || n > maxSeconds) {
		return fmt.Errorf("%d is not between %d and %d", n, minSeconds, maxSeconds)
	}
	return nil
}

func checkJobsPerHour(n int) error {
	const limit = 10_000
	if n < 0 || n > limit {
		return fmt.Errorf("%d is not between 1 and %d", n, limit)
	}
	return nil
}

func checkPatterns(all []string) error {
	for _, pattern := range all {
		if _, err := filepath.Match(pattern, ""); err != nil || !filepath.IsAbs(pattern) {
			return fmt.Errorf("%.80q: want an absolute path, in which * stands for any text", pattern)
		}
	}
	return nil
}

// checkUser accepts any plausible user name except root, because anyone who works on the virtual
// display acts as that user.
func checkUser(name string) error {
	switch {
	case name == "root":
		return errors.New("a desktop as root is not made; name another user")
	case len(name) > 64 || strings.ContainsAny(name, ":/ \t\n"):
		return fmt.Errorf("%.40q cannot be a user", name)
	}
	return nil
}

// portsAfterListen is how many ports above the listen port are in use: two for STUN and one for the
// UDP relay.
const portsAfterListen = 3

func checkListen(s string) error {
	if s == "" {
		return nil
	}

	host, port, err := parseHostPort(s)
	if err != nil {
		return err
	}
	if host != "" {
		if _, err := netip.ParseAddr(host); err != nil {
			return fmt.Errorf("%q is no IP address of this machine", host)
		}
	}
	if port > 65535-portsAfterListen {
		return fmt.Errorf("port %d leaves no room for the %d above it", port, portsAfterListen)
	}
	return nil
}

func checkListenTLS(port int, listen string) error {
	if port == 0 {
		return nil
	}
	if port < 0 || port > 65535 {
		return fmt.Errorf("%d is no port", port)
	}
	if _, listenPort, err := parseHostPort(cmp.Or(listen, DefaultListen)); err == nil && listenPort == port {
		return fmt.Errorf("port %d is the listen port already", port)
	}
	return nil
}

func checkClientsPort(port int, listen string) error {
	if port < 0 || port > 65535 {
		return fmt.Errorf("%d is no port", port)
	}
	if _, listenPort, err := parseHostPort(cmp.Or(listen, DefaultListen)); err == nil && port >= listenPort && port <= listenPort+portsAfterListen {
		return fmt.Errorf("the node itself uses the ports %d to %d", listenPort, listenPort+portsAfterListen)
	}
	return nil
}

func checkPublic(all []string) error {
	if len(all) > maxPublic {
		return fmt.Errorf("%d addresses, want at most %d", len(all), maxPublic)
	}

	const anyListenPort = 1 // only the error matters here
	for _, s := range all {
		if _, err := publicAddress(s, anyListenPort); err != nil {
			return err
		}
	}
	return nil
}

// publicAddress returns s as the "HOST:PORT" that is published to other machines. A name is
// converted to lower case and loses its trailing dot, which certificates do not have. If s has no
// port, listenPort is used; a name must then contain a dot, so that a stray word is not mistaken
// for a host.
func publicAddress(s string, listenPort int) (string, error) {
	host, port, err := parseHostPort(s)
	if err != nil {
		bare := strings.TrimSuffix(strings.TrimPrefix(s, "["), "]")
		_, addrErr := netip.ParseAddr(bare)
		looksLikeName := !strings.Contains(s, ":") && strings.Contains(strings.TrimSuffix(s, "."), ".")
		if addrErr != nil && !looksLikeName {
			return "", err
		}
		host = bare
		port = listenPort
	}

	addr, err := netip.ParseAddr(host)
	switch {
	case err == nil && isUnreachable(addr):
		return "", fmt.Errorf("%q: nobody can reach that address", s)
	case err == nil:
		host = addr.String()
	case !isHostname(host):
		return "", fmt.Errorf("%.80q: want HOST:PORT", s)
	default:
		host = strings.ToLower(strings.TrimSuffix(host, "."))
	}
	return net.JoinHostPort(host, strconv.Itoa(port)), nil
}

func isUnreachable(addr netip.Addr) bool {
	return addr.IsUnspecified() || addr.IsMulticast() || addr.Zone() != ""
}

// Settled returns c with its public addresses and ingress domain in the canonical form that is
// published. It expects values that Check accepts.
func (c Config) Settled() Config {
	_, port, err := parseHostPort(cmp.Or(c.Listen, DefaultListen))
	if err != nil {
		return c
	}

	var public []string
	for _, s := range c.Public {
		if s, err := publicAddress(s, port); err == nil && !slices.Contains(public, s) {
			public = append(public, s)
		}
	}

	c.Public = public
	c.Ingress = strings.ToLower(strings.TrimSuffix(c.Ingress, "."))
	return c
}

func checkTun(s string, loopback bool) error {
	switch s {
	case "", "auto", "userspace":
		return nil
	case "kernel":
		if loopback {
			return errors.New("kernel does not go with loopback, which implies userspace")
		}
		return nil
	}
	return fmt.Errorf("%.40q: want auto, kernel or userspace", s)
}

func checkNames(s string) error {
	if !slices.Contains([]string{"", "auto", "resolved", "hosts", "off"}, s) {
		return fmt.Errorf("%.40q: want auto, resolved, hosts or off", s)
	}
	return nil
}

// checkLoopback checks the address at which something is served.
func checkLoopback(s, what string) error {
	if s == "" {
		return nil
	}
	host, _, err := parseHostPort(s)
	if err != nil {
		return err
	}

	addr, err := netip.ParseAddr(host)
	isLoopbackIP := err == nil && (addr == netip.AddrFrom4([4]byte{127, 0, 0, 1}) || addr == netip.IPv6Loopback())
	if host != "localhost" && !isLoopbackIP {
		return fmt.Errorf("%.80q: %s is served on loopback only", s, what)
	}
	return nil
}

func parseHostPort(s string) (host string, port int, err error) {
	host, text, err := net.SplitHostPort(s)
	if err != nil {
		return "", 0, fmt.Errorf("%.80q: want HOST:PORT", s)
	}

	n, err := strconv.ParseUint(text, 10, 16)
	if err != nil || n == 0 || strings.HasPrefix(text, "+") {
		return "", 0, fmt.Errorf("%.80q: want a port from 1 to 65535", s)
	}
	return host, int(n), nil
}

// isHostname reports whether s is an RFC 1123 host name, whose labels have only letters, digits and
// hyphens.
func isHostname(s string) bool {
	if s == "" || len(s) > 253 {
		return false
	}

	for label := range strings.SplitSeq(strings.TrimSuffix(s, "."), ".") {
		if label == "" || len(label) > 63 {
			return false
		}
		if label[0] == '-' || label[len(label)-1] == '-' {
			return false
		}

		for _, r := range label {
			isDigit := '0' <= r && r <= '9'
			isLetter := 'a' <= r|0x20 && r|0x20 <= 'z' // bit 0x20 makes a letter lower case
			if r != '-' && !isDigit && !isLetter {
				return false
			}
		}
	}
	return true
}

// ConsolePort returns the port of the console. Check must have accepted c.
func (c Config) ConsolePort() uint16 {
	_, digits, _ := net.SplitHostPort(cmp.Or(c.Console, DefaultConsole))
	port, _ := strconv.ParseUint(digits, 10, 16)
	return uint16(port)
}
