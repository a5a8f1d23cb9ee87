package detach

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path"
	"strconv"
	"strings"
	"time"

	"github.com/godbus/dbus/v5"
	"golang.org/x/sys/unix"
)

const (
	// moveDelay is how long programs run before they are moved. Most commands have finished by
	// then, and so cause no request to systemd and no entry in its log.
	moveDelay = 100 * time.Millisecond
	// maxRounds limits the searches for processes that started while others were being moved.
	maxRounds = 5
	// systemdTimeout limits each wait for systemd.
	systemdTimeout = 5 * time.Second
	// stopTimeout is how long programs get to exit when the machine shuts down.
	stopTimeout = 10 * time.Second
)

// systemdSocket is where root reaches systemd, even without a message bus.
const systemdSocket = "/run/systemd/private"

// Programs identifies the processes of one session, so that they can be moved to a systemd scope.
type Programs struct {
	// Scope is the unit's name without ".scope".
	Scope string
	// Says is the unit's description.
	Says string
	// Leader is the PID of their session leader (setsid(2)), or 0 if they have no session of their
	// own.
	Leader int
	// Mark is a variable in their environment, as NAME=value.
	Mark string
}

// Leave moves the programs from the control group of this process's service to a scope of their own
// (systemd.scope(5)), so that they survive the end of the service. It takes a moment, and returns
// once no program is left behind. It does nothing unless this process is a systemd service that
// runs as root.
func (p Programs) Leave() error {
	group := serviceGroup()
	if group == "" || os.Geteuid() != 0 {
		return nil
	}

	for round := 1; round <= maxRounds; round++ {
		<-time.After(moveDelay)
		list, err := os.ReadFile(group)
		if err != nil {
			return fmt.Errorf("list the service's processes: %w", err)
		}
		pids := p.filterPIDs(strings.Fields(string(list)))
		if len(pids) == 0 {
			return nil
		}

		name := p.Scope
		if round > 1 { // these were started just before their parent was moved
			name += "-" + strconv.Itoa(round)
		}
		if err := startScope(name+".scope", p.Says, pids); err != nil {
			return err
		}
	}
	return nil
}

// ownScopePrefix begins the name of the scope that Self makes.
const ownScopePrefix = "warren-holder-"

// Self moves this process out of its service into a scope of its own, and waits for that. It is for
// the holder, which keeps terminals alive while the service restarts. Afterwards Leave moves
// programs out of the new scope.
func Self(description string) error {
	before := serviceGroup()
	if before == "" || os.Geteuid() != 0 {
		return nil
	}

	pid := os.Getpid()
	if err := startScope(ownScopePrefix+strconv.Itoa(pid)+".scope", description, []uint32{uint32(pid)}); err != nil {
		return err
	}

	for began := time.Now(); serviceGroup() == before; <-time.After(moveDelay / 20) {
		if time.Since(began) > systemdTimeout {
			return errors.New("systemd has not moved this process")
		}
	}
	return nil
}

// Confine moves one process out of this process's service into a scope with a limit
// of tasks, and waits for that. Its later children are in the scope too. Like Leave it
// does nothing outside a service.
func Confine(pid int, scope, description string, tasks int) error {
	if serviceGroup() == "" || os.Geteuid() != 0 {
		return nil
	}

	if err := startScope(scope+".scope", description, []uint32{uint32(pid)}, property{"TasksMax", dbus.MakeVariant(uint64(tasks))}); err != nil {
		return err
	}

	for began := time.Now(); time.Since(began) < systemdTimeout; <-time.After(time.Millisecond) {
		if groups, err := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/cgroup"); err != nil || bytes.Contains(groups, []byte(scope)) {
			return err
		}
	}
	return errors.New("systemd has not moved the process")
}

// filterPIDs returns the process IDs among numbers that belong to the programs.
func (p Programs) filterPIDs(numbers []string) (out []uint32) {
	for _, number := range numbers {
		pid, err := strconv.Atoi(number)
		if err != nil || pid == os.Getpid() {
			continue
		}

		// Match by session or by Mark. A daemon may start its own session or drop its environment,
		// but hardly does both within a moment.
		leader, err := unix.Getsid(pid)
		if err != nil {
			continue // it has ended
		}
		if leader != p.Leader || leader == 0 {
			environment, _ := os.ReadFile("/proc/" + number + "/environ")
			if !bytes.Contains(append([]byte{0}, environment...), []byte("\x00"+p.Mark+"\x00")) {
				continue
			}
		}
		out = append(out, uint32(pid))
	}
	return out
}

// serviceGroup returns the file that lists the processes in the control group of this process's
// service, or of the scope that Self made. It returns "" in any other control group.
func serviceGroup() string {
	text, err := os.ReadFile("/proc/self/cgroup")
	if err != nil {
		return ""
	}

	for _, root := range []string{"/sys/fs/cgroup", "/sys/fs/cgroup/systemd", "/sys/fs/cgroup/unified"} {
		file := path.Join(root, groupOf(string(text)), "cgroup.procs")
		unit := path.Base(path.Dir(file))
		if _, err := os.Stat(file); err == nil && (strings.HasSuffix(unit, ".service") || strings.HasPrefix(unit, ownScopePrefix)) {
			return file
		}
	}
	return ""
}

// groupOf finds systemd's control group in the text of /proc/PID/cgroup (cgroups(7)). It prefers
// systemd's own hierarchy to the unified hierarchy.
func groupOf(text string) (group string) {
	for line := range strings.Lines(text) {
		fields := strings.SplitN(strings.TrimSuffix(line, "\n"), ":", 3)
		switch {
		case len(fields) < 3:
			continue
		case fields[1] == "name=systemd":
			return fields[2]
		case fields[0] == "0":
			group = fields[2]
		}
	}
	return group
}

// property is a property of a systemd unit.
type property struct {
	Name  string
	Value dbus.Variant
}

// startScope asks systemd for a scope around processes
// (org.freedesktop.systemd1(5)).
func startScope(name, description string, pids []uint32, more ...property) error {
	ctx, cancel := context.WithTimeout(context.Background(), systemdTimeout)
	defer cancel()

	var dialer net.Dialer
	raw, err := dialer.DialContext(ctx, "unix", systemdSocket)
	if err != nil {
		return fmt.Errorf("ask systemd: %w", err)
	}
	_ = raw.SetDeadline(time.Now().Add(systemdTimeout))

	c, err := dbus.DialUnix(raw.(*net.UnixConn))
	if err != nil {
		return errors.Join(fmt.Errorf("ask systemd: %w", err), raw.Close())
	}
	defer c.Close()
	if err := c.Auth([]dbus.Auth{dbus.AuthExternal(strconv.Itoa(os.Geteuid()))}); err != nil {
		return fmt.Errorf("ask systemd: %w", err)
	}

	type unit struct {
		Name       string
		Properties []property
	}
	properties := []property{
		{"Description", dbus.MakeVariant(description)},
		{"PIDs", dbus.MakeVariant(pids)},
		{"CollectMode", dbus.MakeVariant("inactive-or-failed")},
		// Login shells exit only on SIGHUP.
		{"SendSIGHUP", dbus.MakeVariant(true)},
		{"TimeoutStopUSec", dbus.MakeVariant(uint64(stopTimeout.Microseconds()))},
	}

	call := c.Object("org.freedesktop.systemd1", "/org/freedesktop/systemd1").CallWithContext(ctx,
		"org.freedesktop.systemd1.Manager.StartTransientUnit", 0, name, "fail", append(properties, more...), []unit{})
	if call.Err != nil {
		return fmt.Errorf("start %s: %w", name, call.Err)
	}
	return nil
}
