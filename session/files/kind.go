package files

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"

	"warren/session"
	"warren/session/account"
)

// bufferSize is how much SFTP traffic moves at a time.
const bufferSize = 128 << 10

// Config says how a device serves files.
type Config struct {
	// Helper is how this program is started so that it calls RunHelper: its path,
	// then its name. With /proc/self/exe, users need no access to its folder.
	Helper []string
	// HostFiles lets sessions see what the system's first process sees, where a
	// service manager restricts the node.
	HostFiles bool
}

// Kind serves files on this device.
type Kind struct {
	cfg  Config
	find func(session.Request) (account.Account, error)
	// copies has a *context.CancelCauseFunc for each technician and copy id.
	copies sync.Map
}

// New makes the kind.
func New(cfg Config) *Kind { return &Kind{cfg: cfg, find: account.Find} }

// Verb implements session.Kind.
func (*Kind) Verb() string { return Verb }

// Admit implements session.Admitter.
func (k *Kind) Admit(r session.Request) error {
	_, _, err := k.admit(r, account.Identify)
	return err
}

func (k *Kind) admit(r session.Request, find func(session.Request) (account.Account, error)) (protocol string, user account.Account, err error) {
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
	protocol, user, err := k.admit(r, k.find)
	if err != nil {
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

func serveSFTP(ctx context.Context, s session.Stream, h *helper) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	technician := session.Bytes(ctx, s)
	var copying sync.WaitGroup
	copying.Go(func() {
		if err := pass(h.conn, technician); err != nil {
			cancel(err)
		}
	})
	copying.Go(func() {
		if pass(technician, h.conn) == nil {
			// The technician is gone. Keep the helper going until the reader learns why.
			_ = pass(io.Discard, h.conn)
		}
		if err := h.wait(ctx); err != nil {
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

// pass copies until from ends, and returns why; or nil, if to takes no more.
func pass(to io.Writer, from io.Reader) error {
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

// serveCopy joins the helper to a side connection, which the kernel can splice.
// The stream only carries the end of the session.
func (k *Kind) serveCopy(ctx context.Context, s session.Stream, r session.Request, h *helper) error {
	if r.Accept == nil {
		return fmt.Errorf("a copy needs a side connection: %w", session.ErrInvalid)
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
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
			joined.Go(func() { _ = session.Join(side, h.conn) }) // both ends see how it went
			if err := h.wait(ctx); err != nil {
				return err
			}
			<-ctx.Done()
			return nil
		},
	}.Serve(ctx, s)
}
