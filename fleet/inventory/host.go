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

// Host reads parts of a machine on demand and keeps nothing, for actions that are
// about to change them.
type Host struct {
	// Root is the folder that stands for "/".
	Root string
	// Command prepares a program; nil where it is not installed.
	Command func(ctx context.Context, name string, args ...string) *exec.Cmd
}

// ThisHost is the machine that the process runs on.
func ThisHost() Host { return Host{Root: "/", Command: command} }

func (h Host) machine() machine { return machine{root: h.Root, pid: os.Getpid(), command: h.Command} }

// Posture reads the firewall, the virus scanner, and the rules for passwords and
// screen locks.
func (h Host) Posture(ctx context.Context) *fleetv1.DeviceSummary {
	c := &Collector{state: decodeState(nil)}
	for _, s := range h.machine().sources(Config{}) {
		if slices.Contains([]string{"firewall", "antivirus", "password_rules", "screen_lock_rules"}, s.section) {
			r, err := s.read(ctx, request{now: time.Now()})
			_ = r.tidy() // only tells of a list that was cut
			s.unread = unreadSection(s.section, err)
			c.state.Readings[s.section] = r
			c.sources = append(c.sources, s)
		}
	}
	return c.posture()
}

// Logins lists who is logged in.
func (h Host) Logins(ctx context.Context) ([]*fleetv1.Login, error) {
	all := h.machine().sources(Config{})
	r, err := all[slices.IndexFunc(all, func(s *source) bool { return s.section == "logins" })].read(ctx, request{})
	return r.Part.GetLogins(), err
}

// Sockets lists listening TCP sockets and all unconnected UDP sockets, without their
// programs.
func (h Host) Sockets() (out []*fleetv1.Listener, err error) {
	all, err := (&sockets{machine: h.machine()}).listening()
	for _, k := range all {
		ip := k.address.Addr()
		out = append(out, &fleetv1.Listener{Protocol: k.protocol, Address: ip.String(), Port: uint32(k.address.Port()), Loopback: ip.IsLoopback()})
	}
	return out, err
}

// SSHDSettings returns the arguments of all lines with a keyword in the settings of sshd.
func (h Host) SSHDSettings(keyword string) ([]string, error) {
	return h.machine().sshdSettings(sshdFolder, keyword)
}

// AcceptedFirewall is the digest in AcceptedFirewallFile, or on Windows in
// AcceptedFirewallKey; empty where there is none.
func (h Host) AcceptedFirewall() string { return h.machine().platform().acceptedFirewall() }

// PasswordStack names the file of the PAM rules that change passwords; empty where
// there is none.
func (h Host) PasswordStack() string { return h.machine().passwordStack() }

// posture is what package posture judges. It shares memory with the readings.
func (c *Collector) posture() *fleetv1.DeviceSummary {
	of := func(section string) *fleetv1.Inventory {
		if inv := c.state.Readings[section].Part.Inventory; inv != nil {
			return inv
		}
		return &fleetv1.Inventory{}
	}
	inv := &fleetv1.Inventory{
		Os: &fleetv1.OperatingSystem{Name: cmp.Or(of("os").GetOs().GetName(), runtime.GOOS)}, RebootRequired: of("os").RebootRequired, Updates: of("updates").GetUpdates(),
		DiskEncrypted: cmp.Or(of("filesystems").DiskEncrypted, of("disk_encryption").DiskEncrypted),
		Firewall:      of("firewall").GetFirewall(), Antivirus: of("antivirus").GetAntivirus(),
		PasswordRules: of("password_rules").GetPasswordRules(), ScreenLockRules: of("screen_lock_rules").GetScreenLockRules(),
	}
	for _, s := range c.sources {
		if s.unread != nil {
			inv.Unread = append(inv.Unread, s.unread)
		}
	}
	s := &fleetv1.DeviceSummary{Inventory: inv}
	posture.Summarise(s, inv)
	return s
}
