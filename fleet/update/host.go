package update

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"

	jobv1 "warren/api/warren/job/v1"
	"warren/api/warren/job/v1/jobv1connect"
	"warren/fleet/internal/debver"
	"warren/internal/retry"
	"warren/internal/small"
)

const (
	// lockTime is how long a package manager that is in use is waited for.
	lockTime = 10 * time.Minute
	// askTime bounds a program that only tells something.
	askTime = 30 * time.Second
	// systemState is the state folder of a Linux service whose command line names none.
	systemState = "/var/lib/warren"
)

// Node is the local API of this machine's node.
type Node interface {
	jobv1connect.PackageServiceClient
	// Health fails while the node does not answer, or is not ready.
	Health(ctx context.Context) (Health, error)
	// Logs are the files into which a Windows service writes its log and its crashes.
	Logs() (log, crashes string)
}

// Health is what of the mesh a node reaches.
type Health struct {
	Peer       bool `json:"peer"`
	Controller bool `json:"controller"`
	// Leader is true only on a controller, when it knows the leader.
	Leader bool `json:"leader"`
	// Needs is the oldest format that a program has to read to work in the mesh; 0 is any.
	Needs uint32 `json:"-"`
}

// Connect gives the node of a state folder; empty is the system's.
type Connect func(state string) Node

// host is the machine that is updated.
type host struct {
	// root is Program Files on Windows.
	root, os, arch string
	// small tells that it runs the small build.
	small bool
	// services is nil except on Windows.
	services scm
	// run gives what a program has printed.
	run     func(ctx context.Context, name string, args ...string) (string, error)
	free    func(dir string) int64
	locked  func(file string) bool
	connect Connect
}

func thisHost(connect Connect) host {
	root, services := place()
	return host{root: root, services: services, os: runtime.GOOS, arch: runtime.GOARCH, small: small.Build(), run: run, free: freeSpace, locked: recordLocked, connect: connect}
}

func run(ctx context.Context, name string, args ...string) (string, error) {
	cmd := exec.CommandContext(ctx, name, args...)
	// WARREN_UPDATE tells the package's scripts that the node already runs their version.
	cmd.Env = append(os.Environ(), "LC_ALL=C", "DEBIAN_FRONTEND=noninteractive", "WARREN_UPDATE=1")
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	cmd.WaitDelay = 10 * time.Second
	out, err := cmd.Output()
	if err == nil || errors.Is(err, exec.ErrWaitDelay) { // it has left a helper running
		return string(out), nil
	}
	if said := strings.Join(strings.Fields(stderr.String()), " "); said != "" {
		err = fmt.Errorf("%w: %.500s", err, said)
	}
	return string(out), fmt.Errorf("%s: %w", filepath.Base(name), err)
}

func (h host) path(name string) string { return filepath.Join(h.root, name) }

func (h host) ask(ctx context.Context, name string, args ...string) (string, error) {
	ctx, stop := context.WithTimeout(ctx, askTime)
	defer stop()
	return h.run(ctx, name, args...)
}

func (h host) versionOf(ctx context.Context, program string) (string, error) {
	out, err := h.ask(ctx, program, "version", "--json")
	var said struct{ Version string }
	if err == nil && json.Unmarshal([]byte(out), &said) != nil {
		err = errors.New("it does not say its version")
	}
	return said.Version, err
}

// reads refuses a program that is too old for a format. It could not read the policy, and would
// allow nothing, not even the next update. On a controller it would not start.
func (h host) reads(ctx context.Context, program string, format uint32) error {
	if format == 0 {
		return nil
	}
	out, _ := h.ask(ctx, program, "version", "--format") // versions before format 9 refuse the flag
	if newest, _ := strconv.ParseUint(strings.TrimSpace(out), 10, 32); newest < uint64(format) {
		return errors.New("that version cannot read this mesh's policy or records, so it would lock the machine out or stop the controller: use a newer one")
	}
	return nil
}

// installation is how warren runs on a machine.
type installation struct {
	// image is the running program, and program the file that it was started from.
	image, program string
	state          string
	// version is what the program says.
	version string
	// format and recorded are the package that the program belongs to, if any, and its
	// version; recorded is empty while that is only half installed.
	format, recorded string
	held             bool
}

func (h host) survey(ctx context.Context, pid int) (in installation, err error) {
	if in, err = h.manager().origin(pid); err != nil {
		return in, fmt.Errorf("find the node's program: %w", err)
	}
	if in.version, err = h.versionOf(ctx, in.image); err != nil {
		return in, fmt.Errorf("ask the node's program for its version: %w", err)
	}
	if in.program != h.path(packageProgram) {
		return in, nil
	}
	out, _ := h.ask(ctx, "dpkg-query", "--show", "--showformat=${db:Status-Want} ${db:Status-Status} ${Version}", "warren")
	if f := strings.Fields(out); len(f) == 3 && f[1] != "config-files" {
		in.format = deb
		in.held = f[0] == "hold"
		if f[1] == "installed" {
			in.recorded = withoutRevision(f[2])
		}
	} else if exists(h.path("/var/lib/rpm")) || exists(h.path("/usr/lib/sysimage/rpm")) { // or rpm would create a database
		if out, err := h.ask(ctx, "rpm", "--query", "--queryformat=%{VERSION}", "warren"); err == nil {
			in.format = rpm
			in.recorded = out
		}
	}
	return in, nil
}

// Refusal is why an update is not for a machine.
type Refusal struct{ Reason, Hint string }

func (r *Refusal) Error() string { return r.Reason + "; try: " + r.Hint }

// fit returns the package for an installation, or none if that is up to date.
func (h host) fit(in installation, r request) (*Package, *Refusal) {
	current := PackageForm(in.version)
	if Same(in.version, in.recorded) {
		current = in.recorded
	}
	format := in.format
	if h.services != nil {
		format = zipped
	}
	p, found := r.choose(h.arch, format, false)
	smallPackage, hasSmall := r.choose(h.arch, format, true)
	if hasSmall && h.staysSmall(in) {
		p = smallPackage
		found = true
	}
	switch {
	case Same(in.version, r.version) && (in.format == "" || in.recorded == r.version):
		return nil, nil
	case !r.downgrade && current != "" && debver.Compare(r.version, current) < 0:
		return nil, &Refusal{fmt.Sprintf("it runs warren %s, which is newer than %s", current, r.version), "warren update --downgrade"}
	case in.held:
		return nil, &Refusal{"the package warren is held back", "apt-mark unhold warren on that machine"}
	case !found && hasSmall:
		return nil, &Refusal{"it needs the full package, and the update has only the small one", "warren update with the files of dist/ too"}
	case !found:
		kind := strings.TrimSpace(h.arch + " " + format)
		return nil, &Refusal{"the update has no " + kind + " package", "warren update with that package too"}
	default:
		return &p, nil
	}
}

// staysSmall is false for a machine that has needed the programs which the small build leaves out.
// It takes the full package, so that no update leaves it without them.
func (h host) staysSmall(in installation) bool {
	return h.small && !exists(small.Folder(h.path(cmp.Or(in.state, systemState))))
}

// Admit is asked by a node before it accepts the action. What it cannot find out, it
// leaves to the action.
func Admit(ctx context.Context, a *jobv1.Action) *Refusal {
	return thisHost(nil).admit(ctx, a, os.Getpid())
}

func (h host) admit(ctx context.Context, a *jobv1.Action, pid int) *Refusal {
	notService := &Refusal{
		"this node does not run as the systemd service warren, so nothing could restart it",
		"replace the program and restart the node by hand; or sudo warren install there, for later updates",
	}
	switch {
	case h.services != nil:
		notService = &Refusal{
			"this node does not run as the Windows service warren, so nothing could restart it",
			"replace the program and restart the node by hand; or install the MSI there, for later updates",
		}
	case h.os != "linux":
		return &Refusal{"warren updates itself only on Linux and Windows", "install the new version on that machine by hand, or with warren run"}
	case !exists(h.path("/run/systemd/system")):
		return notService
	}
	if s, err := h.manager().service(ctx); err != nil || s.pid != pid {
		return notService
	}
	r, invalid := parse(a)
	if in, err := h.survey(ctx, pid); cmp.Or(invalid, err) == nil {
		_, refusal := h.fit(in, r)
		return refusal
	}
	return nil
}

// busy reports whether another program uses the package manager.
func (h host) busy(format string) bool {
	locks := map[string][]string{deb: {"/var/lib/dpkg/lock-frontend", "/var/lib/dpkg/lock"}, rpm: {"/var/lib/rpm/.rpm.lock"}}
	return slices.ContainsFunc(locks[format], func(name string) bool { return h.locked(h.path(name)) })
}

func (h host) awaitPackageManager(ctx context.Context, format string) error {
	for began := time.Now(); h.busy(format); {
		if time.Since(began) > lockTime || !retry.Pause(ctx, time.Second) {
			return errors.New("another program keeps the package manager locked")
		}
	}
	return nil
}
