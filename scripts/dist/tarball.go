package main

import (
	"archive/tar"
	"bytes"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
)

// tarball packs everything for systems without deb and rpm, as file.tar.gz with the folder name-VERSION.
func (r release) tarball(name, file string, entries []entry) error {
	var archive bytes.Buffer
	t := tar.NewWriter(&archive)
	for _, e := range entries {
		if e.tar == "" {
			continue
		}
		if err := r.addTo(t, name, e); err != nil {
			return fmt.Errorf("pack %s: %w", e.tar, err)
		}
	}
	if err := t.Close(); err != nil {
		return fmt.Errorf("make tarball: %w", err)
	}
	path := filepath.Join(r.to, file+".tar.gz")
	if !r.small {
		return write(path, squeezed(archive.Bytes()))
	}
	// Go's gzip would make a larger download.
	cmd := exec.Command("libdeflate-gzip", "-12") //nolint:noctx // ends by itself
	cmd.Stdin = &archive
	packed, err := cmd.Output()
	if err != nil {
		return fmt.Errorf("compress the tarball: %w; try: scripts/setup.sh dist", err)
	}
	return write(path, packed)
}

func (r release) addTo(t *tar.Writer, name string, e entry) error {
	from, err := os.Open(e.from)
	if err != nil {
		return err
	}
	defer from.Close()
	info, err := from.Stat()
	if err != nil {
		return err
	}
	err = t.WriteHeader(&tar.Header{
		Name: name + "-" + r.version + "/" + e.tar, Mode: int64(e.mode.Perm()), Size: info.Size(), ModTime: r.when, Format: tar.FormatPAX,
	})
	if err != nil {
		return err
	}
	_, err = io.Copy(t, from)
	return err
}
