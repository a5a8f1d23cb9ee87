package service

import (
	"errors"
	"net"
	"slices"
	"syscall"

	"warren/node/fault"
)

// transientErrors may go away with time, as when an address or a file system is not ready yet, or a
// kernel table is full.
var transientErrors = []error{ //nolint:gochecknoglobals // a list of numbers
	syscall.EADDRNOTAVAIL, syscall.ENETDOWN, syscall.ENETUNREACH, syscall.ENODEV,
	syscall.EMFILE, syscall.ENFILE, syscall.ENOMEM, syscall.ENOBUFS, syscall.EAGAIN, syscall.EBUSY,
	syscall.EIO, syscall.EROFS, syscall.ENOSPC, syscall.EDQUOT, syscall.ESTALE, syscall.ETIMEDOUT,
}

// Verdict adjusts the error that ends a node, so that the service manager restarts the node if the
// cause is transient. The kinds Invalid, Denied and NotFound have exit codes that prevent a
// restart, so for a transient cause they become Unavailable.
func Verdict(err error) error {
	var dnsErr *net.DNSError
	isTransient := errors.As(err, &dnsErr) || isTransientOSError(err) ||
		slices.ContainsFunc(transientErrors, func(cause error) bool { return errors.Is(err, cause) })
	if !isTransient {
		return err
	}

	f := fault.Of(err)
	if f.Kind != fault.Invalid && f.Kind != fault.Denied && f.Kind != fault.NotFound {
		return err
	}
	f.Kind = fault.Unavailable
	return f
}

// isPermanent reports whether a restart cannot help, because the options are invalid, the machine
// is revoked, or it is in no mesh. It matches RestartPreventExitStatus in the systemd unit.
func isPermanent(err error) bool {
	kind := fault.KindOf(Verdict(err))
	return kind == fault.Invalid || kind == fault.Denied || kind == fault.NotFound
}
