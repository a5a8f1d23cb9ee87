package gate

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// inRepository returns the full path of a file. It also looks at the file, so that Go's
// cache of results notices when it changes.
func inRepository(t *testing.T, name string) string {
	t.Helper()
	path, err := filepath.Abs(filepath.Join("..", "..", name))
	if err != nil {
		t.Fatal(err)
	}
	_, _ = os.Stat(path) // the caller finds out if it is missing
	return path
}

func script(t *testing.T, name string, args ...string) *exec.Cmd {
	t.Helper()
	return exec.CommandContext(t.Context(), inRepository(t, "scripts/"+name), args...)
}

// outcome is how a script ended.
type outcome struct {
	t      *testing.T
	code   int
	output string
}

func run(t *testing.T, cmd *exec.Cmd) outcome {
	t.Helper()
	output, err := cmd.CombinedOutput()
	var exit *exec.ExitError
	if err != nil && !errors.As(err, &exit) {
		t.Fatal(err)
	}
	return outcome{t: t, code: cmd.ProcessState.ExitCode(), output: string(output)}
}

func (o outcome) passed() {
	o.t.Helper()
	if o.code != 0 {
		o.t.Errorf("it ended with %d: %q", o.code, o.output)
	}
}

func (o outcome) failed() {
	o.t.Helper()
	if o.code == 0 {
		o.t.Errorf("it passed: %q", o.output)
	}
}

func (o outcome) says(text string) {
	o.t.Helper()
	if !strings.Contains(o.output, text) {
		o.t.Errorf("it does not say %q: %q", text, o.output)
	}
}

func (o outcome) lacks(text string) {
	o.t.Helper()
	if strings.Contains(o.output, text) {
		o.t.Errorf("it says %q: %q", text, o.output)
	}
}
