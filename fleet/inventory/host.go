package inventory

import (
	"cmp"
	"context"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet/posture"
)

// Host reads parts of a machine's state on demand, and keeps no state itself. It serves the actions
// that are about to change those parts.
type Host struct {
	// Root is the folder that stands for "/".
	Root string
	// Command prepares a program to run. It returns nil if the program is not installed.
	Command func(ctx context.Context, name string, args ...string) *exec.Cmd
}

// ThisHost returns the Host for the machine that this process runs on.
func ThisHost() Host { return Host{Root: "/", Command: newCommand} }

func (h Host) asMachine() machine { return machine{root: h.Root, pid: os.Getpid(), command: h.Command} }

// Posture reads the firewall, the virus scanner, and the rules for passwords and
// screen locks.
func (h Host) Posture(ctx context.Context) *fleetv1.DeviceSummary {
	c := &Collector{state: decodeState(nil)}
	for _, s := range h.asMachine().newSources(Config{}) {
		if slices.Contains([]string{"firewall", "antivirus", "password_rules", "screen_lock_rules"}, s.section) {
			r, err := s.read(ctx, readRequest{now: time.Now()})
			_ = r.sanitise() // its error says only that a list was cut
			s.unread = unreadSection(s.section, err)
			c.state.Readings[s.section] = r
			c.sources = append(c.sources, s)
		}
	}
	return c.postureSummary()
}

// Logins returns the current login sessions.
func (h Host) Logins(ctx context.Context) ([]*fleetv1.Login, error) {
	sources := h.asMachine().newSources(Config{})
	r, err := sources[slices.IndexFunc(sources, func(s *source) bool { return s.section == "logins" })].read(ctx, readRequest{})
	return r.Part.GetLogins(), err
}

// Sockets lists the listening TCP sockets and all unconnected UDP sockets, without their programs.
func (h Host) Sockets() (out []*fleetv1.Listener, err error) {
	all, err := (&socketReader{machine: h.asMachine()}).listSockets()
	for _, sock := range all {
		ip := sock.address.Addr()
		out = append(out, &fleetv1.Listener{Protocol: sock.protocol, Address: ip.String(), Port: uint32(sock.address.Port()), Loopback: ip.IsLoopback()})
	}
	return out, err
}

// SSHDSettings returns the arguments of all lines in sshd's configuration that have the given
// keyword.
func (h Host) SSHDSettings(keyword string) ([]string, error) {
	return h.asMachine().sshdSettings(sshdFolder, keyword)
}

// AcceptedFirewall returns the digest in AcceptedFirewallFile, or on Windows in
// AcceptedFirewallKey. It returns "" if there is none.
func (h Host) AcceptedFirewall() string { return h.asMachine().detectPlatform().acceptedFirewall() }

// PasswordStack returns the path of the file with PAM's rules for changing passwords, or "" if
// there is none.
func (h Host) PasswordStack() string { return h.asMachine().passwordStackFile() }

// postureSummary returns the parts of the current readings that package posture evaluates. The
// result shares memory with the readings.
func (c *Collector) postureSummary() *fleetv1.DeviceSummary {
	partOf := func(section string) *fleetv1.Inventory {
		if inv := c.state.Readings[section].Part.Inventory; inv != nil {
			return inv
		}
		return &fleetv1.Inventory{}
	}

	inv := &fleetv1.Inventory{
		Os: &fleetv1.OperatingSystem{Name: cmp.Or(partOf("os").GetOs().GetName(), runtime.GOOS)}, RebootRequired: partOf("os").RebootRequired, Updates: partOf("updates").GetUpdates(),
		DiskEncrypted: cmp.Or(partOf("filesystems").DiskEncrypted, partOf("disk_encryption").DiskEncrypted),
		Firewall:      partOf("firewall").GetFirewall(), Antivirus: partOf("antivirus").GetAntivirus(),
		PasswordRules: partOf("password_rules").GetPasswordRules(), ScreenLockRules: partOf("screen_lock_rules").GetScreenLockRules(),
	}
	for _, s := range c.sources {
		if s.unread != nil {
			inv.Unread = append(inv.Unread, s.unread)
		}
	}

	summary := &fleetv1.DeviceSummary{Inventory: inv}
	posture.Summarise(summary, inv)
	return summary
}
