package main

import (
	"cmp"
	"debug/buildinfo"
	"fmt"
	"path/filepath"
	"runtime/debug"
	"slices"
)

const (
	resticPackage = "warren-restic"
	resticSummary = "restic for the machines that warren backs up"
	resticText    = resticSummary + `
Install it on an admin's machine. warren snapshots plans add signs these builds
of restic and uploads them, and machines fetch the one for their system.
`
)

// resticFiles are named as feature/snapshots/manage looks for them.
func resticFiles() []string {
	return []string{"restic-linux-amd64", "restic-linux-arm64", "restic-windows-amd64.exe"}
}

// makeResticFolder puts the package and its sums into a folder beside that of warren's packages.
// People give all files of that one to warren update, and released programs refuse a file that
// they do not know.
func (r release) makeResticFolder(module string) error {
	r.to = filepath.Clean(r.to) + "-restic"
	if err := emptyFolder(r.to); err != nil {
		return err
	}
	if err := r.makeRestic(module); err != nil {
		return err
	}
	return sums(r.to)
}

// makeRestic packs the restics of all systems, which were built in the folder module. They are
// data for other machines, so one package serves every architecture.
func (r release) makeRestic(module string) error {
	var entries []entry
	var parts []part
	for _, name := range resticFiles() {
		file := filepath.Join(r.restic, name)
		more, err := resticParts(file, module)
		if err != nil {
			return err
		}
		parts = append(parts, slices.DeleteFunc(more, func(p part) bool { return slices.Contains(parts, p) })...)
		entries = append(entries, entry{at: "usr/lib/warren/" + name, from: file, mode: 0o755, tar: name})
	}
	own := parts[0]
	licence := filepath.Join(r.scratch, "LICENSE")
	others := filepath.Join(r.scratch, "third-party.txt.gz")
	entries = append(entries,
		entry{at: "usr/share/doc/warren-restic/copyright", from: licence, mode: 0o644, only: "deb", tar: "LICENSE"},
		entry{at: "usr/share/licenses/warren-restic/LICENSE", from: licence, mode: 0o644, only: "rpm"},
		entry{at: "usr/share/doc/warren-restic/third-party.txt.gz", from: others, mode: 0o644, tar: "third-party.txt.gz"})
	if err := cmp.Or(write(licence, []byte(own.text)), write(others, squeezed(noticesOf(resticPackage, parts)))); err != nil {
		return err
	}
	if err := r.tarball(resticPackage, resticPackage+"_"+r.version+"_all", entries); err != nil {
		return err
	}
	c := r.recipe(resticPackage, resticSummary, resticText, own.licence)
	return cmp.Or(r.runNFPM("deb", c, entries), r.runNFPM("rpm", c, entries))
}

// resticParts are the program's own module, and then what it is made of.
func resticParts(program, module string) ([]part, error) {
	info, err := buildinfo.ReadFile(program)
	if err != nil {
		return nil, fmt.Errorf("read what %s is made of: %w", program, err)
	}
	dirs, err := moduleDirs(module, []*debug.Module{&info.Main})
	if err != nil {
		return nil, err
	}
	own := part{kind: "golang", name: info.Main.Path, version: info.Main.Version, sum: info.Main.Sum}
	if err := own.readLicence(dirs[own.name]); err != nil {
		return nil, err
	}
	others, err := goParts(program, module)
	return append([]part{own}, others...), err
}
