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

// logInAndRun starts the child in a PAM session. If PAM fails, root continues without a session,
// and for any other user the error is a *session.EndError.
func (p *process) logInAndRun(ctx context.Context, req request, as runAs, r session.Request, files []*os.File) error {
	err := p.logIn(ctx, as, r, files[0])
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	if err == nil {
		err = p.startChild(ctx, req, as, r, files)
	}
	if !errors.Is(err, pam.ErrNoSession) {
		return err
	}

	if as.UID != 0 {
		return pam.Refusal(err)
	}
	p.logOut()
	p.warnings = fmt.Sprintf("warren: %v; root continues without one. Check /etc/pam.d/su and the authentication log\n", err)
	return p.startChild(ctx, req, as, r, files)
}

// logIn opens a PAM session if the system has PAM. Root's commands without a terminal get none, so
// that they stay quick, and work however PAM is configured.
func (p *process) logIn(ctx context.Context, as runAs, r session.Request, input *os.File) (err error) {
	isRootCommand := as.UID == 0 && p.terminal == nil
	switchesUser := as.Change
	if !switchesUser || len(as.helper) == 0 || isRootCommand {
		return nil
	}

	cfg := pam.Config{Account: as.Account, From: "warren/" + r.Technician, Mark: "WARREN_SESSION=" + r.ID.String(), Helper: as.helper, Timeout: pamTimeout}
	if as.UID == 0 {
		cfg.Timeout = rootPAMTimeout
	} else {
		cfg.Remote = pam.RemoteHost(r)
	}
	if p.terminal != nil {
		cfg.Terminal = input
	}

	// ErrNoSession means that PAM has failed. The only other error means that there is no PAM.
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

// loginEnvironment returns the child's whole environment, which inherits nothing from the node. It
// has the variables that sshd and PAM would set, in their order. The technician's variables come
// first, so this machine's files override them, even for the language.
func (a runAs) loginEnvironment(req request, r session.Request, pamSession *pam.Session) login.Variables {
	v := login.Variables{}
	v.Set(req.environment...)
	if req.terminal {
		v.Set("TERM=" + req.term)
	}

	v.Login(a.Name, a.Home, a.Shell, a.UID, a.files)
	if pamSession != nil {
		v.Set(pamSession.Environment...)
	}

	if req.agentSocket != "" {
		v.Set("SSH_AUTH_SOCK=" + req.agentSocket)
	}
	v.Set("WARREN_SESSION="+r.ID.String(), "WARREN_TECHNICIAN="+r.Technician)
	return v
}
