package forward

import (
	"fmt"
	"math"
	"net"
	"net/netip"
	"strconv"
	"strings"

	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
	"warren/session"
)

// Verb is the name of port forwards in the policy.
const Verb = "forward"

// The hosts that a listener may name, besides an IP address.
const (
	Localhost    = "localhost" // 127.0.0.1 and ::1
	AllAddresses = "*"
)

const (
	maxHost  = 254 // RFC 1035, with the final dot
	maxToken = 64
)

// Address is a name or an IP address, and a port.
type Address struct {
	Host string
	Port uint16
}

// String returns "HOST:PORT", with IPv6 in brackets.
func (a Address) String() string { return net.JoinHostPort(a.Host, strconv.Itoa(int(a.Port))) }

// Privileged reports whether listening on the port needs root.
func (a Address) Privileged() bool { return a.Port > 0 && a.Port < 1024 }

// ValidTarget reports whether a can be connected to. It is then safe to print.
func (a Address) ValidTarget() bool { return a.Port != 0 && validHost(a.Host) }

// ValidBind reports whether a can be listened on. It is then safe to print.
func (a Address) ValidBind() bool {
	if a.Host == Localhost || a.Host == AllAddresses {
		return true
	}

	_, err := netip.ParseAddr(a.Host)
	return err == nil && validHost(a.Host)
}

func validHost(host string) bool {
	allowed := "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-_"
	if _, err := netip.ParseAddr(host); err == nil {
		allowed += ":%"
	}
	return host != "" && len(host) <= maxHost && strings.Trim(host, allowed) == ""
}

// ParseTarget parses the output of Address.String, and reports whether it is a valid target.
func ParseTarget(text string) (Address, bool) {
	host, digits, err := net.SplitHostPort(text)
	if err != nil {
		return Address{}, false
	}

	port, err := strconv.ParseUint(digits, 10, 16)
	a := Address{host, uint16(port)}
	return a, err == nil && a.ValidTarget()
}

// Request is what a session asks of the device. The zero Request connects over
// TCP to whichever destination each connection names.
type Request struct {
	UDP bool
	// Listen makes the device listen on Address instead of connecting to it.
	Listen  bool
	Address Address
	// Token lets a listener replace its predecessor from the same node, whose loss
	// the device may not have noticed yet. It may be empty.
	Token string
}

// isDynamic reports whether each connection names its own destination.
func (r Request) isDynamic() bool { return !r.Listen && r.Address == Address{} }

func (r Request) hasValidAddress() bool {
	if r.Listen {
		return r.Address.ValidBind()
	}
	return r.Address.ValidTarget()
}

// Payload encodes r for the session's offer.
func (r Request) Payload() ([]byte, error) {
	return proto.Marshal(&warrenv1.ForwardRequest{Udp: r.UDP, Listen: r.Listen, Host: r.Address.Host, Port: uint32(r.Address.Port), Token: r.Token})
}

func parseRequest(payload []byte) (Request, error) {
	var m warrenv1.ForwardRequest
	if err := proto.Unmarshal(payload, &m); err != nil || m.GetPort() > math.MaxUint16 || len(m.GetToken()) > maxToken {
		return Request{}, fmt.Errorf("%w: not a forward", session.ErrInvalid)
	}

	r := Request{UDP: m.GetUdp(), Listen: m.GetListen(), Address: Address{m.GetHost(), uint16(m.GetPort())}, Token: m.GetToken()}
	if r.isDynamic() || r.hasValidAddress() {
		return r, nil
	}
	return Request{}, fmt.Errorf("%w: cannot forward %.80q", session.ErrInvalid, r.Address)
}

// Protocol returns "udp" or "tcp".
func Protocol(udp bool) string {
	if udp {
		return "udp"
	}
	return "tcp"
}
