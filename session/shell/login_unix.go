//go:build unix

package shell

import (
	"context"
	"errors"
	"fmt"
	"os"

	"warren/session"
	"warren/session/login"
	"warren/session/pam"
)

// logInAndRun starts the child in a PAM session. If PAM fails, root goes on without one,
// and for anybody else the error is a *session.EndError.
func (p *process) logInAndRun(ctx context.Context, asked request, as runAs, r session.Request, files []*os.File) error {
	err := p.logIn(ctx, as, r, files[0])
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	if err == nil {
		err = p.run(ctx, asked, as, r, files)
	}
	if !errors.Is(err, pam.ErrNoSession) {
		return err
	}

	if as.UID != 0 {
		return &session.EndError{Reason: err.Error() + "; --user root, and read the device's authentication log"}
	}
	p.logOut()
	p.warnings = fmt.Sprintf("warren: %v; root continues without one. Check /etc/pam.d/su and the authentication log\n", err)
	return p.run(ctx, asked, as, r, files)
}

// logIn opens a PAM session where the system has PAM. Root's commands without a terminal
// get none, so that they stay quick, and work whatever PAM is set up to do.
func (p *process) logIn(ctx context.Context, as runAs, r session.Request, input *os.File) (err error) {
	isRootCommand := as.UID == 0 && p.terminal == nil
	if !as.Change || len(as.helper) == 0 || isRootCommand {
		return nil
	}

	cfg := pam.Config{Account: as.Account, From: "warren/" + r.Technician, Mark: "WARREN_SESSION=" + r.ID.String(), Helper: as.helper, Timeout: pamTime}
	if as.UID == 0 {
		cfg.Timeout = rootPAMTime
	}
	if p.terminal != nil {
		cfg.Terminal = input
	}
	p.login, err = pam.Open(ctx, cfg)
	if errors.Is(err, pam.ErrNoSession) {
		return err
	}
	return nil
}

func (p *process) logOut() {
	if p.login != nil {
		p.login.Close()
		p.login = nil
	}
}

// environment is all a child gets, nothing of the node's own: what sshd and PAM
// would give a login, in their order. What the technician's side sends comes
// first, so this machine's files have the last word, also on the language.
func (a runAs) environment(asked request, r session.Request, opened *pam.Session) login.Variables {
	v := login.Variables{}
	v.Set(asked.environment...)
	if asked.terminal {
		v.Set("TERM=" + asked.term)
	}
	v.Login(a.Name, a.Home, a.Shell, a.UID, a.files)
	if opened != nil {
		v.Set(opened.Environment...)
	}
	if asked.agentSocket != "" {
		v.Set("SSH_AUTH_SOCK=" + asked.agentSocket)
	}
	v.Set("WARREN_SESSION="+r.ID.String(), "WARREN_TECHNICIAN="+r.Technician)
	return v
}
