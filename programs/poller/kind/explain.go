package kind

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"syscall"

	"warren/internal/destination"
)

// Explain turns a network error into one that says in plain words why the source's target gave no
// answer. Other errors, and nil, are returned unchanged.
func (s Source) Explain(err error) error {
	var (
		dnsErr   *net.DNSError
		opErr    *net.OpError
		notTLS   tls.RecordHeaderError
		address  = s.Target.Host
		isEither = func(a, b error) bool { return errors.Is(err, a) || errors.Is(err, b) }
	)
	if s.Target.Port != 0 {
		address = s.Target.Address()
	}

	switch {
	case errors.Is(err, destination.ErrMetadata):
		return fmt.Errorf("%s is not polled: %w", s.Target.Host, destination.ErrMetadata)
	case isEither(syscall.EMFILE, syscall.ENFILE):
		return fmt.Errorf("%w: it has too many open files", ErrUnable)
	case errors.As(err, &dnsErr) && dnsErr.IsNotFound:
		return fmt.Errorf("name not found: the poller's DNS server does not know %s", s.Target.Host)
	case dnsErr != nil:
		return fmt.Errorf("name not resolved: the poller's DNS server gives no usable answer for %s", s.Target.Host)
	case errors.Is(err, syscall.ECONNREFUSED):
		return fmt.Errorf("connection refused: nothing listens at %s", address)
	case isEither(syscall.EHOSTUNREACH, syscall.ENETUNREACH):
		return fmt.Errorf("unreachable: %s is switched off, or the poller has no route to it", s.Target.Host)
	case isEither(context.DeadlineExceeded, os.ErrDeadlineExceeded), isEither(context.Canceled, syscall.ETIMEDOUT):
		return fmt.Errorf("timeout: %s has not answered in time", address)
	case isEither(io.EOF, io.ErrUnexpectedEOF), isEither(syscall.ECONNRESET, syscall.EPIPE):
		return fmt.Errorf("connection closed: %s hung up before it had answered in full", address)
	case errors.As(err, &notTLS):
		return fmt.Errorf("%s does not speak TLS", address)
	case errors.As(err, &opErr) && opErr.Op == "remote error" && opErr.Err.Error() == "tls: certificate required": // this alert has no exported type
		return ErrClientCertificate
	case errors.As(err, &opErr) && opErr.Op == "remote error":
		return fmt.Errorf("%s refuses the handshake (%w); only --insecure allows old versions and ciphers", address, opErr.Err)
	case err != nil && strings.Contains(err.Error(), "tls: server selected unsupported protocol version"): // this error has no type
		return fmt.Errorf("%s speaks only an old version of TLS; only --insecure allows old versions and ciphers", address)
	}
	return err
}
