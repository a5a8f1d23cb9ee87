package inventory

import (
	"bytes"
	"context"
	"strings"

	fleetv1 "warren/api/warren/fleet/v1"
)

// apt is the package manager of Debian and its derivatives.
type apt struct{ machine }

const (
	dpkgStatus = "/var/lib/dpkg/status"
	aptLists   = "/var/lib/apt/lists"
)

func (apt) database() []string { return []string{dpkgStatus} }

func (apt) lists() []string { return []string{aptLists} }

// installed counts packages that are only unpacked, or every upgrade would look
// like a removal.
func (a apt) installed(context.Context) (all []*fleetv1.InstalledPackage, err error) {
	var name, version, arch, native string
	var present bool
	endStanza := func() {
		if present && name != "" {
			all = append(all, &fleetv1.InstalledPackage{Name: name + ":" + arch, Version: version})
		}
		if name == "dpkg" {
			native = arch
		}
		name, version, arch, present = "", "", "", false
	}
	err = a.parseFile(dpkgStatus, lines(func(line []byte) {
		switch key, value, _ := bytes.Cut(line, []byte(": ")); string(key) {
		case "":
			endStanza()
		case "Package":
			name = string(value)
		case "Version":
			version = string(value)
		case "Architecture":
			arch = string(value)
		case "Status":
			present = !bytes.HasSuffix(value, []byte("not-installed")) && !bytes.HasSuffix(value, []byte("config-files"))
		}
	}))
	endStanza()
	for _, p := range all {
		p.Name = strings.TrimSuffix(strings.TrimSuffix(p.Name, ":all"), ":"+native)
	}
	return all, err
}

func (a apt) pending(ctx context.Context) (*fleetv1.Updates, error) {
	if len(a.glob(aptLists+"/*_Packages*")) == 0 {
		return nil, lacking("the machine has no package lists; apt-get update fetches them")
	}
	defer takeTurn(ctx, a.path(aptLists))() // apt takes some 100 MB
	u := &fleetv1.Updates{ListsTime: a.modified(aptLists)}
	err := a.run(ctx, lines(func(line []byte) {
		if p := parseAptLine(string(line)); p != nil {
			u.Packages = append(u.Packages, p)
		}
	}), "apt-get", "--simulate", "--quiet", "-o", "Debug::NoLocking=true", "-o", "Dir::Log::Planner=", "dist-upgrade")
	return u, err
}

// parseAptLine reads an upgrade, and gives nil for any other line:
//
//	Inst nginx [1.22] (1.24 Debian:12.5/stable, Debian-Security:12/stable-security [amd64])
func parseAptLine(line string) *fleetv1.PendingUpdate {
	f := strings.SplitN(line, " ", 5)
	if len(f) < 5 || f[0] != "Inst" || !strings.HasPrefix(f[2], "[") {
		return nil
	}
	origins, _, _ := strings.Cut(f[4], "[")
	return &fleetv1.PendingUpdate{
		Name: f[1], Installed: strings.Trim(f[2], "[]"), Available: strings.TrimPrefix(f[3], "("),
		Security: strings.Contains(strings.ToLower(origins), "-security"),
	}
}
