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

// runnerUser returns the runner.User for an account. Its programs start as they do in a terminal
// session: with the environment of a login, and outside the service's view of the file system.
func (js *Jobs) runnerUser(a account.Account) (runner.User, error) {
	variables := login.Variables{}
	variables.Login(a.Name, a.Home, a.Shell, a.UID, login.Files())
	start := func(path string, argv, environment []string, files []*os.File) (p *os.Process, err error) {
		// The groups are looked up only when a program starts, because a directory service that
		// hangs delays every lookup.
		withGroups, err := account.Find(session.Request{Verb: job.Verb, OSUser: a.Name})
		if err != nil {
			return nil, err
		}
		err = js.withJobFiles(func() (err error) {
			p, err = withGroups.StartOutsideHome(account.Command{Path: path, Argv: argv, Env: environment, Files: files})
			return err
		})
		return p, err
	}

	user := runner.User{UID: int(a.UID), Environment: variables.List(), Start: start, Home: a.Home}
	if a.Restricted() {
		user.Restrict = func(argv []string) []string { return a.ThroughShell(shellword.POSIX(argv...)) }
	}
	return user, nil
}

// withJobFiles calls f with the view of the file system that the programs of jobs have.
func (js *Jobs) withJobFiles(f func() error) error {
	if js.machine.Options.HostFiles {
		return detach.Files(f)
	}
	return f()
}
