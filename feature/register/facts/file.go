package facts

import (
	"bufio"
	"bytes"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"google.golang.org/protobuf/encoding/protodelim"

	registerv1 "warren/api/warren/register/v1"
	"warren/internal/disk"
)

// file has the last known Facts, each after its length.
type file struct {
	path string
	// facts are what it holds.
	facts []*registerv1.Facts
	// exists is true also where it holds nothing that can be read.
	exists bool
}

// openFile reads the file as far as it is undamaged. A controller can tell the rest again.
func openFile(path string) file {
	f := file{path: path}
	in, err := os.Open(path)
	if err != nil {
		return f
	}
	defer in.Close()
	f.exists = true
	for r := bufio.NewReader(in); ; {
		one := &registerv1.Facts{}
		if protodelim.UnmarshalFrom(r, one) != nil {
			return f
		}
		f.facts = append(f.facts, one)
	}
}

// save replaces the file where facts differ from it. It deletes it where there are none, or none
// may be on disk.
func (f *file) save(facts []*registerv1.Facts, onDisk bool) error {
	if !onDisk || len(facts) == 0 {
		if !f.exists {
			return nil
		}
		if err := os.Remove(f.path); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		f.facts, f.exists = nil, false
		return nil
	}
	if slices.Equal(f.facts, facts) {
		return nil
	}
	var data bytes.Buffer
	for _, one := range facts {
		if _, err := protodelim.MarshalTo(&data, one); err != nil {
			return err
		}
	}
	err := os.MkdirAll(filepath.Dir(f.path), 0o700)
	if err == nil {
		err = disk.Replace(f.path, data.Bytes(), 0o600, disk.NoSync)
	}
	if err != nil && disk.Unwritable(err) { // the node reports that
		return f.keepWithin(facts)
	}
	if err == nil {
		f.facts, f.exists = facts, true
	}
	return err
}

// keepWithin leaves the old file for when there is no network, unless it has a device that facts
// lacks, and that may not be read any more.
func (f *file) keepWithin(facts []*registerv1.Facts) error {
	readable := map[[2]string]bool{}
	for _, one := range facts {
		readable[[2]string{one.GetCustomer(), one.GetDevice()}] = true
	}
	if slices.ContainsFunc(f.facts, func(old *registerv1.Facts) bool { return !readable[[2]string{old.GetCustomer(), old.GetDevice()}] }) {
		return f.save(nil, false)
	}
	return nil
}
