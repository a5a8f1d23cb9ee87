package service

import (
	"errors"
	"net"
	"slices"
	"syscall"

	"warren/node/fault"
)

// passing are causes that time may cure: an address or a file system that is
// not there yet, a table that is full.
var passing = []error{ //nolint:gochecknoglobals // a list of numbers
	syscall.EADDRNOTAVAIL, syscall.ENETDOWN, syscall.ENETUNREACH, syscall.ENODEV,
	syscall.EMFILE, syscall.ENFILE, syscall.ENOMEM, syscall.ENOBUFS, syscall.EAGAIN, syscall.EBUSY,
	syscall.EIO, syscall.EROFS, syscall.ENOSPC, syscall.EDQUOT, syscall.ESTALE, syscall.ETIMEDOUT,
}

// Verdict makes the error that ends a node one that its unit starts it again
// after, where time may cure the cause. A unit takes Invalid, Denied and
// NotFound for what can never work.
func Verdict(err error) error {
	var name *net.DNSError
	if !errors.As(err, &name) && !passesHere(err) && !slices.ContainsFunc(passing, func(cause error) bool { return errors.Is(err, cause) }) {
		return err
	}
	f := fault.Of(err)
	if f.Kind != fault.Invalid && f.Kind != fault.Denied && f.Kind != fault.NotFound {
		return err
	}
	f.Kind = fault.Unavailable
	return f
}

// final tells that starting again cannot help, as RestartPreventExitStatus does in the
// unit: invalid options, revoked, no mesh.
func final(err error) bool {
	kind := fault.KindOf(Verdict(err))
	return kind == fault.Invalid || kind == fault.Denied || kind == fault.NotFound
}
