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

// cacheFile stores the last known Facts on disk, as length-prefixed protobuf messages.
type cacheFile struct {
	path string
	// facts are the content of the file.
	facts []*registerv1.Facts
	// exists is true if the file is on disk, even if its content is unreadable.
	exists bool
}

// openCacheFile reads the file up to the first damaged message. A controller can supply the rest
// again.
func openCacheFile(path string) cacheFile {
	f := cacheFile{path: path}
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
// facts, or if mayStore is false.
func (f *cacheFile) save(facts []*registerv1.Facts, mayStore bool) error {
	if !mayStore || len(facts) == 0 {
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
		return f.deleteUnlessSubsetOf(facts)
	}
	if err == nil {
		f.facts = facts
		f.exists = true
	}
	return err
}

// deleteUnlessSubsetOf is the fallback for a file that cannot be replaced. If the file has a device
// that is not in facts, it deletes the file, because the technician may have lost the right to read
// about that device. Otherwise the old file stays, since it is still useful without a network.
func (f *cacheFile) deleteUnlessSubsetOf(facts []*registerv1.Facts) error {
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
