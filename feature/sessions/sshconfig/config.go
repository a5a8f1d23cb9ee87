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
	// ciphers begins with the proxy's fastest cipher. The others are for a device's own sshd.
	ciphers = "aes128-gcm@openssh.com,aes256-gcm@openssh.com,chacha20-poly1305@openssh.com,aes256-ctr,aes128-ctr"
)

// Config is the ssh configuration for one mesh. Its paths are absolute.
type Config struct {
	// Program is the path of the warren executable.
	Program string
	// State is the path of the node's state folder.
	State string
	// HostKey is the path of the proxy's host key.
	HostKey string
	// Mesh is the mesh's name.
	Mesh string
	// Devices lists the short names that the configuration names explicitly. They match even while
	// the node is down, so that ssh reports the real problem instead of asking DNS.
	Devices []string
	// PinPort sets DefaultPort for devices, which overrides a port that the user has set for all
	// hosts.
	PinPort bool
}

// FullName returns the device's fully qualified name, which never clashes with another host's.
func FullName(device, mesh string) string { return device + "." + mesh + domain }

// Command returns the quoted start of a command line with which ssh runs warren.
func (c Config) Command() string {
	return quoteShellArg(c.Program) + " --state " + quoteShellArg(c.State)
}

// Text returns the configuration in the syntax of ssh_config(5).
func (c Config) Text() (string, error) {
	if err := c.checkPathsAndNames(); err != nil {
		return "", err
	}

	warren := c.Command()
	port := ""
	if c.PinPort {
		port = fmt.Sprintf("    Port %d\n", DefaultPort)
	}
	quotePath := func(path string) string { return quoteConfigArg(escapeTokens(filepath.ToSlash(path))) }
	options := fmt.Sprintf(`    ProxyCommand %s proxy --host-key %s --port %%p -- %s
    UserKnownHostsFile %s %s ~/.ssh/known_hosts
    UpdateHostKeys no
    CanonicalizeHostname no
    Ciphers %s
%s`, warren, quoteShellArg(c.HostKey), quoteToken("%h"), quotePath(acceptedHostsPath(c.HostKey)), quotePath(KnownHostsPath(c.HostKey)), ciphers, port)

	var b strings.Builder
	fmt.Fprintf(&b, "# The devices of the mesh %s, written by warren ssh-config.\n", c.Mesh)
	for names := range slices.Chunk(c.Devices, namesPerLine) {
		// Shells and editors offer the names of Host lines, but only Match ignores case.
		fmt.Fprintf(&b, "Host %s\nMatch originalhost %s\n%s\n", strings.Join(names, " "), strings.Join(names, ","), options)
	}

	// ssh pastes the host name into a command line, between quotes. The patterns below exclude
	// every name that could end those quotes, so ssh runs no command for such a name.
	adopted := FullName("*.*", c.Mesh)
	fmt.Fprintf(&b, "Match originalhost \"%s,!%s,%s\"\n%s", FullName("*", c.Mesh), adopted, excludeUnquotable, options)
	fmt.Fprintf(&b, `
# Adopted hosts, with their own sshd and host key.
Match originalhost "%s,%s" user "*,%[2]s"
    ProxyCommand %s proxy --user %s --port %%p -- %s
    CanonicalizeHostname no
%s`, adopted, excludeUnquotable, warren, quoteToken("%r"), quoteToken("%n"), port)

	if c.MatchesNewDevices() {
		b.WriteString("\n# Devices that join later.\nMatch")
		for names := range slices.Chunk(c.Devices, namesPerLine) {
			b.WriteString(" !originalhost " + strings.Join(names, ","))
		}
		fmt.Fprintf(&b, " originalhost \"*,!*.*,!*:*,%s\" exec \"%s ssh-config --match '%%n'\"\n%s", excludeUnquotable, warren, options)
	}
	return b.String(), nil
}

func (c Config) checkPathsAndNames() error {
	for _, path := range []string{c.Program, c.State, c.HostKey} {
		if strings.ContainsAny(path, forbiddenInPath) || strings.Contains(path, "${") || strings.ContainsFunc(path, unicode.IsControl) {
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

// quoteToken quotes one of ssh's tokens, such as %h, for a command line.
func quoteToken(t string) string { return quote + t + quote }

func escapeTokens(s string) string { return strings.ReplaceAll(s, "%", "%%") }

func needsQuotes(s string) bool {
	return strings.ContainsFunc(s, func(r rune) bool {
		return !unicode.IsLetter(r) && !unicode.IsDigit(r) && !strings.ContainsRune("/._-", r)
	})
}

// quoteConfigArg quotes s as an argument that ssh parses itself, without a shell.
func quoteConfigArg(s string) string {
	if !needsQuotes(s) {
		return s
	}
	return `"` + s + `"`
}
