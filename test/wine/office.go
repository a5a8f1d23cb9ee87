//go:build linux

package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"warren/internal/retry"
	"warren/internal/testing/waittest"
)

// timeout bounds each command and each wait. Wine is slow on a busy machine.
const timeout = 2 * waittest.Patience

// Where the installer puts things, below C:\.
const (
	programFile = `Program Files\warren\warren.exe`
	stateFolder = `ProgramData\warren`
)

// office is a mesh of the Linux machine hq and, once it is installed, the Windows
// machine desk.
type office struct {
	dir     string // has the installers, and all of hq
	program string // warren for Linux
	user    string // who is logged in on desk
	link    string // desk's invite
	version string // what is installed
}

// newOffice returns when hq can invite.
func newOffice(ctx context.Context, dir string) (*office, error) {
	if os.Getppid() != 1 || os.Getenv("WINEPREFIX") == "" {
		return nil, errors.New("-inside is for the namespaces of " + script + "; try: make wine")
	}
	program, err := filepath.Abs("bin/warren")
	if err != nil {
		return nil, err
	}
	o := &office{dir: dir, program: program}
	// The service runs with its defaults, and takes a machine with only lo for one without
	// a network. Both ends of this cable are here.
	for _, line := range []string{"link add lan type veth peer name switch", "address add 192.168.77.1/24 dev lan", "link set switch up", "link set lan up"} {
		if _, err := o.output(exec.CommandContext(ctx, "ip", strings.Fields(line)...)); err != nil {
			return nil, err
		}
	}
	if _, err := o.hq(ctx, "init", "--name", "office", "--node", "hq"); err != nil {
		return nil, fmt.Errorf("%w; try: make build", err)
	}
	log, err := os.Create(o.path("hq.log"))
	if err != nil {
		return nil, err
	}
	defer log.Close()
	// desk has the default ports.
	node := o.verb(ctx, "up", "--tun", "userspace", "--names", "off", "--listen", ":42000", "--console", "localhost:7790")
	node.Stderr = log
	if err := node.Start(); err != nil {
		return nil, err
	}
	if o.user, err = o.windows(ctx, "cmd", "/c", "echo", "%USERNAME%"); err != nil {
		return nil, err
	}
	return o, until(ctx, "hq invites", func() (err error) {
		o.link, err = o.hq(ctx, "invite", "--no-approval", "--expires", "1d")
		return err
	})
}

func (o *office) path(name string) string { return filepath.Join(o.dir, name) }

// drive is where Linux has a path below C:\.
func drive(path string) string {
	return filepath.Join(os.Getenv("WINEPREFIX"), "drive_c", strings.ReplaceAll(path, `\`, "/"))
}

func (o *office) verb(ctx context.Context, args ...string) *exec.Cmd {
	return exec.CommandContext(ctx, o.program, append([]string{"--state", o.path("hq")}, args...)...)
}

// hq runs a verb as the technician.
func (o *office) hq(ctx context.Context, args ...string) (out string, err error) {
	err = insist(ctx, func() error {
		out, err = o.output(o.verb(ctx, args...))
		return err
	})
	return out, err
}

// ask is hq with --json.
func (o *office) ask(ctx context.Context, into any, args ...string) error {
	out, err := o.hq(ctx, append([]string{"--json"}, args...)...)
	if err != nil {
		return err
	}
	return json.Unmarshal([]byte(out), into)
}

// windows runs a program as the person at desk.
func (o *office) windows(ctx context.Context, args ...string) (string, error) {
	cmd := exec.CommandContext(ctx, "wine", args...)
	cmd.Dir = o.dir
	return o.output(cmd)
}

// output runs a command. It prints into files: a pipe would stay open for as long as
// anything lives that Wine has started meanwhile.
func (o *office) output(cmd *exec.Cmd) (string, error) {
	var files [2]*os.File
	for i := range files {
		f, err := os.CreateTemp(o.dir, "output")
		if err != nil {
			return "", err
		}
		defer func() { _, _ = f.Close(), os.Remove(f.Name()) }()
		files[i] = f
	}
	cmd.Stdout = files[0]
	cmd.Stderr = files[1]
	if err := cmd.Start(); err != nil {
		return "", err
	}
	defer time.AfterFunc(timeout, func() { _ = cmd.Process.Kill() }).Stop()
	err := cmd.Wait()
	out := text(files[0].Name())
	said := text(files[1].Name())
	if err != nil {
		return out, fmt.Errorf("%s: %w: %s %s", cmd, err, out, said)
	}
	return out, nil
}

// text is what a file holds; empty if there is none.
func text(path string) string {
	content, _ := os.ReadFile(path)
	return string(bytes.TrimSpace(content))
}

// exitCode returns the exit code in a command's error, or -1 if the command did not end by itself.
func exitCode(err error) int {
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		return exit.ExitCode()
	}
	if err != nil {
		return -1
	}
	return 0
}

// msiexec runs the installer silently and returns its log. The arguments are a part of
// a command line as one types it, since msiexec reads quotes in its own way.
func (o *office) msiexec(ctx context.Context, arguments string, want int) (log string, err error) {
	_ = os.Remove(o.path("msi.log"))
	// The installer acts as SYSTEM, so it must not heed the variables of whoever starts it.
	batch := "@set WARREN_STATE=C:\\elsewhere\r\n@msiexec " + arguments + " /qn /l*v msi.log\r\n@echo %ERRORLEVEL%\r\n"
	if err := os.WriteFile(o.path("msi.cmd"), []byte(batch), 0o600); err != nil {
		return "", err
	}
	out, err := o.windows(ctx, "cmd", "/c", "msi.cmd")
	log = text(o.path("msi.log"))
	if out != strconv.Itoa(want) {
		said := slices.DeleteFunc(strings.Split(log, "\n"), func(line string) bool { return !strings.Contains(line, "warren.exe: ") })
		return log, errors.Join(err, fmt.Errorf("msiexec %s ended with %q, want %d\n%s", arguments, out, want, strings.Join(said, "\n")))
	}
	return log, nil
}

// online waits until desk runs a command for hq.
func (o *office) online(ctx context.Context) error {
	return until(ctx, "desk is online", func() error {
		type device struct {
			Name            string
			Online, Revoked bool
		}
		var devices []device
		if _, err := o.onDesk(ctx, "cmd", "/c", "exit"); err != nil {
			return err
		}
		if err := o.ask(ctx, &devices, "devices"); err != nil {
			return err
		}
		devices = slices.DeleteFunc(devices, func(d device) bool { return d.Revoked })
		if len(devices) != 2 || !devices[0].Online || !devices[1].Online {
			return fmt.Errorf("the devices are %v", devices)
		}
		return nil
	})
}

// onDesk runs a command through the mesh.
func (o *office) onDesk(ctx context.Context, args ...string) (string, error) {
	return o.hq(ctx, append([]string{"shell", "desk", "--user", o.user, "-n", "--"}, args...)...)
}

func (o *office) terminal(ctx context.Context) error {
	return insist(ctx, func() error { return o.typeInto(ctx) })
}

// typeInto opens a terminal on desk, types a command at its prompt, and waits for the answer.
func (o *office) typeInto(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	// Wine's PowerShell is a stub, and its pseudo consoles give a program no standard handles.
	cmd := o.verb(ctx, "shell", "desk", "--user", o.user, "-t", "--", "cmd", "/c", "cmd <CONIN$ >CONOUT$")
	keys, err := cmd.StdinPipe()
	if err != nil {
		return err
	}
	screen, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	cmd.Stderr = cmd.Stdout
	if err := cmd.Start(); err != nil {
		return err
	}
	var seen []byte
	for _, turn := range [][2]string{{">", "echo %OS%\r"}, {"Windows_NT", "exit 3\r"}} {
		for more := make([]byte, 4096); err == nil && !bytes.Contains(seen, []byte(turn[0])); {
			var n int
			n, err = screen.Read(more)
			seen = append(seen, more[:n]...)
		}
		if err == nil {
			_, err = io.WriteString(keys, turn[1])
		}
	}
	rest, _ := io.ReadAll(screen)
	if ended := cmd.Wait(); err != nil || exitCode(ended) != 3 {
		return errors.Join(fmt.Errorf("the terminal showed %q", append(seen, rest...)), err, ended)
	}
	return nil
}

// service is the Linux process of desk's service; 0 if there is none.
func service() int { return process("warren.exe\x00up\x00--service") }

// process is the one with these words in its command line. Only the scenario's own are to be seen.
func process(words string) int {
	all, _ := filepath.Glob("/proc/[0-9]*/cmdline")
	for _, path := range all {
		if strings.Contains(text(path), words) {
			pid, _ := strconv.Atoi(filepath.Base(filepath.Dir(path)))
			return pid
		}
	}
	return 0
}

// until repeats a check until it passes.
func until(ctx context.Context, what string, check func() error) error {
	for end := time.Now().Add(timeout); ; retry.Pause(ctx, 100*time.Millisecond) {
		err := check()
		if err == nil {
			return nil
		}
		if ctx.Err() != nil || time.Now().After(end) {
			return fmt.Errorf("waited in vain until %s: %w", what, err)
		}
	}
}

// insist repeats a verb that ends as "unavailable": on a busy machine a node may not
// answer in the time that verbs allow.
func insist(ctx context.Context, verb func() error) (err error) {
	const unavailable = 6
	_ = until(ctx, "a node answers", func() error {
		if err = verb(); exitCode(err) == unavailable {
			return err
		}
		return nil
	})
	return err
}

// showLogs prints the end of what the nodes said.
func (o *office) showLogs() {
	logs, _ := filepath.Glob(drive(stateFolder + `\logs\*.log`))
	for _, path := range append(logs, o.path("hq.log")) {
		lines := strings.Split(text(path), "\n")
		fmt.Printf("== %s\n%s\n", filepath.Base(path), strings.Join(lines[max(0, len(lines)-30):], "\n"))
	}
}
