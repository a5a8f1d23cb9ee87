//go:build unix

package jobs

import (
	"os"

	"warren/fleet/job"
	"warren/fleet/job/runner"
	"warren/internal/shellword"
	"warren/session"
	"warren/session/account"
	"warren/session/detach"
	"warren/session/login"
)

// runAs starts programs as a terminal does: outside the service's view of the files,
// and with the environment of a login.
func (js *Jobs) runAs(a account.Account) (runner.User, error) {
	v := login.Variables{}
	v.Login(a.Name, a.Home, a.Shell, a.UID, login.Files())
	start := func(path string, argv, environment []string, files []*os.File) (p *os.Process, err error) {
		// The groups are looked up only now, since a directory that hangs delays each question.
		withGroups, err := account.Find(session.Request{Verb: job.Verb, OSUser: a.Name})
		if err != nil {
			return nil, err
		}
		err = js.jobFiles(func() (err error) {
			p, err = withGroups.StartOutsideHome(account.Command{Path: path, Argv: argv, Env: environment, Files: files})
			return err
		})
		return p, err
	}

	user := runner.User{UID: int(a.UID), Environment: v.List(), Start: start, Home: a.Home}
	if a.Restricted() {
		user.Restrict = func(argv []string) []string { return a.ThroughShell(shellword.POSIX(argv...)) }
	}
	return user, nil
}

// jobFiles runs f where the programs of jobs see their files.
func (js *Jobs) jobFiles(f func() error) error {
	if js.machine.Options.HostFiles {
		return detach.Files(f)
	}
	return f()
}
