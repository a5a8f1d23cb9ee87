package jobs

import (
	"os"

	"golang.org/x/sys/windows"

	"warren/fleet/job/runner"
	"warren/session/account"
)

// runAs starts programs as a terminal does, but suspended.
func (*Jobs) runAs(a account.Account) (runner.User, error) {
	environment, err := a.Environment()
	start := func(path string, argv, environment []string, files []*os.File) (*os.Process, error) {
		return a.StartWith(account.Command{Path: path, Argv: argv, Env: environment, Files: files}, account.Options{Flags: windows.CREATE_SUSPENDED})
	}
	return runner.User{Environment: environment, Start: start, LookPath: a.LookPath}, err
}

// jobFiles runs f: programs see the same files as the node.
func (*Jobs) jobFiles(f func() error) error { return f() }
