package winpkg

import (
	"context"
	"fmt"
	"time"

	"golang.org/x/sys/windows"

	fleetv1 "warren/api/warren/fleet/v1"
)

// WingetSource holds the options that restrict winget to its own source. They leave out the Store,
// which needs a user's account.
const WingetSource = " --source winget --accept-source-agreements --disable-interactivity"

// These limit the duration and the output, in bytes, of one query to a package manager.
const (
	queryTimeout = 4 * time.Minute
	maxOutput    = 1 << 20
)

const (
	// chocoFoundOutdated is Chocolatey's exit code if it has found outdated packages and its
	// feature useEnhancedExitCodes is on.
	chocoFoundOutdated = 2
	// wingetFoundNothing is winget's exit code if no installed program matches.
	wingetFoundNothing = 0x8A150014
)

// Find returns the path of a package manager's executable and the environment variables that it
// needs. It returns ErrNotInstalled if the machine lacks that manager.
func (f Folders) Find(manager string) (path string, env []string, err error) {
	if manager == Choco {
		path, err = f.Choco()
	} else {
		path, env, err = f.Winget()
	}

	if path == "" && err == nil {
		err = ErrNotInstalled
	}
	return path, env, err
}

// Outdated asks a package manager, at low priority, which installed programs have a newer version.
// Together with an error, it still returns the programs that it could read. The error may be
// ErrNotInstalled.
func (f Folders) Outdated(ctx context.Context, manager string) ([]*fleetv1.OutdatedProgram, error) {
	path, env, err := f.Find(manager)
	if err != nil {
		return nil, err
	}

	args := "upgrade" + WingetSource // without a package name, upgrade only lists
	parse := ParseWinget
	if manager == Choco {
		args = "outdated --limit-output"
		parse = ParseChoco
	}

	output, code, err := captureOutput(ctx, path, args, env)
	if err != nil {
		return nil, fmt.Errorf("ask %s for outdated programs: %w", manager, err)
	}

	programs, err := parse(output)
	hasAnswered := code == 0 || code == wingetFoundNothing || code == chocoFoundOutdated && len(programs) > 0
	if !hasAnswered {
		return programs, fmt.Errorf("%s cannot list the outdated programs (%s); run it on the machine as root to see why", manager, CodeText(code))
	}
	return programs, err
}

// captureOutput runs a program that changes nothing, and returns what it prints and its exit code.
func captureOutput(ctx context.Context, path, args string, env []string) (output string, code uint32, _ error) {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()

	var out boundedOutput
	cmd, err := Command(ctx, &out, path, args, env...)
	if err != nil {
		return "", 0, err
	}
	// winget changes the code page of its console, so it gets a hidden one of its own.
	cmd.SysProcAttr.CreationFlags = windows.BELOW_NORMAL_PRIORITY_CLASS | windows.CREATE_NO_WINDOW

	err = cmd.Run()
	switch {
	case ctx.Err() != nil:
		return "", 0, fmt.Errorf("it did not answer within %.0f minutes; check the machine's network and proxy", queryTimeout.Minutes())
	case cmd.ProcessState == nil:
		return "", 0, err
	case len(out) == maxOutput:
		return "", 0, fmt.Errorf("it printed more than %d MiB; run it on the machine to see why", maxOutput>>20)
	}
	return string(out), uint32(cmd.ProcessState.ExitCode()), nil
}

// boundedOutput keeps the first maxOutput bytes that are written to it.
type boundedOutput []byte

func (b *boundedOutput) Write(p []byte) (int, error) {
	*b = append(*b, p[:min(len(p), maxOutput-len(*b))]...)
	return len(p), nil
}
