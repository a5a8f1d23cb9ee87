package sshconfig

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"unicode"

	"warren/mesh/identity"
	"warren/node/fault"
)

const (
	domain       = ".internal"
	namesPerLine = 100
	// ciphers begin with the fastest of the proxy's. The others are for a device's own sshd.
	ciphers = "aes128-gcm@openssh.com,aes256-gcm@openssh.com,chacha20-poly1305@openssh.com,aes256-ctr,aes128-ctr"
)

// Config is the ssh configuration for one mesh. Paths are absolute.
type Config struct {
	Program string
	State   string
	HostKey string
	Mesh    string
	// Devices are reached by their short names, even while the node is down, so
	// that ssh says so instead of asking DNS.
	Devices []string
	// PinPort keeps a port that the user has set for all hosts from applying to devices.
	PinPort bool
}

// FullName is the host name that always means the device.
func FullName(device, mesh string) string { return device + "." + mesh + domain }

// Command is how a command line that ssh runs calls warren.
func (c Config) Command() string { return shellWord(c.Program) + " --state " + shellWord(c.State) }

// Text is the configuration in the syntax of ssh_config(5).
func (c Config) Text() (string, error) {
	if err := c.check(); err != nil {
		return "", err
	}
	warren := c.Command()
	port := ""
	if c.PinPort {
		port = fmt.Sprintf("    Port %d\n", DefaultPort)
	}
	file := func(path string) string { return configWord(escapeTokens(filepath.ToSlash(path))) }
	options := fmt.Sprintf(`    ProxyCommand %s proxy --host-key %s --port %%p -- %s
    UserKnownHostsFile %s %s ~/.ssh/known_hosts
    UpdateHostKeys no
    CanonicalizeHostname no
    Ciphers %s
%s`, warren, shellWord(c.HostKey), token("%h"), file(acceptedHosts(c.HostKey)), file(KnownHosts(c.HostKey)), ciphers, port)

	var b strings.Builder
	fmt.Fprintf(&b, "# The devices of the mesh %s, written by warren ssh-config.\n", c.Mesh)
	for names := range slices.Chunk(c.Devices, namesPerLine) {
		// Shells and editors offer the names of Host lines, but only Match ignores case.
		fmt.Fprintf(&b, "Host %s\nMatch originalhost %s\n%s\n", strings.Join(names, " "), strings.Join(names, ","), options)
	}
	// ssh pastes the host name between quotes into a command line. A name that could
	// end them matches nothing, and ssh then skips the exec.
	adopted := FullName("*.*", c.Mesh)
	fmt.Fprintf(&b, "Match originalhost \"%s,!%s,%s\"\n%s", FullName("*", c.Mesh), adopted, quotable, options)
	fmt.Fprintf(&b, `
# Adopted hosts, with their own sshd and host key.
Match originalhost "%s,%s" user "*,%[2]s"
    ProxyCommand %s proxy --user %s --port %%p -- %s
    CanonicalizeHostname no
%s`, adopted, quotable, warren, token("%r"), token("%n"), port)
	if c.Dynamic() {
		b.WriteString("\n# Devices that join later.\nMatch")
		for names := range slices.Chunk(c.Devices, namesPerLine) {
			b.WriteString(" !originalhost " + strings.Join(names, ","))
		}
		fmt.Fprintf(&b, " originalhost \"*,!*.*,!*:*,%s\" exec \"%s ssh-config --match '%%n'\"\n%s", quotable, warren, options)
	}
	return b.String(), nil
}

func (c Config) check() error {
	for _, path := range []string{c.Program, c.State, c.HostKey} {
		if strings.ContainsAny(path, unquotable) || strings.Contains(path, "${") || strings.ContainsFunc(path, unicode.IsControl) {
			return fault.New(fault.Invalid, "the path %q cannot be written in an ssh configuration", path).
				Try(pathHint)
		}
	}
	for _, name := range append([]string{c.Mesh}, c.Devices...) {
		if !identity.ValidName(name) {
			return fault.New(fault.Invalid, "%.80q is not a valid name for a mesh or a device", name)
		}
	}
	return nil
}

// token quotes one of ssh's tokens for a command line.
func token(t string) string { return quote + t + quote }

func escapeTokens(s string) string { return strings.ReplaceAll(s, "%", "%%") }

func needsQuotes(s string) bool {
	return strings.ContainsFunc(s, func(r rune) bool {
		return !unicode.IsLetter(r) && !unicode.IsDigit(r) && !strings.ContainsRune("/._-", r)
	})
}

// configWord quotes s as an argument that ssh reads itself.
func configWord(s string) string {
	if !needsQuotes(s) {
		return s
	}
	return `"` + s + `"`
}
