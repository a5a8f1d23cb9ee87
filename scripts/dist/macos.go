package main

import (
	"cmp"
	"fmt"
	"path/filepath"
)

// macNotice lies beside the program, for whoever gets the tarball without the manual.
const macNotice = `This build of warren has never run on a Mac. Try it on one that you can reach in person.

It is not notarised. To install it and join a mesh, run:

    xattr -c warren
    sudo ./warren install --now --invite 'LINK'
`

// makeMacFolder puts a tarball and a bill for each architecture into a folder of their own,
// for the reason that makeResticFolder gives.
func (r release) makeMacFolder() error {
	r.to = filepath.Clean(r.to) + "-macos"
	if err := emptyFolder(r.to); err != nil {
		return err
	}
	for _, arch := range arches() {
		r.arch = arch
		program := filepath.Join(r.macOS, arch, "warren")
		parts, err := partsOf(program)
		if err != nil {
			return err
		}
		if err := r.packMac(program, parts); err != nil {
			return fmt.Errorf("%s: %w", arch, err)
		}
	}
	return sums(r.to)
}

func (r release) packMac(program string, parts []part) error {
	bom, err := r.materials(program, parts)
	if err != nil {
		return err
	}
	notice := filepath.Join(r.scratch, "README.txt")
	others := filepath.Join(r.scratch, "third-party.txt.gz")
	err = cmp.Or(write(notice, []byte(macNotice)), write(others, squeezed(notices(parts))), write(filepath.Join(r.to, r.name()+".cdx.json"), bom))
	if err != nil {
		return err
	}
	return r.tarball("warren", r.name(), []entry{
		{from: program, mode: 0o755, tar: "warren"},
		{from: notice, mode: 0o644, tar: "README.txt"},
		{from: "LICENSE", mode: 0o644, tar: "LICENSE"},
		{from: others, mode: 0o644, tar: "third-party.txt.gz"},
	})
}
