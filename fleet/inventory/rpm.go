package inventory

import (
	"cmp"
	"context"
	"slices"
	"strings"

	fleetv1 "warren/api/warren/fleet/v1"
)

// rpm reads the package database that dnf and zypper share.
type rpm struct{ machine }

func (rpm) databaseFiles() []string {
	return []string{"/var/lib/rpm/rpmdb.sqlite", "/var/lib/rpm/Packages*"}
}

func (r rpm) installedPackages(ctx context.Context) ([]*fleetv1.InstalledPackage, error) {
	const format = `%{NAME} %{EVR}\t%{SOURCERPM}\t%{VENDOR}`
	all, err := r.queryPackages(ctx, format+`\t%{MODULARITYLABEL}\n`)
	if len(all) == 0 && causeOf(err) != causeUnsupported { // rpm before 4.14 knows no modules
		all, err = r.queryPackages(ctx, format+`\n`)
	}

	if causeOf(err) == causeUnsupported || err == nil && len(all) == 0 {
		return nil, unsupportedErrorf("the machine uses none of dpkg, rpm, apk and pacman")
	}
	return all, err
}

// queryPackages lists the installed packages. A package is marked as foreign if its vendor differs
// from the vendor of the package "rpm", which is taken to be the distributor.
func (r rpm) queryPackages(ctx context.Context, format string) (all []*fleetv1.InstalledPackage, err error) {
	var vendors []string
	var distributor string
	err = r.runProgram(ctx, lineParser(func(line []byte) {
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

// parseRPMLine parses a line such as "npm
// 1:9.8.1-1.module_el9<tab>nodejs-18.18.2-2.src.rpm<tab>AlmaLinux<tab>nodejs:18:902:rhel9". Its
// fields are the package, the source package, the vendor and the module. The result is nil for a
// line that names no package.
func parseRPMLine(line string) (_ *fleetv1.InstalledPackage, vendor string) {
	var fields [4]string
	copy(fields[:], strings.Split(strings.ReplaceAll(line, "(none)", ""), "\t"))
	name, version, ok := strings.Cut(fields[0], " ")
	if !ok || name == "gpg-pubkey" {
		return nil, ""
	}

	p := &fleetv1.InstalledPackage{Name: name, Version: version}
	if source, _, _ := splitNameVersion(fields[1]); source != name {
		p.Source = source
	}
	if label := strings.Split(fields[3], ":"); len(label) >= 2 {
		p.Module = label[0] + ":" + label[1]
	}

	// AlmaLinux 8 has packages from the time when CloudLinux built it.
	return p, ifElse(fields[2] == "CloudLinux", "AlmaLinux", fields[2])
}

// completeList implements listCompleter. It adds the sandboxed apps and the running kernel. The
// kernel's release is its package's version followed by the architecture.
func (r rpm) completeList(_ context.Context, list *fleetv1.PackageList) {
	list.SandboxedApps = r.sandboxedApps()

	release := r.readText("/proc/sys/kernel/osrelease")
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
