package files

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"

	"warren/session"
	"warren/session/account"
	"warren/session/pam"
)

// bufferSize is how much SFTP traffic moves at a time.
const bufferSize = 128 << 10

// Config says how a device serves files.
type Config struct {
	// Helper is the command that starts this binary so that it calls RunHelper: its path, and then
	// its name. With /proc/self/exe as the path, users need no access to the binary's folder.
	Helper []string
	// HostFiles gives sessions the file system as process 1 sees it, even if a service manager
	// restricts the node's own view.
	HostFiles bool
}

// Kind serves the sessions in which a technician reads and writes this device's files, by SFTP or
// by the protocol of `warren cp`. It passes the bytes to a helper process, which runs as the OS
// user that the policy grants.
type Kind struct {
	cfg         Config
	findAccount func(session.Request) (account.Account, error)
	askPAM      func(ctx context.Context, r session.Request, hostFiles bool) error
	// copies maps a technician and copy ID to the *context.CancelCauseFunc of the running session,
	// so that a resumed copy can end its predecessor.
	copies sync.Map
}

// New makes the kind.
func New(cfg Config) *Kind { return &Kind{cfg: cfg, findAccount: account.Find, askPAM: pam.Check} }

// Verb implements session.Kind.
func (*Kind) Verb() string { return Verb }

// Admit implements session.Admitter. It checks the protocol and the OS user before connecting.
func (k *Kind) Admit(r session.Request) error {
	_, _, err := k.checkRequest(r, account.Identify)
	return err
}

func (k *Kind) checkRequest(r session.Request, find func(session.Request) (account.Account, error)) (protocol string, user account.Account, err error) {
	if protocol, err = protocolOf(r.Payload); err != nil {
		return "", user, err
	}
	if len(k.cfg.Helper) == 0 {
		return "", user, &session.Refusal{Cause: session.CauseUnsupported, Verb: r.Verb, User: r.OSUser}
	}

	user, err = find(r)
	return protocol, user, err
}

// Serve implements session.Kind.
func (k *Kind) Serve(ctx context.Context, s session.Stream, r session.Request) error {
	protocol, user, err := k.checkRequest(r, k.findAccount)
	if err != nil {
		return err
	}
	if err := k.askPAM(ctx, r, k.cfg.HostFiles); err != nil {
		return err
	}

	h, err := startHelper(k.cfg, user, protocol)
	if err != nil {
		return &session.EndError{Reason: fmt.Sprintf("the device cannot run warren as the user %q: %.120v", user.Name, err)}
	}
	defer func() {
		if summary := h.stop(ctx); summary != "" && r.Summary != nil {
			r.Summary(summary)
		}
	}()

	if protocol == protocolSFTP {
		return serveSFTP(ctx, s, h)
	}
	return k.serveCopy(ctx, s, r, h)
}

// serveSFTP copies between the session and the helper until either ends.
func serveSFTP(ctx context.Context, s session.Stream, h *helper) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	technician := session.Bytes(ctx, s)

	var copying sync.WaitGroup
	copying.Go(func() {
		if err := copyUntilError(h.conn, technician); err != nil {
			cancel(err)
		}
	})
	copying.Go(func() {
		if writeFailed := copyUntilError(technician, h.conn) == nil; writeFailed {
			// The technician is gone. Drain the helper until the other goroutine has read the
			// reason.
			_ = copyUntilError(io.Discard, h.conn)
		}
		if err := h.waitForExit(ctx); err != nil {
			cancel(err)
		}
		cancel(io.EOF)
	})

	<-ctx.Done()
	h.conn.Close()
	copying.Wait()
	if err := context.Cause(ctx); !errors.Is(err, io.EOF) {
		return err
	}
	return nil
}

// copyUntilError copies until reading or writing fails. It returns a read error, including io.EOF,
// but nil after a write error.
func copyUntilError(to io.Writer, from io.Reader) error {
	buffer := make([]byte, bufferSize)
	for {
		n, err := from.Read(buffer)
		if err != nil {
			return err
		}
		if _, err := to.Write(buffer[:n]); err != nil {
			return nil
		}
	}
}

// serveCopy joins the helper to a side connection: an extra TCP connection of the session, which
// the kernel can splice. The stream only carries the end of the session, so any message is invalid.
func (k *Kind) serveCopy(ctx context.Context, s session.Stream, r session.Request, h *helper) error {
	if r.Accept == nil {
		return fmt.Errorf("a copy needs a side connection: %w", session.ErrInvalid)
	}

	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)

	// End an earlier session of the same copy, whose loss may not have been noticed yet.
	id := string(r.TechnicianKey) + string(r.Payload)
	if earlier, ok := k.copies.Swap(id, &cancel); ok {
		(*earlier.(*context.CancelCauseFunc))(session.ErrLost)
	}
	defer k.copies.CompareAndDelete(id, &cancel)

	return session.Work{
		Take: func(context.Context, []byte) error { return session.ErrInvalid },
		Run: func(ctx context.Context) error {
			side, _, err := r.Accept(ctx)
			if err != nil {
				return err
			}

			var joined sync.WaitGroup
			defer joined.Wait()
			defer side.Close()
			defer h.conn.Close()
			joined.Go(func() { _ = session.Join(side, h.conn) }) // both ends see any failure themselves

			if err := h.waitForExit(ctx); err != nil {
				return err
			}
			<-ctx.Done() // the technician's side ends the session
			return nil
		},
	}.Serve(ctx, s)
}
