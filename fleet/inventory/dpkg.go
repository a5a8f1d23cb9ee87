package inventory

import (
	"bytes"
	"cmp"
	"context"
	"runtime"
	"strings"

	fleetv1 "warren/api/warren/fleet/v1"
)

// dpkgStanza is one package's entry in dpkg's status file.
type dpkgStanza struct {
	name, version, architecture, status string
	// source has a form like "util-linux (2.38.1-5)", and builtUsing a form like "linux (=
	// 6.1.69-1)".
	source, builtUsing string
}

// installedPackages reads dpkg's status file. It includes packages that are only unpacked, or every
// upgrade would look like a removal. A name ends in ":ARCH" only if the package is for another
// architecture than the machine's.
func (a apt) installedPackages(context.Context) (all []*fleetv1.InstalledPackage, err error) {
	var stanza dpkgStanza
	var nativeArch string
	endStanza := func() {
		if stanza.isPresent() {
			all = append(all, stanza.toPackage())
		}
		if stanza.name == "dpkg" {
			nativeArch = stanza.architecture
		}
		stanza = dpkgStanza{}
	}

	err = a.parseFile(dpkgStatus, lineParser(func(line []byte) {
		switch key, value, _ := bytes.Cut(line, []byte(": ")); string(key) {
		case "":
			endStanza()
		case "Package":
			stanza.name = string(value)
		case "Version":
			stanza.version = string(value)
		case "Architecture":
			stanza.architecture = string(value)
		case "Status":
			stanza.status = string(value)
		case "Source":
			stanza.source = string(value)
		case "Built-Using":
			stanza.builtUsing = string(value)
		}
	}))
	endStanza()

	nativeArch = cmp.Or(nativeArch, runtime.GOARCH)
	for _, p := range all {
		p.Name = strings.TrimSuffix(strings.TrimSuffix(p.Name, ":all"), ":"+nativeArch)
	}
	return all, err
}

func (s dpkgStanza) isPresent() bool {
	return s.name != "" && s.status != "" && !strings.HasSuffix(s.status, "not-installed") && !strings.HasSuffix(s.status, "config-files")
}

// toPackage converts the stanza to a package with the name "NAME:ARCH".
func (s dpkgStanza) toPackage() *fleetv1.InstalledPackage {
	source, sourceVersion := splitSource(s.source)
	// The source package of a signed kernel holds only the signatures. Built-Using names the real
	// source.
	if strings.HasPrefix(source, "linux-signed") {
		for built := range strings.SplitSeq(s.builtUsing, ",") {
			if name, version := splitSource(built); strings.HasPrefix(name, "linux") {
				source, sourceVersion = name, version
			}
		}
	}

	return &fleetv1.InstalledPackage{
		Name: s.name + ":" + s.architecture, Version: s.version, Held: strings.HasPrefix(s.status, "hold "),
		Source: ifElse(source == s.name, "", source), SourceVersion: ifElse(sourceVersion == s.version, "", sourceVersion),
	}
}

// splitSource parses "name", "name (version)" and "name (= version)".
func splitSource(text string) (name, version string) {
	name, version, _ = strings.Cut(strings.TrimSpace(text), " ")
	return name, strings.Trim(version, "(= )")
}

// completeList implements listCompleter. It marks the foreign packages, and adds the sandboxed apps
// and the running kernel.
func (a apt) completeList(ctx context.Context, list *fleetv1.PackageList) {
	a.markForeign(ctx, list.GetPackages())
	list.SandboxedApps = a.sandboxedApps()

	release := a.readText("/proc/sys/kernel/osrelease")
	list.Kernel = &fleetv1.RunningKernel{Release: release}
	for _, p := range list.GetPackages() {
		switch p.GetName() {
		case "linux-image-" + release, "linux-image-" + release + "-unsigned", "linux-image-unsigned-" + release:
			list.Kernel = &fleetv1.RunningKernel{
				Release: release, Package: p.GetName(), Source: cmp.Or(p.GetSource(), p.GetName()), Foreign: p.GetForeign(),
				SourceVersion: cmp.Or(a.bootedDebianVersion(), p.GetSourceVersion(), p.GetVersion()),
			}
		}
	}
}

// bootedDebianVersion returns the package version from the running kernel's description, such as
// "#1 SMP Debian 6.1.69-1 (2023-12-30)", or "" if it has none. The installed package may be newer,
// since Debian sometimes updates a kernel under the same name.
func (a apt) bootedDebianVersion() string {
	_, rest, _ := strings.Cut(a.readText("/proc/sys/kernel/version"), " Debian ")
	version, _, _ := strings.Cut(rest, " ")
	return version
}
