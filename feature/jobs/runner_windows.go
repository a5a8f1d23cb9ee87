package jobs

import (
	"os"

	"golang.org/x/sys/windows"

	"warren/fleet/job/runner"
	"warren/session/account"
)

// runnerUser returns the runner.User for an account. Its programs start as they do in a terminal
// session, but suspended.
func (*Jobs) runnerUser(a account.Account) (runner.User, error) {
	environment, err := a.Environment()
	start := func(path string, argv, environment []string, files []*os.File) (*os.Process, error) {
		return a.StartWith(account.Command{Path: path, Argv: argv, Env: environment, Files: files}, account.Options{Flags: windows.CREATE_SUSPENDED})
	}
	return runner.User{Environment: environment, Start: start, LookPath: a.LookPath}, err
}

// withJobFiles only calls f, because on Windows the programs of jobs see the same files as the
// node.
func (*Jobs) withJobFiles(f func() error) error { return f() }
