package harness

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
)

// The Makefile names the binaries under test in these environment variables.
const (
	nodeBinaryVariable    = "WARREN_TEST_BINARY"
	commandBinaryVariable = "WARREN_TEST_COMMAND_BINARY"
)

// Binaries are the builds of warren that a machine runs.
type Binaries struct {
	// Node runs nodes, and the commands that stream.
	Node string
	// Command runs the other commands, if it is set. Under the race detector it is an ordinary
	// build, which starts much faster.
	Command string
}

// choose returns the binary for a command line.
func (b Binaries) choose(args []string) string {
	streaming := []string{"up", "demo", "shell", "cp", "forward", "socks", "sessions", "run", "top"}
	streams := slices.ContainsFunc(args, func(arg string) bool { return slices.Contains(streaming, arg) })
	if streams || b.Command == "" {
		return b.Node
	}
	return b.Command
}

// InstallBinaries copies the binaries under test into dir, where every user can run them. If the
// environment names none, it builds one. It then names the copies in the environment, so that a
// test that runs itself in another process builds nothing. TestMain calls it.
func InstallBinaries(ctx context.Context, dir string) (Binaries, error) {
	if err := os.Chmod(dir, 0o755); err != nil {
		return Binaries{}, err
	}

	installed := Binaries{Node: filepath.Join(dir, "node", "warren")}
	err := installBinary(ctx, nodeBinaryVariable, installed.Node)
	if err == nil && os.Getenv(commandBinaryVariable) != "" {
		installed.Command = filepath.Join(dir, "command", "warren")
		err = installBinary(ctx, commandBinaryVariable, installed.Command)
	}
	return installed, err
}

func installBinary(ctx context.Context, variable, path string) error {
	source := os.Getenv(variable)
	if source == "" {
		source = filepath.Dir(path) + ".built"
		if err := Build(ctx, source, ""); err != nil {
			return err
		}
	}

	// Unlike os.Mkdir and os.WriteFile, install(1) ignores the umask.
	if err := RunJSON(exec.CommandContext(ctx, "install", "-d", "-m", "755", filepath.Dir(path)), nil); err != nil {
		return err
	}
	if err := RunJSON(exec.CommandContext(ctx, "install", "-m", "755", source, path), nil); err != nil {
		return err
	}
	return os.Setenv(variable, path)
}

// Build compiles warren from this tree, with the race detector if the caller has it.
func Build(ctx context.Context, path, linkerFlags string) error {
	args := []string{"build", "-ldflags=-s -w " + linkerFlags, "-o", path}
	if Race {
		args = append(args, "-race")
	}
	return RunJSON(exec.CommandContext(ctx, "go", append(args, "warren/cmd/warren")...), nil)
}
