package harness

import (
	"encoding/json"
	"errors"
	"fmt"
	"os/exec"
	"strings"
)

// Result is the exit code and the output of a command.
type Result struct {
	Code           int
	Stdout, Stderr string
}

func (r Result) String() string {
	return fmt.Sprintf("exit code %d\nstdout: %s\nstderr: %s", r.Code, r.Stdout, r.Stderr)
}

// Run runs a command to its end. It fails if the command cannot start or a signal ends it, as
// the end of its context does. An exit code other than 0 is no error.
func Run(cmd *exec.Cmd) (Result, error) {
	var stdout, stderr strings.Builder
	cmd.Stdout = &stdout
	cmd.Stderr = &stderr
	err := cmd.Run()

	result := Result{Code: cmd.ProcessState.ExitCode(), Stdout: stdout.String(), Stderr: stderr.String()}
	var exit *exec.ExitError
	if err == nil || (errors.As(err, &exit) && exit.Exited()) {
		return result, nil
	}
	return result, fmt.Errorf("%s did not run to its end: %w\n%v", cmd, err, result)
}

// RunJSON runs a command that has to succeed, and decodes its output unless into is nil.
func RunJSON(cmd *exec.Cmd, into any) error {
	result, err := Run(cmd)
	if err != nil {
		return err
	}
	return result.decode(cmd.Args, into)
}

func (r Result) decode(args []string, into any) error {
	if r.Code != 0 {
		return fmt.Errorf("%s: %v", strings.Join(args, " "), r)
	}
	if into == nil {
		return nil
	}
	return json.Unmarshal([]byte(r.Stdout), into)
}
