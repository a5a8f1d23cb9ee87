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
	// facts are the content of the file.
	facts []*registerv1.Facts
	// exists is true even if the file holds nothing that can be read.
	exists bool
}

// openFile reads the file up to the first damage. A controller can supply the rest again.
func openFile(path string) file {
	f := file{path: path}
	in, err := os.Open(path)
	if err != nil {
		return f
	}
	defer in.Close()
	f.exists = true
	for r := bufio.NewReader(in); ; {
		deviceFacts := &registerv1.Facts{}
		if protodelim.UnmarshalFrom(r, deviceFacts) != nil {
			return f
		}
		f.facts = append(f.facts, deviceFacts)
	}
}

// save replaces the file if facts differ from its content. It deletes the file if there are no
// facts, or if onDisk is false.
func (f *file) save(facts []*registerv1.Facts, onDisk bool) error {
	if !onDisk || len(facts) == 0 {
		if !f.exists {
			return nil
		}
		if err := os.Remove(f.path); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		f.facts = nil
		f.exists = false
		return nil
	}
	if slices.Equal(f.facts, facts) {
		return nil
	}
	var data bytes.Buffer
	for _, deviceFacts := range facts {
		if _, err := protodelim.MarshalTo(&data, deviceFacts); err != nil {
			return err
		}
	}
	err := os.MkdirAll(filepath.Dir(f.path), 0o700)
	if err == nil {
		err = disk.Replace(f.path, data.Bytes(), 0o600, disk.NoSync)
	}
	if err != nil && disk.Unwritable(err) { // the node itself reports an unwritable disk
		return f.deleteUnlessWithin(facts)
	}
	if err == nil {
		f.facts = facts
		f.exists = true
	}
	return err
}

// deleteUnlessWithin is for a file that cannot be replaced. It leaves the old file for a time
// without a network, unless the file has a device that facts lacks, which the technician may no
// longer be allowed to read.
func (f *file) deleteUnlessWithin(facts []*registerv1.Facts) error {
	type key struct{ customer, device string }
	readable := map[key]bool{}
	for _, d := range facts {
		readable[key{d.GetCustomer(), d.GetDevice()}] = true
	}
	if slices.ContainsFunc(f.facts, func(old *registerv1.Facts) bool { return !readable[key{old.GetCustomer(), old.GetDevice()}] }) {
		return f.save(nil, false)
	}
	return nil
}
