package inventory

import (
	"cmp"
	"context"
	"slices"
	"strings"

	fleetv1 "warren/api/warren/fleet/v1"
)

// rpm is the database below dnf and zypper.
type rpm struct{ machine }

func (rpm) database() []string {
	return []string{"/var/lib/rpm/rpmdb.sqlite", "/var/lib/rpm/Packages*"}
}

func (r rpm) installed(ctx context.Context) ([]*fleetv1.InstalledPackage, error) {
	const format = `%{NAME} %{EVR}\t%{SOURCERPM}\t%{VENDOR}`
	all, err := r.query(ctx, format+`\t%{MODULARITYLABEL}\n`)
	if len(all) == 0 && causeOf(err) != unsupported { // rpm before 4.14 knows no modules
		all, err = r.query(ctx, format+`\n`)
	}

	if causeOf(err) == unsupported || err == nil && len(all) == 0 {
		return nil, lacking("the machine uses none of dpkg, rpm, apk and pacman")
	}
	return all, err
}

// query lists the packages. Those of another vendor than rpm's own are foreign.
func (r rpm) query(ctx context.Context, format string) (all []*fleetv1.InstalledPackage, err error) {
	var vendors []string
	var distributor string
	err = r.run(ctx, lines(func(line []byte) {
		p, vendor := parseRPMLine(string(line))
		if p == nil {
			return
		}
		all = append(all, p)
		vendors = append(vendors, vendor)
		if p.GetName() == "rpm" {
			distributor = vendor
		}
	}), "rpm", "--query", "--all", "--queryformat", format)

	for i, p := range all {
		p.Foreign = distributor != "" && vendors[i] != distributor
	}
	return all, err
}

// parseRPMLine reads a line as in "npm 1:9.8.1-1.module_el9<tab>nodejs-18.18.2-2.src.rpm<tab>AlmaLinux<tab>nodejs:18:902:rhel9".
// The package is nil for a line that names none.
func parseRPMLine(line string) (_ *fleetv1.InstalledPackage, vendor string) {
	var fields [4]string
	copy(fields[:], strings.Split(strings.ReplaceAll(line, "(none)", ""), "\t"))
	name, version, ok := strings.Cut(fields[0], " ")
	if !ok || name == "gpg-pubkey" {
		return nil, ""
	}

	p := &fleetv1.InstalledPackage{Name: name, Version: version}
	if source, _, _ := splitRelease(fields[1]); source != name {
		p.Source = source
	}
	if label := strings.Split(fields[3], ":"); len(label) >= 2 {
		p.Module = label[0] + ":" + label[1]
	}

	// AlmaLinux 8 has packages from the time when CloudLinux built it.
	return p, pick(fields[2] == "CloudLinux", "AlmaLinux", fields[2])
}

// completeList implements sourceReader. A kernel's release is its package's version with the architecture.
func (r rpm) completeList(_ context.Context, list *fleetv1.PackageList) {
	list.SandboxedApps = r.sandboxedApps()

	release := r.text("/proc/sys/kernel/osrelease")
	list.Kernel = &fleetv1.RunningKernel{Release: release}
	for _, p := range list.GetPackages() {
		if !slices.Contains([]string{"kernel", "kernel-core", "kernel-64k-core", "kernel-rt-core"}, p.GetName()) {
			continue
		}
		for version := range strings.SplitSeq(p.GetVersion(), ", ") {
			if strings.HasPrefix(release, version+".") {
				list.Kernel = &fleetv1.RunningKernel{
					Release: release, Package: p.GetName(), Source: cmp.Or(p.GetSource(), p.GetName()), SourceVersion: version, Foreign: p.GetForeign(),
				}
			}
		}
	}
}
