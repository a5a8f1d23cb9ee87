package pam

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"

	"golang.org/x/sys/unix"

	"warren/session"
	"warren/session/account"
	"warren/session/detach"
)

// admittedCode is su's exit code if it is only to check an account, and PAM has admitted that.
const admittedCode = 77

// Check applies PAM's account rules to r's user as to a remote login, and opens no session. Its
// error is a *session.EndError, unless ctx has ended. It admits root, and every user if the node is
// not root or the system has no PAM. With hostFiles, PAM sees the files as process 1 does.
func Check(ctx context.Context, r session.Request, hostFiles bool) error {
	if r.OSUser == session.Root || os.Geteuid() != 0 {
		return nil
	}

	check := func() error { return checkAccount(ctx, r) }
	var err error
	if hostFiles {
		err = detach.Files(check)
	} else {
		err = check()
	}

	switch {
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case err != nil:
		return Refusal(fmt.Errorf("%w: %w", ErrNoSession, err))
	}
	return nil
}

func checkAccount(ctx context.Context, r session.Request) error {
	su := findSu()
	if su == "" {
		return nil
	}

	s := &Session{cfg: Config{Account: account.Account{Name: r.OSUser}, Remote: RemoteHost(r), Mark: "WARREN_SESSION=" + r.ID.String(), Timeout: Timeout}}
	if err := s.startSu(su, admittedCode); err != nil {
		return err
	}

	// su reaches the placeholder only if the library is not at work in it.
	err := cmp.Or(s.awaitReport(ctx), errNotPreloaded)
	if _, exited := errors.AsType[suMessage](err); !exited {
		s.abort()
		return err
	}

	_ = s.socket.Close()
	_ = unix.Kill(-s.su.Pid, unix.SIGKILL) // in case it has only flooded the socket
	if state, waitErr := s.su.Wait(); waitErr == nil && state.ExitCode() == admittedCode {
		return nil
	}
	return err
}
