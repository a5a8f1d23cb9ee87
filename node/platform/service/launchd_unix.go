//go:build unix

package service

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"html"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"time"

	"warren/internal/disk"
	"warren/internal/retry"
	"warren/node/fault"
	"warren/node/platform"
)

const (
	daemonLabel = "warren"
	// daemonTarget is the daemon's name for launchctl(1).
	daemonTarget = "system/" + daemonLabel
	daemonFile   = "/Library/LaunchDaemons/" + daemonLabel + ".plist"
	// daemonFolder contains the binary. It is not /usr/local/bin, which Homebrew gives to an
	// ordinary user, who could then replace the binary that root runs.
	daemonFolder  = "/Library/warren"
	daemonProgram = daemonFolder + "/warren"
	// pathsFile puts daemonFolder into the PATH of login shells (path_helper(8)).
	pathsFile = "/etc/paths.d/warren"

	daemonMark = "<!-- Written by warren install; warren uninstall removes it. -->"
	// stateArgument precedes the state folder in the property list.
	stateArgument = "<string>--state</string>\n\t\t<string>"

	// unloadPolls is how many times unloadDaemon checks whether the daemon is gone.
	// Together they last longer than ExitTimeOut.
	unloadPolls = 100
)

// daemonText follows launchd.plist(5). launchd cannot tell exit codes other than 0 apart,
// so runDaemon exits with 0 if a restart cannot help.
const daemonText = `<?xml version="1.0" encoding="UTF-8"?>
<!DOCTYPE plist PUBLIC "-//Apple//DTD PLIST 1.0//EN" "http://www.apple.com/DTDs/PropertyList-1.0.dtd">
` + daemonMark + `
<plist version="1.0">
<dict>
	<key>Label</key>
	<string>` + daemonLabel + `</string>
	<key>ProgramArguments</key>
	<array>
		<string>` + daemonProgram + `</string>
		` + stateArgument + `%s</string>
		<string>up</string>
		<string>--service</string>
	</array>
	<key>RunAtLoad</key>
	<true/>
	<key>KeepAlive</key>
	<dict>
		<key>SuccessfulExit</key>
		<false/>
	</dict>
	<key>ExitTimeOut</key>
	<integer>20</integer>
	<!-- Terminals outlive a restart of the node. -->
	<key>AbandonProcessGroup</key>
	<true/>
	<!-- Without this, macOS throttles the node and the terminals that it starts. -->
	<key>ProcessType</key>
	<string>Interactive</string>
</dict>
</plist>
`

// propertyList returns the definition of a daemon that runs the node of dir.
func propertyList(dir platform.Dir) string {
	return fmt.Sprintf(daemonText, html.EscapeString(string(dir)))
}

// launchd installs the node as a daemon of macOS.
type launchd struct {
	// root is prepended to all paths. It is "/" except in tests.
	root string
	// launchctl runs launchctl(1), and returns its output.
	launchctl func(ctx context.Context, args ...string) (string, error)
	// pollInterval is the time between two checks of a daemon that is being unloaded.
	pollInterval time.Duration
}

func (l launchd) rootedPath(name string) string { return filepath.Join(l.root, name) }

// readDefinition returns the installed property list, or "" if there is none.
func (l launchd) readDefinition() (string, error) {
	text, err := os.ReadFile(l.rootedPath(daemonFile))
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return "", nil
	case err != nil:
		return "", fmt.Errorf("read the daemon's definition: %w", err)
	case !bytes.Contains(text, []byte(daemonMark)):
		return "", fault.New(fault.Conflict, "%s exists, but warren did not write it", daemonFile).Try("move it away")
	}
	return string(text), nil
}

// installDaemon copies the binary and writes the property list, which launchd loads at the next
// boot. With startNow it starts the daemon. A running daemon is restarted if anything has changed.
func (l launchd) installDaemon(ctx context.Context, program string, dir platform.Dir, startNow bool) (changed bool, err error) {
	if _, err := l.readDefinition(); err != nil {
		return false, err
	}

	binary, err := os.ReadFile(program)
	if err != nil {
		return false, fmt.Errorf("read this program: %w", err)
	}
	newProgram, err := writeIfChanged(l.rootedPath(daemonProgram), binary, 0o755)
	if err != nil {
		return false, fmt.Errorf("copy the program: %w", err)
	}

	if _, err := writeIfChanged(l.rootedPath(pathsFile), []byte(daemonFolder+"\n"), 0o644); err != nil {
		return false, fmt.Errorf("add the program to the PATH: %w", err)
	}
	newDefinition, err := writeIfChanged(l.rootedPath(daemonFile), []byte(propertyList(dir)), 0o644)
	if err != nil {
		return false, fmt.Errorf("write the daemon's definition: %w", err)
	}
	changed = newProgram || newDefinition

	// launchd remembers that a daemon was disabled, even after its removal.
	if err := l.runLaunchctl(ctx, "enable", daemonTarget); err != nil {
		return changed, err
	}

	wasRunning := l.isRunning(ctx)
	if newDefinition { // launchd reads it only when it loads the daemon
		if err := l.unloadDaemon(ctx); err != nil {
			return changed, err
		}
	}

	switch {
	case !startNow && !wasRunning: // leave it stopped
		return changed, nil
	case !l.isLoaded(ctx):
		if err := l.runLaunchctl(ctx, "bootstrap", "system", daemonFile); err != nil {
			return changed, err
		}
	case newProgram:
		// One request stops and starts it, since this process may end with the old node.
		return changed, l.runLaunchctl(ctx, "kickstart", "-k", daemonTarget)
	}
	return changed, l.runLaunchctl(ctx, "kickstart", daemonTarget)
}

// writeIfChanged replaces a file unless it has that content already. It renames a new
// file into place, since macOS kills a program whose file is overwritten.
func writeIfChanged(path string, content []byte, mode fs.FileMode) (written bool, err error) {
	if old, err := os.ReadFile(path); err == nil && bytes.Equal(old, content) {
		return false, nil
	}

	folder := filepath.Dir(path)
	if err := os.MkdirAll(folder, 0o755); err != nil { // every user's sessions run the binary
		return false, err
	}
	if err := os.Chmod(folder, 0o755); err != nil { // whatever the umask is
		return false, err
	}
	return true, disk.Publish(path, content, mode, disk.Rename)
}

// unloadDaemon waits until the daemon is gone: bootout may return sooner, and until then
// bootstrap fails.
func (l launchd) unloadDaemon(ctx context.Context) error {
	if !l.isLoaded(ctx) {
		return nil
	}

	bootoutErr := l.runLaunchctl(ctx, "bootout", daemonTarget)
	for range unloadPolls {
		if !l.isLoaded(ctx) {
			return ctx.Err() // nil, unless isLoaded failed only because ctx has ended
		}
		retry.Pause(ctx, l.pollInterval)
	}
	return cmp.Or[error](bootoutErr, fault.New(fault.Unavailable, "launchd has not stopped the node").Try("sudo launchctl print "+daemonTarget))
}

func (l launchd) isLoaded(ctx context.Context) bool {
	_, err := l.launchctl(ctx, "print", daemonTarget)
	return err == nil
}

// isRunning reports whether the daemon has a process.
func (l launchd) isRunning(ctx context.Context) bool {
	printed, err := l.launchctl(ctx, "print", daemonTarget)
	return err == nil && strings.Contains(printed, "\n\tpid = ")
}

// uninstallDaemon removes the files, stops the daemon and ends the terminals. The order matters,
// because it may run in a session that ends with the daemon or the terminals.
func (l launchd) uninstallDaemon(ctx context.Context) error {
	text, err := l.readDefinition()
	if err != nil {
		return err
	}

	for _, name := range []string{daemonFile, pathsFile, daemonProgram} {
		if err := os.Remove(l.rootedPath(name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("remove the daemon: %w", err)
		}
	}
	_ = os.Remove(l.rootedPath(daemonFolder)) // it stays if somebody keeps other files there

	if err := l.unloadDaemon(ctx); err != nil {
		return err
	}

	// Remote terminals live in a separate holder process, which ends when its socket is removed.
	// The socket is in the state folder that the property list named.
	if _, rest, found := strings.Cut(text, stateArgument); found {
		dir, _, _ := strings.Cut(rest, "<")
		_ = os.Remove(platform.Dir(html.UnescapeString(dir)).HolderSocket()) // fails if there is no holder
	}
	return nil
}

// runLaunchctl runs launchctl, and turns a failure into an error with a hint.
func (l launchd) runLaunchctl(ctx context.Context, args ...string) error {
	printed, err := l.launchctl(ctx, args...)
	if err == nil {
		return nil
	}

	firstLine, _, _ := strings.Cut(strings.TrimSpace(printed), "\n")
	return fault.New(fault.Unavailable, "launchctl %s: %s", strings.Join(args, " "), cmp.Or(firstLine, err.Error())).
		Try("allow warren in System Settings, General, Login Items; then sudo warren install --now")
}

// runDaemon runs node with a size-limited log. It returns an error only if launchd should start
// the node again.
func runDaemon(ctx context.Context, dir platform.Dir, node Node) error {
	file, err := openLog(dir)
	if err != nil {
		return err
	}
	defer file.Close()

	var noSessionEvents <-chan struct{} // only Windows reports log-ins and locks
	err = node(ctx, file, noSessionEvents)
	if err == nil {
		return nil
	}

	slog.New(slog.NewTextHandler(file, nil)).Error("the node ended", "part", "service", "err", fault.Format(err))
	if isPermanent(err) { // invalid options, a revoked machine, or no mesh
		return nil
	}
	return err
}
