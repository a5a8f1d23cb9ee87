package forward

import (
	"errors"
	"io/fs"
	"net"
)

// Failure is the reason why a machine could not connect or listen. The numbers are part of the
// protocol, so new failures must be added at the end.
type Failure uint8

// The failures. An unknown number has the same message as Failed.
const (
	Failed Failure = iota + 1
	NotGranted
	Reserved
	Privileged
	InUse
	NotLocal
	Refused
	UnknownHost
	Unreachable
	TimedOut
	TooMany
	HostOnly
)

// Error says what went wrong, without the address.
func (f Failure) Error() string {
	switch f {
	case NotGranted:
		return "the policy does not allow forwarding this port"
	case Reserved:
		return "warren's own ports cannot be forwarded"
	case Privileged:
		return "ports below 1024 are privileged"
	case InUse:
		return "the port is already in use"
	case NotLocal:
		return "the machine does not have this address"
	case Refused:
		return "connection refused"
	case UnknownHost:
		return "the name cannot be resolved"
	case Unreachable:
		return "no route to the host"
	case TimedOut:
		return "the connection timed out"
	case TooMany:
		return "too many open connections"
	case HostOnly:
		return "a forward to an adopted host only connects to that host"
	default:
		return "a network error occurred"
	}
}

// FailureOf classifies an error of dialling or listening. It returns 0 for nil.
func FailureOf(err error) Failure {
	var (
		known  Failure
		lookup *net.DNSError
		op     *net.OpError
		timed  net.Error
	)

	switch {
	case err == nil:
		return 0
	case errors.As(err, &known):
		return known
	case errors.As(err, &lookup):
		return UnknownHost
	case errors.As(err, &timed) && timed.Timeout():
		return TimedOut
	case errors.Is(err, errRefused):
		return Refused
	case errors.Is(err, errInUse):
		return InUse
	case errors.Is(err, errNoNetwork), errors.Is(err, errNoHost):
		return Unreachable
	case !errors.As(err, &op) || op.Op != "listen":
		return Failed
	case errors.Is(err, errNotLocal):
		return NotLocal
	case errors.Is(err, fs.ErrPermission):
		return Privileged
	}
	return Failed
}
