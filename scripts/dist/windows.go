package main

import (
	"archive/zip"
	"bytes"
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"

	"warren/fleet/update"
	"warren/scripts/msi"
)

// makeWindows writes the installer, a zip with the same program, and their bill.
func (r release) makeWindows() error {
	parts, err := partsOf(r.windows)
	if err != nil {
		return err
	}
	p := msi.Package{Described: r.options.version, When: r.when, Notices: notices(parts), Sign: r.sign}
	if p.Program, err = os.ReadFile(r.windows); err != nil {
		return err
	}
	if p.Licence, err = os.ReadFile("LICENSE"); err != nil {
		return err
	}
	return r.packWindows(p, parts)
}

func (r release) packWindows(p msi.Package, parts []part) error {
	base := filepath.Join(r.to, r.name())
	program, err := p.Build(context.Background(), base+".msi")
	if err != nil {
		return err
	}
	// The bill has the hash of the program as it is installed.
	installed := filepath.Join(r.scratch, "warren.exe")
	if err := write(installed, program); err != nil {
		return err
	}
	bom, err := r.materials(installed, parts)
	if err != nil {
		return err
	}
	if err := write(base+".cdx.json", bom); err != nil {
		return err
	}

	var archive bytes.Buffer
	z := zip.NewWriter(&archive)
	for _, f := range []struct {
		name    string
		content []byte
	}{{"warren.exe", program}, {"LICENSE.txt", p.Licence}, {"NOTICES.txt", p.Notices}} {
		w, err := z.CreateHeader(&zip.FileHeader{Name: f.name, Method: zip.Deflate, Modified: r.when})
		if err == nil {
			_, err = w.Write(f.content)
		}
		if err != nil {
			return fmt.Errorf("pack %s: %w", f.name, err)
		}
	}
	if err := cmp.Or(z.SetComment(update.ZipComment+r.version), z.Close()); err != nil {
		return fmt.Errorf("make zip: %w", err)
	}
	if err := write(base+".zip", archive.Bytes()); err != nil {
		return err
	}
	return checkDownloads(r.to, r.name())
}
