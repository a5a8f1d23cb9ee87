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

// switches controls the forwarding sysctls. It turns them on in such a way that the machine-wide
// sysctls, "all" for IPv4 and "default" for both families, stay 0. When Docker, libvirt or an admin
// turns forwarding on, those become 1 too. From then on forwarding belongs to that other party, and
// warren neither restricts it nor turns it off.
type switches struct {
	cfg   Config
	owned ownedForwarding
	// inUse is true if there may be something to undo, even if only the nftables table.
	inUse       bool
	journalText string // as last written
	// journalFailed is true while the journal cannot be written, so that this is logged only once.
	journalFailed bool
}

// ownedForwarding lists the forwarding that is on only because warren needs it. The journal file
// holds it as JSON.
type ownedForwarding struct {
	IPv4 []string `json:"ipv4"` // interface names
	IPv6 bool     `json:"ipv6"` // one switch covers all interfaces
}

// readJournal returns the switches that an earlier process recorded in the journal, or unused
// switches if there is no journal.
func readJournal(cfg Config) *switches {
	s := &switches{cfg: cfg}
	if text, err := os.ReadFile(cfg.Journal); err == nil {
		s.inUse = true
		_ = json.Unmarshal(text, &s.owned) // if a power cut damaged the file, it reset the sysctls too
	}
	return s
}

// claimNeeded takes ownership of the sysctls that are needed and still off: IPv4 forwarding on the
// interfaces and the tunnel, and IPv6 forwarding if needIPv6 is set. It writes them to the journal
// before turnOn changes them.
func (s *switches) claimNeeded(interfaces []string, needIPv6 bool) {
	s.yieldToOthers()
	if len(interfaces) > 0 {
		interfaces = append(interfaces, s.cfg.Device)
	}
	for _, name := range interfaces {
		if forwarding4(name).hasValue("0") && !slices.Contains(s.owned.IPv4, name) {
			s.owned.IPv4 = append(s.owned.IPv4, name)
		}
	}
	s.owned.IPv6 = s.owned.IPv6 || needIPv6 && forwarding6("all").hasValue("0")
	s.inUse = true

	text, _ := json.Marshal(s.owned) // cannot fail
	if string(text) == s.journalText {
		return
	}

	// A full disk must not cut a branch off, so a failure only makes the next call try again.
	err := disk.Replace(s.cfg.Journal, text, 0o600, disk.NoSync)
	if err == nil {
		s.journalText = string(text)
	} else if !s.journalFailed {
		s.cfg.Log.Warn("forwarding will stay on if the node is killed", "err", err)
	}
	s.journalFailed = err != nil
}

// yieldToOthers gives up ownership of a family's forwarding if somebody else has turned it on for
// the whole machine.
func (s *switches) yieldToOthers() {
	if forwarding4("all").hasValue("1") {
		s.owned.IPv4 = nil
	}
	if forwarding6("default").hasValue("1") {
		s.owned.IPv6 = false
	}
}

func (s *switches) turnOn() error {
	var errs []error
	for _, name := range s.owned.IPv4 {
		errs = append(errs, s.writeSysctl(forwarding4(name), "1"))
	}
	if s.owned.IPv6 && forwarding6("all").hasValue("0") {
		errs = append(errs, s.turnOnIPv6())
	}
	return cmp.Or(errs...)
}

// turnOnIPv6 turns on IPv6 forwarding, but leaves every interface a host that follows router
// advertisements. That works because only the "all" sysctl decides whether packets are forwarded.
//
// Setting "all" also sets every interface's sysctl, and deletes the advertised routes of interfaces
// whose accept_ra is not 2. So accept_ra is 2 during the change, and the interfaces' settings are
// restored afterwards.
func (s *switches) turnOnIPv6() error {
	interfaces, err := os.ReadDir(ipv6ConfDir)
	if err != nil {
		return err
	}

	var hostForwarding, acceptRA []sysctl
	for _, i := range interfaces {
		if f := forwarding6(i.Name()); i.Name() != "all" && f.hasValue("0") {
			hostForwarding = append(hostForwarding, f)
		}
		if ra := sysctl(ipv6ConfDir + i.Name() + "/accept_ra"); ra.hasValue("1") {
			acceptRA = append(acceptRA, ra)
		}
	}

	var errs []error
	set := func(value string, all ...sysctl) {
		for _, c := range all {
			errs = append(errs, s.writeSysctl(c, value))
		}
	}

	set("2", acceptRA...)
	set("1", forwarding6("all"))
	set("0", hostForwarding...)
	set("1", acceptRA...)
	return cmp.Or(errs...)
}

func (s *switches) turnOff() error {
	s.yieldToOthers()
	var errs []error
	for _, name := range s.owned.IPv4 {
		errs = append(errs, s.writeSysctl(forwarding4(name), "0"))
	}
	if s.owned.IPv6 {
		errs = append(errs, s.writeSysctl(forwarding6("all"), "0"))
	}
	return cmp.Or(errs...)
}

// removeJournal records, in memory and on disk, that nothing is left to undo.
func (s *switches) removeJournal() error {
	*s = switches{cfg: s.cfg}
	if err := os.Remove(s.cfg.Journal); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// writeSysctl sets c to value. It does nothing if the sysctl's interface no longer exists.
func (s *switches) writeSysctl(c sysctl, value string) error {
	if c.hasValue(value) || c.hasValue("") {
		return nil
	}
	return s.cfg.Unconfined(func() error { return os.WriteFile(string(c), []byte(value), 0) })
}

const ipv6ConfDir = "/proc/sys/net/ipv6/conf/"

// sysctl is the path of a kernel setting.
type sysctl string

func forwarding4(name string) sysctl {
	return sysctl("/proc/sys/net/ipv4/conf/" + name + "/forwarding")
}
func forwarding6(name string) sysctl { return sysctl(ipv6ConfDir + name + "/forwarding") }

// hasValue reports whether the setting has the given value. A setting that does not exist has the
// value "".
func (c sysctl) hasValue(value string) bool {
	text, _ := os.ReadFile(string(c))
	return strings.TrimSpace(string(text)) == value
}
