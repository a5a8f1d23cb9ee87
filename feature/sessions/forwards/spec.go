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
	forCommand = "command"
	kept       = "kept"
	forPage    = "page"
)

// Parse reads a forward as ssh writes it, "[BIND:]PORT:HOST:PORT", with "/udp" or
// "/tcp" behind it to override udp; for SOCKS it is "[BIND:]PORT".
func Parse(kind, text string, udp bool) (*warrenv1.Forward, error) {
	want := 4
	form := "[BIND:]PORT:HOST:PORT"
	example := "8080:localhost:80"
	if kind == SOCKS {
		want = 2
		form = "[BIND:]PORT"
		example = "1080"
	}
	addresses, protocol, named := strings.Cut(text, "/")
	parts := fields(addresses)
	if len(parts) == want-1 {
		parts = append([]string{forward.Localhost}, parts...)
	}
	hasUnknownProtocol := named && protocol != "tcp" && protocol != "udp"
	if len(parts) != want || hasUnknownProtocol {
		return nil, fault.New(fault.Invalid, "%.80q is not of the form %s", text, form).Try("%s, with any IPv6 address in brackets", example)
	}
	f := &warrenv1.Forward{Kind: kind, Udp: protocol == "udp" || udp && !named, Bind: cmp.Or(parts[0], forward.AllAddresses)}
	var err error
	if f.Port, err = parsePort(parts[1]); err == nil && kind != SOCKS {
		f.Host = parts[2]
		f.HostPort, err = parsePort(parts[3])
	}
	if err != nil {
		return nil, err
	}
	return f, check(f)
}

// fields splits text at the colons outside brackets; nil if those do not match.
func fields(text string) (out []string) {
	for {
		field, rest, more := strings.Cut(text, ":")
		if strings.HasPrefix(text, "[") {
			var closed bool
			field, rest, closed = strings.Cut(text[1:], "]")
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

func check(f *warrenv1.Forward) error {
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
		return fault.New(fault.Invalid, "%.80q is not a valid destination", targetOf(f)).Try("a host name or IP address, and a port from 1 to 65535")
	case len(f.GetReason()) > session.MaxReason || !utf8.ValidString(f.GetReason()):
		return fault.New(fault.Invalid, "the reason must be text of at most %d bytes", session.MaxReason)
	}
	return nil
}

func bindOf(f *warrenv1.Forward) forward.Address {
	return forward.Address{Host: f.GetBind(), Port: uint16(f.GetPort())}
}

func targetOf(f *warrenv1.Forward) forward.Address {
	return forward.Address{Host: f.GetHost(), Port: uint16(f.GetHostPort())}
}

// Addresses are the two ends of f as "HOST:PORT". SOCKS has no target.
func Addresses(f *warrenv1.Forward) (listen, target string) {
	if f.GetKind() != SOCKS {
		target = targetOf(f).String()
	}
	return bindOf(f).String(), target
}

// Protocol is "tcp" or "udp".
func Protocol(f *warrenv1.Forward) string { return forward.Protocol(f.GetUdp()) }

// Exposed reports whether other machines can connect to f's listener.
func Exposed(f *warrenv1.Forward) bool {
	ip, _ := netip.ParseAddr(f.GetBind())
	return f.GetBind() != forward.Localhost && !ip.IsLoopback()
}

// Describe is f in lists: "localhost:8080 -> db:5432".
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
