package forwards

import (
	"cmp"
	"math"
	"net/netip"
	"strconv"
	"strings"
	"unicode/utf8"

	warrenv1 "warren/api/warren/v1"
	"warren/node/fault"
	"warren/session"
	"warren/session/forward"
)

// The kinds of a forward.
const (
	Local  = "local"
	Remote = "remote"
	SOCKS  = "socks"
)

// The states of a forward.
const (
	Active  = "active"
	Waiting = "waiting"
)

// The lifetimes of a forward.
const (
	// lifetimeCommand ends with the CLI command that started the forward.
	lifetimeCommand = "command"
	// lifetimeKept is for a forward that is stored, and survives restarts of the node.
	lifetimeKept = "kept"
	// lifetimePage is for a forward to a web page, which ends when it is idle.
	lifetimePage = "page"
)

// Parse parses a forward in ssh's syntax, "[BIND:]PORT:HOST:PORT", or "[BIND:]PORT" for SOCKS. A
// suffix "/udp" or "/tcp" overrides the argument udp.
func Parse(kind, text string, udp bool) (*warrenv1.Forward, error) {
	wantFields := 4
	form := "[BIND:]PORT:HOST:PORT"
	example := "8080:localhost:80"
	if kind == SOCKS {

		wantFields = 2
		form = "[BIND:]PORT"
		example = "1080"
	}

	addresses, protocol, hasProtocol := strings.Cut(text, "/")
	parts := splitFields(addresses)
	if len(parts) == wantFields-1 {
		parts = append([]string{forward.Localhost}, parts...)
	}
	hasUnknownProtocol := hasProtocol && protocol != "tcp" && protocol != "udp"
	if len(parts) != wantFields || hasUnknownProtocol {
		return nil, fault.New(fault.Invalid, "%.80q is not of the form %s", text, form).Try("%s, with any IPv6 address in brackets", example)
	}

	f := &warrenv1.Forward{Kind: kind, Udp: protocol == "udp" || udp && !hasProtocol, Bind: cmp.Or(parts[0], forward.AllAddresses)}
	var err error
	if f.Port, err = parsePort(parts[1]); err == nil && kind != SOCKS {
		f.Host = parts[2]
		f.HostPort, err = parsePort(parts[3])
	}
	if err != nil {
		return nil, err
	}
	return f, checkSpec(f)
}

// splitFields splits text at the colons outside brackets. It returns nil if the brackets are
// malformed.
func splitFields(text string) (out []string) {
	for {
		field, rest, more := strings.Cut(text, ":")
		if strings.HasPrefix(text, "[") {
			var closed bool
			field, rest, closed = strings.Cut(text[1:], "]")
			// The bracket must be closed, must not be empty, and must be followed by a colon or by
			// the end of the text.
			if rest, more = strings.CutPrefix(rest, ":"); !closed || field == "" || !more && rest != "" {
				return nil
			}
		}
		out = append(out, field)
		if !more {
			return out
		}
		text = rest
	}
}

func parsePort(text string) (uint32, error) {
	port, err := strconv.ParseUint(text, 10, 16)
	if err != nil {
		return 0, fault.New(fault.Invalid, "%.40q is not a port", text).Try("a number up to 65535")
	}
	return uint32(port), nil
}

func checkSpec(f *warrenv1.Forward) error {
	switch kind := f.GetKind(); {
	case kind != Local && kind != Remote && kind != SOCKS:
		return fault.New(fault.Invalid, "%.40q is not a kind of forward", kind)
	case f.GetPort() > math.MaxUint16 || f.GetHostPort() > math.MaxUint16:
		return fault.New(fault.Invalid, "ports go up to 65535")
	case !bindOf(f).ValidBind():
		return fault.New(fault.Invalid, "cannot listen on %.80q", f.GetBind()).Try("localhost, an IP address, or * for all addresses")
	case kind == SOCKS && (f.GetUdp() || targetOf(f) != forward.Address{}):
		return fault.New(fault.Invalid, "a SOCKS proxy carries only TCP, and has no fixed destination").Try("warren forward --help")
	case kind != SOCKS && !targetOf(f).ValidTarget():
		return fault.New(fault.Invalid, "%.80q is not a valid destination", targetOf(f)).Try("a host name or IP address, and a port from 1 to 65535").
			Says(fault.BadDestination, targetOf(f).String())
	case len(f.GetReason()) > session.MaxReason || !utf8.ValidString(f.GetReason()):
		return fault.New(fault.Invalid, "the reason must be text of at most %d bytes", session.MaxReason).Says(fault.ReasonTooLong, strconv.Itoa(session.MaxReason))
	}
	return nil
}

func bindOf(f *warrenv1.Forward) forward.Address {
	return forward.Address{Host: f.GetBind(), Port: uint16(f.GetPort())}
}

func targetOf(f *warrenv1.Forward) forward.Address {
	return forward.Address{Host: f.GetHost(), Port: uint16(f.GetHostPort())}
}

// Addresses returns the two ends of f as "HOST:PORT". The target of a SOCKS proxy is empty.
func Addresses(f *warrenv1.Forward) (listen, target string) {
	if f.GetKind() != SOCKS {
		target = targetOf(f).String()
	}
	return bindOf(f).String(), target
}

// Protocol returns "tcp" or "udp".
func Protocol(f *warrenv1.Forward) string { return forward.Protocol(f.GetUdp()) }

// IsExposed reports whether other machines can connect to f's listener.
func IsExposed(f *warrenv1.Forward) bool {
	ip, _ := netip.ParseAddr(f.GetBind())
	return f.GetBind() != forward.Localhost && !ip.IsLoopback()
}

// Describe returns f as lists show it, such as "localhost:8080 -> db:5432".
func Describe(f *warrenv1.Forward) string {
	listen, target := Addresses(f)
	if f.GetUdp() {
		target += "/udp"
	}
	switch f.GetKind() {
	case SOCKS:
		return "socks " + listen
	case Remote:
		listen = "remote " + listen
	}
	return listen + " -> " + target
}
