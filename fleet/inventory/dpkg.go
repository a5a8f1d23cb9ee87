package inventory

import (
	"bytes"
	"cmp"
	"context"
	"runtime"
	"strings"

	fleetv1 "warren/api/warren/fleet/v1"
)

// dpkgStanza is what dpkg's status file says of one package.
type dpkgStanza struct {
	name, version, architecture, status string
	// source is as in "util-linux (2.38.1-5)", and builtUsing as in "linux (= 6.1.69-1)".
	source, builtUsing string
}

// installed counts packages that are only unpacked, or every upgrade would look
// like a removal.
func (a apt) installed(context.Context) (all []*fleetv1.InstalledPackage, err error) {
	var stanza dpkgStanza
	var native string
	endStanza := func() {
		if stanza.isPresent() {
			all = append(all, stanza.describe())
		}
		if stanza.name == "dpkg" {
			native = stanza.architecture
		}
		stanza = dpkgStanza{}
	}

	err = a.parseFile(dpkgStatus, lines(func(line []byte) {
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

	native = cmp.Or(native, runtime.GOARCH)
	for _, p := range all {
		p.Name = strings.TrimSuffix(strings.TrimSuffix(p.Name, ":all"), ":"+native)
	}
	return all, err
}

func (s dpkgStanza) isPresent() bool {
	return s.name != "" && s.status != "" && !strings.HasSuffix(s.status, "not-installed") && !strings.HasSuffix(s.status, "config-files")
}

// describe names the package with its architecture.
func (s dpkgStanza) describe() *fleetv1.InstalledPackage {
	source, sourceVersion := splitSource(s.source)
	// A signed kernel's own source has only the signatures.
	if strings.HasPrefix(source, "linux-signed") {
		for built := range strings.SplitSeq(s.builtUsing, ",") {
			if name, version := splitSource(built); strings.HasPrefix(name, "linux") {
				source, sourceVersion = name, version
			}
		}
	}

	return &fleetv1.InstalledPackage{
		Name: s.name + ":" + s.architecture, Version: s.version, Held: strings.HasPrefix(s.status, "hold "),
		Source: pick(source == s.name, "", source), SourceVersion: pick(sourceVersion == s.version, "", sourceVersion),
	}
}

// splitSource reads "name", "name (version)" and "name (= version)".
func splitSource(text string) (name, version string) {
	name, version, _ = strings.Cut(strings.TrimSpace(text), " ")
	return name, strings.Trim(version, "(= )")
}

// completeList implements sourceReader.
func (a apt) completeList(ctx context.Context, list *fleetv1.PackageList) {
	a.markForeign(ctx, list.GetPackages())
	list.SandboxedApps = a.sandboxedApps()

	release := a.text("/proc/sys/kernel/osrelease")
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

// bootedDebianVersion returns the version in a kernel's own description, such as "#1 SMP Debian 6.1.69-1
// (2023-12-30)". The package may be newer, since Debian at times updates a kernel under the same name.
func (a apt) bootedDebianVersion() string {
	_, rest, _ := strings.Cut(a.text("/proc/sys/kernel/version"), " Debian ")
	version, _, _ := strings.Cut(rest, " ")
	return version
}
