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
	// settle is how long programs run before they are moved: most commands are
	// over by then, and systemd is not asked, and logs nothing, for them.
	settle = 100 * time.Millisecond
	// rounds bounds the looking for what was started while others were moved.
	rounds = 5
	// patience is for systemd's answer.
	patience = 5 * time.Second
	// ending is how long programs get when the machine shuts down.
	ending = 10 * time.Second
)

// manager is where systemd answers root, also without a message bus.
const manager = "/run/systemd/private"

// Programs are those of a session.
type Programs struct {
	// Scope is the unit's name without ".scope", Says its description.
	Scope, Says string
	// Leader leads their session (setsid(2)); 0 where they have none of their own.
	Leader int
	// Mark is a variable in their environment, as NAME=value.
	Mark string
}

// Leave moves the programs from the control group of this process's service to
// a scope of their own (systemd.scope(5)), so that they live on when the
// service ends. It takes a moment, and returns once none is left behind. Where
// this process is no service of systemd's, or not root, it does nothing.
func (p Programs) Leave() error {
	group := serviceGroup()
	if group == "" || os.Geteuid() != 0 {
		return nil
	}
	for round := 1; round <= rounds; round++ {
		<-time.After(settle)
		list, err := os.ReadFile(group)
		if err != nil {
			return fmt.Errorf("list the service's processes: %w", err)
		}
		pids := p.among(strings.Fields(string(list)))
		if len(pids) == 0 {
			return nil
		}
		name := p.Scope
		if round > 1 { // started meanwhile, by one that was moved a moment later
			name += "-" + strconv.Itoa(round)
		}
		if err := startScope(name+".scope", p.Says, pids); err != nil {
			return err
		}
	}
	return nil
}

// ownScope starts the name of the scope that Self makes.
const ownScope = "warren-holder-"

// Self moves this process out of its service as Leave moves programs, and waits
// for that. Leave then moves programs out of the new scope.
func Self(says string) error {
	before := serviceGroup()
	if before == "" || os.Geteuid() != 0 {
		return nil
	}
	pid := os.Getpid()
	if err := startScope(ownScope+strconv.Itoa(pid)+".scope", says, []uint32{uint32(pid)}); err != nil {
		return err
	}
	for began := time.Now(); serviceGroup() == before; <-time.After(settle / 20) {
		if time.Since(began) > patience {
			return errors.New("systemd has not moved this process")
		}
	}
	return nil
}

// Confine moves one process out of this process's service into a scope with a limit
// of tasks, and waits for that. Its later children are in the scope too. Like Leave it
// does nothing outside a service.
func Confine(pid int, scope, says string, tasks int) error {
	if serviceGroup() == "" || os.Geteuid() != 0 {
		return nil
	}
	if err := startScope(scope+".scope", says, []uint32{uint32(pid)}, property{"TasksMax", dbus.MakeVariant(uint64(tasks))}); err != nil {
		return err
	}
	for began := time.Now(); time.Since(began) < patience; <-time.After(time.Millisecond) {
		if groups, err := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/cgroup"); err != nil || bytes.Contains(groups, []byte(scope)) {
			return err
		}
	}
	return errors.New("systemd has not moved the process")
}

// among gives those of the numbers that are of the programs.
func (p Programs) among(numbers []string) (out []uint32) {
	for _, number := range numbers {
		pid, err := strconv.Atoi(number)
		if err != nil || pid == os.Getpid() {
			continue
		}
		// A daemon has a session of its own, and may have dropped its environment,
		// hardly both within a moment.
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

// serviceGroup is the file that lists the processes in the control group of
// this process's service, or of the scope that Self made; else it is empty.
func serviceGroup() string {
	text, err := os.ReadFile("/proc/self/cgroup")
	if err != nil {
		return ""
	}
	for _, root := range []string{"/sys/fs/cgroup", "/sys/fs/cgroup/systemd", "/sys/fs/cgroup/unified"} {
		file := path.Join(root, groupOf(string(text)), "cgroup.procs")
		unit := path.Base(path.Dir(file))
		if _, err := os.Stat(file); err == nil && (strings.HasSuffix(unit, ".service") || strings.HasPrefix(unit, ownScope)) {
			return file
		}
	}
	return ""
}

// groupOf finds systemd's group in the text of /proc/PID/cgroup (cgroups(7)):
// that of its own hierarchy, else that of the unified one.
func groupOf(text string) (group string) {
	for line := range strings.Lines(text) {
		fields := strings.SplitN(strings.TrimSuffix(line, "\n"), ":", 3)
		switch {
		case len(fields) < 3:
		case fields[1] == "name=systemd":
			return fields[2]
		case fields[0] == "0":
			group = fields[2]
		}
	}
	return group
}

// property is one of a unit.
type property struct {
	Name  string
	Value dbus.Variant
}

// startScope asks systemd for a scope around processes
// (org.freedesktop.systemd1(5)).
func startScope(name, says string, pids []uint32, more ...property) error {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	var dialer net.Dialer
	raw, err := dialer.DialContext(ctx, "unix", manager)
	if err != nil {
		return fmt.Errorf("ask systemd: %w", err)
	}
	_ = raw.SetDeadline(time.Now().Add(patience))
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
		{"Description", dbus.MakeVariant(says)},
		{"PIDs", dbus.MakeVariant(pids)},
		{"CollectMode", dbus.MakeVariant("inactive-or-failed")},
		// Login shells end by a hang-up only.
		{"SendSIGHUP", dbus.MakeVariant(true)},
		{"TimeoutStopUSec", dbus.MakeVariant(uint64(ending.Microseconds()))},
	}
	call := c.Object("org.freedesktop.systemd1", "/org/freedesktop/systemd1").CallWithContext(ctx,
		"org.freedesktop.systemd1.Manager.StartTransientUnit", 0, name, "fail", append(properties, more...), []unit{})
	if call.Err != nil {
		return fmt.Errorf("start %s: %w", name, call.Err)
	}
	return nil
}
