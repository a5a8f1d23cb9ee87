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
	// lockTimeout is how long an update waits for a package manager that is in use.
	lockTimeout = 10 * time.Minute
	// queryTimeout limits a command that only prints information.
	queryTimeout = 30 * time.Second
	// defaultStateDir is the state folder of a Linux service whose command line names none.
	defaultStateDir = "/var/lib/warren"
)

// Node is the local API of this machine's node.
type Node interface {
	jobv1connect.PackageServiceClient
	// Health fails while the node does not answer, or is not ready.
	Health(ctx context.Context) (Health, error)
	// Logs returns the paths of the files to which a Windows service writes its log and its crash
	// reports.
	Logs() (log, crashes string)
}

// Health says which parts of the mesh a node reaches.
type Health struct {
	Peer       bool `json:"peer"`
	Controller bool `json:"controller"`
	// Leader is true only on a controller that knows the leader.
	Leader bool `json:"leader"`
	// RequiredFormat is the format number that a program must be able to read to work in this mesh.
	// 0 means that any program will do.
	RequiredFormat uint32 `json:"-"`
}

// Connect returns the API of the node that uses a state folder. An empty state means the system's
// folder.
type Connect func(state string) Node

// host is the machine that is updated.
type host struct {
	// root is the folder that installed paths are relative to: "/", or Program Files on Windows.
	root, os, arch string
	// isSmall is true if the machine runs the small build of warren.
	isSmall bool
	// services is nil except on Windows.
	services scm
	// run runs a program and returns its output. Like the functions below, it is replaced in tests.
	run       func(ctx context.Context, name string, args ...string) (string, error)
	freeSpace func(dir string) int64
	isLocked  func(file string) bool
	connect   Connect
}

func thisHost(connect Connect) host {
	root, services := rootAndServices()
	return host{root: root, services: services, os: runtime.GOOS, arch: runtime.GOARCH, isSmall: small.Build(), run: runCommand, freeSpace: freeSpace, isLocked: isRecordLocked, connect: connect}
}

// runCommand runs a program and returns its standard output. An error includes the beginning of the
// program's standard error.
func runCommand(ctx context.Context, name string, args ...string) (string, error) {
	cmd := exec.CommandContext(ctx, name, args...)
	// WARREN_UPDATE tells the package's scripts that the node already runs their version.
	cmd.Env = append(os.Environ(), "LC_ALL=C", "DEBIAN_FRONTEND=noninteractive", "WARREN_UPDATE=1")
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	cmd.WaitDelay = 10 * time.Second

	out, err := cmd.Output()
	// ErrWaitDelay: a child process keeps the output open
	if err == nil || errors.Is(err, exec.ErrWaitDelay) {
		return string(out), nil
	}

	if message := strings.Join(strings.Fields(stderr.String()), " "); message != "" {
		err = fmt.Errorf("%w: %.500s", err, message)
	}
	return string(out), fmt.Errorf("%s: %w", filepath.Base(name), err)
}

func (h host) path(name string) string { return filepath.Join(h.root, name) }

// runQuery runs a command that only prints information, for at most queryTimeout.
func (h host) runQuery(ctx context.Context, name string, args ...string) (string, error) {
	ctx, stop := context.WithTimeout(ctx, queryTimeout)
	defer stop()
	return h.run(ctx, name, args...)
}

func (h host) programVersion(ctx context.Context, program string) (string, error) {
	out, err := h.runQuery(ctx, program, "version", "--json")
	var reported struct{ Version string }
	if err == nil && json.Unmarshal([]byte(out), &reported) != nil {
		err = errors.New("it does not say its version")
	}
	return reported.Version, err
}

// checkReadsFormat refuses a program that is too old to read a format. Such a program could not
// read the policy, and would therefore allow nothing, not even the next update. On a controller it
// would not start.
func (h host) checkReadsFormat(ctx context.Context, program string, format uint32) error {
	if format == 0 {
		return nil
	}

	out, _ := h.runQuery(ctx, program, "version", "--format") // versions before format 9 refuse the flag
	if newest, _ := strconv.ParseUint(strings.TrimSpace(out), 10, 32); newest < uint64(format) {
		return errors.New("that version cannot read this mesh's policy or records, so it would lock the machine out or stop the controller: use a newer one")
	}
	return nil
}

// installation describes how warren is installed and run on a machine.
type installation struct {
	// image is the path of the executable that the node runs. program is the path from which the
	// node was started, where another file may be by now.
	image, program string
	// stateDir is the state folder on the node's command line, if there is one.
	stateDir string
	// version is the version that the running program reports.
	version string
	// format is deb or rpm if a package manager has installed the program, and otherwise empty.
	// packageVersion is the version in that package manager's database. It is empty while the
	// package is only half installed.
	format, packageVersion string
	// held is true if the package is on hold in dpkg.
	held bool
}

// inspectInstallation finds out how the node with that PID is installed.
func (h host) inspectInstallation(ctx context.Context, pid int) (inst installation, err error) {
	if inst, err = h.platform().locateNode(pid); err != nil {
		return inst, fmt.Errorf("find the node's program: %w", err)
	}
	if inst.version, err = h.programVersion(ctx, inst.image); err != nil {
		return inst, fmt.Errorf("ask the node's program for its version: %w", err)
	}
	// dpkg and rpm install the program at one fixed path, so neither has installed a program
	// elsewhere.
	if inst.program != h.path(packageProgram) {
		return inst, nil
	}

	out, _ := h.runQuery(ctx, "dpkg-query", "--show", "--showformat=${db:Status-Want} ${db:Status-Status} ${Version}", "warren")
	// The status "config-files" means that the package was removed, and only its configuration is
	// left.
	if f := strings.Fields(out); len(f) == 3 && f[1] != "config-files" {
		inst.format = formatDeb
		inst.held = f[0] == "hold"
		if f[1] == "installed" {
			inst.packageVersion = withoutRevision(f[2])
		}
	} else if fileExists(h.path("/var/lib/rpm")) || fileExists(h.path("/usr/lib/sysimage/rpm")) {
		// rpm is asked only if it has a database, since it would otherwise create one.
		if out, err := h.runQuery(ctx, "rpm", "--query", "--queryformat=%{VERSION}", "warren"); err == nil {
			inst.format = formatRPM
			inst.packageVersion = out
		}
	}
	return inst, nil
}

// Refusal says why an update does not suit a machine, and what to try.
type Refusal struct{ Reason, Hint string }

func (r *Refusal) Error() string { return r.Reason + "; try: " + r.Hint }

// choosePackage returns the package of req that suits an installation. Both results are nil if the
// installation is up to date.
func (h host) choosePackage(inst installation, req request) (*Package, *Refusal) {
	// Find the running version as packages spell it, for the comparison with the requested version.
	current := PackageForm(inst.version)
	if SameVersion(inst.version, inst.packageVersion) {
		current = inst.packageVersion
	}

	format := inst.format
	if h.services != nil {
		format = formatZip
	}
	p, found := req.findPackage(h.arch, format, false)
	smallPackage, hasSmall := req.findPackage(h.arch, format, true)
	if hasSmall && h.staysSmall(inst) {
		p = smallPackage
		found = true
	}

	// The installation is up to date if it runs the requested version, and its package manager, if
	// it has one, has recorded that version.
	switch {
	case SameVersion(inst.version, req.version) && (inst.format == "" || inst.packageVersion == req.version):
		return nil, nil
	case !req.downgrade && current != "" && debver.Compare(req.version, current) < 0:
		return nil, &Refusal{fmt.Sprintf("it runs warren %s, which is newer than %s", current, req.version), "warren update --downgrade"}
	case inst.held:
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

// staysSmall reports whether the machine keeps the small build. A machine that has fetched the
// programs which the small build leaves out takes the full package instead, so that no update
// leaves it without them.
func (h host) staysSmall(inst installation) bool {
	return h.isSmall && !fileExists(small.Folder(h.path(cmp.Or(inst.stateDir, defaultStateDir))))
}

// Admit returns the reason why this node should refuse the action, or nil. The node calls it before
// it accepts the job. If a check cannot be made, Admit accepts, and leaves the check to the action.
func Admit(ctx context.Context, a *jobv1.Action) *Refusal {
	return thisHost(nil).checkAdmission(ctx, a, os.Getpid())
}

// checkAdmission implements Admit for the node with that PID. The node must be the process of the
// service warren, and the request must have a package that suits it.
func (h host) checkAdmission(ctx context.Context, a *jobv1.Action, pid int) *Refusal {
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
	case !fileExists(h.path("/run/systemd/system")):
		return notService
	}
	if s, err := h.platform().nodeStatus(ctx); err != nil || s.pid != pid {
		return notService
	}

	req, parseErr := parseRequest(a)
	if inst, err := h.inspectInstallation(ctx, pid); cmp.Or(parseErr, err) == nil {
		_, refusal := h.choosePackage(inst, req)
		return refusal
	}
	return nil
}

// isPackageManagerBusy reports whether another program holds a lock of the package manager for that
// format.
func (h host) isPackageManagerBusy(format string) bool {
	locks := map[string][]string{formatDeb: {"/var/lib/dpkg/lock-frontend", "/var/lib/dpkg/lock"}, formatRPM: {"/var/lib/rpm/.rpm.lock"}}
	return slices.ContainsFunc(locks[format], func(name string) bool { return h.isLocked(h.path(name)) })
}

func (h host) awaitPackageManager(ctx context.Context, format string) error {
	for began := time.Now(); h.isPackageManagerBusy(format); {
		if time.Since(began) > lockTimeout || !retry.Pause(ctx, time.Second) {
			return errors.New("another program keeps the package manager locked")
		}
	}
	return nil
}
