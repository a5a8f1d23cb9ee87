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
	// daemonTarget is what launchctl(1) calls the daemon.
	daemonTarget = "system/" + daemonLabel
	daemonFile   = "/Library/LaunchDaemons/" + daemonLabel + ".plist"
	// daemonFolder has the program. It is not /usr/local/bin, which Homebrew gives to a
	// user, who could then replace what root runs.
	daemonFolder  = "/Library/warren"
	daemonProgram = daemonFolder + "/warren"
	// pathsFile puts daemonFolder into the PATH of login shells (path_helper(8)).
	pathsFile = "/etc/paths.d/warren"

	daemonMark = "<!-- Written by warren install; warren uninstall removes it. -->"
	// stateArgument precedes the state folder in the property list.
	stateArgument = "<string>--state</string>\n\t\t<string>"

	// unloadPolls is how many times unload checks that the daemon is gone.
	// Together they last longer than ExitTimeOut.
	unloadPolls = 100
)

// daemonText follows launchd.plist(5). launchd cannot tell exit codes other than 0 apart,
// so runDaemon ends with 0 where starting again cannot help.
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

// propertyList is the definition of a daemon that runs the node of dir.
func propertyList(dir platform.Dir) string {
	return fmt.Sprintf(daemonText, html.EscapeString(string(dir)))
}

// launchd installs the node as a daemon of macOS.
type launchd struct {
	// root is the folder that stands for "/".
	root string
	// launchctl runs that program, and gives what it has printed.
	launchctl func(ctx context.Context, args ...string) (string, error)
	// poll is the time between two looks at a daemon that is being unloaded.
	poll time.Duration
}

func (l launchd) path(name string) string { return filepath.Join(l.root, name) }

// definition is the property list that is installed; empty where there is none.
func (l launchd) definition() (string, error) {
	text, err := os.ReadFile(l.path(daemonFile))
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

// install copies the program and writes the property list, which launchd loads at the next
// boot. With now it starts the daemon. One that runs is restarted if anything has changed.
func (l launchd) install(ctx context.Context, program string, dir platform.Dir, now bool) (changed bool, err error) {
	if _, err := l.definition(); err != nil {
		return false, err
	}
	binary, err := os.ReadFile(program)
	if err != nil {
		return false, fmt.Errorf("read this program: %w", err)
	}
	newProgram, err := writeIfChanged(l.path(daemonProgram), binary, 0o755)
	if err != nil {
		return false, fmt.Errorf("copy the program: %w", err)
	}
	if _, err := writeIfChanged(l.path(pathsFile), []byte(daemonFolder+"\n"), 0o644); err != nil {
		return false, fmt.Errorf("add the program to the PATH: %w", err)
	}
	newDefinition, err := writeIfChanged(l.path(daemonFile), []byte(propertyList(dir)), 0o644)
	if err != nil {
		return false, fmt.Errorf("write the daemon's definition: %w", err)
	}
	changed = newProgram || newDefinition
	// launchd remembers that a daemon was disabled, even after its removal.
	if err := l.do(ctx, "enable", daemonTarget); err != nil {
		return changed, err
	}
	wasRunning := l.active(ctx)
	if newDefinition { // launchd reads it only when it loads the daemon
		if err := l.unload(ctx); err != nil {
			return changed, err
		}
	}
	switch {
	case !now && !wasRunning:
		return changed, nil
	case !l.loaded(ctx):
		if err := l.do(ctx, "bootstrap", "system", daemonFile); err != nil {
			return changed, err
		}
	case newProgram:
		// One request stops and starts it, since this process may end with the old node.
		return changed, l.do(ctx, "kickstart", "-k", daemonTarget)
	}
	return changed, l.do(ctx, "kickstart", daemonTarget)
}

// writeIfChanged replaces a file unless it has that content already. It renames a new
// file into place, since macOS kills a program whose file is overwritten.
func writeIfChanged(path string, content []byte, mode fs.FileMode) (written bool, err error) {
	if old, err := os.ReadFile(path); err == nil && bytes.Equal(old, content) {
		return false, nil
	}
	folder := filepath.Dir(path)
	if err := os.MkdirAll(folder, 0o755); err != nil { // every user's sessions run the program
		return false, err
	}
	if err := os.Chmod(folder, 0o755); err != nil { // whatever the umask is
		return false, err
	}
	return true, disk.Publish(path, content, mode, disk.Rename)
}

// unload waits until the daemon is gone: bootout may return sooner, and until then
// bootstrap fails.
func (l launchd) unload(ctx context.Context) error {
	if !l.loaded(ctx) {
		return nil
	}
	refusal := l.do(ctx, "bootout", daemonTarget)
	for range unloadPolls {
		if !l.loaded(ctx) {
			return ctx.Err()
		}
		retry.Pause(ctx, l.poll)
	}
	return cmp.Or[error](refusal, fault.New(fault.Unavailable, "launchd has not stopped the node").Try("sudo launchctl print "+daemonTarget))
}

func (l launchd) loaded(ctx context.Context) bool {
	_, err := l.launchctl(ctx, "print", daemonTarget)
	return err == nil
}

// active reports whether the daemon has a process.
func (l launchd) active(ctx context.Context) bool {
	printed, err := l.launchctl(ctx, "print", daemonTarget)
	return err == nil && strings.Contains(printed, "\n\tpid = ")
}

// uninstall removes the files, stops the daemon and ends the terminals, in this order: it may
// run in a session that ends with either.
func (l launchd) uninstall(ctx context.Context) error {
	text, err := l.definition()
	if err != nil {
		return err
	}
	for _, name := range []string{daemonFile, pathsFile, daemonProgram} {
		if err := os.Remove(l.path(name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("remove the daemon: %w", err)
		}
	}
	_ = os.Remove(l.path(daemonFolder)) // it stays if somebody keeps other files there
	if err := l.unload(ctx); err != nil {
		return err
	}
	if _, rest, found := strings.Cut(text, stateArgument); found {
		dir, _, _ := strings.Cut(rest, "<")
		_ = os.Remove(platform.Dir(html.UnescapeString(dir)).HolderSocket()) // there is none without terminals
	}
	return nil
}

// do runs launchctl for its effect.
func (l launchd) do(ctx context.Context, args ...string) error {
	printed, err := l.launchctl(ctx, args...)
	if err == nil {
		return nil
	}
	said, _, _ := strings.Cut(strings.TrimSpace(printed), "\n")
	return fault.New(fault.Unavailable, "launchctl %s: %s", strings.Join(args, " "), cmp.Or(said, err.Error())).
		Try("allow warren in System Settings, General, Login Items; then sudo warren install --now")
}

// runDaemon runs node with a bounded log. It gives an error only if launchd should start
// the node again.
func runDaemon(ctx context.Context, dir platform.Dir, node Node) error {
	file, err := openLog(dir)
	if err != nil {
		return err
	}
	defer file.Close()
	err = node(ctx, file, nil)
	if err == nil {
		return nil
	}
	slog.New(slog.NewTextHandler(file, nil)).Error("the node ended", "part", "service", "err", fault.Format(err))
	if final(err) {
		return nil
	}
	return err
}
