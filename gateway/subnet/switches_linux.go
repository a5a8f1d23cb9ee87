package subnet

import (
	"cmp"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"slices"
	"strings"

	"warren/internal/disk"
)

// switches are the forwarding sysctls. They are turned on so that the "default"
// ones stay 0. Docker, libvirt or an admin who turns forwarding on sets those too:
// from then on it is theirs, and neither restricted nor turned off.
type switches struct {
	cfg   Config
	owned owned
	// inUse tells that there may be something to undo, be it only the table.
	inUse bool
	saved string // the journal's text
}

// owned is the forwarding that is on for warren alone. It is the journal's format.
type owned struct {
	IPv4 []string `json:"ipv4"` // interfaces
	IPv6 bool     `json:"ipv6"` // one switch for all of them
}

func readJournal(cfg Config) *switches {
	s := &switches{cfg: cfg}
	if text, err := os.ReadFile(cfg.Journal); err == nil {
		s.inUse = true
		_ = json.Unmarshal(text, &s.owned) // damaged by a power cut, which reset the sysctls too
	}
	return s
}

// claim notes which of the switches that are needed are off, before turnOn touches them.
func (s *switches) claim(interfaces []string, needIPv6 bool) {
	s.yield()
	if len(interfaces) > 0 {
		interfaces = append(interfaces, s.cfg.Device)
	}
	for _, name := range interfaces {
		if forwarding4(name).is("0") && !slices.Contains(s.owned.IPv4, name) {
			s.owned.IPv4 = append(s.owned.IPv4, name)
		}
	}
	s.owned.IPv6 = s.owned.IPv6 || needIPv6 && forwarding6("all").is("0")
	s.inUse = true
	text, _ := json.Marshal(s.owned) // cannot fail
	if string(text) == s.saved {
		return
	}
	s.saved = string(text)
	err := disk.Replace(s.cfg.Journal, text, 0o600, disk.NoSync)
	if err != nil { // a full disk must not cut a branch off
		s.cfg.Log.Warn("forwarding will stay on if the node is killed", "err", err)
	}
}

// yield gives up what somebody else has turned on meanwhile.
func (s *switches) yield() {
	if forwarding4("all").is("1") {
		s.owned.IPv4 = nil
	}
	if forwarding6("default").is("1") {
		s.owned.IPv6 = false
	}
}

func (s *switches) turnOn() error {
	var errs []error
	for _, name := range s.owned.IPv4 {
		errs = append(errs, s.set(forwarding4(name), "1"))
	}
	if s.owned.IPv6 && forwarding6("all").is("0") {
		errs = append(errs, s.turnOnIPv6())
	}
	return cmp.Or(errs...)
}

// turnOnIPv6 leaves every interface a host that follows router advertisements: only
// "all" decides whether packets are forwarded. Setting it sets the others, and
// deletes the advertised routes of interfaces whose accept_ra is not 2.
func (s *switches) turnOnIPv6() error {
	interfaces, err := os.ReadDir(ipv6Settings)
	if err != nil {
		return err
	}
	var hosts, listeners []sysctl
	for _, i := range interfaces {
		if f := forwarding6(i.Name()); i.Name() != "all" && f.is("0") {
			hosts = append(hosts, f)
		}
		if ra := sysctl(ipv6Settings + i.Name() + "/accept_ra"); ra.is("1") {
			listeners = append(listeners, ra)
		}
	}
	var errs []error
	set := func(value string, all ...sysctl) {
		for _, c := range all {
			errs = append(errs, s.set(c, value))
		}
	}
	set("2", listeners...)
	set("1", forwarding6("all"))
	set("0", hosts...)
	set("1", listeners...)
	return cmp.Or(errs...)
}

func (s *switches) turnOff() error {
	s.yield()
	var errs []error
	for _, name := range s.owned.IPv4 {
		errs = append(errs, s.set(forwarding4(name), "0"))
	}
	if s.owned.IPv6 {
		errs = append(errs, s.set(forwarding6("all"), "0"))
	}
	return cmp.Or(errs...)
}

// release notes that nothing is left to undo.
func (s *switches) release() error {
	*s = switches{cfg: s.cfg}
	if err := os.Remove(s.cfg.Journal); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// set passes over an interface that is gone.
func (s *switches) set(c sysctl, value string) error {
	if c.is(value) || c.is("") {
		return nil
	}
	return s.cfg.Unconfined(func() error { return os.WriteFile(string(c), []byte(value), 0) })
}

const ipv6Settings = "/proc/sys/net/ipv6/conf/"

// sysctl is the path of a kernel setting.
type sysctl string

func forwarding4(name string) sysctl {
	return sysctl("/proc/sys/net/ipv4/conf/" + name + "/forwarding")
}
func forwarding6(name string) sysctl { return sysctl(ipv6Settings + name + "/forwarding") }

// is takes a setting that does not exist for empty.
func (c sysctl) is(value string) bool {
	text, _ := os.ReadFile(string(c))
	return strings.TrimSpace(string(text)) == value
}
